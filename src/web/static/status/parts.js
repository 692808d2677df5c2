// What the parts of the status page and the banner share.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { get } from "../api.js";
import { locale, t } from "../lib/i18n.js";
import { translate } from "./phrases.js";

document.head.append(Object.assign(document.createElement("link"), { rel: "stylesheet", href: new URL("status.css", import.meta.url).href }));

/** @type {Record<string, string>} The holder of each duty. */
export const DUTIES = { serve: t("primary"), relay: t("relay"), direct: t("director") };

export const dateTime = new Intl.DateTimeFormat(locale, { dateStyle: "medium", timeStyle: "medium" });

/** @type {(value: number, unit?: string) => string} */
export const amount = (value, unit) => value.toLocaleString(locale, { maximumFractionDigits: 1, ...(unit && { style: "unit", unit }) });

/** @type {(text: string) => unknown} A text of the server, whose commands are in backticks. Its unknown phrases stay English. */
export const serverText = (text) =>
  text.split(": ").map((phrase, at) => {
    const translated = translate(phrase);
    const parts = (translated ?? phrase).split("`").map((part, index) => (index % 2 ? html`<code dir="ltr">${part}</code>` : part));
    return [at > 0 && ": ", translated ? parts : html`<span lang="en" dir="ltr">${parts}</span>`];
  });

/**
 * Reads a resource repeatedly while the page is visible.
 * @param {string} path
 * @param {number} pause In milliseconds.
 * @returns {any} The last response, or null before the first.
 */
export function usePolled(path, pause) {
  const [value, setValue] = useState(null);
  useEffect(() => {
    let timer = 0;
    let isGone = false;
    const read = async () => {
      const found = document.hidden ? null : await get(path).catch(() => null);
      if (isGone) return;
      if (found) setValue(found);
      timer = setTimeout(read, pause);
    };
    read();
    return () => {
      isGone = true;
      clearTimeout(timer);
    };
  }, [path]);
  return value;
}
