// The queue of reports.

import { html, useState } from "../vendor/preact-htm.js";
import { SuspendButton } from "./accounts.js";
import { Action, Handle, Listing } from "./parts.js";
import { ModeratedPost } from "./posts.js";
import { post } from "../api.js";
import { me } from "../me.js";
import { CATEGORIES } from "../site/report.js";
import { Ago } from "../time.js";
import { Choice } from "../top.js";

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
  const day = expiry && new Date(expiry).toLocaleDateString(undefined, { dateStyle: "long" });
  if (statuses.some((status) => status.since_report)) return `Posts are shown as reported until ${day ?? "30 days after the report is resolved"}.`;
  return "Posts are shown as they are now.";
}

/** @type {(report: Report, reload: () => unknown) => unknown} */
function render(report, reload) {
  const { id, target_account: target, assigned_account: assigned, action_taken_by_account: resolver } = report;
  /** @type {(name: string, text: string, done: string) => unknown} */
  const step = (name, text, done) =>
    html`<${Action} name=${name} send=${() => post(`/api/v1/admin/reports/${id}/${name}`)} done=${done} onDone=${reload}>${text}<//>`;
  return html`<h2><${Handle} name=${target.username} />: ${CATEGORIES[report.category]} ${target.suspended && html`<span class="tag">Suspended</span>`}</h2>
    <p class="hint">
      Reported by <${Handle} name=${report.account.username} /> · <${Ago} at=${report.created_at} />
      ${assigned && ` · Assigned to @${assigned.username}`} ${resolver && ` · Resolved by @${resolver.username}`}
    </p>
    ${report.rules.map(({ text }) => html`<p dir="auto">Rule: ${text}</p>`)}
    ${report.comment && html`<blockquote dir="auto">${report.comment}</blockquote>`}
    ${report.statuses.map(
      (status) =>
        html`<${ModeratedPost} key=${status.id} status=${status} isRemoved=${status.removed} isHidden=${status.removed || target.suspended} onChange=${reload} />`,
    )}
    ${report.statuses.length > 0 && html`<p class="hint">${evidenceNote(report)}</p>`}
    <div class="admin-actions">
      ${report.action_taken ? step("reopen", "Reopen", "Report reopened.") : step("resolve", "Mark as resolved", "Report resolved.")}
      ${
        !report.action_taken &&
        (assigned?.id === me.value.id ? step("unassign", "Unassign", "Report unassigned.") : step("assign_to_self", "Assign to me", "Report assigned to you."))
      }
      <${SuspendButton} of=${target} reportId=${id} onChange=${reload} />
    </div>`;
}

export default function Reports() {
  const [isResolved, setResolved] = useState(false);
  const empty = isResolved ? "No reports have been resolved." : "There are no open reports.";
  return html`<${Choice} options=${{ Open: false, Resolved: true }} chosen=${isResolved} onChoose=${setResolved} />
    <${Listing} path="/api/v1/admin/reports?limit=20&resolved=${isResolved}" empty=${empty} render=${render} />`;
}
