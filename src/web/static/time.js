// Times for people.

import { html } from "./vendor/preact-htm.js";
import { language, locale, quantity, t } from "./lib/i18n.js";
import { Signal, useSignal } from "./signal.js";

/** Has ages drawn again. It stands still while the machine sleeps. */
const now = new Signal(Date.now());
setInterval(() => now.set(Date.now()), 30_000);

/** Japanese has Latin letters as its narrow units. */
const UNITS = language === "ja" ? "long" : "narrow";
const DAY = 86_400;
const full = new Intl.DateTimeFormat(locale, { dateStyle: "full", timeStyle: "short" });
const medium = new Intl.DateTimeFormat(locale, { dateStyle: "medium", timeStyle: "short" });
const day = new Intl.DateTimeFormat(locale, { day: "numeric", month: "short" });
const dayAndYear = new Intl.DateTimeFormat(locale, { day: "numeric", month: "short", year: "numeric" });
const month = new Intl.DateTimeFormat(locale, { month: "long", year: "numeric" });

export const fullTime = (text) => full.format(new Date(text));
export const shortTime = (text) => medium.format(new Date(text));
export const monthOf = (text) => month.format(new Date(text));

function short(date) {
  const seconds = Math.max(0, (Date.now() - date) / 1_000);
  if (seconds < 60) return t("now");
  if (seconds < 3_600) return quantity(Math.floor(seconds / 60), "minute", UNITS);
  if (seconds < DAY) return quantity(Math.floor(seconds / 3_600), "hour", UNITS);
  if (seconds < 7 * DAY) return quantity(Math.floor(seconds / DAY), "day", UNITS);
  return (date.getFullYear() === new Date().getFullYear() ? day : dayAndYear).format(date);
}

/** How long ago something was. */
export function Ago({ at }) {
  useSignal(now);
  return html`<time datetime=${at} title=${fullTime(at)}>${short(new Date(at))}</time>`;
}
