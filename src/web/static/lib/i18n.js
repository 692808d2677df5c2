// Translates the UI. A message's English text is its key in the catalogues, `locales/LANGUAGE/PART.js`.
//
// The language is fixed until the page reloads, and a catalogue loads before the modules that use it, so `t` works at module level.

import { preference } from "./preferences.js";

/** @typedef {Partial<Record<Intl.LDMLPluralRule, string>>} PluralForms */
/** @typedef {Record<string, string | PluralForms>} Catalogue */

/** The UI's languages, by their own names. */
export const LANGUAGES = { en: "English", de: "Deutsch", es: "Español", fr: "Français", pt: "Português", ja: "日本語", zh: "简体中文", ar: "العربية" };

/** A key of `LANGUAGES`, or empty to follow the browser. */
export const chosenLanguage = preference("language");

/** @type {(tag: string) => string} `de` for `de-AT`. */
export const languageOf = (tag) => tag.split("-")[0].toLowerCase();

export const language = [chosenLanguage.value, ...navigator.languages].map(languageOf).find((one) => Object.hasOwn(LANGUAGES, one)) ?? "en";

/** The language tag for `Intl`. It has the browser's region, if the browser knows the language. */
export const locale = navigator.languages.find((tag) => languageOf(tag) === language && /^[a-z]+-[A-Z]{2}$/.test(tag)) ?? language;

const isRightToLeft = language === "ar";
/** The blocks of the right-to-left scripts, and the characters that switch to that direction. */
const RIGHT_TO_LEFT = /[\u0590-\u08ff\u200f\u202b\u202e\u2067\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}]/u;
const plurals = new Intl.PluralRules(locale);

/** @type {Map<string, string | PluralForms>} */
const messages = new Map();

/**
 * Adds parts of the language's catalogue. The messages of a part that cannot be loaded stay English.
 * @param {string[]} parts
 */
export async function loadCatalogue(parts) {
  if (language === "en") return;
  const modules = await Promise.all(parts.map((part) => import(`../locales/${language}/${part}.js`).catch(() => ({ default: {} }))));
  for (const [message, text] of modules.flatMap((module) => Object.entries(module.default))) if (!messages.has(message)) messages.set(message, text);
}

/**
 * Translates a message whose placeholders may be markup.
 * @param {string} message
 * @param {Record<string, unknown>} values
 * @returns {unknown[]}
 */
export function rich(message, values) {
  const [one, other = one] = message.split("|");
  const found = messages.get(message) ?? (values.count === 1 ? one : other);
  const text = typeof found === "string" ? found : (found[plurals.select(Number(values.count))] ?? found.other ?? other);
  return text.split(/([@#]?\{\w+\})/).flatMap((part, index) => {
    if (index % 2 === 0) return part;
    const [sign, name] = part.slice(0, -1).split("{");
    const value = values[name];
    const filled = [sign, name === "count" && typeof value === "number" ? value.toLocaleString(locale) : value];
    // Without isolation, `@ann` reads `ann@` among Arabic words, and an Arabic name reorders the English around it.
    return isRightToLeft || (typeof value === "string" && RIGHT_TO_LEFT.test(value)) ? ["\u2068", ...filled, "\u2069"] : filled;
  });
}

/**
 * Translates a message, which must be a literal, and fills in its `{placeholders}`. `one|other` is chosen by `count`.
 * @param {string} message
 * @param {Record<string, unknown>} [values]
 * @returns {string}
 */
export const t = (message, values = {}) => rich(message, values).join("");

/** @type {(count: number, unit: string, unitDisplay?: "long" | "narrow") => string} Such as "3 days". */
export const quantity = (count, unit, unitDisplay = "long") => count.toLocaleString(locale, { style: "unit", unit, unitDisplay });

/**
 * The direction of a draft. As in a displayed post, its mentions, hashtags and links do not decide it.
 * @param {string} text
 * @returns {"rtl" | "auto"}
 */
export function directionOf(text) {
  const [letter] = /\p{L}/u.exec(text.replace(/(https?:\/\/|[@#])\S*/gi, "")) ?? [];
  return letter && RIGHT_TO_LEFT.test(letter) ? "rtl" : "auto";
}

// The server's own pages, such as the password reset, follow the choice too.
document.cookie = `gaggle-language=${language}; Path=/; SameSite=Lax; Max-Age=${chosenLanguage.value ? 365 * 86_400 : 0}`;
Object.assign(document.documentElement, { lang: language, dir: isRightToLeft ? "rtl" : "ltr" });
await loadCatalogue(["main"]);
