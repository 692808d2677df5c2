// Publishing, editing and deleting announcements.

import { html, useEffect } from "../vendor/preact-htm.js";
import { post, put, remove } from "../api.js";
import { content } from "../content.js";
import { closeDialog, confirm, openDialog, useForm } from "../dialog.js";
import { t } from "../lib/i18n.js";
import { notice } from "../posts.js";
import { useSignal } from "../signal.js";
import { announcements, focusTitle, loadAnnouncements } from "../site/site.js";
import { shortTime } from "../time.js";
import { attempt } from "./parts.js";

/** @typedef {import("../site/announcements.js").Announcement} Announcement */

const PATH = "/api/gaggle/admin/announcements";

/** @param {{ of?: Announcement }} props Without an announcement, it publishes a new one. */
function Form({ of }) {
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ form) => {
    const body = { text: new FormData(form).get("text") };
    await (of ? put(`${PATH}/${of.id}`, body) : post(PATH, body));
    form.reset();
    closeDialog();
    notice.set(of ? t("Announcement saved.") : t("Announcement published."));
    await loadAnnouncements();
  });
  return html`<form class="form admin-form" onSubmit=${onSubmit}>
    <label>${t("Text")} <textarea name="text" rows="4" required dir="auto" defaultValue=${of?.text ?? ""}></textarea></label>
    ${error && html`<p role="alert">${error}</p>`}
    <button class="button" data-action="publish" disabled=${isBusy}>${of ? t("Save") : t("Publish")}</button>
  </form>`;
}

/** @param {Announcement} one */
function render(one) {
  const edit = () => openDialog(t("Edit announcement"), () => html`<${Form} of=${one} />`);
  const discard = () => (focusTitle(), attempt(remove(`${PATH}/${one.id}`), t("Announcement deleted.")).then(loadAnnouncements));
  return html`<li key=${one.id}>
    <div class="prose" dir="auto">${content(one.content, one.emojis)}</div>
    <p class="hint">${shortTime(one.published_at)} ${one.reactions.map(({ name, count }) => ` · ${name} ${count}`)}</p>
    <div class="admin-actions">
      <button class="quiet-button" data-action="edit" onClick=${edit}>${t("Edit")}</button>
      <button class="quiet-button" data-action="delete" onClick=${() => confirm(t("Delete this announcement?"), t("Delete"), discard)}>${t("Delete")}</button>
    </div>
  </li>`;
}

export default function Announcements() {
  /** @type {Announcement[]} */
  const all = useSignal(announcements);
  useEffect(() => void loadAnnouncements(), []);
  return html`<section class="settings">
      <h2>${t("New announcement")}</h2>
      <p>${t("Users see it above their home timeline until they dismiss it, and in their apps.")}</p>
      <${Form} />
    </section>
    ${all.length > 0 && html`<ul class="admin-list">${[...all].reverse().map(render)}</ul>`}`;
}
