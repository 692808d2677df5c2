// The parts of lists, filters and other personal settings that every view needs. Their own views load on demand.

import { html, useEffect, useState } from "./vendor/preact-htm.js";
import { get } from "./api.js";
import { act } from "./outbox.js";
import { keepPost, notice } from "./posts.js";
import { place } from "./router.js";

/** @typedef {{ title: string, context: string[], filter_action: string }} Filter */

/** @type {Record<string, [string, () => Promise<{ View: Function }>]>} The title and the module of each path. */
export const PERSONAL_VIEWS = {
  "/lists": ["Lists", () => import("./personal/lists.js")],
  "/filters": ["Filters", () => import("./personal/filters.js")],
  "/notifications/requests": ["Filtered notifications", () => import("./personal/policy.js")],
};

const OFFLINE = "This could not be loaded. Check your connection and reload.";

/** @param {{ load: () => Promise<{ View: Function }>, query: URLSearchParams }} props */
export function PersonalView({ load, query }) {
  const [module, setModule] = useState(null);
  useEffect(() => void load().then(setModule, () => notice.set(OFFLINE)), []);
  return module && html`<${module.View} query=${query} />`;
}

/**
 * The items that a profile's menu gets.
 * @param {object} account
 * @param {{ following: boolean, muting: boolean }} relation
 */
export function accountItems(account, relation) {
  /** @param {string} name */
  const open = (name) => () =>
    import("./personal/account.js").then((dialogs) => dialogs[name](account, relation), () => notice.set(OFFLINE));
  return [
    ...(relation.following ? [["list", "Add to lists", open("editLists")], ["bell", "Follow options", open("editFollow")]] : []),
    ["bookmark", "Private note", open("editNote")],
    ...(relation.muting ? [] : [["moon", "Mute with options", open("editMute")]]),
  ];
}

/** @param {{ id: string, muted: boolean }} status */
export function threadItem({ id, muted }) {
  const change = async () => {
    const changed = await act(`/api/v1/statuses/${id}/${muted ? "unmute" : "mute"}`);
    if (!changed) return;
    keepPost(changed);
    notice.set(muted ? "Conversation unmuted." : "You will not be notified about this conversation.");
  };
  return ["bell", muted ? "Unmute conversation" : "Mute conversation", change];
}

/** @returns {string} The filter context of the open view; empty where filters do not apply. */
function context() {
  const { path } = place.value;
  if (path === "/" || path === "/lists") return "home";
  if (path.startsWith("/notifications")) return "notifications";
  if (path.startsWith("/@")) return /^\/@[^/]+\/(\d+|[0-9a-f]{32}[-_].+)$/.test(path) ? "thread" : "account";
  return path === "/everybody" || path === "/search" || path.startsWith("/tags/") ? "public" : "";
}

/**
 * The filters that apply to a post in the open view.
 * @param {{ filtered?: { filter: Filter }[] }} status
 * @returns {Filter[]}
 */
export const filtersOf = (status) => (status.filtered ?? []).map((one) => one.filter).filter((one) => one.context.includes(context()));

/**
 * A profile's featured hashtags and accounts.
 * @param {{ id: string }} props
 */
export function Featured({ id }) {
  const [links, setLinks] = useState([]);
  useEffect(() => {
    Promise.all(["featured_tags", "endorsements"].map((part) => get(`/api/v1/accounts/${id}/${part}`))).then(
      ([tags, accounts]) =>
        setLinks([
          ...tags.map(({ name }) => [`#${name}`, `/tags/${encodeURIComponent(name)}`]),
          ...accounts.map(({ acct }) => [`@${acct}`, `/@${acct}`]),
        ]),
      () => {},
    );
  }, [id]);
  if (links.length === 0) return null;
  return html`<p class="counts featured"><span>Featured</span>${links.map(([text, to]) => html`<a href=${to}>${text}</a>`)}</p>`;
}
