// A list of accounts with a selection, the actions on that, and their undo.

import { html, useEffect, useRef, useState } from "../vendor/preact-htm.js";
import { get, getAll, post } from "../api.js";
import { Placeholders } from "../components/placeholders.js";
import { confirm, openAnswer, openDialog } from "../dialog.js";
import { t } from "../lib/i18n.js";
import { repeatWhileVisible } from "../lib/refresh.js";
import { focusTitle } from "../site/site.js";
import { shortTime } from "../time.js";
import { renderAccount } from "./accounts.js";
import { FollowCounts } from "./follow-counts.js";
import { decide } from "./invites.js";
import { Action, Handle, attempt, useLoaded } from "./parts.js";

const ACTIONS = "/api/gaggle/admin/bulk_actions";
const REREAD_EVERY = 1_000;

/** @typedef {{ id: string, type: string, text: string, created_at: string, total: number, done: number, undone: boolean, finished: boolean, kept: number, skipped: number }} BulkAction */

/**
 * @typedef {object} Selection
 * @property {{ count: number, max_id: string } | null} all Set if every match is selected. Its `max_id` keeps later accounts out.
 * @property {string[]} ids The selected accounts or, with `all`, the exceptions.
 */

/** @type {Selection} */
const NOTHING = { all: null, ids: [] };

/** @type {Record<string, string>} */
const LABELS = { suspend: t("Suspend"), silence: t("Silence"), disable: t("Disable login"), unsuspend: t("Unsuspend"), unsilence: t("Unsilence"), approve: t("Approve"), reject: t("Reject") };

/** @type {Record<string, string[]>} The actions for the accounts in each state. */
const TYPES = { "": ["disable", "silence", "suspend"], pending: ["approve", "reject"], disabled: ["silence", "suspend"], silenced: ["unsilence", "suspend"], suspended: ["unsuspend"] };

/** @type {Record<string, string>} Why an action has left an account as it was. */
const REASONS = {
  role: t("Its role is not lower than yours."),
  deleted: t("It is deleted."),
  no_login: t("It has no active login on this site."),
  locked: t("It is locked. Unlock it first."),
  overruled: t("The staff have decided about it since."),
  unsanctioned: t("It has no such sanction by the staff."),
};

/** @type {(action: { total: number, skipped?: number }) => string} */
const countsOf = ({ total, skipped = 0 }) => (skipped > 0 ? t("Changed: {changed}. Skipped: {skipped}.", { changed: total - skipped, skipped }) : t("Accounts: {count}", { count: total }));

/** @param {{ total: number, skipped: number, outcome: { changed: string[], skipped: { acct: string, reason: string }[] } | null }} props */
function Outcome({ total, skipped, outcome }) {
  const listed = (outcome?.changed.length ?? 0) + (outcome?.skipped.length ?? 0);
  return html`<div class="form admin-outcome">
    <p>${countsOf({ total, skipped })}</p>
    <ul>${outcome?.skipped.map(({ acct, reason }) => html`<li>${t("Skipped @{name}:", { name: acct })} ${REASONS[reason] ?? reason}</li>`)}</ul>
    ${outcome && outcome.changed.length > 0 && html`<p>${t("Changed:")} ${outcome.changed.map((name, at) => [at > 0 && ", ", html`<${Handle} name=${name} />`])}</p>`}
    ${listed < total && html`<p class="hint">${t("Not listed: {count}", { count: total - listed })}</p>`}
  </div>`;
}

/** @type {(id: string, title: string) => unknown} */
const showOutcome = (id, title) => openAnswer(title, get(`${ACTIONS}/${id}`), (/** @type {object} */ action) => html`<${Outcome} ...${action} />`);

/** @type {(action: BulkAction, onChange: () => unknown) => unknown} */
function actionRow(action, onChange) {
  const { id, type, text, created_at: at, total, done, undone, finished, kept } = action;
  const end = undone ? "undone" : "finished";
  return html`<div class="admin-bulk" key=${id} data-bulk=${finished ? end : "running"}>
    <p>
      <b>${LABELS[type]}</b> · <button class="link" data-action="outcome" onClick=${() => showOutcome(id, LABELS[type])}>${countsOf(action)}</button> ${undone && finished && html`<span class="tag">${t("Undone")}</span>`}<br />
      <span class="acct">${shortTime(at)}${text && html` · <bdi>${text}</bdi>`}</span>
    </p>
    ${!finished && html`<progress aria-label=${undone ? t("Undo") : LABELS[type]} value=${done} max=${total} />`}
    ${kept > 0 && html`<p>${t("Staff accounts that only a higher role can restore: {count}", { count: kept })}</p>`}
    ${(!undone || kept > 0) && html`<${Action} name="undo-bulk" send=${() => post(`${ACTIONS}/${id}/undo`)} done=${(/** @type {BulkAction} */ now) => (now.finished ? t("Undone") : t("The action is running."))} onDone=${onChange}>${t("Undo")}<//>`}
  </div>`;
}

/** @param {{ actions: BulkAction[], more: (() => unknown) | null, onChange: () => unknown }} props */
const PastActions = ({ actions: [latest, ...earlier], more, onChange }) =>
  html`<section class="admin-bar" aria-label=${t("Bulk actions")}>
    ${actionRow(latest, onChange)}
    ${
      earlier.length > 0 &&
      html`<details>
        <summary>${t("Earlier bulk actions")}</summary>
        ${earlier.map((action) => actionRow(action, onChange))} ${more && html`<button class="quiet-button" onClick=${more}>${t("Show more")}</button>`}
      </details>`
    }
  </section>`;

/**
 * Approves the selected applicants one by one. It creates accounts, so unlike a bulk action it has no undo.
 * @param {string} parameters
 * @param {Selection} selection
 */
async function approve(parameters, { all, ids }) {
  /** @type {{ id: string, username: string }[]} */
  const pending = await getAll(`/api/v2/admin/accounts?${parameters}${all ? `&max_id=${all.max_id}` : ""}`);
  const selected = all ? pending.map(({ id }) => id).filter((id) => !ids.includes(id)) : ids;
  /** @type {{ changed: string[], skipped: { acct: string, reason: string }[] }} */
  const outcome = { changed: [], skipped: [] };
  for (const id of selected) {
    const acct = pending.find((one) => one.id === id)?.username ?? id;
    await decide(id, "approve").then(() => outcome.changed.push(acct), ({ message }) => outcome.skipped.push({ acct, reason: message }));
  }
  return { total: selected.length, skipped: outcome.skipped.length, finished: true, outcome };
}

/** @param {{ parameters: string, selection: Selection, select: (selection: Selection) => void, onChange: () => unknown }} props */
function Toolbar({ parameters, selection: { all, ids }, select, onChange }) {
  const [isBusy, setBusy] = useState(false);
  const message = useRef(null);
  const count = all ? all.count - ids.length : ids.length;
  const selectAll = () => attempt(get(`/api/gaggle/admin/selection?${parameters}`).then((found) => select({ all: found, ids: [] })), "");
  /** @param {string} type */
  const send = async (type) => {
    const accounts = all ? { all: true, max_id: all.max_id, except_ids: ids } : { account_ids: ids };
    setBusy(true);
    const sent = type === "approve" ? approve(parameters, { all, ids }) : post(`${ACTIONS}?${parameters}`, { type, text: message.current?.value, ...accounts });
    const result = await sent.catch(() => null);
    if (await attempt(sent, (/** @type {BulkAction} */ action) => (action.finished ? countsOf(action) : t("The action is running.")))) select(NOTHING);
    setBusy(false);
    focusTitle();
    onChange();
    if (result?.finished && result.skipped > 0) openDialog(LABELS[type], () => html`<${Outcome} ...${result} />`);
  };
  /** @param {string} type */
  const act = (type) => {
    const question = parameters ? t("Apply this to all matching accounts? Selected: {count}", { count }) : t("No filter is set. Apply this to every account?");
    return all ? confirm(question, LABELS[type], () => send(type)) : send(type);
  };
  const types = TYPES[new URLSearchParams(parameters).get("status") ?? ""] ?? TYPES[""];
  const named = [parameters, all ? `max_id=${all.max_id}` : "", ...ids.map((id) => `${all ? "except_ids" : "account_ids"}[]=${id}`)].join("&");
  return html`<div class="form admin-bar">
    <div class="admin-actions">
      <button class="quiet-button" data-action="select-all" onClick=${all ? () => select(NOTHING) : selectAll}>${all ? t("Select none") : t("Select all that match")}</button>
      <span role="status">${count > 0 && t("Selected: {count}", { count })}</span>
    </div>
    ${count > 0 && types.includes("suspend") && html`<${FollowCounts} path="/api/gaggle/admin/selection?${named}" />`}
    ${count > 0 && types.includes("suspend") && html`<label>${t("Message to the users (optional)")} <input ref=${message} name="bulk-reason" maxlength="500" dir="auto" /></label>`}
    ${count > 0 && html`<div class="admin-actions">${types.map((type) => html`<button class="button ${type === "approve" ? "" : "danger"}" data-action="bulk-${type}" disabled=${isBusy} onClick=${() => act(type)}>${LABELS[type]}</button>`)}</div>`}
  </div>`;
}

/** @param {{ parameters: string }} props The query string of the filter. */
export function Selectable({ parameters }) {
  const [accounts, reload, error, more] = useLoaded(`/api/v2/admin/accounts?limit=40&${parameters}`);
  const [actions = [], reloadActions, , moreActions] = useLoaded(`${ACTIONS}?limit=10`);
  const [selection, select] = useState(NOTHING);
  const isRunning = actions.some((/** @type {BulkAction} */ action) => !action.finished);
  useEffect(() => {
    if (!isRunning) return undefined;
    const stop = repeatWhileVisible(REREAD_EVERY, reloadActions);
    return () => (stop(), reload());
  }, [isRunning]);
  const onChange = () => Promise.all([reload(), reloadActions()]);
  /** @param {import("./accounts.js").AdminAccount} account */
  const row = (account) => {
    const { all, ids } = /** @type {Selection} */ (selection);
    const isListed = ids.includes(account.id);
    const toggle = () => select({ all, ids: isListed ? ids.filter((id) => id !== account.id) : [...ids, account.id] });
    return html`<li key=${account.id}>
      <input type="checkbox" aria-label=${t("Select @{name}", { name: account.account.acct })} checked=${isListed !== Boolean(all)} onChange=${toggle} />
      ${renderAccount(account, reload)}
    </li>`;
  };
  if (error) return html`<p class="empty" role="alert">${error}</p>`;
  if (!accounts) return html`<${Placeholders} rows=${3} />`;
  return html`${actions.length > 0 && html`<${PastActions} actions=${actions} more=${moreActions} onChange=${onChange} />`}
    ${
      accounts.length === 0
        ? html`<p class="empty">${t("No accounts match.")}</p>`
        : html`<${Toolbar} parameters=${parameters} selection=${selection} select=${select} onChange=${onChange} /><ul class="admin-list admin-selectable">${accounts.map(row)}</ul>`
    }
    ${more && html`<p class="empty"><button class="quiet-button" onClick=${more}>${t("Show more")}</button></p>`}`;
}
