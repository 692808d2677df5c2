// Who may reply to a post.

import { t } from "../lib/i18n.js";
import { me } from "../me.js";

/** @typedef {{ can_reply: { automatic_approval: string[], manual_approval: string[] } }} Policy */

export const LIMITED = t("The author has limited who can reply.");

/** @type {(status: { interaction_policy?: Policy } | null) => boolean} Whether the logged-in account may not reply. */
export function isBarred(status) {
  const rule = status?.interaction_policy?.can_reply;
  return Boolean(me.value && rule && ![...rule.automatic_approval, ...rule.manual_approval].includes("me"));
}

/** @type {(groups?: string) => object | undefined} The API's parameter for groups that are separated by spaces. */
export const policyFor = (groups) => (groups ? { can_reply: { automatic_approval: groups.split(" ") } } : undefined);

/** @type {(policy: Policy | null | undefined, visibility: string) => string | undefined} The reverse of `policyFor`. */
export function groupsOf(policy, visibility) {
  if (!policy || visibility === "direct") return undefined;
  return policy.can_reply.automatic_approval.filter((name) => /^(public|follow)/.test(name)).join(" ") || "mentioned";
}
