// The audit log: who did what.

import { html } from "../vendor/preact-htm.js";
import { Handle, Listing } from "./parts.js";
import { shortTime } from "../time.js";

/** @type {Record<string, string>} The words for each action. The account that it concerns follows them. */
const ACTIONS = {
  add_emoji: "added an emoji",
  approve_account: "approved the sign-up of",
  assign_report: "took a report about",
  change_icon: "changed the icon",
  change_setting: "changed a setting",
  classify_report: "reclassified a report about",
  create_announcement: "published an announcement",
  create_invite: "created an invite",
  create_reset_link: "created a reset link for",
  delete_announcement: "deleted an announcement",
  edit_announcement: "edited an announcement",
  end_approval: "stopped requiring approval of sign-ups",
  grant_role: "gave a role to",
  reject_account: "rejected a sign-up",
  remove_emoji: "removed an emoji",
  remove_icon: "restored the built-in icon",
  remove_post: "removed a post by",
  reopen_report: "reopened a report about",
  require_approval: "required approval of sign-ups",
  resolve_report: "resolved a report about",
  restore_post: "restored a post by",
  review_account: "reviewed",
  revoke_invite: "revoked an invite",
  revoke_role: "revoked the role of",
  send_invite: "e-mailed an invite",
  suspend_account: "suspended",
  unassign_report: "unassigned a report about",
  unsuspend_account: "unsuspended",
};

/** @param {{ created_at: string, by: string | null, action: string, account: string | null, detail: string | null }} event */
function render({ created_at: at, by, action, account, detail }) {
  const words = ACTIONS[action] ?? action.replaceAll("_", " ");
  // The log does not name the author of a post that is not public.
  const shown = account ? html`${words} <${Handle} name=${account} />` : words.replace("a post by", "a private post").replace("the sign-up of", "a sign-up");
  const isId = /_(post|report)$/.test(action);
  return html`<p>${by ? html`<${Handle} name=${by} />` : "An operator"} ${shown}${detail && !isId && html`: <bdi>${detail}</bdi>`}</p>
    <p class="hint"><time datetime=${at}>${shortTime(at)}</time>${detail && isId && ` · ${detail}`}</p>`;
}

export default function Log() {
  return html`<${Listing} path="/api/gaggle/admin/log?limit=50" empty="Nothing has been logged yet." render=${render} />`;
}
