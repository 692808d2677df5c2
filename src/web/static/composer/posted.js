// Turns a post back into a draft.

import { get } from "../api.js";
import { groupsOf } from "../replies/policy.js";
import { mediaOfStatus } from "./attach.js";

/**
 * Reads a post, and the draft that changes nothing about it.
 * @param {string} id
 * @returns {Promise<{ status: any, draft: import("./draft.js").Draft }>}
 */
export async function readForEditing(id) {
  const [status, { text, content_type: format }] = await Promise.all(["", "/source"].map((part) => get(`/api/v1/statuses/${id}${part}`)));
  const { spoiler_text: warning, visibility, language, poll } = status;
  const options = poll?.options.map((/** @type {{ title: string }} */ { title }) => title);
  const replies = groupsOf(status.interaction_policy, visibility);
  return { status, draft: { text, warning, visibility, replies, language: language ?? "", format, media: mediaOfStatus(status), poll: poll && { options, multiple: poll.multiple } } };
}
