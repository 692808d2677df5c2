// The audit log: who did what.

import { html } from "../vendor/preact-htm.js";
import { rich, t } from "../lib/i18n.js";
import { shortTime } from "../time.js";
import { Handle, Listing } from "./parts.js";

/** @type {Record<string, (names: { by: unknown, name: unknown }) => unknown>} The sentence for each action. */
const ACTIONS = {
  add_emoji: (names) => rich("{by} added an emoji", names),
  approve_account: (names) => rich("{by} approved the sign-up of {name}", names),
  approve_appeal: (names) => rich("{by} approved an appeal by {name}", names),
  approve_trend: (names) => rich("{by} allowed a trend", names),
  assign_report: (names) => rich("{by} took a report about {name}", names),
  change_icon: (names) => rich("{by} changed the icon", names),
  change_setting: (names) => rich("{by} changed a setting", names),
  classify_report: (names) => rich("{by} reclassified a report about {name}", names),
  create_account: (names) => rich("{by} created {name}", names),
  create_announcement: (names) => rich("{by} published an announcement", names),
  create_domain_allow: (names) => rich("{by} allowed a domain", names),
  create_domain_block: (names) => rich("{by} blocked a domain", names),
  create_email_block: (names) => rich("{by} added an e-mail block", names),
  create_invite: (names) => rich("{by} created an invite", names),
  create_ip_block: (names) => rich("{by} added an IP block", names),
  create_reset_link: (names) => rich("{by} created a reset link for {name}", names),
  delete_account: (names) => rich("{by} deleted {name}", names),
  delete_announcement: (names) => rich("{by} deleted an announcement", names),
  delete_domain_allow: (names) => rich("{by} removed an allowed domain", names),
  delete_domain_block: (names) => rich("{by} unblocked a domain", names),
  lock_account: (names) => rich("{by} locked {name}", names),
  unlock_account: (names) => rich("{by} unlocked {name}", names),
  exclude_from_wave: (names) => rich("{by} left {name} out of a wave", names),
  include_in_wave: (names) => rich("{by} included {name} in a wave again", names),
  dismiss_wave: (names) => rich("{by} decided that a wave is not spam", names),
  delete_email_block: (names) => rich("{by} removed an e-mail block", names),
  delete_ip_block: (names) => rich("{by} removed an IP block", names),
  edit_announcement: (names) => rich("{by} edited an announcement", names),
  end_approval: (names) => rich("{by} stopped requiring approval of sign-ups", names),
  grant_role: (names) => rich("{by} gave a role to {name}", names),
  import_domain_blocks: (names) => rich("{by} imported domain blocks", names),
  reject_account: (names) => rich("{by} rejected a sign-up", names),
  reject_accounts: (names) => rich("{by} selected sign-ups to reject", names),
  reject_appeal: (names) => rich("{by} rejected an appeal by {name}", names),
  reject_trend: (names) => rich("{by} removed a trend", names),
  remove_emoji: (names) => rich("{by} removed an emoji", names),
  remove_icon: (names) => rich("{by} restored the built-in icon", names),
  remove_post: (names) => rich("{by} removed a post by {name}", names),
  reopen_report: (names) => rich("{by} reopened a report about {name}", names),
  require_approval: (names) => rich("{by} required approval of sign-ups", names),
  resolve_report: (names) => rich("{by} resolved a report about {name}", names),
  restore_post: (names) => rich("{by} restored a post by {name}", names),
  review_account: (names) => rich("{by} reviewed {name}", names),
  revoke_invite: (names) => rich("{by} revoked an invite", names),
  revoke_role: (names) => rich("{by} revoked the role of {name}", names),
  send_invite: (names) => rich("{by} e-mailed an invite", names),
  queue_invite: (names) => rich("{by} asked for an invite to be e-mailed", names),
  skip_accounts: (names) => rich("A bulk action by {by} skipped accounts", names),
  withdraw_warning: (names) => rich("{by} withdrew a warning of {name}", names),
  disable_account: (names) => rich("{by} disabled the login of {name}", names),
  disable_accounts: (names) => rich("{by} selected logins to disable", names),
  link_identity: (names) => rich("{name} was linked for single sign-on", names),
  note_account: (names) => rich("{by} left a note about {name}", names),
  note_domain: (names) => rich("{by} left a note about a server", names),
  pause_access: (names) => rich("The login provider ended the access of {name}", names),
  sort_emoji: (names) => rich("{by} changed the category of emoji", names),
  subscribe_blocklist: (names) => rich("{by} subscribed to a blocklist", names),
  unsubscribe_blocklist: (names) => rich("{by} unsubscribed from a blocklist", names),
  update_blocklist: (names) => rich("A blocklist has changed", names),
  enable_account: (names) => rich("{by} enabled the login of {name}", names),
  silence_account: (names) => rich("{by} silenced {name}", names),
  silence_accounts: (names) => rich("{by} selected accounts to silence", names),
  suspend_account: (names) => rich("{by} suspended {name}", names),
  suspend_accounts: (names) => rich("{by} selected accounts to suspend", names),
  unassign_report: (names) => rich("{by} unassigned a report about {name}", names),
  undo_bulk_action: (names) => rich("{by} undid a bulk action", names),
  unsilence_account: (names) => rich("{by} unsilenced {name}", names),
  unsilence_accounts: (names) => rich("{by} selected accounts to unsilence", names),
  unsuspend_account: (names) => rich("{by} unsuspended {name}", names),
  unsuspend_accounts: (names) => rich("{by} selected accounts to unsuspend", names),
  update_domain_block: (names) => rich("{by} changed a domain block", names),
  update_ip_block: (names) => rich("{by} changed an IP block", names),
  warn_account: (names) => rich("{by} warned {name}", names),
};

/** @param {{ created_at: string, by: string | null, action: string, account: string | null, detail: string | null }} event */
export function renderEvent({ created_at: at, by, action, account, detail }) {
  // The log does not name the author of a post that is not public.
  const names = { by: by ? html`<${Handle} name=${by} />` : t("An operator"), name: account ? html`<${Handle} name=${account} />` : t("an unnamed account") };
  const shown = ACTIONS[action]?.(names) ?? html`${names.by} ${action.replaceAll("_", " ")} ${account && names.name}`;
  const isId = /_(action|post|report|wave)$/.test(action);
  return html`<p>${shown}${detail && !isId && html`: <bdi>${detail}</bdi>`}</p>
    <p class="hint"><time datetime=${at}>${shortTime(at)}</time>${/_report$/.test(action) && html` · <a href="/admin/reports">${t("Reports")}</a>`}</p>`;
}

export default function Log() {
  return html`<${Listing} path="/api/gaggle/admin/log?limit=50" empty=${t("Nothing has been logged yet.")} render=${renderEvent} />`;
}
