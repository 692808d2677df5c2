// Delete and redraft. The post's content waits in the outbox, like a rejected post, until it is sent again or discarded.

import { keepCopy } from "../lib/uploads.js";
import { deletePost, discardRefused, keepForRedraft } from "../outbox.js";
import { notice } from "../posts.js";
import { mediaOfStatus } from "./attach.js";
import { readForEditing } from "./posted.js";

/** The shortest and the longest duration of a new poll, in minutes. */
const [POLL_MINUTES_MIN, POLL_MINUTES_MAX] = [5, 30 * 24 * 60];

/** @type {(status: any) => { expires_in: number, hide_totals: boolean }} Lets the poll of a status run as long again. */
function termsOf(status) {
  const { expires_at: end, options } = status.poll;
  const minutes = Math.round((Date.parse(end) - Date.parse(status.created_at)) / 60_000);
  const seconds = 60 * Math.min(POLL_MINUTES_MAX, Math.max(POLL_MINUTES_MIN, minutes));
  return { expires_in: seconds, hide_totals: options[0].votes_count === null };
}

/** @type {(status: any) => string | undefined} Who may quote a status. One that is not public has no such setting. */
function quotePolicyOf({ visibility, quote_approval: { automatic } }) {
  if (visibility === "private" || visibility === "direct") return undefined;
  return ["public", "followers"].find((policy) => automatic.includes(policy)) ?? "nobody";
}

/**
 * Saves a post's content, and then deletes the post.
 * @param {string} id
 * @returns {Promise<import("./open.js").Refused>} The item in the outbox.
 */
export async function deleteForRedraft(id) {
  const { status, draft } = await readForEditing(id);
  const item = keepForRedraft({
    ...draft,
    poll: draft.poll && { ...draft.poll, ...termsOf(status) },
    reply: status.in_reply_to_id ?? undefined,
    quote: status.quote?.quoted_status?.id,
    quotePolicy: quotePolicyOf(status),
    localOnly: Boolean(status.local_only),
    replaces: status.id,
  });
  const deleted = await deletePost(id, { keepsMedia: true });
  if (!deleted) {
    discardRefused(item.key);
    throw new Error(notice.value);
  }
  // The attachments have new ids and URLs.
  if (!deleted.media_attachments) return item;
  const media = mediaOfStatus(deleted);
  for (const one of media?.items ?? []) keepCopy(one).catch(() => {});
  return keepForRedraft({ ...item, media });
}
