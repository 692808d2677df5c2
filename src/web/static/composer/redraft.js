// Delete and redraft. The post's content waits in the outbox, like a rejected post, until it is sent again or discarded.

import { get } from "../api.js";
import { deletePost, discardRefused, keepForRedraft } from "../outbox.js";
import { pollText } from "../polls/poll.js";
import { notice } from "../posts.js";
import { mediaOfStatus } from "./attach.js";

/** The shortest and the longest duration of a new poll, in minutes. */
const [POLL_MINUTES_MIN, POLL_MINUTES_MAX] = [5, 30 * 24 * 60];

/** @type {(status: any) => import("../polls/poll.js").PollDraft} The poll of a status, which runs as long again. */
function pollOf(status) {
  const { expires_at: end, options } = status.poll;
  const minutes = Math.round((Date.parse(end) - Date.parse(status.created_at)) / 60_000);
  const seconds = 60 * Math.min(POLL_MINUTES_MAX, Math.max(POLL_MINUTES_MIN, minutes));
  return { ...JSON.parse(pollText(status)), expires_in: seconds, hide_totals: options[0].votes_count === null };
}

/** @type {(status: any) => string | undefined} Who may quote a status. One that is not public has no such setting. */
function quotePolicyOf({ visibility, quote_approval: { automatic } }) {
  if (visibility === "private" || visibility === "direct") return undefined;
  return ["public", "followers"].find((policy) => automatic.includes(policy)) ?? "nobody";
}

/**
 * Saves a post's content, and then deletes the post.
 * @param {string} id
 * @returns {Promise<object>} The item in the outbox.
 */
export async function deleteForRedraft(id) {
  const [status, { text, content_type: format }] = await Promise.all(["", "/source"].map((part) => get(`/api/v1/statuses/${id}${part}`)));
  /** @type {(from: any) => object | undefined} */
  const mediaOf = (from) => (from.media_attachments.length > 0 ? mediaOfStatus(from) : undefined);
  const item = keepForRedraft({
    text,
    warning: status.spoiler_text,
    reply: status.in_reply_to_id ?? undefined,
    format,
    visibility: status.visibility,
    media: mediaOf(status),
    poll: status.poll ? pollOf(status) : undefined,
    quote: status.quote?.quoted_status?.id,
    quotePolicy: quotePolicyOf(status),
    language: status.language,
    localOnly: status.local_only || undefined,
  });
  const deleted = await deletePost(id, { keepsMedia: true });
  if (!deleted) {
    discardRefused(item.key);
    throw new Error(notice.value);
  }
  // The attachments have new ids and URLs.
  return deleted.media_attachments ? keepForRedraft({ ...item, media: mediaOf(deleted) }) : item;
}
