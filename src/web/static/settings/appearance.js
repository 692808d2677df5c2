// The theme and the language. They belong to the browser, so visitors can choose them too.

import { html } from "../vendor/preact-htm.js";
import { openDialog } from "../dialog.js";
import { LANGUAGES, chosenLanguage, t } from "../lib/i18n.js";
import { theme } from "../lib/preferences.js";
import { useSignal } from "../signal.js";

const THEMES = { "": t("Automatic"), light: t("Light"), dark: t("Dark") };

export function Appearance() {
  const chosen = useSignal(theme);
  /** @param {SubmitEvent & { target: HTMLFormElement }} event */
  const apply = (event) => {
    event.preventDefault();
    chosenLanguage.set(new FormData(event.target).get("ui-language"));
    location.reload();
  };
  return html`<form class="form" onSubmit=${apply}>
    <fieldset class="switches">
      <legend>${t("Theme")}</legend>
      ${Object.entries(THEMES).map(
        ([value, text]) => html`<button type="button" data-theme-choice=${value} aria-pressed=${String(value === chosen)} onClick=${() => theme.set(value)}>${text}</button>`,
      )}
    </fieldset>
    <label>
      ${t("Language")}
      <select name="ui-language">
        ${Object.entries({ "": t("Automatic"), ...LANGUAGES }).map(
          ([code, name]) => html`<option value=${code} lang=${code || undefined} selected=${code === chosenLanguage.value}>${name}</option>`,
        )}
      </select>
    </label>
    <p class="hint">${t("The translations from English were made by a language model, and may contain mistakes.")}</p>
    <button class="button" data-action="save-language">${t("Change language")}</button>
  </form>`;
}

export const showAppearance = () => openDialog(t("Theme and language"), () => html`<${Appearance} />`);
