// Translates the UI. A message's English text is its key in the catalogues, `locales/LANGUAGE/PART.js`.

/** @typedef {Partial<Record<Intl.LDMLPluralRule, string>>} PluralForms */
/** @typedef {Record<string, string | PluralForms>} Catalogue */

/** The UI's languages, by their own names. */
export const LANGUAGES = { en: "English", de: "Deutsch", es: "Español", fr: "Français", ja: "日本語", ar: "العربية" };

/** The language tag for `Intl`. */
export const locale = "en";

/** @type {Map<string, string | PluralForms>} */
const messages = new Map();

/**
 * Translates a message whose placeholders may be markup.
 * @param {string} message
 * @param {Record<string, unknown>} values
 * @returns {unknown[]}
 */
export function rich(message, values) {
  const [one, other = one] = message.split("|");
  const found = messages.get(message) ?? (values.count === 1 ? one : other);
  const text = typeof found === "string" ? found : (found[new Intl.PluralRules(locale).select(Number(values.count))] ?? found.other ?? other);
  return text.split(/\{(\w+)\}/).map((part, index) => (index % 2 ? values[part] : part));
}

/**
 * Translates a message, which must be a literal, and fills in its `{placeholders}`. `one|other` is chosen by `count`.
 * @param {string} message
 * @param {Record<string, unknown>} [values]
 * @returns {string}
 */
export const t = (message, values = {}) => rich(message, values).join("");
