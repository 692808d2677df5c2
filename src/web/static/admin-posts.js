// Posts as moderators see them, and the list of removed posts.

import { html } from "./vendor/preact-htm.js";
import { Action, Handle, Listing } from "./admin-parts.js";
import { put, remove } from "./api.js";
import { content } from "./content.js";
import { Gallery } from "./gallery.js";
import { Ago } from "./time.js";
import { VisibilityMark } from "./visibility.js";

/**
 * The files of a removed post or a suspended account are not served, so then they are only counted.
 * @param {{ status: import("./entities.js").Status, isRemoved: boolean, isHidden?: boolean, onChange: () => unknown }} props
 */
export function ModeratedPost({ status, isRemoved, isHidden = isRemoved, onChange }) {
  const path = `/api/gaggle/admin/removed/${status.id}`;
  const files = status.media_attachments.length;
  return html`<div class="admin-post">
    <p class="hint">
      <${Handle} name=${status.account.acct} /> · <${Ago} at=${status.created_at} /> <${VisibilityMark} value=${status.visibility} />
      ${isRemoved && html` <span class="tag">Removed</span>`}
    </p>
    ${status.spoiler_text && html`<p dir="auto"><b>${status.spoiler_text}</b></p>`}
    <div class="prose" dir="auto">${content(status.content, status.emojis)}</div>
    ${isHidden ? files > 0 && html`<p class="hint">Hidden attachments: ${files}</p>` : html`<${Gallery} status=${status} />`}
    <div class="admin-actions">
      <${Action}
        name=${isRemoved ? "restore" : "remove"}
        send=${() => (isRemoved ? remove(path) : put(path, {}))}
        done=${isRemoved ? "Post restored." : "Post removed."}
        onDone=${onChange}
      >
        ${isRemoved ? "Restore post" : "Remove post"}
      <//>
    </div>
  </div>`;
}

/** @type {(status: import("./entities.js").Status, reload: () => unknown) => unknown} */
const render = (status, reload) => html`<${ModeratedPost} status=${status} isRemoved onChange=${reload} />`;

export default function RemovedPosts() {
  return html`<${Listing} path="/api/gaggle/admin/removed?limit=40" empty="No posts are removed." render=${render} />`;
}
