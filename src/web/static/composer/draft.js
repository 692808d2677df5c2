// A draft: everything that a writer has chosen, as one value. The browser keeps one for each purpose, such as a reply to one post.

import { draftKey, me } from "../me.js";
import { Signal } from "../signal.js";

/**
 * A field that is missing has its default. An item of the outbox has the same fields.
 * @typedef {object} Draft
 * @property {string} [text]
 * @property {string} [warning]
 * @property {boolean} [hasWarning] False while the warning is switched off, which keeps its text.
 * @property {import("../lib/entities.js").Visibility} [visibility]
 * @property {boolean} [localOnly]
 * @property {import("./attach.js").Media | null} [media]
 * @property {import("../polls/poll.js").PollDraft | null} [poll]
 * @property {string} [time] When to publish it, as the value of a `datetime-local` field.
 * @property {string} [language]
 * @property {string} [format]
 * @property {string} [reply] The id of the post that it replies to.
 * @property {string} [quote]
 * @property {string} [quotePolicy]
 * @property {string} [replies] The groups that may reply, separated by spaces.
 * @property {string} [edit] The id of the post that it changes.
 * @property {string} [scheduled] The id of the scheduled post that it replaces.
 * @property {boolean} [isStarted] Whether it has got its first values, so that a missing field is the writer's choice.
 * @property {string} [replaces] The id of the deleted post that it is written from.
 */

/**
 * One field of a draft.
 * @template Value
 * @typedef {{ value: Value | null | undefined, set: (value: Value | null) => void }} Field
 */

/** @type {(keyof Draft)[]} */
const FIELDS = ["text", "warning", "hasWarning", "visibility", "localOnly", "media", "poll", "time", "language", "format", "reply", "quote", "quotePolicy", "replies", "edit", "scheduled", "isStarted", "replaces"];

/** @type {(from: Draft) => Draft} The fields of a draft, in one order, and without those that an outbox item adds. */
export const fieldsOf = (from) => Object.fromEntries(FIELDS.filter((name) => from[name] !== undefined).map((name) => [name, from[name]]));

/** @type {(draft: Draft) => string} The warning with which it would be sent. */
export const warningOf = ({ warning = "", hasWarning = true }) => (hasWarning ? warning.trim() : "");

/** @type {(draft: Draft) => boolean} */
export const hasContent = ({ text, media, poll }) => Boolean(text || media || poll);

/** @type {(one: Draft, other: Draft) => boolean} Whether two drafts would be sent as the same post. */
export function isSame(one, other) {
  /** @type {(draft: Draft) => string} */
  const sent = (draft) => JSON.stringify(FIELDS.map((name) => ({ ...draft, warning: warningOf(draft), hasWarning: false, isStarted: false })[name] || null));
  return sent(one) === sent(other);
}

/** Release 0.1.17 has one key for each field. */
const EARLIER_PARTS = ["", " warning", " visibility", " media", " poll", " time", " language", " local", " format"];

/**
 * The draft that 0.1.17 has stored, if there is one. A tab that still runs it may go on with it.
 * @param {string} key
 * @returns {Draft | undefined}
 */
function readEarlier(key) {
  const parts = EARLIER_PARTS.map((part) => localStorage.getItem(key + part) ?? undefined);
  const [text = "", warning = "", visibility, media = "null", poll = "null", time, language, local, format] = parts;
  const isForMembers = visibility === "members";
  const audience = { visibility: /** @type {Draft["visibility"]} */ (isForMembers ? "public" : visibility), localOnly: isForMembers || Boolean(local) || undefined };
  return parts.some(Boolean) ? fieldsOf({ text, warning, media: JSON.parse(media), poll: JSON.parse(poll), time, language, format, ...audience }) : undefined;
}

/** @type {Map<string, Signal>} */
const drafts = new Map();

/**
 * The draft for a purpose, which several editors and tabs may share.
 * @param {string} purpose
 * @returns {Signal}
 */
export function draftOf(purpose) {
  const key = draftKey(me.value.id, `of ${purpose}`);
  const known = drafts.get(key);
  if (known) return known;
  const stored = () => localStorage.getItem(key) ?? "{}";
  const earlierKey = draftKey(me.value.id, purpose);
  const draft = new Signal(readEarlier(earlierKey) ?? JSON.parse(stored()));
  draft.watch((/** @type {Draft} */ value) => {
    const text = JSON.stringify(fieldsOf(value));
    for (const part of EARLIER_PARTS) localStorage.removeItem(earlierKey + part);
    // What is stored may come from another tab. Written once more, it would undo what is typed there meanwhile.
    if (text === stored()) return;
    if (Object.values(value).every((field) => field === undefined || field === null || field === "")) localStorage.removeItem(key);
    else localStorage.setItem(key, text);
  });
  addEventListener("storage", (event) => event.key === key && draft.set(JSON.parse(stored())));
  drafts.set(key, draft);
  return draft;
}

/** @type {(purpose: string, start: Draft) => void} Gives a draft its first values, unless it has got them before. */
export function startWith(purpose, start) {
  const draft = draftOf(purpose);
  if (!draft.value.isStarted) draft.set({ ...fieldsOf(start), ...fieldsOf(draft.value), isStarted: true });
}

/** @type {(id: string) => boolean} Whether a reply to a post was begun. */
export const isBegun = (id) => Boolean(me.value) && hasContent(draftOf(`reply ${id}`).value);
