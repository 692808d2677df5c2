// The dialog that lets a local-only post leave the site.

import { html } from "../vendor/preact-htm.js";
import { get, put } from "../api.js";
import { mediaOfStatus } from "../composer/attach.js";
import { closeDialog, useForm } from "../dialog.js";
import { t } from "../lib/i18n.js";
import { mediaParams } from "../lib/uploads.js";
import { pollText } from "../polls/poll.js";
import { keepPost, notice } from "../posts.js";

/** @param {{ id: string }} props */
export default function ShareForm({ id }) {
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ _, /** @type {AbortSignal} */ until) => {
    const path = `/api/v1/statuses/${id}`;
    // Sharing is an edit, and an edit removes whatever it omits.
    const [status, source] = await Promise.all([get(path), get(`${path}/source`)]);
    const poll = status.poll ? JSON.parse(pollText(status)) : undefined;
    const kept = { status: source.text, spoiler_text: source.spoiler_text, poll, ...(await mediaParams(mediaOfStatus(status))), sensitive: status.sensitive };
    keepPost(await put(path, { ...kept, local_only: false }, until));
    closeDialog();
    notice.set(t("The post is now shared with other servers."));
  });
  return html`<form class="form" onSubmit=${onSubmit}>
    <p>${t("The post keeps its visibility. Other servers may keep a copy, so this cannot be undone.")}</p>
    ${error && html`<p role="alert">${error}</p>`}
    <button class="button" data-action="confirm" disabled=${isBusy}>${t("Share with other servers")}</button>
  </form>`;
}
