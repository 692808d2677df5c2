// The menu items for reporting and moderating. Their dialogs load on demand.

import { html } from "../vendor/preact-htm.js";
import { openAnswer } from "../dialog.js";
import { t } from "../lib/i18n.js";
import { loadModule } from "../lib/on-demand.js";
import { go } from "../router.js";
import { isStaff } from "./site.js";

/**
 * The items that the menu of another user's profile or post has for reporting and moderating it.
 * @param {import("../lib/entities.js").Account} account
 * @param {import("../lib/entities.js").Status} [status]
 */
export function moderationItems(account, status) {
  /** @type {(label: string, form: "ReportForm" | "RemoveForm") => () => void} */
  const open = (label, form) => () =>
    openAnswer(label, loadModule(() => import("./report.js")), (/** @type {any} */ forms) => html`<${forms[form]} account=${account} status=${status} />`);
  const report = ["flag", status ? t("Report post") : t("Report account"), open(t("Report @{name}", { name: account.acct }), "ReportForm")];
  if (!isStaff()) return [report];
  const moderate = ["shield", t("Moderate @{name}", { name: account.acct }), () => go(`/admin/accounts?q=${encodeURIComponent(account.acct)}`)];
  return [report, null, moderate, ...(status ? [["trash", t("Remove post"), open(t("Remove this post?"), "RemoveForm")]] : [])];
}
