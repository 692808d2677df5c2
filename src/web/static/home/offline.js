// Keeps the top of Home in the browser, for a reload without a connection. Direct messages are never kept.
//
// The copy is removed as soon as the user asks to log out, even offline, and when the session turns out to have ended.

import { useMemo } from "../vendor/preact-htm.js";
import { isReached } from "../api.js";
import { leaving, me } from "../me.js";
import { keepPost, originalOf, signalOf } from "../posts.js";
import { useSignal } from "../signal.js";

const KEPT = "timeline";
const POSTS_MAX = 40;
/** Drafts and the outbox share the browser's quota of about five million characters. */
const CHARS_MAX = 500_000;

/** @returns {{ by?: string, posts?: { id: string }[] }} */
function read() {
  try {
    return JSON.parse(localStorage.getItem(KEPT) ?? "{}");
  } catch {
    return {};
  }
}

/** @type {(id?: string) => boolean} It asks the storage, because another tab may have just logged out. */
const mayKeepFor = (id) => !leaving.value && id === me.value?.id && id === JSON.parse(localStorage.getItem("me") ?? "{}").id;

const clearUnlessOwn = () => mayKeepFor(read().by) || localStorage.removeItem(KEPT);
clearUnlessOwn();
me.watch(clearUnlessOwn);
leaving.watch(clearUnlessOwn);

/** @type {(by: string, ids: string[]) => void} */
function save(by, ids) {
  if (!mayKeepFor(by)) return;
  const posts = ids.slice(0, POSTS_MAX).flatMap((id) => {
    const [item, shown] = [signalOf(id).value, signalOf(originalOf(id)).value];
    return !shown || shown.visibility === "direct" ? [] : [item.reblog ? { ...item, reblog: shown } : item];
  });
  while (JSON.stringify(posts).length > CHARS_MAX) posts.pop();
  try {
    localStorage.setItem(KEPT, JSON.stringify({ by, posts }));
  } catch {
    localStorage.removeItem(KEPT);
  }
}

/**
 * Saves a list's top whenever the user leaves or hides the page, which is also the last event that a phone guarantees.
 * @param {import("../lists.js").List} list
 * @param {string} by The id of the list's account, whose session may have ended already.
 * @returns {() => void} Stops that.
 */
export function keepForOffline(list, by) {
  const onChange = () => list.state.value.next !== list.path && save(by, list.state.value.ids);
  document.addEventListener("visibilitychange", onChange);
  return () => document.removeEventListener("visibilitychange", onChange);
}

/** @type {(isLoading: boolean) => string[]} The ids of the saved posts, while Home cannot be loaded. */
export function useSavedPosts(isLoading) {
  const [isOnline, isLeaving] = [useSignal(isReached), useSignal(leaving)];
  const isWanted = isLoading && !isOnline && !isLeaving;
  return useMemo(() => (isWanted ? (read().posts ?? []).map(keepPost) : []), [isWanted]);
}
