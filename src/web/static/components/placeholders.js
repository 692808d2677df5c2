// Grey shapes that hold the place of what is loading.

import { html, useLayoutEffect } from "../vendor/preact-htm.js";
import { t } from "../lib/i18n.js";

/** @param {{ rows?: number }} props */
export const Placeholders = ({ rows = 5 }) =>
  html`<div class="placeholders" role="img" aria-label=${t("Loading…")}>${Array.from({ length: rows }, () => html`<div></div>`)}</div>`;

/** Holds the place of a whole view. If navigating gave its title the focus, the view's title takes it over. */
export function ViewPlaceholder() {
  const title = () => /** @type {HTMLElement | null} */ (document.querySelector("main h1"));
  const handOver = () => document.activeElement === document.body && title()?.focus({ preventScroll: true });
  useLayoutEffect(() => () => document.activeElement === title() && queueMicrotask(handOver), []);
  return html`<header class="top"><h1 tabindex="-1" class="spoken">${t("Loading…")}</h1></header><${Placeholders} />`;
}
