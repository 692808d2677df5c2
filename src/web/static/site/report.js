// The dialogs that report an account or a post, and that remove a post.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { post, put } from "../api.js";
import { closeDialog, useForm } from "../dialog.js";
import { federates, isRemote, serverOf } from "../lib/federation.js";
import { t } from "../lib/i18n.js";
import { forgetPost, notice } from "../posts.js";
import { useSignal } from "../signal.js";
import { focusTitle, loadSite, site } from "./site.js";

/** @typedef {import("../lib/entities.js").Account} Account */
/** @typedef {import("../lib/entities.js").Status} Status */
/** @typedef {import("./site.js").Rule} Rule */

/** @type {Record<string, string>} */
export const CATEGORIES = { spam: t("Spam"), legal: t("Illegal content"), violation: t("Breaks a rule"), other: t("Something else") };

/** @param {{ account: Account, status?: Status }} props */
export function ReportForm({ account, status }) {
  /** @type {Rule[]} */
  const rules = useSignal(site).rules;
  const [category, setCategory] = useState("other");
  useEffect(() => void loadSite(), []);
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ form, /** @type {AbortSignal} */ until) => {
    const data = new FormData(form);
    const report = { account_id: account.id, status_ids: status ? [status.id] : [], category, rule_ids: data.getAll("rule"), comment: data.get("comment"), forward: data.has("forward") };
    await post("/api/v1/reports", report, {}, until);
    closeDialog();
    notice.set(t("Thank you. The moderators have your report."));
  });
  const categories = Object.entries(CATEGORIES).filter(([value]) => value !== "violation" || rules.length > 0);
  const isRestricted = status?.visibility === "private" || status?.visibility === "direct";
  return html`<form class="form" onSubmit=${onSubmit}>
    <label>
      ${t("What is the problem?")}
      <select name="category" value=${category} onChange=${(/** @type {any} */ event) => setCategory(event.target.value)}>
        ${categories.map(([value, text]) => html`<option value=${value}>${text}</option>`)}
      </select>
    </label>
    ${
      category === "violation" &&
      html`<fieldset>
        <legend>${t("Which rules?")}</legend>
        ${rules.map(({ id, text }) => html`<label class="check" dir="auto"><input type="checkbox" name="rule" value=${id} /> ${text}</label>`)}
      </fieldset>`
    }
    <label>${t("Comment (optional)")} <textarea name="comment" rows="3" maxlength="1000" dir="auto"></textarea></label>
    ${
      federates.value &&
      isRemote(account) &&
      html`<div>
        <label class="check"><input type="checkbox" name="forward" aria-describedby="forward-hint" /> ${t("Forward to their server")}</label>
        <p class="hint" id="forward-hint">${t("The moderators of {server} get the report with your comment, but without your name.", { server: serverOf(account) })}</p>
      </div>`
    }
    <p class="hint">
      ${t("Moderators see who sent a report. @{name} is not notified.", { name: account.acct })}
      ${isRestricted && ` ${t("This post is not public: reporting it lets the moderators read it.")}`}
    </p>
    ${error && html`<p role="alert">${error}</p>`}
    <button class="button" data-action="send-report" disabled=${isBusy}>${t("Send report")}</button>
  </form>`;
}

/** @param {{ status: Status, onDone?: () => unknown }} props */
export function RemoveForm({ status, onDone }) {
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ form) => {
    await put(`/api/gaggle/admin/removed/${status.id}`, { text: new FormData(form).get("reason"), send_email_notification: true });
    closeDialog();
    forgetPost(status.id);
    focusTitle();
    notice.set(t("Post removed."));
    onDone?.();
  });
  return html`<form class="form" onSubmit=${onSubmit}>
    <p>${t("It will be hidden from everybody. You can restore it under Administration.")}</p>
    ${!status.account.acct.includes("@") && html`<label>${t("Message to the user")} <input name="reason" maxlength="500" dir="auto" /></label>`}
    ${error && html`<p role="alert">${error}</p>`}
    <button class="button danger" data-action="confirm" disabled=${isBusy}>${t("Remove")}</button>
  </form>`;
}
