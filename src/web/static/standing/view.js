// What moderators have decided about the user, and the only page that a suspended user has.

import { html } from "../vendor/preact-htm.js";
import { useLoaded } from "../admin/parts.js";
import { post, remove } from "../api.js";
import { Placeholders } from "../components/placeholders.js";
import { closeDialog, openDialog, useForm } from "../dialog.js";
import { gateway } from "../lib/gateways.js";
import { t } from "../lib/i18n.js";
import { findMe, logOut } from "../me.js";
import Accounts from "../settings/accounts.js";
import { focusTitle, site } from "../site/site.js";
import { ConfirmLink } from "../sso/confirm.js";
import { Top } from "../top.js";
import { StrikeSummary } from "./strike.js";

/** @typedef {{ account_id: string, acct: string, strikes: import("./strike.js").Strike[] }} Standing */

/** @type {(of: Standing) => Record<string, string>} During a suspension, other requests are sent as an anonymous client's. */
const headersOf = (of) => ({ "X-Account": of.account_id });

/** @param {{ id: string, of: Standing, onChange: () => unknown }} props */
function AppealForm({ id, of, onChange }) {
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ form) => {
    await post(`/api/gaggle/strikes/${id}/appeal`, { text: new FormData(form).get("text") }, headersOf(of));
    await onChange();
    closeDialog();
    focusTitle();
  });
  return html`<form class="form" onSubmit=${onSubmit}>
    <label>${t("Why is this decision wrong? You can appeal once.")} <textarea name="text" rows="5" maxlength="1000" dir="auto" required autofocus></textarea></label>
    ${error && html`<p role="alert">${error}</p>`}
    <button class="button" data-action="confirm" disabled=${isBusy}>${t("Send appeal")}</button>
  </form>`;
}

/** @param {{ of: Standing, onChange: () => unknown }} props */
function Strikes({ of, onChange }) {
  /** @type {(id: string) => () => void} */
  const appeal = (id) => () => openDialog(t("Appeal"), () => html`<${AppealForm} id=${id} of=${of} onChange=${onChange} />`);
  if (of.strikes.length === 0) return html`<p class="empty">${t("The moderators have taken no action against your account.")}</p>`;
  return html`<ul class="admin-list">
    ${of.strikes.map(
      (strike) => html`<li key=${strike.id}>
        <${StrikeSummary} of=${strike} />
        ${strike.in_force && !strike.appeal && html`<div class="admin-actions"><button class="quiet-button" data-action="appeal" onClick=${appeal(strike.id)}>${t("Appeal")}</button></div>`}
      </li>`,
    )}
  </ul>`;
}

export default function Decisions() {
  const [standing, reload, error] = useLoaded("/api/gaggle/standing");
  const waiting = error ? html`<p class="empty" role="alert">${error}</p>` : html`<${Placeholders} rows=${2} />`;
  return html`<${Top} title=${t("Moderation decisions")} hasBack />${standing ? html`<${Strikes} of=${standing} onChange=${reload} />` : waiting}`;
}

/** @param {{ of: Standing }} props */
function DeleteForm({ of }) {
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ form) => {
    await remove("/api/gaggle/account", headersOf(of), Object.fromEntries(new FormData(form)));
    await logOut(of.account_id);
  });
  return html`<form class="form" onSubmit=${onSubmit}>
    <label>${t("Password")} <input name="current_password" type="password" autocomplete="current-password" autofocus /></label>
    ${site.value.sso && html`<${ConfirmLink} next="/" />`}
    ${error && html`<p role="alert">${error}</p>`}
    <button class="button danger" data-action="confirm" disabled=${isBusy}>${t("Delete")}</button>
  </form>`;
}

/** @param {{ of: Standing }} props */
export function SuspensionPage({ of }) {
  const ask = () => openDialog(t("Delete @{name} and all its posts? This cannot be undone.", { name: of.acct }), () => html`<${DeleteForm} of=${of} />`);
  return html`<${Top} title="@${of.acct}">
      <button class="quiet-button" onClick=${() => openDialog(t("Switch account"), () => html`<${Accounts} />`)}>${t("Switch account")}</button>
      <button class="quiet-button" data-action="log-out" onClick=${() => logOut(of.account_id)}>${t("Log out")}</button>
    <//>
    <section class="login" data-about="suspended">
      <div class="form"><p role="alert">${t("Your account is suspended. Nobody can see your profile or your posts.")}</p></div>
    </section>
    <${Strikes} of=${of} onChange=${() => findMe()} />
    <section class="settings">
      <h2>${t("Your data")}</h2>
      <p class="choices">
        <a class="quiet-button" href="${gateway.value}/api/gaggle/export/archive.zip" target="_self" download>${t("Download everything")}</a>
        <button class="quiet-button" data-action="delete-account" onClick=${ask}>${t("Delete @{name}", { name: of.acct })}</button>
      </p>
    </section>`;
}
