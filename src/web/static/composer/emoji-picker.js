// Finds emoji by name, for the picker and for `:` completion. The site's own come first.

import { html, useEffect, useLayoutEffect, useRef, useState } from "../vendor/preact-htm.js";
import { get } from "../api.js";
import { locale, t } from "../lib/i18n.js";
import { NOT_LOADED } from "../lib/on-demand.js";
import { preference } from "../lib/preferences.js";
import { useSignal } from "../signal.js";

/** @typedef {{ name: string, insert: string, url?: string, words?: string, tones?: string[] }} Choice `words` has its other names. */
/** @typedef {[string, Choice[]]} Group */

const RECENT_MAX = 16;
/** What was inserted, the latest first and separated by spaces. */
const recent = preference("recent-emoji");

/** The index of the skin tone in `HANDS`. */
const tone = preference("emoji-tone");
const HANDS = ["✋", "✋🏻", "✋🏼", "✋🏽", "✋🏾", "✋🏿"];

/** The titles of Unicode's groups. */
const TITLES = [t("Faces"), t("People"), t("Nature"), t("Food and drink"), t("Travel and places"), t("Activities"), t("Objects"), t("Symbols"), t("Flags")];

/** @type {(name: string) => string} `cote_d_ivoire` for "Côte d’Ivoire". */
const codeOf = (name) => name.normalize("NFD").replace(/\p{M}/gu, "").toLowerCase().replace(/[^\p{L}\d+-]+/gu, "_").replace(/^_|_$/g, "");

/** @type {Promise<Group[]> | undefined} */
let standard;

/** @returns {Promise<Group[]>} Unicode's emoji. If they fail to load, the next call tries again. */
function loadStandard() {
  /** @type {(item: [string, string, string[], string[]]) => Choice} */
  const choice = ([insert, title, codes, tones]) => ({ name: codes.find((code) => /^\w+$/.test(code)) ?? codeOf(title), insert, words: [codeOf(title), ...codes].join(" "), tones });
  /** @type {(groups: any[][]) => Group[]} */
  const titled = (groups) => groups.map((items, at) => [TITLES[at], items.map(choice)]);
  return (standard ??= fetch(new URL("emoji.json", import.meta.url).href)
    .then((response) => response.json())
    .then(titled)
    .catch(() => ((standard = undefined), [])));
}

/** @type {(choice: Choice) => Choice} */
const withTone = (choice) => ({ ...choice, insert: choice.tones?.[Number(tone.value) - 1] ?? choice.insert });

/** @returns {Promise<Group[]>} Those without a category come first. */
async function loadCustom() {
  /** @type {import("../lib/entities.js").Emoji[]} */
  const all = await get("/api/v1/custom_emojis").catch(() => []);
  /** @type {(title: string) => Choice[]} */
  const choicesIn = (title) => all.filter(({ category }) => (category ?? "") === title).map(({ shortcode: name, static_url: url }) => ({ name, insert: `:${name}:`, url }));
  const titles = [...new Set(all.map(({ category }) => category ?? ""))].sort((one, other) => one.localeCompare(other, locale));
  return titles.map((title) => [title || t("Custom emoji"), choicesIn(title)]);
}

/** @returns {Promise<Group[]>} */
async function loadGroups() {
  const [custom, others] = await Promise.all([loadCustom(), loadStandard()]);
  return [...custom, ...others];
}

/** @type {(groups: Group[], text: string) => Choice[]} An exact name comes first, then names that start with the text. */
function matching(groups, text) {
  const code = codeOf(text);
  /** @type {(choice: Choice) => boolean} */
  const isMatch = ({ name, words = name }) => code.split("_").every((word) => words.includes(word));
  /** @type {(choice: Choice) => number} */
  const rank = ({ name }) => (name === code ? 0 : name.startsWith(code) ? 1 : 2);
  return groups.flatMap(([, all]) => all.filter(isMatch)).sort((one, other) => rank(one) - rank(other));
}

/** @type {(word: string) => Promise<Choice[]>} */
export const findEmoji = async (word) => matching(await loadGroups(), word).map(withTone);

/** The grid is one tab stop, and the arrow keys move inside it. @param {KeyboardEvent & { currentTarget: HTMLElement, target: HTMLButtonElement }} event */
function moveFocus(event) {
  const all = [...event.currentTarget.querySelectorAll("button")];
  const at = all.indexOf(event.target);
  const forward = document.dir === "rtl" ? -1 : 1;
  /** @type {(button: HTMLElement) => boolean} */
  const isInColumn = (button) => button.offsetLeft === event.target.offsetLeft;
  const next = { ArrowRight: all[at + forward], ArrowLeft: all[at - forward], ArrowDown: all.slice(at + 1).find(isInColumn), ArrowUp: all.slice(0, at).findLast(isInColumn) }[event.key];
  if (!next) return;
  event.preventDefault();
  next.focus();
}

/** @param {{ onPick: (text: string) => void, onClose: () => void }} props */
export default function EmojiPicker({ onPick, onClose }) {
  const [loaded, setLoaded] = useState(null);
  const chosenTone = useSignal(tone);
  const [text, setText] = useState("");
  const field = useRef();
  useEffect(() => void loadGroups().then(setLoaded), []);
  // A phone's keyboard would cover the grid.
  useLayoutEffect(() => void (matchMedia("(pointer: coarse)").matches || field.current.focus()), []);
  const found = matching(loaded ?? [], text);
  /** @type {string[]} */
  const used = recent.value.split(" ");
  /** @type {Group[]} */
  const groups = text ? [["", found]] : [[t("Recently used"), used.flatMap((one) => found.filter(({ insert }) => insert === one))], ...(loaded ?? [])];
  /** @param {Choice} choice */
  const pick = (choice) => {
    recent.set([...new Set([choice.insert, ...used])].slice(0, RECENT_MAX).join(" "));
    onPick(withTone(choice).insert);
  };
  /** @param {KeyboardEvent} event */
  const onKeyDown = (event) => {
    event.stopPropagation();
    if (event.isComposing || (event.key !== "Escape" && (event.key !== "Enter" || event.target !== field.current))) return;
    // Otherwise Enter sends the post, and Escape closes its dialog.
    event.preventDefault();
    if (event.key === "Escape") onClose();
    else if (text && found.length > 0) pick(found[0]);
  };
  /** @type {(choice: Choice, isFirst: boolean) => unknown} */
  const button = (choice, isFirst) =>
    html`<button type="button" key=${choice.insert} tabindex=${isFirst ? "0" : "-1"} title=":${choice.name}:" onClick=${() => pick(choice)}>
      ${choice.url ? html`<img class="emoji" src=${choice.url} alt=${choice.name} loading="lazy" />` : withTone(choice).insert}
    </button>`;
  /** @type {(group: Group, index: number) => unknown} */
  const group = ([title, all], index) => html`<div key=${title + all[0].insert}><p class="hint" dir="auto">${title}</p>${all.map((choice, at) => button(choice, index + at === 0))}</div>`;
  return html`<div class="emoji-picker" role="group" aria-label=${t("Emoji")} onKeyDown=${onKeyDown}>
    <input ref=${field} placeholder=${t("Search by English name")} aria-label=${t("Search by English name")} autocapitalize="none" onInput=${() => setText(field.current.value)} />
    <select name="tone" aria-label=${t("Skin tone")} value=${chosenTone || "0"} onChange=${(/** @type {any} */ event) => tone.set(event.target.value)}>
      ${HANDS.map((hand, at) => html`<option value=${at}>${hand}</option>`)}
    </select>
    <div class="emoji-grid" onKeyDown=${moveFocus}>
      ${groups.filter(([, all]) => all.length > 0).map(group)}
      ${found.length === 0 && html`<p class="hint" role="status">${!loaded ? t("Loading…") : text ? t("No results for “{text}”.", { text }) : NOT_LOADED}</p>`}
    </div>
  </div>`;
}
