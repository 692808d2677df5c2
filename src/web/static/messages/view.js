// The Messages view: one row per conversation, which opens as a thread.

import { html, useEffect } from "../vendor/preact-htm.js";
import { Compose } from "../compose.js";
import { plain } from "../content.js";
import { withEmoji } from "../components/emoji.js";
import { attachmentSummary } from "../components/gallery.js";
import { loadMoreConversations, markRead, markUnread, reloadConversations, removeConversation, useInbox } from "./conversations.js";
import { Menu, closeDialog, confirm, openDialog } from "../dialog.js";
import { me } from "../me.js";
import { Avatar, bothNamesOf, nameOf } from "../people.js";
import { addressOf } from "../post.js";
import { signalOf } from "../posts.js";
import { useSignal } from "../signal.js";
import { Ago } from "../time.js";
import { Top } from "../top.js";
import { OPERATOR_NOTE } from "../components/visibility.js";

/** @typedef {import("../lib/entities.js").Account} Account */
/** @typedef {import("../lib/entities.js").Conversation} Conversation */
/** @typedef {import("../lib/entities.js").Status} Status */

/**
 * Opens the composer for a direct message. Each recipient has a separate draft, which can only be sent as a direct message.
 * @param {Account} [to] If omitted, the author mentions the recipients.
 */
export function writeMessage(to) {
  const [title, purpose, prefill] = to ? [`Message @${to.acct}`, `message ${to.id}`, `@${to.acct} `] : ["New message", "message", ""];
  openDialog(title, () => html`<${Compose} purpose=${purpose} prefill=${prefill} only="direct" isFocused onDone=${closeDialog} />`);
}

/** @param {Conversation} conversation */
function menuOf(conversation) {
  const remove = () => {
    // The row has the focus, and is about to disappear.
    /** @type {HTMLElement | null} */ (document.querySelector("main h1"))?.focus({ preventScroll: true });
    removeConversation(conversation);
  };
  const question = "Remove this conversation from your list? Its messages are not deleted.";
  return [
    conversation.unread ? ["check", "Mark as read", () => markRead(conversation)] : ["mail", "Mark as unread", () => markUnread(conversation)],
    ["trash", "Remove conversation", () => confirm(question, "Remove", remove)],
  ];
}

/** @param {{ conversation: Conversation }} props */
function Row({ conversation }) {
  const { id, accounts, unread } = conversation;
  /** @type {Status} The shared copy reflects edits. */
  const status = useSignal(signalOf(conversation.last_status.id)) ?? conversation.last_status;
  /** @type {Account[]} A note to self has no other participants. */
  const people = accounts.length > 0 ? accounts : [status.account];
  const sender = status.account.id === me.value?.id ? "You: " : people.length > 1 && `@${status.account.acct}: `;
  const text = status.spoiler_text ? `Content warning: ${status.spoiler_text}` : plain(status.content) || attachmentSummary(status);
  const label = `${unread ? "Unread conversation" : "Conversation"} with ${people.map(bothNamesOf).join(", ")}`;
  const excerpt = `conversation-${id}`;
  return html`<article class="conversation ${unread ? "unread" : ""}" tabindex="-1" aria-label=${label} aria-describedby=${excerpt}>
    <${Avatar} of=${people[0]} />
    <div class="who">
      <header>
        <span class="name">${withEmoji(people.map(nameOf).join(", "), people.flatMap(({ emojis }) => emojis))}</span>
        <span class="acct">${people.map(({ acct }) => `@${acct}`).join(", ")}</span>
        ${unread && html`<span class="unread-dot" title="Unread"></span>`}
        <span class="when"><${Ago} at=${status.created_at} /></span>
      </header>
      <a class="excerpt" id=${excerpt} href=${addressOf(status)}>${sender}<bdi>${withEmoji(text, status.emojis)}</bdi></a>
    </div>
    <${Menu} label="Conversation options" items=${menuOf(conversation)} />
  </article>`;
}

export function Messages() {
  const { items, next, isLoaded, error } = useInbox();
  useEffect(() => void reloadConversations(), []);
  return html`
    <${Top} title="Messages">
      <button class="button" data-action="new-message" onClick=${() => writeMessage()}>New message</button>
    <//>
    <p class="view-note">${OPERATOR_NOTE}</p>
    <div class="feed" role=${items.length > 0 ? "feed" : "group"} aria-label="Conversations" aria-busy=${String(!isLoaded)}>
      ${items.map((conversation) => html`<${Row} key=${conversation.id} conversation=${conversation} />`)}
    </div>
    ${!isLoaded && html`<div class="end"><span class="busy" aria-hidden="true"></span></div>`}
    ${error && html`<p class="empty" role="alert">${error}</p>`}
    ${isLoaded && !error && !next && items.length === 0 && html`<p class="empty">No messages yet. Direct messages you send or receive appear here.</p>`}
    ${next && html`<p class="empty"><button class="quiet-button" data-action="more" onClick=${loadMoreConversations}>Load more</button></p>`}
  `;
}
