// An account as staff see it: its history, its sanctions and its role.

import { html } from "../vendor/preact-htm.js";
import { get, post, put, remove } from "../api.js";
import { Menu, closeDialog, openDialog, useForm } from "../dialog.js";
import { isRemote, serverOf } from "../lib/federation.js";
import { t } from "../lib/i18n.js";
import { me } from "../me.js";
import { Avatar, richNameOf } from "../people.js";
import { notice } from "../posts.js";
import { focusTitle, isAdmin } from "../site/site.js";
import { shortTime } from "../time.js";
import { askForResetLink, decide } from "./invites.js";
import { renderEvent } from "./log.js";
import { Listing, ServerLink, attempt } from "./parts.js";
import { showWarnings } from "./warnings.js";

/**
 * @typedef {object} AdminAccount
 * @property {string} id
 * @property {string} username
 * @property {string} created_at
 * @property {string} email
 * @property {string | null} ip
 * @property {string} [invite_id]
 * @property {string | null} invite_request
 * @property {boolean} approved
 * @property {boolean} disabled
 * @property {boolean} silenced
 * @property {boolean} suspended
 * @property {boolean} [locked_out] Absent in reports.
 * @property {{ type: keyof typeof CAUSES, action: string, by: string | null, text: string }[]} [causes] Absent in reports.
 * @property {{ name: string }} role
 * @property {import("../lib/entities.js").Account & { statuses_count: number }} account
 */

const CAUSES = {
  decision: t("Decision of the staff"),
  bulk_action: t("Bulk action"),
  wave: t("Spam wave"),
  domain_block: t("Rule for its server"),
  own_server: t("Decision of its own server"),
};

/** @type {(account: { role: { name: string } }) => number} */
const rankOf = ({ role }) => ["", "Moderator", "Admin"].indexOf(role.name);

/** @typedef {{ of: AdminAccount, reportId?: string, onChange: () => unknown }} AccountProps */

/**
 * What a moderator can do to an account.
 * @typedef {object} Measure
 * @property {string} name
 * @property {string} sign The icon.
 * @property {string} label
 * @property {string} [done] Without it, the message says how the account stands afterwards.
 * @property {(form?: FormData) => Promise<unknown>} send
 * @property {string} [effect] The explanation in the dialog. A measure without one applies at once.
 * @property {string} [field] The label of the dialog's text.
 * @property {boolean} [resolves] Whether it resolves the open report, unless the moderator chooses otherwise. A sanction always does.
 * @property {boolean} [canLock] Whether the dialog offers to lock the account.
 */

/** @type {(account: AdminAccount) => boolean} */
const outranks = (account) => rankOf(account) < rankOf(me.value);

/** @type {(props: AccountProps) => Measure[]} The measures that the account's state and the user's role allow. */
function measuresFor({ of, reportId }) {
  if (!outranks(of)) return [];
  const [path, name] = [`/api/v1/admin/accounts/${of.id}`, of.account.acct];
  /** @type {(type: string) => Measure["send"]} */
  const action = (type) => (form) =>
    post(`${path}/action`, {
      type,
      text: form?.get("reason"),
      note: form?.get("note"),
      lock: form?.has("lock") || undefined,
      warn: true,
      send_email_notification: true,
      report_id: type !== "none" || form?.has("resolve") ? reportId : undefined,
    });
  const warn = {
    name: "warn",
    sign: "warning",
    label: t("Warn @{name}", { name }),
    effect: t("The user gets your message as a notification. The account is not restricted."),
    field: t("Message to the user"),
    done: t("@{name} has been warned.", { name }),
    resolves: reportId ? false : undefined,
    send: action("none"),
  };
  const silence = {
    name: "silence",
    sign: "mute",
    label: t("Silence @{name}", { name }),
    effect: t("The account's posts leave the public timelines. Its followers still see them. You can undo this."),
    field: t("Message to the user"),
    send: action("silence"),
  };
  const disable = {
    name: "disable",
    sign: "logout",
    label: t("Disable the login of @{name}", { name }),
    effect: t("The user can no longer log in, read or post. Everybody still sees the profile and the posts. You can undo this."),
    send: action("disable"),
  };
  const enable = { name: "enable", sign: "undo", label: t("Enable the login of @{name}", { name }), send: () => post(`${path}/enable`) };
  const suspend = {
    name: "suspend",
    sign: "block",
    label: t("Suspend @{name}", { name }),
    effect: t("The account can no longer be used, and its posts are hidden. You can undo this. An admin can then delete it."),
    field: t("Message to the user"),
    canLock: !isRemote(of.account),
    send: action("suspend"),
  };
  const erase = {
    name: "delete-account",
    sign: "trash",
    label: t("Delete @{name}", { name }),
    effect: t("Delete @{name} and all its posts? This cannot be undone.", { name }),
    done: t("@{name} is deleted.", { name }),
    send: () => remove(path),
  };
  const unsilence = { name: "unsilence", sign: "undo", label: t("Unsilence @{name}", { name }), send: () => post(`${path}/unsilence`) };
  const unsuspend = { name: "unsuspend", sign: "check", label: t("Unsuspend @{name}", { name }), send: () => post(`${path}/unsuspend`) };
  const lock = {
    name: "lock",
    sign: "block",
    label: of.locked_out ? t("Unlock @{name}", { name }) : t("Lock @{name}", { name }),
    effect: of.locked_out ? t("Whoever has its password or a session can then appeal, download its data and delete it.") : t("Nobody can then log in to appeal, download its data or delete it."),
    send: () => post(`${path}/action`, { type: "suspend", lock: !of.locked_out }),
  };
  const locks = isRemote(of.account) || of.locked_out === undefined ? [] : [lock];
  if (of.suspended) return [unsuspend, ...locks, ...(of.disabled ? [enable] : []), ...(of.silenced ? [unsilence] : []), ...(isAdmin() ? [erase] : [])];
  return [...(isRemote(of.account) ? [] : [warn, of.disabled ? enable : disable]), of.silenced ? unsilence : silence, suspend];
}

/** @type {(account: AdminAccount) => string} Every restriction that holds for an account. */
function standingOf({ account: { acct: name }, suspended, locked_out: isLocked, silenced, disabled, causes }) {
  const sentences = [
    suspended && (isLocked ? t("@{name} is locked.", { name }) : t("@{name} is suspended.", { name })),
    silenced && t("@{name} is silenced.", { name }),
    disabled && t("@{name} can no longer log in.", { name }),
    causes?.some(({ type }) => ["domain_block", "own_server"].includes(type)) && t("@{name} stays restricted because of its server.", { name }),
  ];
  return sentences.filter(Boolean).join(" ") || t("@{name} is active again.", { name });
}

/** @type {(id: string, measure: Measure, form?: FormData) => Promise<string>} Takes a measure, and returns the message about its result. */
async function apply(id, { send, done }, form) {
  await send(form);
  return done ?? standingOf(await get(`/api/v1/admin/accounts/${id}`));
}

/** @param {{ id: string, measure: Measure, onChange: () => unknown }} props */
function MeasureForm({ id, measure, onChange }) {
  const { name, label, effect, field, resolves, canLock } = measure;
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ form) => {
    const done = await apply(id, measure, new FormData(form));
    closeDialog();
    focusTitle();
    notice.set(done);
    onChange();
  });
  return html`<form class="form" onSubmit=${onSubmit}>
    <p>${effect}</p>
    ${field && html`<label>${field} <input name="reason" maxlength="500" dir="auto" required=${name === "warn"} /></label>`}
    ${field && html`<label>${t("Note for the staff (the user cannot see it)")} <input name="note" maxlength="500" dir="auto" /></label>`}
    ${canLock && html`<label class="check"><input type="checkbox" name="lock" /> ${t("The account is stolen: lock it.")} ${t("Nobody can then log in to appeal, download its data or delete it.")}</label>`}
    ${resolves !== undefined && html`<label class="check"><input type="checkbox" name="resolve" defaultChecked=${resolves} /> ${t("Also mark the report as resolved")}</label>`}
    ${error && html`<p role="alert">${error}</p>`}
    <button class="button danger" data-action="confirm" disabled=${isBusy}>${label}</button>
  </form>`;
}

/** @type {(id: string, measure: Measure, onChange: () => unknown) => () => unknown} */
const take = (id, measure, onChange) => () =>
  measure.effect ? openDialog(measure.label, () => html`<${MeasureForm} id=${id} measure=${measure} onChange=${onChange} />`) : attempt(apply(id, measure), (text) => text).then(onChange);

/** @param {AccountProps} props */
export const AccountButtons = (props) =>
  measuresFor(props).map((measure) => html`<button class="quiet-button" data-action=${measure.name} onClick=${take(props.of.id, measure, props.onChange)}>${measure.label}</button>`);

/** @param {AccountProps} props */
function RoleForm({ of: { id, username, role }, onChange }) {
  const { onSubmit, isBusy } = useForm(async (/** @type {HTMLFormElement} */ form) => {
    const [chosen, path] = [new FormData(form).get("role"), `/api/gaggle/admin/roles/${id}`];
    if (!(await attempt(chosen ? put(path, { role: chosen }) : remove(path), t("The role of @{name} is saved.", { name: username })))) return;
    closeDialog();
    onChange();
  });
  const roles = { "": t("User"), moderator: t("Moderator: handles reports and accounts"), admin: t("Admin: also changes the site and roles") };
  return html`<form class="form" onSubmit=${onSubmit}>
    ${Object.entries(roles).map(
      ([value, text]) =>
        html`<label class="check"><input type="radio" name="role" value=${value} defaultChecked=${value === role.name.toLowerCase()} /> ${text}</label>`,
    )}
    <button class="button" data-action="confirm" disabled=${isBusy}>${t("Save")}</button>
  </form>`;
}

/** @type {(account: AdminAccount, reload: () => unknown) => unknown[]} The menu of an account's row. */
function itemsOf(account, reload) {
  const { id, acct: username } = account.account;
  const isLocal = !isRemote(account.account);
  const askRole = () => openDialog(t("Role of @{name}", { name: username }), () => html`<${RoleForm} of=${account} onChange=${reload} />`);
  const title = t("History of @{name}", { name: username });
  const history = () => html`<${Listing} path="/api/gaggle/admin/log?limit=50&account_id=${id}" empty=${t("Nothing has been logged yet.")} render=${renderEvent} />`;
  if (!account.approved) return [["check", t("Approve"), () => attempt(decide(id, "approve"), t("Sign-up approved.")).then(reload)]];
  return [
    (isAdmin() || id !== me.value.id) && ["list", title, () => openDialog(title, history)],
    isLocal && (isAdmin() || id !== me.value.id) && ["flag", t("Warnings of @{name}", { name: username }), () => showWarnings(id, username)],
    isAdmin() && isLocal && id !== me.value.id && ["shield", t("Change role"), askRole],
    isAdmin() && isLocal && outranks(account) && ["link", t("Reset link"), () => askForResetLink(account)],
    ...measuresFor({ of: account, onChange: reload }).map((measure) => [measure.sign, measure.label, take(id, measure, reload)]),
  ].filter(Boolean);
}

/** @type {(account: AdminAccount) => unknown[]} Links to the accounts that have come the same way. */
function sourcesOf({ account, approved, email, ip, invite_id: invite }) {
  /** @type {(name: string, value: string, text: string) => unknown} */
  const link = (name, value, text) => html`<a dir="auto" href="/admin/accounts?${name}=${encodeURIComponent(value)}${approved ? "" : "&status=pending"}">${text}</a>`;
  return [
    isRemote(account) && html`<${ServerLink} domain=${serverOf(account)} />`,
    email && link("email", email.slice(email.lastIndexOf("@")), email),
    ip && link("ip", ip, ip),
    invite && link("invite_id", invite, t("Same invite")),
  ];
}

/** @type {(account: AdminAccount, reload: () => unknown) => unknown} */
export function renderAccount(account, reload) {
  const { role, disabled, silenced, suspended } = account;
  const username = account.account.acct;
  const items = itemsOf(account, reload);
  return html`<div class="admin-account" data-account=${username}>
    <${Avatar} of=${account.account} size=${40} />
    <div>
      <p>
        <b><bdi>${richNameOf(account.account)}</bdi></b> ${suspended || !account.approved ? `@${username}` : html`<a href="/@${username}">@${username}</a>`}${" "}
        ${role.name && html`<span class="tag">${role.name}</span>`} ${suspended && html`<span class="tag">${account.locked_out ? t("Suspended and locked") : t("Suspended")}</span>`}${" "}
        ${silenced && html`<span class="tag">${t("Silenced")}</span>`} ${disabled && html`<span class="tag">${t("Login disabled")}</span>`}
      </p>
      <p class="acct">${t("Joined {date}", { date: shortTime(account.created_at) })} · ${t("Posts: {count}", { count: account.account.statuses_count })}</p>
      <p class="hint admin-actions">${sourcesOf(account).filter(Boolean)}</p>
      ${account.causes?.map(({ type, by, text }) => html`<p class="hint">${CAUSES[type]}${by && html` · <bdi>@${by}</bdi>`}${text && html` · <bdi>${text}</bdi>`}</p>`)}
      ${account.invite_request && html`<p dir="auto">${account.invite_request}</p>`}
    </div>
    ${items.length > 0 && html`<${Menu} label=${t("Actions for @{name}", { name: username })} items=${items} />`}
  </div>`;
}
