// Blocking and reporting the accounts of a conversation or of a request.

import { t } from "../lib/i18n.js";
import { confirmBlock, relate } from "../people.js";
import { forgetPostsOf, notice } from "../posts.js";
import { moderationItems } from "../site/moderation.js";
import { reloadConversations } from "./conversations.js";

/** @typedef {import("../lib/entities.js").Account} Account */

/**
 * The menu items for each account. A report includes the last message, if that account wrote it.
 * @param {Account[]} accounts
 * @param {import("../lib/entities.js").Status | undefined} last
 * @param {() => void} [onBlocked]
 */
export function safetyItems(accounts, last, onBlocked) {
  /** @param {Account} account */
  const block = async (account) => {
    if (!(await relate(account, "block"))) return;
    /** @type {HTMLElement | null} */ (document.querySelector("main h1"))?.focus({ preventScroll: true });
    forgetPostsOf(account);
    notice.set(t("@{name} is blocked. You can undo this in Settings.", { name: account.acct }));
    reloadConversations();
    onBlocked?.();
  };
  return accounts.flatMap((account) => [
    ["block", t("Block @{name}", { name: account.acct }), () => confirmBlock(account, () => block(account))],
    ["flag", t("Report @{name}", { name: account.acct }), moderationItems(account, last?.account.id === account.id ? last : undefined)[0]?.[2]],
  ]);
}
