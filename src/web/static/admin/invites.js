// The admin view for letting people in: sign-ups that await approval, invites, new accounts and reset links.

import { html } from "../vendor/preact-htm.js";
import { post, put, remove } from "../api.js";
import { closeDialog, confirm, openDialog, useForm } from "../dialog.js";
import { requestOnce } from "../federation/remote.js";
import { t } from "../lib/i18n.js";
import { notice } from "../posts.js";
import { isAdmin } from "../site/site.js";
import { shortTime } from "../time.js";
import { Action, attempt, useLoaded } from "./parts.js";

const INVITES = "/api/gaggle/admin/invites";

/**
 * Shows a link. The server stores only its hash, so it cannot be shown again.
 * @param {string} title
 * @param {{ url: string, expires_at: string }} link
 */
function showLink(title, { url, expires_at }) {
  /** @param {{ target: HTMLInputElement }} event */
  const select = ({ target }) => target.select();
  const copy = () => attempt(navigator.clipboard.writeText(url), t("Link copied."));
  openDialog(
    title,
    () =>
      html`<div class="form">
        <label>${t("Link")} <input name="link" readonly autofocus value=${url} onFocus=${select} /></label>
        <p class="hint">${t("It is valid until {date}, and is not shown again.", { date: shortTime(expires_at) })}</p>
        <div class="choices">
          <button class="quiet-button" data-action="done" onClick=${closeDialog}>${t("Close")}</button>
          ${navigator.clipboard && html`<button class="button" onClick=${copy}>${t("Copy link")}</button>`}
        </div>
      </div>`,
  );
}

/** @param {{ id: string, username: string }} account */
export function askForResetLink({ id, username }) {
  const create = () => attempt(post(`/api/gaggle/admin/accounts/${id}/reset_link`).then((link) => showLink(t("Reset link for @{name}", { name: username }), link)), "");
  confirm(t("Reset @{name}? This logs the account out everywhere, and removes its password, two-factor authentication and e-mail address.", { name: username }), t("Create reset link"), create);
}

/** @type {(id: string, action: "approve" | "reject") => Promise<unknown>} Decides about a sign-up. */
export const decide = (id, action) =>
  post(`/api/v1/admin/accounts/${id}/${action}`).catch((error) => Promise.reject(error.status === 404 ? new Error(t("This sign-up was already decided.")) : error));

/** Comes before the invites, because these people are waiting. */
function SignUps() {
  const [pending, reload, , more] = useLoaded("/api/v2/admin/accounts?status=pending");
  const [instance, reloadInstance] = useLoaded("/api/v2/instance");
  if (!pending || !instance) return null;
  /** @param {{ target: HTMLInputElement }} event */
  const onRequired = ({ target }) => attempt(put("/api/gaggle/admin/approval", { required: target.checked }), t("Saved.")).then(reloadInstance);
  /** @param {Record<string, string>} account */
  const row = ({ id, username, email, invite_request: reason, created_at }) =>
    html`<li key=${id}>
      <div>
        <b>@${username}</b>
        <p class="acct">${[email, shortTime(created_at)].filter(Boolean).join(" · ")}</p>
        ${reason && html`<p dir="auto">${reason}</p>`}
      </div>
      <div class="admin-actions">
        <${Action} name="reject" aria-label=${t("Reject @{name}", { name: username })} send=${() => decide(id, "reject")} done=${t("Sign-up rejected.")} onDone=${reload}>${t("Reject")}<//>
        <${Action} name="approve" class="button" aria-label=${t("Approve @{name}", { name: username })} send=${() => decide(id, "approve")} done=${t("Sign-up approved.")} onDone=${reload}>${t("Approve")}<//>
      </div>
    </li>`;
  return html`<section class="settings" data-about="sign-ups">
    <h2>${t("Sign-ups")}</h2>
    <div class="form">
      <label class="check">
        <input type="checkbox" name="approval" checked=${instance.registrations.approval_required} disabled=${!isAdmin()} onChange=${onRequired} />
        ${t("People without an invite may apply, and need approval")}
      </label>
    </div>
    ${pending.length > 1 && html`<p class="choices"><a class="quiet-button" href="/admin/accounts?status=pending">${t("Filter and select")}</a></p>`}
    ${pending.length > 0 ? html`<ul class="admin-list">${pending.map(row)}</ul>` : html`<p>${t("No sign-ups await approval.")}</p>`}
    ${more && html`<p class="empty"><button class="quiet-button" onClick=${more}>${t("Show more")}</button></p>`}
  </section>`;
}

/** @param {{ byEmail?: boolean, onCreated: () => void }} props */
function InviteForm({ byEmail, onCreated }) {
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ form, /** @type {AbortSignal} */ until) => {
    const invite = await post(INVITES, Object.fromEntries(new FormData(form)), {}, until);
    if (byEmail) {
      closeDialog();
      notice.set(invite.queued > 1 ? t("Invites being sent: {count}. You will be notified of each that fails.", { count: invite.queued }) : t("The invite is being sent. You will be notified if that fails."));
    } else showLink(t("Invite link"), invite);
    onCreated();
  });
  return html`<form class="form" onSubmit=${onSubmit}>
    ${
      byEmail
        ? html`<label>${t("E-mail addresses, one per line")} <textarea name="email" rows="4" dir="ltr" required autofocus autocapitalize="none" spellcheck=${false}></textarea></label>`
        : html`<label>${t("Note (optional)")} <input name="note" maxlength="100" autofocus /></label>
            <label>${t("Number of uses")} <input name="max_uses" type="number" min="1" max="1000" defaultValue="1" required /></label>`
    }
    <label>${t("Days until it expires")} <input name="days" type="number" min="1" max="365" defaultValue="7" required /></label>
    ${error && html`<p role="alert">${error}</p>`}
    <div class="choices">
      <button type="button" class="quiet-button" onClick=${closeDialog}>${t("Cancel")}</button>
      <button class="button" data-action="confirm" disabled=${isBusy}>${byEmail ? t("Send invite") : t("Create link")}</button>
    </div>
  </form>`;
}

function AccountForm() {
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ form) => {
    const data = new FormData(form);
    const created = await requestOnce("/api/gaggle/admin/accounts", { username: data.get("username"), email: data.get("email") || undefined, bot: data.has("bot") });
    showLink(t("Login link for @{name}", { name: created.username }), created);
    if (created.mailed) notice.set(t("The user is told of the account by e-mail."));
  });
  return html`<form class="form" onSubmit=${onSubmit}>
    <label>${t("Username (no spaces or accents)")} <input name="username" required autofocus autocomplete="off" autocapitalize="none" spellcheck=${false} /></label>
    <label>${t("E-mail address (optional, not shown to other users)")} <input name="email" type="email" autocomplete="off" /></label>
    <label class="check"><input type="checkbox" name="bot" /> ${t("This account is a bot")}</label>
    ${error && html`<p role="alert">${error}</p>`}
    <div class="choices"><button class="button" data-action="confirm" disabled=${isBusy}>${t("Create account")}</button></div>
  </form>`;
}

export default function Invites() {
  const [found, reload, error] = useLoaded(INVITES);
  if (!found) return error && html`<p class="empty" role="alert">${error}</p>`;
  /** @param {boolean} byEmail */
  const create = (byEmail) => () => openDialog(t("New invite"), () => html`<${InviteForm} byEmail=${byEmail} onCreated=${reload} />`);
  /** @param {Record<string, any>} invite */
  const row = ({ id, note, uses, max_uses, created_at, expires_at }) => {
    const name = note || t("Invite of {date}", { date: shortTime(created_at) });
    const revoke = () => confirm(t("Revoke “{name}”?", { name }), t("Revoke"), () => attempt(remove(`${INVITES}/${id}`), t("Invite revoked.")).then(reload));
    return html`<li key=${id}>
      <div>
        <b dir="auto">${name}</b>
        <p class="acct">${t("Used {count} of {total}", { count: uses, total: max_uses })} · ${t("Expires {date}", { date: shortTime(expires_at) })}</p>
      </div>
      <div class="admin-actions">${uses > 0 && html`<a href="/admin/accounts?invite_id=${id}">${t("Accounts")}</a>`}<button class="quiet-button" data-action="revoke" aria-label=${t("Revoke {name}", { name })} onClick=${revoke}>${t("Revoke")}</button></div>
    </li>`;
  };
  return html`<${SignUps} />
    <section class="settings" data-about="invites">
      <h2>${t("Invites")}</h2>
      <p class="choices">
        ${isAdmin() && html`<button class="quiet-button" data-action="create-account" onClick=${() => openDialog(t("Create account"), () => html`<${AccountForm} />`)}>${t("Create account")}</button>`}
        ${found.can_send_email && html`<button class="quiet-button" data-action="invite-by-email" onClick=${create(true)}>${t("Invite by e-mail")}</button>`}
        <button class="button" data-action="new-invite" onClick=${create(false)}>${t("New invite link")}</button>
      </p>
      ${found.invites.length > 0 ? html`<ul class="admin-list">${found.invites.map(row)}</ul>` : html`<p>${t("There are no open invites.")}</p>`}
    </section>`;
}
