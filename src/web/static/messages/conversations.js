// The logged-in account's conversations, kept current through the `direct` stream whichever view is open.

import { useEffect } from "../vendor/preact-htm.js";
import { get, getPage, post, remove } from "../api.js";
import { follow } from "../live.js";
import { me } from "../me.js";
import { forgetPost, keepPerson, keepPost, notice } from "../posts.js";
import { Signal, useSignal } from "../signal.js";

/** @typedef {import("../lib/entities.js").Conversation} Conversation */
/** @typedef {(items: Conversation[]) => Conversation[]} Change */

/**
 * @typedef {object} Inbox
 * @property {Conversation[]} items Most recently active first.
 * @property {string | null} next The path of the next page.
 * @property {boolean} isLoaded
 * @property {string} error
 */

const PATH = "/api/v1/conversations";
const PAGE = 40;
const FIRST_PAGE = `${PATH}?limit=${PAGE}`;

/** @type {Inbox} */
const EMPTY = { items: [], next: null, isLoaded: false, error: "" };
const inbox = new Signal(EMPTY);

/** @type {Change[] | null} Changes since the latest page was requested. The response may predate them, so they are applied to it again. */
let pending = null;

/** @returns {Inbox} */
const current = () => inbox.value;

/** @returns {Inbox} */
export const useInbox = () => useSignal(inbox);

/** How many conversations are unread, as the server last counted them. */
const unreadCount = new Signal(0);
let counts = 0;

/** Asks the server, unless all conversations are loaded. */
async function countUnread() {
  const count = ++counts;
  const found = current().next && (await get("/api/gaggle/conversations/unread_count").catch(() => null));
  if (found && count === counts) unreadCount.set(found.count);
}

inbox.watch(countUnread);

/** @returns {number} */
export function useUnreadConversations() {
  const [{ items, next }, counted] = [useInbox(), useSignal(unreadCount)];
  return Math.max(next ? counted : 0, items.filter(({ unread }) => unread).length);
}

/** @type {(accounts: { id: string }[]) => string} The URL of the chat with these accounts. The same set gives the same URL. */
export const chatWith = (accounts) => `/conversations?with=${[...new Set(accounts.map(({ id }) => id))].filter((id) => id !== me.value?.id).sort()}`;

/** @type {(status: import("../lib/entities.js").Status) => string | undefined} The URL of a direct message's chat, if the inbox lists it. */
export function chatOf({ visibility, account, mentions }) {
  const address = chatWith([account, ...mentions]);
  return visibility === "direct" && current().items.some((one) => !one.missing_accounts && chatWith(one.accounts) === address) ? address : undefined;
}

/** @type {(conversation: Conversation) => import("../lib/entities.js").Account[]} The other participants. A note to self has its writer. */
export const othersIn = ({ accounts, missing_accounts: missing }) => accounts.filter(({ id }) => !missing || id !== me.value?.id);

/** @param {Change} change */
function apply(change) {
  pending?.push(change);
  inbox.set({ ...current(), items: change(current().items) });
}

/**
 * Adds conversations to a list, replacing earlier versions of them.
 * @param {Conversation[]} items
 * @param {Conversation[]} added
 * @returns {Conversation[]}
 */
function merge(items, added) {
  // The API allows a conversation without a last status. There is nothing to show or open then.
  const shown = added.filter((one) => one.last_status);
  for (const { accounts, last_status: status } of shown) {
    accounts.forEach(keepPerson);
    keepPost(status);
  }
  const kept = items.filter(({ id }) => !added.some((one) => one.id === id));
  return [...shown, ...kept].sort((one, other) => Date.parse(other.last_status.created_at) - Date.parse(one.last_status.created_at));
}

/**
 * Loads pages until the inbox has `count` conversations, or all of them. A later call supersedes this one.
 * @param {string | null} path The first page to load.
 * @param {Conversation[]} known The conversations before that page.
 * @param {number} count
 */
async function load(path, known, count) {
  /** @type {Change[]} */
  const changes = [];
  pending = changes;
  let [items, next] = [known, path];
  try {
    while (next && items.length < count) {
      const page = await getPage(next);
      if (pending !== changes) return;
      [items, next] = [merge(items, page.answer), page.next];
    }
    inbox.set({ items: changes.reduce((list, change) => change(list), items), next, isLoaded: true, error: "" });
  } catch (error) {
    if (pending !== changes) return;
    inbox.set({ ...current(), isLoaded: true, error: /** @type {Error} */ (error).message });
  }
  pending = null;
}

/** Reloads as many conversations as are loaded, and at least a full page: the API links to a next page even from the last one. */
export const reloadConversations = () => load(FIRST_PAGE, [], Math.max(PAGE, current().items.length));

export const loadMoreConversations = () => load(current().next, current().items, current().items.length + PAGE);

/**
 * Applies a change at once, and restores the server's state if its request is rejected.
 * @param {Change} change
 * @param {Promise<unknown>} request
 */
async function applyOptimistically(change, request) {
  apply(change);
  try {
    await request;
    // A reload that overtook the request has brought back the old state.
    apply(change);
  } catch (error) {
    notice.set(/** @type {Error} */ (error).message);
    await reloadConversations();
  }
}

/** @type {(one: Conversation, other: Conversation) => boolean} False once a newer message has arrived in the conversation. */
const isSame = (one, other) => one.id === other.id && one.last_status.id === other.last_status.id;

/** @param {Conversation} conversation */
export const markRead = (conversation) =>
  applyOptimistically(
    (items) => items.map((one) => (isSame(one, conversation) ? { ...one, unread: false } : one)),
    post(`${PATH}/${conversation.id}/read`),
  );

/** @param {Conversation} conversation */
export const markUnread = (conversation) =>
  applyOptimistically(
    (items) => items.map((one) => (isSame(one, conversation) ? { ...one, unread: true } : one)),
    post(`${PATH}/${conversation.id}/unread`),
  );

/** @param {Conversation} conversation */
export const removeConversation = (conversation) =>
  applyOptimistically((items) => items.filter((one) => !isSame(one, conversation)), remove(`${PATH}/${conversation.id}`));

/**
 * Marks a conversation as read while its last message is shown in a visible tab.
 * @param {string[]} shown The ids of the posts on the page.
 */
export function useMarkShownRead(shown) {
  const unread = useInbox().items.filter((one) => one.unread && shown.includes(one.last_status.id));
  useEffect(() => {
    const mark = () => document.hidden || unread.forEach(markRead);
    mark();
    document.addEventListener("visibilitychange", mark);
    return () => document.removeEventListener("visibilitychange", mark);
  }, [unread.map((one) => one.last_status.id).join()]);
}

/**
 * Keeps the inbox current until the returned function is called, which also empties it for the next account.
 * @returns {() => void}
 */
export function watchConversations() {
  /** @type {(event: string, payload: any) => void} */
  const onEvent = (event, payload) => {
    if (event === "conversation") apply((items) => merge(items, [payload]));
    if (event === "status.update") keepPost(payload);
    if (event === "delete") forgetPost(payload);
    const isLastDeleted = event === "delete" && current().items.some((one) => one.last_status.id === payload);
    if (event === "open" || isLastDeleted) reloadConversations();
  };
  const unfollow = follow("direct", onEvent);
  // No event reports that a conversation was read or removed on another device.
  addEventListener("focus", reloadConversations);
  return () => {
    removeEventListener("focus", reloadConversations);
    unfollow();
    pending = null;
    inbox.set(EMPTY);
    unreadCount.set(0);
  };
}
