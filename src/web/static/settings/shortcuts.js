// The list of keyboard shortcuts, and the switch for single keys.

import { html } from "../vendor/preact-htm.js";
import { rich, t } from "../lib/i18n.js";
import { useSignal } from "../signal.js";

/** @typedef {Record<string, string[]>} Places The path and the name of what a letter leads to after `g`. */
/** @typedef {import("../signal.js").Signal} Signal */

/** @param {Places} places */
const keys = (places) => [
  ["j", t("Next post")],
  ["k", t("Previous post")],
  ["Enter", t("Open post")],
  ["n", t("New post")],
  ["r", t("Reply")],
  ["l", t("Like")],
  ["f", t("Like")],
  ["x", t("Show more")],
  ["b", t("Boost")],
  ["s", t("Bookmark")],
  ["/", t("Search")],
  [".", t("Go to top and show new posts")],
  ...Object.entries(places).map(([key, [, text]]) => [`g ${key}`, text]),
  ["Ctrl Enter", t("Send")],
  ["Esc", t("Close")],
  ["?", t("Show keyboard shortcuts")],
];

/** @param {{ isOn: Signal }} props */
export const SingleKeys = ({ isOn }) =>
  html`<label>
    <input type="checkbox" name="single-keys" checked=${useSignal(isOn)} onChange=${(/** @type {{ target: HTMLInputElement }} */ { target }) => isOn.set(target.checked)} />${" "}
    ${rich("Enable single-key shortcuts, such as {key} to like a post", { key: html`<kbd>l</kbd>` })}
  </label>`;

/** @param {{ places: Places, isOn: Signal }} props */
export default function KeyList({ places, isOn }) {
  return html`<dl class="keys">
      ${keys(places).map(
        ([key, text]) =>
          html`<div>
            <dt>${key.split(" ").map((part) => html`<kbd>${part}</kbd>`)}</dt>
            <dd>${text}</dd>
          </div>`,
      )}
    </dl>
    <p class="hint"><${SingleKeys} isOn=${isOn} /></p>`;
}
