// The parts of lists, filters and other personal settings that every view needs. Their own views load on demand.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { get } from "../api.js";
import { serverOf } from "../lib/federation.js";
import { t } from "../lib/i18n.js";
import { NOT_LOADED, loadModule } from "../lib/on-demand.js";
import { act } from "../outbox.js";
import { keepPost, notice } from "../posts.js";
import { place } from "../router.js";

/** @typedef {{ title: string, context: string[], filter_action: string }} Filter */

/**
 * @typedef {import("./account.js").Account} Account
 * @typedef {import("./account.js").Relation} Relation
 */

/** @type {(name: "editLists" | "editFollow" | "editNote" | "editMute" | "toggleFeatured" | "toggleDomainBlock", account: Account, relation: Relation) => () => void} */
const open = (name, account, relation) => () =>
  loadModule(() => import("./account.js")).then((actions) => actions[name](account, relation), () => notice.set(NOT_LOADED));

/** @type {(account: Account, relation: Relation) => unknown[]} The items that a profile's menu gets. */
export const accountItems = (account, relation) => [
  ["note", t("Private note"), open("editNote", account, relation)],
  ...(relation.following
    ? [
        ["list", t("Add to lists"), open("editLists", account, relation)],
        ["bell", t("Follow options"), open("editFollow", account, relation)],
        ["pin", relation.endorsed ? t("Stop featuring") : t("Feature on profile"), open("toggleFeatured", account, relation)],
      ]
    : []),
];

/** @type {(account: Account, relation: Relation) => unknown[]} */
export const timedMuteItem = (account, relation) => ["moon", t("Mute with options"), open("editMute", account, relation)];

/** @type {(account: Account, relation: Relation) => unknown[]} */
export function domainItems(account, relation) {
  const domain = serverOf(account);
  const label = relation.domain_blocking ? t("Unblock {domain}", { domain }) : t("Block {domain}", { domain });
  return domain ? [["globe", label, open("toggleDomainBlock", account, relation)]] : [];
}

/** @param {{ id: string, muted: boolean }} status */
export function threadItem({ id, muted }) {
  const change = async () => {
    const changed = await act(`/api/v1/statuses/${id}/${muted ? "unmute" : "mute"}`);
    if (!changed) return;
    keepPost(changed);
    notice.set(muted ? t("Conversation unmuted.") : t("You will not be notified about this conversation."));
  };
  return ["bell", muted ? t("Unmute conversation") : t("Mute conversation"), change];
}

/** @returns {string} The filter context of the open view; empty where filters do not apply. */
function context() {
  const { path } = place.value;
  if (path === "/" || path === "/lists") return "home";
  if (path.startsWith("/notifications")) return "notifications";
  if (path.startsWith("/@")) return /^\/@[^/]+\/(\d+|[0-9a-f]{32}[-_].+)$/.test(path) ? "thread" : "account";
  return ["/everybody", "/explore", "/search"].includes(path) || path.startsWith("/tags/") ? "public" : "";
}

/**
 * The filters that apply to a post in a context, by default that of the open view.
 * @param {{ filtered?: { filter: Filter }[] }} status
 * @returns {Filter[]}
 */
export const filtersOf = (status, where = context()) => (status.filtered ?? []).map((one) => one.filter).filter((one) => one.context.includes(where));

/** @param {any} status What replaces the excerpt of a message that a filter for notifications matches; otherwise empty. */
export function filterNote(status) {
  const names = filtersOf(status, "notifications").map(({ title }) => title).join(", ");
  return names && t("Filtered: {names}", { names });
}

/**
 * A profile's featured hashtags and accounts.
 * @param {{ account: Account }} props
 */
export function Featured({ account: { id, acct: owner } }) {
  const [links, setLinks] = useState([]);
  useEffect(() => {
    Promise.all(["featured_tags", "endorsements"].map((part) => get(`/api/v1/accounts/${id}/${part}`))).then(
      ([tags, accounts]) =>
        setLinks([
          ...tags.map((/** @type {{ name: string }} */ { name }) => [`#${name}`, `/@${owner}/tagged/${encodeURIComponent(name)}`]),
          ...accounts.map((/** @type {Account} */ { acct }) => [`@${acct}`, `/@${acct}`]),
        ]),
      () => {},
    );
  }, [id]);
  if (links.length === 0) return null;
  return html`<p class="counts featured"><span>${t("Featured")}</span>${links.map((/** @type {string[]} */ [text, to]) => html`<a href=${to}>${text}</a>`)}</p>`;
}
