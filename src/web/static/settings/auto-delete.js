// The section of Settings for the automatic deletion of old posts.

import { html, useEffect, useRef, useState } from "../vendor/preact-htm.js";
import { get, put, remove } from "../api.js";
import { PasswordField } from "../components/password.js";
import { closeDialog, openDialog, useForm } from "../dialog.js";
import { t } from "../lib/i18n.js";
import { Check, report } from "../personal/forms.js";
import { shortTime } from "../time.js";

const PATH = "/api/gaggle/auto_delete";
/** How long a form must stay unchanged before its posts are counted, in milliseconds. */
const COUNT_AFTER = 300;

/** @typedef {Record<string, any>} Policy */

const EXCEPTIONS = {
  keep_pinned: t("Keep pinned posts"),
  keep_direct: t("Keep direct messages"),
  keep_self_fav: t("Keep posts that you liked"),
  keep_self_bookmark: t("Keep posts that you bookmarked"),
  keep_polls: t("Keep polls"),
  keep_media: t("Keep posts with media"),
};

/**
 * @param {HTMLFormElement} form
 * @returns {Policy}
 */
function policyOf(form) {
  const data = new FormData(form);
  const exceptions = Object.fromEntries(Object.keys(EXCEPTIONS).map((name) => [name, data.has(name)]));
  // The server compares its clock with this device's before it deletes anything.
  return { ...Object.fromEntries(data), ...exceptions, now: Math.floor(Date.now() / 1_000) };
}

/**
 * @param {HTMLFormElement} form
 * @returns {Promise<string>} How much the form's policy would delete.
 */
async function countDeletions(form) {
  const query = new URLSearchParams(policyOf(form));
  query.delete("current_password");
  const { posts, boosts, complete } = await get(`${PATH}/preview?${query}`);
  const more = complete ? "" : "+";
  return t("Posts that this would delete today: {posts}. Boosts: {boosts}.", { posts: posts + more, boosts: boosts + more });
}

/** @param {{ policy: Policy, onSaved: (policy: Policy) => void }} props */
function PolicyForm({ policy, onSaved }) {
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ form, /** @type {AbortSignal} */ until) => {
    onSaved(await put(PATH, policyOf(form), until));
    closeDialog();
  });
  const formRef = useRef(null);
  const [edits, setEdits] = useState(0);
  const [counted, setCounted] = useState({ edits: -1, text: "" });
  useEffect(() => {
    let isCurrent = true;
    const show = (/** @type {string} */ text) => isCurrent && setCounted({ edits, text });
    const count = () => (formRef.current.checkValidity() ? countDeletions(formRef.current).then(show, ({ message }) => show(message)) : show(""));
    const timer = setTimeout(count, edits && COUNT_AFTER);
    return () => ((isCurrent = false), clearTimeout(timer));
  }, [edits]);
  const isCounted = counted.edits === edits;
  /** @param {{ target: HTMLInputElement }} event */
  const onInput = ({ target }) => target.name === "current_password" || setEdits(edits + 1);
  /** @type {(name: string, label: string, more?: object) => unknown} */
  const number = (name, label, more) => html`<label>${label} <input name=${name} type="number" min="1" defaultValue=${policy[name] ?? ""} ...${more} /></label>`;
  // Enter in the first field would start deleting before the user has seen the exceptions.
  /** @param {KeyboardEvent} event */
  const onKeyDown = (event) => void (event.key === "Enter" && event.target instanceof HTMLInputElement && event.preventDefault());
  // With "new-password", the browser does not fill in the password by itself, which would skip the day.
  return html`<form class="form" ref=${formRef} onInput=${onInput} onSubmit=${onSubmit} onKeyDown=${onKeyDown}>
    ${number("days", t("Age in days"), { required: true, max: 3650 })}
    ${Object.entries(EXCEPTIONS).map(([name, label]) => html`<${Check} name=${name} label=${label} checked=${policy[name]} />`)}
    ${number("min_favs", t("Keep posts with this many likes (optional)"))} ${number("min_reblogs", t("Keep posts with this many boosts (optional)"))}
    <p role="status"><strong>${isCounted ? counted.text : t("Counting posts…")}</strong></p>
    <p class="hint">${t("Deletion includes imported posts, and cannot be undone. A new or wider setting waits for a day.")}</p>
    <${PasswordField} label=${t("Your password, to start at once (optional)")} name="current_password" autocomplete="new-password" />
    ${error && html`<p role="alert">${error}</p>`}
    <div class="choices">
      <button type="button" class="quiet-button" onClick=${closeDialog}>${t("Cancel")}</button>
      <button class="button danger" data-action="confirm" disabled=${isBusy || !isCounted}>${t("Delete old posts")}</button>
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
    ${policy.starts_at && html`<p>${t("Nothing is deleted before {date}.", { date: shortTime(policy.starts_at) })}</p>`}
    <p class="choices">
      ${policy.enabled && html`<button class="quiet-button" data-action="end-auto-delete" onClick=${() => remove(PATH).then(setPolicy, report)}>${t("Turn off")}</button>`}
      <button class="quiet-button" data-action="auto-delete" onClick=${edit}>${policy.enabled ? t("Edit") : t("Set up")}</button>
    </p>
  </section>`;
}
