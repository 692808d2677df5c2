// The language of a post, by which readers filter and screen readers choose a voice.

import { html, useMemo } from "../vendor/preact-htm.js";
import { chosenLanguage, languageOf, locale, t } from "../lib/i18n.js";
import { preference } from "../lib/preferences.js";
import { me } from "../me.js";

/** The languages that are offered besides the browser's own. */
const CODES = `af am ar be bg bn ca cs cy da de el en eo es et eu fa fi fr ga gd gl gu ha he hi hr hu hy id is it ja ka kk km kn ko ku lt lv
  mk ml mn mr ms my ne nl no pa pl pt ro ru si sk sl sq sr sv sw ta te th tl tr uk ur uz vi yo zh zu`.split(/\s+/);

const lastChosen = preference("post-language");

/** @returns {string} The language with which a new post starts. */
export const defaultLanguage = () => lastChosen.value || me.value?.source?.language || chosenLanguage.value || languageOf(navigator.language);

/** @type {(further: string[]) => string[][]} The code and the name of each language. The user's own come first. */
export function languagesWith(further) {
  const names = new Intl.DisplayNames(locale, { type: "language" });
  /** @type {(code: string) => string} Apps may have stored a code that `Intl` rejects. */
  const nameOf = (code) => (/^[a-z]{2,3}$/.test(code) && names.of(code)) || code || "–";
  const sorted = CODES.map((code) => [code, nameOf(code)]).sort((one, other) => one[1].localeCompare(other[1], locale));
  const codes = new Set([...navigator.languages.map(languageOf), ...sorted.map(([code]) => code), ...further]);
  return [...codes].map((code) => [code, nameOf(code)]);
}

/** @param {string} value */
const optionsWith = (value) => languagesWith([value]).map(([code, name]) => html`<option key=${code} value=${code}>${name}</option>`);

/**
 * A native `<select>` that shows only the language's code while it is closed.
 * @param {{ value: string, onChange: (code: string) => void }} props
 */
export function LanguageSelect({ value, onChange }) {
  /** @param {{ target: HTMLSelectElement }} event */
  const change = ({ target }) => (lastChosen.set(target.value), onChange(target.value));
  return html`<span class="language-select" title=${t("Language of the post")} data-code=${value || "–"}>
    <select name="language" aria-label=${t("Language of the post")} value=${value} onChange=${change}>${useMemo(() => optionsWith(value), [value])}</select>
  </span>`;
}
