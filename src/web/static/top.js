// What stands at the top of a place.

import { html } from "./vendor/preact-htm.js";
import { icon } from "./icons.js";
import { t } from "./lib/i18n.js";
import { goBack } from "./router.js";

const Back = () => html`<button class="icon-button" aria-label=${t("Back")} onClick=${goBack}>${icon("back")}</button>`;

/** `hasBack`: people come here from somewhere, and go back there. */
export const Top = ({ title, hasBack = false, children }) => html`<header class="top">
  ${hasBack && html`<${Back} />`}
  <h1 tabindex="-1" dir="auto">${title}</h1>
  ${children}
</header>`;

/** Buttons of which one is chosen: `options` has the value of each text. */
export const Choice = ({ options, chosen, onChoose }) =>
  html`<div class="tabs" role="group">
    ${Object.entries(options).map(
      ([text, value]) =>
        html`<button type="button" aria-pressed=${String(value === chosen)} onClick=${() => onChoose(value)}>${text}</button>`,
    )}
  </div>`;
