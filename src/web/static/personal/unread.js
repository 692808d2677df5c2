// The notifications that are loaded, and how many are unread. They are kept current whichever view is open.

import { account as owner, get, getPage, post } from "../api.js";
import { isBefore, listAt } from "../lists.js";
import { refreshRelation } from "../people.js";
import { keepPerson, keepPost, recount, shunned } from "../posts.js";
import { Signal } from "../signal.js";
import { filtersOf } from "./actions.js";

/** @typedef {import("../lists.js").List} List */
/** @typedef {{ id: string, type: string, created_at: string, account: { id: string }, status?: any }} Notification */

const PAGE = 30;
export const ALL = `/api/v1/notifications?limit=${PAGE}`;
export const MENTIONS = `${ALL}&types[]=mention`;

/** By the id under which the lists have them. One that arrived late is listed again under a higher id, which its value then has. */
export const notifications = new Map();
/** Those ids, by what makes a notification the same. */
const firstIds = new Map();
/** The notifications that were marked as read in this tab, under whichever id. */
const seen = new WeakSet();

/** @param {string} id */
export const latestId = (id) => notifications.get(id).id;

/** How many are new since one last looked. */
export const unread = new Signal(0);

/** Nothing is counted further than to 100. @param {number} count */
export const shownCount = (count) => (count > 99 ? "99+" : count);

/** @param {Notification} notification */
export function keep(notification) {
  keepPerson(notification.account);
  const { type, account, status, created_at: at } = notification;
  const identity = [owner, type, account.id, status && keepPost(status), at].join();
  const id = firstIds.get(identity) ?? notification.id;
  const known = firstIds.has(identity) && notifications.get(id);
  firstIds.set(identity, id);
  if (!known) notifications.set(id, notification);
  else if (!isBefore(notification.id, known.id)) Object.assign(known, notification);
  return id;
}

/** Direct messages appear under Messages, which has its own badge. @param {Notification} notification */
export const isWanted = ({ type, status }) =>
  (type !== "mention" || status.visibility !== "direct") && !filtersOf(status ?? {}, "notifications").some((filter) => filter.filter_action === "hide");

/** The most pages that are read for a count. */
const COUNTED_PAGES_MAX = 5;

/** Counts the notifications after an id. The server's own count would include direct messages. @param {string} last */
async function countAfter(last) {
  let count = 0;
  let next = `/api/v1/notifications?limit=80&since_id=${last}`;
  for (let pages = 0; next && count < 100 && pages < COUNTED_PAGES_MAX; pages++) {
    const page = await getPage(next);
    /** @type {Notification[]} */
    const newer = page.answer.filter((/** @type {Notification} */ { id }) => isBefore(last, id));
    count += newer.filter(isWanted).length;
    next = newer.length === page.answer.length ? page.next : "";
  }
  return count;
}

/** @returns {Promise<string>} The id of the newest notification that was read on any device. */
const lastRead = async () => (await get("/api/v1/markers?timeline[]=notifications")).notifications?.last_read_id || "0";

/** Reads how many are unread, from the moment on at which the stream begins. */
export async function countUnread(isAfterGap = false) {
  const [list, mentions] = [listAt(ALL, keep), listAt(MENTIONS, keep)];
  // After a long sleep, the stream does not tell what was missed.
  if (mentions.isBegun) mentions.refresh({ isAfterGap });
  const [last] = await Promise.all([lastRead(), list.refresh({ isAfterGap })]);
  const { ids, waiting } = list.state.value;
  const newer = [...waiting, ...ids].map((id) => notifications.get(id)).filter(({ id }) => isBefore(last, id));
  // The list may have only the newest, and some of people who are muted since. The service knows, but may count what the stream tells later.
  const isSure = newer.length < PAGE && shunned.value.length === 0;
  const count = isSure ? newer.filter((one) => isWanted(one) && !seen.has(one)).length : await countAfter(last);
  if (isSeen(list) || (newer.length > 0 && newer.every((one) => seen.has(one)) && count === 0)) return markRead(list);
  unread.set(count);
}

/** Whether there is a notification of a post. @param {string} id */
export const isNoted = (id) => [...notifications.values()].some(({ status }) => status?.id === id);

/** Takes over what the stream delivers. @param {Notification} notification */
export function takeNotification(notification) {
  const list = listAt(ALL, keep);
  const count = firstIds.size;
  const id = keep(notification);
  const isKnown = firstIds.size === count;
  list.add(id);
  const mentions = listAt(MENTIONS, keep);
  // In a list that was never read, it would stand above newer ones.
  if (notification.type === "mention" && mentions.isBegun) mentions.add(id);
  if (isKnown) return;
  recount(notification.status?.in_reply_to_id);
  // The buttons of an earlier request by the same account show its outcome.
  if (notification.type === "follow_request") refreshRelation(notification.account.id);
  if (isSeen(list)) markRead(list);
  else if (isWanted(notification)) unread.set(unread.value + 1);
}

/** @param {List} list */
const isSeen = (list) => list.isShown && !document.hidden;

/** @param {List} list */
export function markRead(list) {
  unread.set(0);
  const { ids, waiting } = list.state.value;
  // What was done behind a split comes late, and is not the newest.
  const all = [...waiting, ...ids];
  const newest = all.map(latestId).reduce((one, other) => (isBefore(one, other) ? other : one), all[0]);
  for (const id of all) seen.add(notifications.get(id));
  if (newest) post("/api/v1/markers", { notifications: { last_read_id: newest } }).catch(() => {});
}

/** The marker covers all kinds. So it moves only if the user has missed nothing but mentions. */
export async function markMentionsRead() {
  const read = async () => get(`/api/v1/notifications?limit=1&exclude_types[]=mention&since_id=${await lastRead()}`);
  if ((await read().catch(() => null))?.length === 0) markRead(listAt(ALL, keep));
}
