// Finds emoji by name, for the picker and for `:` completion. The site's own come first.

import { html, useEffect, useLayoutEffect, useRef, useState } from "../vendor/preact-htm.js";
import { get } from "../api.js";
import { t } from "../lib/i18n.js";
import { preference } from "../lib/preferences.js";
import { GROUPS } from "./emoji-names.js";

/** @typedef {{ name: string, insert: string, url?: string }} Choice */

const RECENT_MAX = 16;
/** What was inserted, the latest first and separated by spaces. */
const recent = preference("recent-emoji");

/** @type {[string, Choice[]][]} */
const STANDARD = GROUPS.map(([title, list]) => [title, [...list.matchAll(/([^\w\s]+)(\w+)/g)].map(([, insert, name]) => ({ name, insert }))]);

/** @returns {Promise<Choice[]>} */
async function loadCustom() {
  /** @type {import("../lib/entities.js").Emoji[]} */
  const all = await get("/api/v1/custom_emojis").catch(() => []);
  return all.map(({ shortcode: name, static_url: url }) => ({ name, insert: `:${name}:`, url }));
}

/** @type {(custom: Choice[], text: string) => Choice[]} An exact name comes first, then names that start with the text. */
function matching(custom, text) {
  const word = text.trim().toLowerCase().replaceAll(":", "").replaceAll(" ", "_");
  /** @type {(choice: Choice) => number} */
  const rank = ({ name }) => (name === word ? 0 : name.startsWith(word) ? 1 : 2);
  return [...custom, ...STANDARD.flatMap(([, all]) => all)].filter(({ name }) => name.includes(word)).sort((one, other) => rank(one) - rank(other));
}

/** @type {(word: string) => Promise<Choice[]>} */
export const findEmoji = async (word) => matching(await loadCustom(), word);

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
  const [custom, setCustom] = useState([]);
  const [text, setText] = useState("");
  const field = useRef();
  useEffect(() => void loadCustom().then(setCustom), []);
  // A phone's keyboard would cover the grid.
  useLayoutEffect(() => void (matchMedia("(pointer: coarse)").matches || field.current.focus()), []);
  const found = matching(custom, text);
  /** @type {string[]} */
  const used = recent.value.split(" ");
  /** @type {[string, Choice[]][]} */
  const groups = text ? [["", found]] : [[t("Recently used"), used.flatMap((one) => found.filter(({ insert }) => insert === one))], [t("Custom emoji"), custom], ...STANDARD];
  /** @param {Choice} choice */
  const pick = ({ insert }) => {
    recent.set([...new Set([insert, ...used])].slice(0, RECENT_MAX).join(" "));
    onPick(insert);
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
      ${choice.url ? html`<img class="emoji" src=${choice.url} alt=${choice.name} loading="lazy" />` : choice.insert}
    </button>`;
  /** @type {(group: [string, Choice[]], index: number) => unknown} */
  const group = ([title, all], index) => html`<div key=${title}><p class="hint">${title}</p>${all.map((choice, at) => button(choice, index + at === 0))}</div>`;
  return html`<div class="emoji-picker" role="group" aria-label=${t("Emoji")} onKeyDown=${onKeyDown}>
    <input ref=${field} placeholder=${t("Search by English name")} aria-label=${t("Search by English name")} autocapitalize="none" onInput=${() => setText(field.current.value)} />
    <div class="emoji-grid" onKeyDown=${moveFocus}>
      ${groups.filter(([, all]) => all.length > 0).map(group)}
      ${found.length === 0 && html`<p class="hint" role="status">${t("No results for “{text}”.", { text })}</p>`}
    </div>
  </div>`;
}
