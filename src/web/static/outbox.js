// What one does, on its way. It is kept in the browser until the service has answered, whatever happens to the page, the browser or
// the service. Each item has a key with which the service knows it again, so it has one effect, however often and by whichever tab it
// is sent.

import { Refusal, post, put, remove } from "./api.js";
import { defaultVisibility } from "./components/visibility.js";
import { fieldsOf, isSame } from "./composer/draft.js";
import { t } from "./lib/i18n.js";
import { mentionsIn, noSuchAccount, unknownAmong, unknownRecipient } from "./lib/mentions.js";
import { mediaParams, sweep } from "./lib/uploads.js";
import { newKey } from "./lib/writes.js";
import { findMe, me } from "./me.js";
import { forgetPost, keepPost, notice, recount, signalOf, written } from "./posts.js";
import { policyFor } from "./replies/policy.js";
import { Signal, useSignal } from "./signal.js";
import { shortTime } from "./time.js";

/** Each item is kept apart: two tabs that write a common list take out what the other has just added. */
const KEPT = "outbox5 ";
/** A tab that still runs an earlier release sends whatever it finds under these prefixes, as a new post, and without the fields that it does not know. */
const KEPT_BEFORE = /^outbox[2-4]? /;

const store = (item) => localStorage.setItem(KEPT + item.key, JSON.stringify(item));

const read = () =>
  Object.entries(localStorage)
    .filter(([name]) => name.startsWith(KEPT))
    .map(([, item]) => JSON.parse(item))
    // Release 0.1.17 has stored a fifth visibility.
    .map((item) => (item.visibility === "members" ? { ...item, visibility: "public", localOnly: true } : item))
    .sort((one, other) => one.at - other.at);

// An earlier version kept a list.
JSON.parse(localStorage.getItem("outbox") ?? "[]").forEach((item, at) => store({ ...item, at }));
localStorage.removeItem("outbox");
for (const [name, item] of Object.entries(localStorage).filter(([name]) => KEPT_BEFORE.test(name))) {
  store(JSON.parse(item));
  localStorage.removeItem(name);
}

/** What is not answered yet, and posts that were refused. */
const outbox = new Signal(read());

/** What the person who is logged in has in there: somebody else may have used this browser. */
export const useOutbox = () => {
  const account = useSignal(me);
  return useSignal(outbox).filter((item) => item.by === account?.id);
};

/** Who waits in this window for the answer to an item, by its key. */
const waiting = new Map();

function keep(item) {
  store(item);
  outbox.set(read());
}

function discard(key) {
  localStorage.removeItem(KEPT + key);
  outbox.set(read());
}

/** Forgets a post that was refused, unless it is on its way again. */
export const discardRefused = (key) => read().some((item) => item.key === key && item.refusal) && discard(key);

function add(item) {
  // The key of a post has no time, so the server knows it for ever: the post may wait here for longer than a week.
  const key = item.path || item.edit ? newKey() : (crypto.randomUUID?.() ?? `${Date.now()}-${Math.random()}`);
  // The order must hold within a millisecond, and when the clock is set back.
  const at = Math.max(Date.now(), (read().at(-1)?.at ?? 0) + 1);
  keep({ key, at, by: me.value.id, ...item });
  return key;
}

/** Publishes a draft, schedules it, or saves it as an edit. */
export function send(draft) {
  // A host without room has not looked whether an earlier attempt was stored. So the same post keeps its key.
  const usual = { visibility: defaultVisibility(), format: draft.format, language: draft.language };
  const refused = read().find((item) => item.refusal && !item.edit && item.by === me.value.id && isSame({ ...usual, ...item }, draft));
  add({ ...fieldsOf(draft), ...(refused && { key: refused.key }) });
  deliver();
}

/** Sends a request, such as a like. Returns the answer; null if it was refused, which people are told. */
export function act(path, method = "POST", body = undefined) {
  const key = add({ path, method, body });
  const answer = new Promise((done) => waiting.set(key, done));
  deliver();
  return answer;
}

let delivering = null;
/** What is being sent, and what ends that: another tab has done it, and the person may have taken it back since. */
let sending = null;

/** Sends what waits, one after the other. */
export const deliver = () => (delivering ??= deliverAll().finally(() => (delivering = null)));

async function deliverAll() {
  const next = () => read().find((item) => item.by === me.value?.id && !item.refusal);
  for (let item = next(); item; item = next()) {
    const control = new AbortController();
    const isDone = new Promise((done) => (control.signal.onabort = done));
    sending = { key: item.key, control };
    await Promise.race([deliverOne(item, control.signal), isDone]);
  }
}

async function deliverOne(item, until) {
  const { key, by } = item;
  try {
    await (item.path ? deliverAct(item, until) : deliverPost(item, until));
  } catch (error) {
    if (error.status === 401 || error.status === 409) await findMe();
    // It waits until the person logs in again.
    if (me.value?.id !== by) return;
    const isLate = error.status === 422 && item.time && new Date(item.time) <= Date.now();
    const refusal = (isLate && t("Its time has passed. Choose another.")) || (error.status === 404 && missingOf(item)) || (error instanceof Refusal ? error.message : t("Something went wrong."));
    if (item.path) {
      notice.set(refusal);
      return finish(key, null);
    }
    // Another tab may have told so already, and the person may have discarded it there.
    if (!localStorage.getItem(KEPT + key)) return;
    keep({ ...item, refusal });
    notice.set(t("Your post could not be sent. You can edit and retry it at the top of the page."));
  }
}

const POLL_SECONDS = 86_400;

/** What a 404 means for an item. */
const missingOf = ({ edit, reply, quote }) =>
  (edit && t("The post that you edited is no longer available.")) || (reply && t("The post you replied to is no longer available.")) || (quote && t("The quoted post is not available."));

/** The parameters of the API for a draft. */
const paramsOf = async ({ text, warning, reply, visibility, media, poll, quote, quotePolicy, replies, language, localOnly, format, time, edit }) => ({
  status: text,
  content_type: format,
  language: language || undefined,
  spoiler_text: warning,
  in_reply_to_id: reply,
  visibility,
  // The poll of an edit may keep its end, but that of a new post needs one.
  poll: poll ? { expires_in: edit ? undefined : POLL_SECONDS, ...poll } : undefined,
  quoted_status_id: quote,
  quote_approval_policy: quotePolicy,
  interaction_policy: edit ? undefined : policyFor(replies),
  local_only: edit ? undefined : localOnly,
  scheduled_at: time ? new Date(time).toISOString() : undefined,
  ...(await mediaParams(media)),
});

async function deliverPost(item, until) {
  const { key, by, text, reply, visibility, edit, scheduled } = item;
  const unknown = visibility === "direct" && !reply && !edit && unknownRecipient(text, await unknownAmong(mentionsIn(text)));
  if (unknown) throw new Refusal(422, noSuchAccount(unknown));
  const [params, whose] = [await paramsOf(item), { "X-Account": by, "Idempotency-Key": key }];
  const path = scheduled ? `/api/gaggle/scheduled_statuses/${scheduled}/replace` : "/api/v1/statuses";
  const result = await (edit ? put(`${path}/${edit}`, params, until, whose) : post(path, params, whose, until));
  if (edit) keepPost(result);
  else if (result.scheduled_at) notice.set(t("Scheduled for {date}. Find it under Scheduled posts in your account menu.", { date: shortTime(result.scheduled_at) }));
  else showPublished(result, item);
  discard(key);
  if (item.media) sweep();
}

function showPublished(status, { reply, quote, replaces }) {
  const id = keepPost(status);
  recount(reply);
  recount(quote);
  written.set({ ...status, id, replaces });
  // Home hides messages by default.
  if (status.visibility !== "direct" || location.pathname !== "/") return;
  const hasRecipient = status.mentions.some((one) => one.id !== status.account.id);
  notice.set(hasRecipient ? t("Sent. You can find it under Messages.") : t("Saved under Messages. It names nobody else, so only you can see it."));
}

async function deliverAct({ key, by, path, method, body }, until) {
  const whose = { "X-Account": by, "Idempotency-Key": key };
  const answer = await (method === "DELETE" ? remove(path, whose, undefined, until) : post(path, body, whose, until));
  finish(key, answer, method);
}

/** Gives the answer to who waits for it. Other tabs find it in what is taken out. */
function finish(key, answer, method) {
  store({ key, answer, method });
  discard(key);
  tell({ key, answer, method });
}

function tell({ key, answer, method }) {
  // The post may be on the screen of another tab, or of one that was loaded anew since. A delete is answered with what it deleted.
  if (answer?.account) method === "DELETE" ? forgetPost(answer.id) : keepPost(answer.reblog ?? answer);
  waiting.get(key)?.(answer);
  waiting.delete(key);
}

/** How often one has changed what is pinned. */
export const pins = new Signal(0);

const SWITCHES = {
  like: { flag: "favourited", count: "favourites_count", on: "favourite", off: "unfavourite" },
  boost: { flag: "reblogged", count: "reblogs_count", on: "reblog", off: "unreblog" },
  bookmark: { flag: "bookmarked", on: "bookmark", off: "unbookmark" },
  pin: { flag: "pinned", on: "pin", off: "unpin" },
};

const pathOf = ({ id }, verb) => `/api/v1/statuses/${id}/${verb}`;

/** A post as it will be once the service has all that is on its way: what it tells meanwhile may be older. */
export function foresee(status, items) {
  let seen = status;
  for (const { flag, count, on, off } of status ? Object.values(SWITCHES) : []) {
    const last = items.findLast(({ path }) => path === pathOf(status, on) || path === pathOf(status, off));
    const isOn = last?.path === pathOf(status, on);
    if (!last || isOn === Boolean(status[flag])) continue;
    seen = { ...seen, [flag]: isOn, ...(count && { [count]: Math.max(0, status[count] + (isOn ? 1 : -1)) }) };
  }
  return seen;
}

/** Likes, boosts, bookmarks or pins a post, or takes that back: whatever it is not on the screen. */
export async function flip(status, kind, body = undefined) {
  const { flag, on, off } = SWITCHES[kind];
  const isDone = await act(pathOf(status, status[flag] ? off : on), "POST", body);
  if (isDone && kind === "pin") pins.set(pins.value + 1);
}

/** Keeps the content of a post that is being deleted. Like a rejected post, it is not sent. Returns the item. */
export function keepForRedraft(content) {
  const item = { ...content, refusal: t("Delete and redraft"), isRedraft: true };
  // An item that is kept again has its key already.
  return { key: add(item), ...item };
}

/** Returns the deleted post; null if the request was rejected. */
export async function deletePost(id, { keepsMedia = false } = {}) {
  const signal = signalOf(id);
  const before = signal.value;
  const deleting = act(`/api/v1/statuses/${id}${keepsMedia ? "" : "?delete_media=true"}`, "DELETE");
  signal.set(null);
  const answer = await deleting;
  if (!answer) {
    signal.set(before);
    return null;
  }
  recount(before?.in_reply_to_id);
  if (answer.wasUnknown) notice.set(t("This post was not found. If it reappears, delete it again."));
  return answer;
}

/** A tab that was closed, or has no connection, leaves to the others after this time what it has begun. */
export const TAKEN_OVER = 5_000;

addEventListener("storage", ({ key, oldValue, newValue }) => {
  if (!key?.startsWith(KEPT)) return;
  if (newValue === null) {
    if (key === KEPT + sending?.key) sending.control.abort();
    tell(JSON.parse(oldValue) ?? {});
  }
  outbox.set(read());
  setTimeout(deliver, TAKEN_OVER);
});
