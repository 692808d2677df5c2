// The list of accounts: suspending them, and changing their roles.

import { html, useState } from "./vendor/preact-htm.js";
import { askForResetLink } from "./admin-invites.js";
import { Action, Listing, attempt } from "./admin-parts.js";
import { post, put, query, remove } from "./api.js";
import { closeDialog, openDialog, useForm } from "./dialog.js";
import { me } from "./me.js";
import { richNameOf } from "./people.js";
import { notice } from "./posts.js";
import { place } from "./router.js";
import { focusTitle, isAdmin } from "./site.js";
import { monthOf } from "./time.js";
import { Choice } from "./top.js";

/**
 * @typedef {object} AdminAccount
 * @property {string} id
 * @property {string} username
 * @property {string} created_at
 * @property {boolean} suspended
 * @property {{ name: string }} role
 * @property {import("./entities.js").Account & { statuses_count: number }} account
 */

/** @type {(account: { role: { name: string } }) => number} */
const rankOf = ({ role }) => ["", "Moderator", "Admin"].indexOf(role.name);

/** @typedef {{ of: AdminAccount, reportId?: string, onChange: () => unknown }} AccountProps */

/** @param {AccountProps} props */
function SuspendForm({ of: { id, username }, reportId, onChange }) {
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ form) => {
    await post(`/api/v1/admin/accounts/${id}/action`, { type: "suspend", report_id: reportId, text: new FormData(form).get("reason") });
    closeDialog();
    focusTitle();
    notice.set(`@${username} is suspended.`);
    onChange();
  });
  return html`<form class="form" onSubmit=${onSubmit}>
    <p>The account can no longer be used, and its posts are hidden. You can undo this.</p>
    <label>Reason for the log (optional) <input name="reason" maxlength="500" dir="auto" /></label>
    ${error && html`<p role="alert">${error}</p>`}
    <button class="button danger" data-action="confirm" disabled=${isBusy}>Suspend</button>
  </form>`;
}

/**
 * Suspends an account or ends its suspension, if the user's role allows that.
 * @param {AccountProps} props
 */
export function SuspendButton(props) {
  const { id, username, suspended } = props.of;
  if (rankOf(props.of) >= rankOf(me.value)) return null;
  const unsuspend = () => post(`/api/v1/admin/accounts/${id}/unsuspend`);
  const ask = () => openDialog(`Suspend @${username}?`, () => html`<${SuspendForm} ...${props} />`);
  return suspended
    ? html`<${Action} name="unsuspend" send=${unsuspend} done=${`@${username} is active again.`} onDone=${props.onChange}>Unsuspend @${username}<//>`
    : html`<button class="quiet-button" data-action="suspend" onClick=${ask}>Suspend @${username}</button>`;
}

/** @param {AccountProps} props */
function RoleForm({ of: { id, username, role }, onChange }) {
  const { onSubmit, isBusy } = useForm(async (/** @type {HTMLFormElement} */ form) => {
    const [chosen, path] = [new FormData(form).get("role"), `/api/gaggle/admin/roles/${id}`];
    if (!(await attempt(chosen ? put(path, { role: chosen }) : remove(path), `The role of @${username} is saved.`))) return;
    closeDialog();
    onChange();
  });
  const roles = { "": "User", moderator: "Moderator: handles reports and accounts", admin: "Admin: also changes the site and roles" };
  return html`<form class="form" onSubmit=${onSubmit}>
    ${Object.entries(roles).map(
      ([value, text]) =>
        html`<label class="check"><input type="radio" name="role" value=${value} defaultChecked=${value === role.name.toLowerCase()} /> ${text}</label>`,
    )}
    <button class="button" data-action="confirm" disabled=${isBusy}>Save</button>
  </form>`;
}

/** @type {(account: AdminAccount, reload: () => unknown) => unknown[]} The buttons of an account's row. */
const actionsOf = (account, reload) => {
  const askRole = () => openDialog(`Role of @${account.username}`, () => html`<${RoleForm} of=${account} onChange=${reload} />`);
  return [
    html`<${SuspendButton} of=${account} onChange=${reload} />`,
    isAdmin() && account.id !== me.value.id && html`<button class="quiet-button" data-action="role" onClick=${askRole}>Change role</button>`,
    isAdmin() &&
      !account.suspended &&
      rankOf(account) < rankOf(me.value) &&
      html`<button class="quiet-button" data-action="reset-link" onClick=${() => askForResetLink(account)}>Reset link</button>`,
  ];
};

/** @type {(account: AdminAccount, reload: () => unknown) => unknown} */
const render = (account, reload) => html`<p data-account=${account.username}>
    <b><bdi>${richNameOf(account.account)}</bdi></b>${" "}
    ${account.suspended ? `@${account.username}` : html`<a href="/@${account.username}">@${account.username}</a>`}${" "}
    ${account.role.name && html`<span class="tag">${account.role.name}</span>`} ${account.suspended && html`<span class="tag">Suspended</span>`}
  </p>
  <p class="hint">Joined ${monthOf(account.created_at)} · Posts: ${account.account.statuses_count}</p>
  <div class="admin-actions">${actionsOf(account, reload)}</div>`;

const FILTERS = { All: "", Staff: "staff", Suspended: "suspended" };

export default function Accounts() {
  const [name, setName] = useState(place.value.query.get("q") ?? "");
  const [filter, setFilter] = useState("");
  const path = `/api/v1/admin/accounts?${query({ limit: 40, username: name, [filter]: filter && true })}`;
  return html`<div class="form admin-search">
      <label>Find by username <input type="search" name="account" value=${name} autocapitalize="none" onInput=${(/** @type {any} */ event) => setName(event.target.value)} /></label>
    </div>
    <${Choice} options=${FILTERS} chosen=${filter} onChoose=${setFilter} />
    <${Listing} path=${path} empty="No accounts match." render=${render} />`;
}
