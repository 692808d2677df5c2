// Posts as moderators see them, and the list of removed posts.

import { html } from "../vendor/preact-htm.js";
import { remove } from "../api.js";
import { Gallery } from "../components/gallery.js";
import { AudienceMarks } from "../components/visibility.js";
import { content } from "../content.js";
import { openDialog } from "../dialog.js";
import { t } from "../lib/i18n.js";
import { RemoveForm } from "../site/report.js";
import { Ago } from "../time.js";
import { Action, Handle, Listing } from "./parts.js";

/** @typedef {import("../lib/entities.js").Status & { poll?: { options: { title: string }[] } | null, since_report?: "unchanged" | "edited" | "deleted" | null }} ModeratedStatus */

/**
 * The files of a removed post or a suspended account are not served, so they are only counted, unless a report has kept them.
 * @param {{ status: ModeratedStatus, isRemoved: boolean, isHidden?: boolean, onChange: () => unknown }} props
 */
export function ModeratedPost({ status, isRemoved, isHidden = isRemoved, onChange }) {
  const path = `/api/gaggle/admin/removed/${status.id}`;
  const files = status.media_attachments.length;
  const askToRemove = () => openDialog(t("Remove this post?"), () => html`<${RemoveForm} status=${status} onDone=${onChange} />`);
  const actions = html`<div class="admin-actions">
    ${
      isRemoved
        ? html`<${Action} name="restore" send=${() => remove(path)} done=${t("Post restored.")} onDone=${onChange}>${t("Restore post")}<//>`
        : html`<button class="quiet-button" data-action="remove" onClick=${askToRemove}>${t("Remove post")}</button>`
    }
  </div>`;
  return html`<div class="admin-post">
    <p class="hint">
      <${Handle} name=${status.account.acct} /> · <${Ago} at=${status.created_at} /> <${AudienceMarks} of=${status} />
      ${isRemoved && html` <span class="tag">${t("Removed")}</span>`}
      ${status.since_report === "edited" && html` <span class="tag">${t("Edited since the report")}</span>`}
      ${status.since_report === "deleted" && html` <span class="tag">${t("Deleted since the report")}</span>`}
    </p>
    ${status.spoiler_text && html`<p dir="auto"><b>${status.spoiler_text}</b></p>`}
    <div class="prose" dir="auto">${content(status.content, status.emojis, status)}</div>
    ${status.poll && html`<ul>${status.poll.options.map(({ title }) => html`<li dir="auto">${title}</li>`)}</ul>`}
    ${isHidden && !status.since_report ? files > 0 && html`<p class="hint">${t("Hidden attachments: {count}", { count: files })}</p>` : html`<${Gallery} status=${status} />`}
    ${status.since_report !== "deleted" && actions}
  </div>`;
}

/** @type {(status: import("../lib/entities.js").Status, reload: () => unknown) => unknown} */
const render = (status, reload) => html`<${ModeratedPost} status=${status} isRemoved onChange=${reload} />`;

export default function RemovedPosts() {
  return html`<${Listing} path="/api/gaggle/admin/removed?limit=40" empty=${t("No posts are removed.")} render=${render} />`;
}
