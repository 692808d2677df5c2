// The section of Settings for the automatic deletion of old posts.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { get, put, remove } from "../api.js";
import { closeDialog, openDialog, useForm } from "../dialog.js";
import { t } from "../lib/i18n.js";
import { Check, report } from "../personal/forms.js";

const PATH = "/api/gaggle/auto_delete";

/** @typedef {Record<string, any>} Policy */

const EXCEPTIONS = {
  keep_pinned: t("Keep pinned posts"),
  keep_direct: t("Keep direct messages"),
  keep_self_fav: t("Keep posts that you liked"),
  keep_self_bookmark: t("Keep posts that you bookmarked"),
  keep_polls: t("Keep polls"),
  keep_media: t("Keep posts with media"),
};

/** @param {{ policy: Policy, onSaved: (policy: Policy) => void }} props */
function PolicyForm({ policy, onSaved }) {
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ form, /** @type {AbortSignal} */ until) => {
    const data = new FormData(form);
    const exceptions = Object.fromEntries(Object.keys(EXCEPTIONS).map((name) => [name, data.has(name)]));
    // The server compares its clock with this device's before it deletes anything.
    onSaved(await put(PATH, { ...Object.fromEntries(data), ...exceptions, now: Math.floor(Date.now() / 1_000) }, until));
    closeDialog();
  });
  /** @type {(name: string, label: string, more?: object) => unknown} */
  const number = (name, label, more) => html`<label>${label} <input name=${name} type="number" min="1" defaultValue=${policy[name] ?? ""} ...${more} /></label>`;
  // Enter in the first field would start deleting before the user has seen the exceptions.
  /** @param {KeyboardEvent} event */
  const onKeyDown = (event) => void (event.key === "Enter" && event.target instanceof HTMLInputElement && event.preventDefault());
  return html`<form class="form" onSubmit=${onSubmit} onKeyDown=${onKeyDown}>
    ${number("days", t("Age in days"), { required: true, max: 3650 })}
    ${Object.entries(EXCEPTIONS).map(([name, label]) => html`<${Check} name=${name} label=${label} checked=${policy[name]} />`)}
    ${number("min_favs", t("Keep posts with this many likes (optional)"))} ${number("min_reblogs", t("Keep posts with this many boosts (optional)"))}
    <p class="hint">${t("Deletion starts at once, includes imported posts, and cannot be undone.")}</p>
    ${error && html`<p role="alert">${error}</p>`}
    <div class="choices">
      <button type="button" class="quiet-button" onClick=${closeDialog}>${t("Cancel")}</button>
      <button class="button danger" data-action="confirm" disabled=${isBusy}>${t("Delete old posts")}</button>
    </div>
  </form>`;
}

export default function AutoDelete() {
  const [policy, setPolicy] = useState(null);
  useEffect(() => void get(PATH).then(setPolicy, report), []);
  if (!policy) return null;
  const edit = () => openDialog(t("Automatic deletion"), () => html`<${PolicyForm} policy=${policy} onSaved=${setPolicy} />`);
  return html`<section class="settings" data-about="auto-delete">
    <h2>${t("Automatic deletion")}</h2>
    <p role="status">${policy.enabled ? t("Your old posts and boosts are deleted. Age in days: {days}.", { days: policy.days }) : t("Delete your posts and boosts once they reach an age that you choose.")}</p>
    <p class="choices">
      ${policy.enabled && html`<button class="quiet-button" data-action="end-auto-delete" onClick=${() => remove(PATH).then(setPolicy, report)}>${t("Turn off")}</button>`}
      <button class="quiet-button" data-action="auto-delete" onClick=${edit}>${policy.enabled ? t("Edit") : t("Set up")}</button>
    </p>
  </section>`;
}
