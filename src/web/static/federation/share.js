// The dialog that lets other servers have a post that was imported, or written before the site federated.

import { html } from "../vendor/preact-htm.js";
import { post } from "../api.js";
import { closeDialog, useForm } from "../dialog.js";
import { t } from "../lib/i18n.js";
import { keepPost, notice } from "../posts.js";

/** @param {{ id: string }} props */
export default function ShareForm({ id }) {
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ _, /** @type {AbortSignal} */ until) => {
    keepPost(await post(`/api/gaggle/statuses/${id}/share`, {}, {}, until));
    closeDialog();
    notice.set(t("The post is now shared with other servers."));
  });
  return html`<form class="form" onSubmit=${onSubmit}>
    <p>${t("The post keeps its visibility. Other servers may keep a copy, so this cannot be undone.")}</p>
    ${error && html`<p role="alert">${error}</p>`}
    <button class="button" data-action="confirm" disabled=${isBusy}>${t("Share with other servers")}</button>
  </form>`;
}
