// The Messages view: one row per conversation, which opens as a chat.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { get } from "../api.js";
import { withEmoji } from "../components/emoji.js";
import { attachmentSummary } from "../components/gallery.js";
import { Placeholders } from "../components/placeholders.js";
import { OPERATOR_NOTE } from "../components/visibility.js";
import { plain } from "../content.js";
import { Menu, confirm, openDialog } from "../dialog.js";
import { icon } from "../icons.js";
import { directionOf, t } from "../lib/i18n.js";
import { me } from "../me.js";
import { Avatar, bothNamesOf, richNameOf } from "../people.js";
import { filterNote } from "../personal/actions.js";
import { signalOf } from "../posts.js";
import { useSignal } from "../signal.js";
import { Ago } from "../time.js";
import { Top } from "../top.js";
import { Chat, messageContent } from "./chat.js";
import { loadMoreConversations, markRead, markUnread, othersIn, reloadConversations, removeConversation, useInbox } from "./conversations.js";
import { RecipientPicker } from "./recipients.js";
import { safetyItems } from "./safety.js";

/** @typedef {import("../lib/entities.js").Conversation} Conversation */
/** @typedef {import("../lib/entities.js").Status} Status */

/** @param {Conversation} conversation */
function menuOf(conversation) {
  const remove = () => {
    // The row has the focus, and is about to disappear.
    /** @type {HTMLElement | null} */ (document.querySelector("main h1"))?.focus({ preventScroll: true });
    removeConversation(conversation);
  };
  const question = t("Remove this conversation from your list? Its messages are not deleted.");
  return [
    conversation.unread ? ["check", t("Mark as read"), () => markRead(conversation)] : ["mail", t("Mark as unread"), () => markUnread(conversation)],
    ["trash", t("Remove conversation"), () => confirm(question, t("Remove"), remove)],
    ...safetyItems(othersIn(conversation), conversation.last_status),
  ];
}

/** @param {{ conversation: Conversation }} props */
function Row({ conversation }) {
  const { id, missing_accounts: missing = 0, unread } = conversation;
  /** @type {Status} The shared copy reflects edits. */
  const status = useSignal(signalOf(conversation.last_status.id)) ?? conversation.last_status;
  const people = othersIn(conversation);
  const deleted = Array(missing).fill(t("Deleted account"));
  const sender = status.account.id === me.value?.id ? `${t("You:")} ` : people.length > 1 && html`<bdi dir="ltr">@${status.account.acct}</bdi>: `;
  const text = status.spoiler_text ? t("Content warning: {text}", { text: status.spoiler_text }) : plain(messageContent(status)) || attachmentSummary(status) || plain(status.content);
  const names = [...people.map(bothNamesOf), ...deleted].join(", ");
  const label = unread ? t("Unread conversation with {names}", { names }) : t("Conversation with {names}", { names });
  const excerpt = `conversation-${id}`;
  return html`<article class="conversation ${unread ? "unread" : ""}" tabindex="-1" aria-label=${label} aria-describedby=${excerpt}>
    ${people[0] ? html`<${Avatar} of=${people[0]} />` : html`<span class="avatar nobody">${icon("user")}</span>`}
    <div class="who">
      <header>
        <span class="name">${people.length + missing > 1 && `${t("Group of {count}", { count: people.length + missing + 1 })}: `}${[...people.map(richNameOf), ...deleted].map((name, at) => [at > 0 && ", ", name])}</span>
        <span class="acct" dir="ltr">${people.map(({ acct }) => `@${acct}`).join(", ")}</span>
        ${unread && html`<span class="unread-dot" title=${t("Unread")}></span>`}
        <span class="when"><${Ago} at=${status.created_at} /></span>
      </header>
      <a class="excerpt" id=${excerpt} href="/conversations?id=${id}">${sender}<bdi dir=${directionOf(filterNote(status) || text)}>${withEmoji(filterNote(status) || text, status.emojis)}</bdi></a>
    </div>
    <${Menu} label=${t("Conversation options")} items=${menuOf(conversation)} />
  </article>`;
}

/** Links to the messages that wait to be accepted, if there are any. */
function HeldLink() {
  const [count, setCount] = useState(0);
  useEffect(() => void get("/api/v2/notifications/policy").then((policy) => setCount(policy.pending_messages_count), () => {}), []);
  return count > 0 && html`<a class="view-link" href="/notifications/requests">${icon("filter")} ${t("Message requests: {count}", { count })}</a>`;
}

function Inbox() {
  const { items, next, isLoaded, error } = useInbox();
  useEffect(() => void reloadConversations(), []);
  return html`
    <${Top} title=${t("Messages")}>
      <button class="button" data-action="new-message" onClick=${() => openDialog(t("New message"), () => html`<${RecipientPicker} />`)}>${t("New message")}</button>
    <//>
    <p class="view-note">${OPERATOR_NOTE}</p>
    <${HeldLink} />
    <div class="feed" role=${items.length > 0 ? "feed" : "group"} aria-label=${t("Conversations")} aria-busy=${String(!isLoaded)}>
      ${items.map((conversation) => html`<${Row} key=${conversation.id} conversation=${conversation} />`)}
    </div>
    ${!isLoaded && html`<${Placeholders} />`}
    ${error && html`<p class="empty" role="alert">${error}</p>`}
    ${isLoaded && !error && !next && items.length === 0 && html`<p class="empty">${t("No messages yet. Direct messages you send or receive appear here.")}</p>`}
    ${next && html`<p class="empty"><button class="quiet-button" data-action="more" onClick=${loadMoreConversations}>${t("Load more")}</button></p>`}
  `;
}

/** @param {{ query: URLSearchParams }} props */
export default function Messages({ query }) {
  return query.has("id") || query.has("with") ? html`<${Chat} query=${query} />` : html`<${Inbox} />`;
}
