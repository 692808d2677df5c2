// The list of accounts: suspending them, and changing their roles.

import { html, useState } from "../vendor/preact-htm.js";
import { askForResetLink } from "./invites.js";
import { Action, Listing, attempt } from "./parts.js";
import { post, put, query, remove } from "../api.js";
import { Menu, closeDialog, openDialog, useForm } from "../dialog.js";
import { me } from "../me.js";
import { Avatar, richNameOf } from "../people.js";
import { notice } from "../posts.js";
import { place } from "../router.js";
import { focusTitle, isAdmin } from "../site/site.js";
import { monthOf } from "../time.js";
import { Choice } from "../top.js";

/**
 * @typedef {object} AdminAccount
 * @property {string} id
 * @property {string} username
 * @property {string} created_at
 * @property {boolean} suspended
 * @property {{ name: string }} role
 * @property {import("../lib/entities.js").Account & { statuses_count: number }} account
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

/** @type {(props: AccountProps) => void} */
const askToSuspend = (props) => openDialog(`Suspend @${props.of.username}?`, () => html`<${SuspendForm} ...${props} />`);

/** @type {(account: AdminAccount) => Promise<unknown>} */
const unsuspend = ({ id }) => post(`/api/v1/admin/accounts/${id}/unsuspend`);

/** @type {(account: AdminAccount) => boolean} */
const outranks = (account) => rankOf(account) < rankOf(me.value);

/**
 * Suspends an account or ends its suspension, if the user's role allows that.
 * @param {AccountProps} props
 */
export function SuspendButton(props) {
  const { username, suspended } = props.of;
  if (!outranks(props.of)) return null;
  return suspended
    ? html`<${Action} name="unsuspend" send=${() => unsuspend(props.of)} done=${`@${username} is active again.`} onDone=${props.onChange}>Unsuspend @${username}<//>`
    : html`<button class="quiet-button" data-action="suspend" onClick=${() => askToSuspend(props)}>Suspend @${username}</button>`;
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

/** @type {(account: AdminAccount, reload: () => unknown) => unknown[]} The menu of an account's row. */
function itemsOf(account, reload) {
  const { id, username, suspended } = account;
  const askRole = () => openDialog(`Role of @${username}`, () => html`<${RoleForm} of=${account} onChange=${reload} />`);
  const restore = () => attempt(unsuspend(account), `@${username} is active again.`).then(reload);
  return [
    isAdmin() && id !== me.value.id && ["shield", "Change role", askRole],
    isAdmin() && outranks(account) && ["link", "Reset link", () => askForResetLink(account)],
    outranks(account) && (suspended ? ["check", "Unsuspend", restore] : ["block", "Suspend", () => askToSuspend({ of: account, onChange: reload })]),
  ].filter(Boolean);
}

/** @type {(account: AdminAccount, reload: () => unknown) => unknown} */
function render(account, reload) {
  const { username, role, suspended } = account;
  const items = itemsOf(account, reload);
  return html`<div class="admin-account" data-account=${username}>
    <${Avatar} of=${account.account} size=${40} />
    <div>
      <p>
        <b><bdi>${richNameOf(account.account)}</bdi></b> ${suspended ? `@${username}` : html`<a href="/@${username}">@${username}</a>`}${" "}
        ${role.name && html`<span class="tag">${role.name}</span>`} ${suspended && html`<span class="tag">Suspended</span>`}
      </p>
      <p class="acct">Joined ${monthOf(account.created_at)} · Posts: ${account.account.statuses_count}</p>
    </div>
    ${items.length > 0 && html`<${Menu} label="Actions for @${username}" items=${items} />`}
  </div>`;
}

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
