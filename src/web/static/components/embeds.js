// What a post shows of other content: the post that it quotes, and the preview of its link.

import { html } from "../vendor/preact-htm.js";
import { plain } from "../content.js";
import { isRemote } from "../lib/federation.js";
import { directionOf, t } from "../lib/i18n.js";
import { Avatar, richNameOf } from "../people.js";
import { withEmoji } from "./emoji.js";
import { Thumbnails, attachmentSummary } from "./gallery.js";

/** @typedef {import("../lib/entities.js").Status} Status */

/** @type {Record<string, string>} */
const MISSING = {
  pending: t("This quote is waiting for approval."),
  revoked: t("The author has removed their post from this quote."),
  blocked_account: t("This quotes an account that you have blocked."),
  muted_account: t("This quotes an account that you have muted."),
};

/**
 * The HTML of a status, without the link that stands in for its quote in apps that show none. A remote post may have only that link.
 * @param {Status} status
 * @returns {string}
 */
export const ownContent = ({ content, account, quote }) =>
  isRemote(account) && quote?.state !== "accepted" ? content : content.replace(/^<p class="quote-inline">.*?<\/p>/, "");

/** @param {{ quote: { state: string, quoted_status: Status | null } }} props */
export function Quote({ quote: { state, quoted_status: status } }) {
  if (state !== "accepted" || !status) return html`<p class="embed missing">${MISSING[state] ?? t("The quoted post is not available.")}</p>`;
  const { account, id } = status;
  const excerpt = status.spoiler_text || plain(ownContent(status)) || attachmentSummary(status);
  return html`<a class="embed quote" href="/@${account.acct}/${id}">
    <span class="by"><${Avatar} of=${account} size=${20} /> <b class="name">${richNameOf(account)}</b> <span class="acct">@${account.acct}</span></span>
    <span class="lines" dir=${directionOf(excerpt)} data-nosnippet=${account.noindex || undefined}>${withEmoji(excerpt, status.emojis)}</span>
    ${!status.spoiler_text && html`<${Thumbnails} status=${status} />`}
  </a>`;
}

/** It loads nothing from the linked site, and shows the real host. @param {{ card: { url: string, title: string, description: string, image: string | null, image_description?: string } }} props */
export function Card({ card: { url, title, description, image, image_description: alt } }) {
  const link = Object.assign(document.createElement("a"), { href: url });
  return html`<a class="embed card-link" href=${url} target="_blank" rel="nofollow noopener noreferrer">
    ${image && html`<img class="cover" src=${image} alt=${alt ?? ""} loading="lazy" />`}
    <span class="acct">${link.host}</span>
    <b class="lines" dir="auto">${title}</b>
    ${description && html`<span class="lines" dir="auto">${description}</span>`}
  </a>`;
}
