// Spam waves: suspending their senders, undoing that, and dismissing them.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { post, put, remove } from "../api.js";
import { t } from "../lib/i18n.js";
import { Ago } from "../time.js";
import { FollowCounts } from "./follow-counts.js";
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
 * @property {string | null} text
 * @property {boolean} held
 * @property {boolean} undoable
 * @property {number} remaining
 */

/** @typedef {{ id: string, acct: string, text: string | null, left_out: boolean, suspended: boolean }} Sender */

const STATES = { open: t("Awaits a decision"), suspended: t("Senders suspended"), dismissed: t("Not spam") };

/** @param {{ wave: Wave, reload: () => unknown }} props */
function Case({ wave, reload }) {
  const { id, state, accounts, posts, text, remaining } = wave;
  const [isListed, setListed] = useState(false);
  useEffect(() => {
    const timer = remaining > 0 ? setTimeout(reload, PROGRESS_MS) : undefined;
    return () => clearTimeout(timer);
  }, [wave]);
  /** @type {(name: string, label: string) => unknown} */
  const action = (name, label) =>
    html`<${Action} key=${name} name=${`${name}-wave`} send=${() => post(`${WAVES}/${id}/${name}`)} done=${t("The decision is saved.")} onDone=${reload}>${label}<//>`;
  /** @type {(sender: Sender, reloadSenders: () => unknown) => unknown} */
  const renderSender = (sender, reloadSenders) => {
    const send = () => (sender.left_out ? remove : put)(`${WAVES}/${id}/left_out/${sender.id}`);
    const onDone = () => Promise.all([reloadSenders(), reload()]);
    const button = html`<${Action} name="leave-out" send=${send} done=${t("Saved.")} onDone=${onDone}>${sender.left_out ? t("Include again") : t("Leave out")}<//>`;
    return html`<div class="admin-actions"><${Handle} name=${sender.acct} /> ${sender.suspended ? html`<span class="tag">${t("Suspended")}</span>` : button}</div>
      ${sender.text && html`<blockquote dir="auto">${sender.text}</blockquote>`}`;
  };
  return html`<h2>${t("Accounts: {accounts}, posts: {posts}", { accounts, posts })}</h2>
    <p class="hint">
      <${Ago} at=${wave.created_at} /> <span class="tag">${STATES[state]}</span>
      ${wave.held && state === "open" && html` <span class="tag">${t("Posts are held")}</span>`}
    </p>
    ${text === null ? html`<p>${t("Its posts are private or deleted. You can read a private one once a recipient reports it.")}</p>` : html`<blockquote dir="auto">${text}</blockquote>`}
    <details class="wave-senders" onToggle=${() => setListed(true)}>
      <summary>${t("Senders and their posts")}</summary>
      ${isListed && html`<${Listing} key=${state} path="${WAVES}/${id}/senders" empty=${t("No accounts match.")} render=${renderSender} />`}
    </details>
    ${state === "open" && html`<${FollowCounts} key=${accounts} path="${WAVES}/${id}" />`}
    ${remaining > 0 && html`<p role="status">${t("Accounts left to process: {count}", { count: remaining })}</p>`}
    <div class="admin-actions">
      ${state !== "suspended" && action("suspend", t("Suspend the senders"))}
      ${wave.undoable ? action("undo", t("Undo the suspension")) : state === "open" && action("dismiss", t("Not spam"))}
    </div>`;
}

/** @type {(wave: Wave, reload: () => unknown) => unknown} */
const render = (wave, reload) => html`<${Case} wave=${wave} reload=${reload} />`;

export default function Waves() {
  return html`<${Listing} path="${WAVES}?state=all" empty=${t("A wave appears here when new accounts send the same link or picture to many members.")} render=${render} />`;
}
