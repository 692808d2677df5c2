// The queue of reports.

import { html, useState } from "../vendor/preact-htm.js";
import { post } from "../api.js";
import { locale, rich, t } from "../lib/i18n.js";
import { me } from "../me.js";
import { CATEGORIES } from "../site/report.js";
import { Ago } from "../time.js";
import { Choice } from "../top.js";
import { AccountButtons } from "./accounts.js";
import { Action, Handle, Listing } from "./parts.js";
import { ModeratedPost } from "./posts.js";

/** @typedef {import("./accounts.js").AdminAccount} AdminAccount */
/**
 * @typedef {object} Report
 * @property {string} id
 * @property {string} created_at
 * @property {string} category
 * @property {string} comment
 * @property {AdminAccount} account The reporter.
 * @property {AdminAccount} target_account
 * @property {AdminAccount | null} assigned_account
 * @property {boolean} action_taken Whether it is resolved.
 * @property {AdminAccount | null} action_taken_by_account
 * @property {string | null} evidence_expires_at
 * @property {(import("./posts.js").ModeratedStatus & { removed: boolean })[]} statuses
 * @property {import("../site/site.js").Rule[]} rules
 */

/** @type {(report: Report) => string} */
function evidenceNote({ evidence_expires_at: expiry, statuses }) {
  const day = expiry && new Date(expiry).toLocaleDateString(locale, { dateStyle: "long" });
  if (statuses.some((status) => status.since_report)) return day ? t("Posts are shown as reported until {date}.", { date: day }) : t("Posts are shown as reported until 30 days after the report is resolved.");
  return t("Posts are shown as they are now.");
}

/** @type {(report: Report, reload: () => unknown) => unknown} */
function render(report, reload) {
  const { id, target_account: target, assigned_account: assigned, action_taken_by_account: resolver } = report;
  /** @type {(name: string, text: string, done: string) => unknown} */
  const step = (name, text, done) =>
    html`<${Action} name=${name} send=${() => post(`/api/v1/admin/reports/${id}/${name}`)} done=${done} onDone=${reload}>${text}<//>`;
  return html`<h2><${Handle} name=${target.account.acct} />: ${CATEGORIES[report.category]} ${target.suspended && html`<span class="tag">${t("Suspended")}</span>`}</h2>
    <p class="hint">
      ${rich("Reported by {name}", { name: html`<${Handle} name=${report.account.account.acct} />` })} · <${Ago} at=${report.created_at} />
      ${assigned && ` · ${t("Assigned to @{name}", { name: assigned.username })}`} ${resolver && ` · ${t("Resolved by @{name}", { name: resolver.username })}`}
    </p>
    ${report.rules.map(({ text }) => html`<p dir="auto">${t("Rule: {text}", { text })}</p>`)}
    ${report.comment && html`<blockquote dir="auto">${report.comment}</blockquote>`}
    ${report.statuses.map(
      (status) =>
        html`<${ModeratedPost} key=${status.id} status=${status} isRemoved=${status.removed} isHidden=${status.removed || target.suspended} onChange=${reload} />`,
    )}
    ${report.statuses.length > 0 && html`<p class="hint">${evidenceNote(report)}</p>`}
    <div class="admin-actions">
      ${report.action_taken ? step("reopen", t("Reopen"), t("Report reopened.")) : step("resolve", t("Mark as resolved"), t("Report resolved."))}
      ${
        !report.action_taken &&
        (assigned?.id === me.value.id ? step("unassign", t("Unassign"), t("Report unassigned.")) : step("assign_to_self", t("Assign to me"), t("Report assigned to you.")))
      }
      <${AccountButtons} of=${target} reportId=${report.action_taken ? undefined : id} onChange=${reload} />
    </div>`;
}

export default function Reports() {
  const [isResolved, setResolved] = useState(false);
  const empty = isResolved ? t("No reports have been resolved.") : t("There are no open reports.");
  return html`<${Choice} options=${{ [t("Open")]: false, [t("Resolved")]: true }} chosen=${isResolved} onChoose=${setResolved} />
    <${Listing} path="/api/v1/admin/reports?limit=20&resolved=${isResolved}" empty=${empty} render=${render} />`;
}
