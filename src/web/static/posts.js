// All posts and people that were read. A post that is in several lists is the same everywhere: what changes it changes it in all.

import { get } from "./api.js";
import { isRemote } from "./lib/federation.js";
import { Signal } from "./signal.js";

const posts = new Map();
/**
 * A post that two hosts accepted has two ids until they merge, and one URI. Both ids share a signal, and lists use the id that was seen
 * first. These map a URI, and each later id, to that one.
 */
const [idsByUri, firstIds] = [new Map(), new Map()];
const people = new Map();
/** The names of people by their ids. */
const names = new Map();

/** What to tell people who have done something that did not work. */
export const notice = new Signal("");

/** One's own newest post, so that lists take it without waiting for the stream. */
export const written = new Signal(null);

/** Of a post that was never read. */
const NO_POST = new Signal(null);

export const signalOf = (id) => posts.get(id) ?? NO_POST;
/** The post that a boost shows; any other item is itself. */
export const originalOf = (id) => firstIdOf(posts.get(id)?.value?.reblog?.id ?? id);
const firstIdOf = (id) => firstIds.get(id) ?? id;
export const isKnownPost = (id) => posts.has(id);
export const personOf = (acct) => people.get(acct.toLowerCase());

export function keepPerson(account) {
  const before = personOf(account.acct);
  people.set(account.acct.toLowerCase(), account);
  if (before && (before.display_name !== account.display_name || before.avatar !== account.avatar)) {
    for (const signal of posts.values()) {
      if (signal.value?.account.id === account.id) signal.set({ ...signal.value, account });
    }
  }
  const name = names.get(account.id);
  if (!name) names.set(account.id, new Signal(account.acct));
  else if (name.value !== account.acct) name.set(account.acct);
  return account.acct;
}

/** The name of the person with this id, once it is known. */
export function nameWith(id) {
  if (!names.has(id)) {
    names.set(id, new Signal(""));
    get(`/api/v1/accounts/${id}`).then(keepPerson, () => {});
  }
  return names.get(id);
}

/** Reads a post again, if it is known: somebody has answered it, and its count has changed. */
export const recount = (id) => signalOf(id)?.value && get(`/api/v1/statuses/${id}`).then(keepPost, () => {});

/** Whether a post answers somebody else. What answers oneself is in all lists of posts. */
export const isAnswer = ({ in_reply_to_account_id: to, account }) => Boolean(to) && to !== account.id;

/** Takes over a post as the service tells it. Returns the id under which lists have it. */
export function keepPost(status) {
  keepPerson(status.account);
  if (status.reblog) keepPost(status.reblog);
  // A local URI begins with the address of the gateway. A boost that is repeated is a new item, whatever its URI.
  const uri = status.reblog ? status.id : isRemote(status.account) ? status.uri : new URL(status.uri).pathname;
  const first = idsByUri.get(uri) ?? status.id;
  const signal = posts.get(first) ?? new Signal(null);
  // A late response must not bring back an id that was replaced.
  const isReplaced = signal.value && signal.value.id !== status.id && posts.has(status.id);
  idsByUri.set(uri, first);
  if (first !== status.id) firstIds.set(status.id, first);
  posts.set(status.id, signal);
  if (!isReplaced) signal.set(status);
  return first;
}

/** Takes a post off the screen, and out of the count of what it answered, unless it has another id by now. */
export function forgetPost(id) {
  if (signalOf(id).value?.id !== id) return;
  recount(signalOf(id).value.in_reply_to_id);
  signalOf(id).set(null);
}

/** So many posts are asked for at once. */
const SEVERAL = 40;

/** Reads the posts with these ids. Those that the user cannot see are omitted. */
export async function readPosts(ids) {
  const found = [];
  for (let at = 0; at < ids.length; at += SEVERAL) {
    found.push(...(await get(`/api/v1/statuses?${ids.slice(at, at + SEVERAL).map((id) => `id[]=${id}`).join("&")}`)));
  }
  return found;
}

/** After a time in which nothing was heard, any post may have been edited or deleted. */
export async function readPostsAnew() {
  const ids = [...posts.keys()].filter((id) => posts.get(id).value?.id === id).reverse();
  while (ids.length > 0) {
    const asked = ids.splice(0, SEVERAL);
    const found = (await readPosts(asked)).map(keepPost);
    for (const id of asked) if (!found.includes(firstIdOf(id)) && signalOf(id).value?.id === id) signalOf(id).set(null);
  }
}

/** Another account must not find the posts that this one could see. */
export const forgetAllPosts = () => [posts, idsByUri, firstIds].forEach((map) => map.clear());

/** The ids of people who were muted or blocked since the page was loaded. */
export const shunned = new Signal([]);

/** Takes away what somebody wrote who is muted or blocked from now on. */
export function forgetPostsOf(account) {
  shunned.set([...shunned.value, account.id]);
  for (const signal of posts.values()) {
    if (signal.value?.account.id === account.id || signal.value?.reblog?.account.id === account.id) signal.set(null);
  }
}
