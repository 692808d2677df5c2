// Spam waves: suspending their senders, undoing that, and dismissing them.

import { html, useEffect } from "../vendor/preact-htm.js";
import { post } from "../api.js";
import { t } from "../lib/i18n.js";
import { Ago } from "../time.js";
import { Action, Handle, Listing } from "./parts.js";

const WAVES = "/api/gaggle/admin/waves";
/** The pause between two reads while a decision is being applied. */
const PROGRESS_MS = 1000;

/**
 * @typedef {object} Wave
 * @property {string} id
 * @property {string} created_at
 * @property {"open" | "suspended" | "dismissed"} state
 * @property {number} accounts
 * @property {number} posts
 * @property {string[]} senders The first ones.
 * @property {string | null} text
 * @property {boolean} held
 * @property {boolean} undoable
 * @property {number} remaining
 */

const STATES = { open: t("Awaits a decision"), suspended: t("Senders suspended"), dismissed: t("Not spam") };

/** @param {{ wave: Wave, reload: () => unknown }} props */
function Case({ wave, reload }) {
  const { id, state, accounts, posts, senders, text, remaining } = wave;
  useEffect(() => {
    const timer = remaining > 0 ? setTimeout(reload, PROGRESS_MS) : undefined;
    return () => clearTimeout(timer);
  }, [wave]);
  /** @type {(name: string, label: string) => unknown} */
  const action = (name, label) =>
    html`<${Action} key=${name} name=${`${name}-wave`} send=${() => post(`${WAVES}/${id}/${name}`)} done=${t("The decision is saved.")} onDone=${reload}>${label}<//>`;
  return html`<h2>${t("Accounts: {accounts}, posts: {posts}", { accounts, posts })}</h2>
    <p class="hint">
      <${Ago} at=${wave.created_at} /> <span class="tag">${STATES[state]}</span>
      ${wave.held && state === "open" && html` <span class="tag">${t("Posts are held")}</span>`}
    </p>
    ${text === null ? html`<p>${t("Its posts are private or deleted. You can read a private one once a recipient reports it.")}</p>` : html`<blockquote dir="auto">${text}</blockquote>`}
    <details>
      <summary>${t("First senders")}</summary>
      <div class="wave-senders">${senders.map((name) => html`<${Handle} name=${name} />`)}</div>
    </details>
    ${remaining > 0 && html`<p role="status">${t("Accounts left to process: {count}", { count: remaining })}</p>`}
    <div class="admin-actions">
      ${state !== "suspended" && action("suspend", t("Suspend the senders"))}
      ${wave.undoable ? action("undo", t("Undo the suspension")) : state === "open" && action("dismiss", t("Not spam"))}
    </div>`;
}

/** @type {(wave: Wave, reload: () => unknown) => unknown} */
const render = (wave, reload) => html`<${Case} wave=${wave} reload=${reload} />`;

export default function Waves() {
  return html`<${Listing} path="${WAVES}?state=all" empty=${t("A wave appears here when five new accounts send nearly the same post.")} render=${render} />`;
}
