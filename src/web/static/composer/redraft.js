// Delete and redraft. The post's content waits in the outbox, like a rejected post, until it is sent again or discarded.

import { get } from "../api.js";
import { isLocalOnly } from "../lib/federation.js";
import { deletePost, discardRefused, keepForRedraft } from "../outbox.js";
import { pollText } from "../polls/poll.js";
import { notice } from "../posts.js";
import { mediaOfStatus } from "./attach.js";

const POLL_SECONDS = 86_400;

/**
 * Saves a post's content, and then deletes the post.
 * @param {string} id
 * @returns {Promise<object>} The item in the outbox.
 */
export async function deleteForRedraft(id) {
  const [status, { text }] = await Promise.all(["", "/source"].map((part) => get(`/api/v1/statuses/${id}${part}`)));
  /** @type {(from: any) => object | undefined} */
  const mediaOf = (from) => (from.media_attachments.length > 0 ? mediaOfStatus(from) : undefined);
  const item = keepForRedraft({
    text,
    warning: status.spoiler_text,
    reply: status.in_reply_to_id ?? undefined,
    visibility: status.visibility,
    media: mediaOf(status),
    poll: status.poll ? { ...JSON.parse(pollText(status)), expires_in: POLL_SECONDS } : undefined,
    quote: status.quote?.quoted_status?.id,
    language: status.language,
    localOnly: isLocalOnly(status) || undefined,
  });
  const deleted = await deletePost(id, { keepsMedia: true });
  if (!deleted) {
    discardRefused(item.key);
    throw new Error(notice.value);
  }
  // The attachments have new ids and URLs.
  return deleted.media_attachments ? keepForRedraft({ ...item, media: mediaOf(deleted) }) : item;
}
