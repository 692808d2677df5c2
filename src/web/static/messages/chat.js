// A conversation as a chat: all direct messages among one set of accounts, whichever threads they belong to.

import { html, useEffect, useRef, useState } from "../vendor/preact-htm.js";
import { get } from "../api.js";
import { Placeholders, ViewPlaceholder } from "../components/placeholders.js";
import { OPERATOR_NOTE } from "../components/visibility.js";
import { Compose } from "../compose.js";
import { Menu } from "../dialog.js";
import { icon } from "../icons.js";
import { locale, t } from "../lib/i18n.js";
import { isBefore, useList } from "../lists.js";
import { me } from "../me.js";
import { flip } from "../outbox.js";
import { AvatarLink, bothNamesOf, richNameOf } from "../people.js";
import { Edited, Text, addressOf, menuOf } from "../post.js";
import { signalOf, written } from "../posts.js";
import { go } from "../router.js";
import { useSignal } from "../signal.js";
import { fullTime } from "../time.js";
import { Top } from "../top.js";
import { chatWith, loadMoreConversations, othersIn, useInbox, useMarkShownRead } from "./conversations.js";
import { safetyItems } from "./safety.js";

/** @typedef {import("../lib/entities.js").Account} Account */
/** @typedef {import("../lib/entities.js").Conversation} Conversation */

const PAGE = 40;
const clock = new Intl.DateTimeFormat(locale, { timeStyle: "short" });
const calendar = new Intl.DateTimeFormat(locale, { dateStyle: "full" });

const LEADING_MENTION = /^<p><span class="h-card"><a [^>]*>@<span>[^<]*<\/span><\/a><\/span>( +|(?=<\/p>))/;

/** @type {(status: { content: string }) => string} The HTML without the mentions that address it. A repeated one was typed, and stays. */
export function messageContent({ content }) {
  const seen = new Set();
  let rest = content;
  for (let found = LEADING_MENTION.exec(rest); found && !seen.has(found[0].trim()); found = LEADING_MENTION.exec(rest)) {
    seen.add(found[0].trim());
    rest = `<p>${rest.slice(found[0].length)}`;
  }
  return rest.replace(/^<p><\/p>(?=.)/s, "");
}

/** @param {{ id: string, previous?: string, isGroup: boolean }} props */
function Message({ id, previous, isGroup }) {
  const [status, before] = [useSignal(signalOf(id)), useSignal(signalOf(previous))];
  if (!status) return null;
  const { account, created_at: at, favourites_count: likes } = status;
  const isOwn = account.id === me.value?.id;
  const day = calendar.format(new Date(at));
  const text = messageContent(status);
  const shown = text === "<p></p>" && status.media_attachments.length === 0 ? status : { ...status, content: text };
  const items = [
    ["like", status.favourited ? t("Remove like") : t("Like"), () => flip(status, "like")],
    ["reply", t("Open thread"), () => go(addressOf(status))],
    ...menuOf(status),
  ];
  return html`${(!before || calendar.format(new Date(before.created_at)) !== day) && html`<p class="day">${day}</p>`}
    <article class="message ${isOwn ? "own" : ""}" tabindex="0" data-post=${id} data-author=${account.acct} aria-label="${bothNamesOf(account)}, ${fullTime(at)}">
      ${!isOwn && html`<${AvatarLink} of=${account} size=${28} />`}
      <div class="bubble">
        ${isGroup && !isOwn && html`<p class="acct">@${account.acct}</p>`}
        <${Text} status=${shown} />
        <p class="when">
          ${likes > 0 && html`<span role="img" aria-label=${t("{count} like|{count} likes", { count: likes })}>${icon("like")}</span>`}
          ${status.edited_at && html`<${Edited} status=${status} />`}
          <time datetime=${at}>${clock.format(new Date(at))}</time>
        </p>
      </div>
      <${Menu} label=${t("More")} items=${items} />
    </article>`;
}

/** @param {{ of: Conversation }} props */
function History({ of: { id, accounts, missing_accounts: missing = 0, last_status: last } }) {
  const list = useList(`/api/gaggle/conversations/${id}/statuses?limit=${PAGE}`, { isKept: true });
  const { ids, waiting, next, isBusy, error } = useSignal(list.state);
  useEffect(() => void list.refresh(), [last]);
  useEffect(() => list.reveal(), [waiting]);
  // The API links to a next page even from the last one.
  useEffect(() => void (ids.length % PAGE > 0 && list.more()), [next]);
  useMarkShownRead(ids);
  /** @type {string[]} */
  const shown = ids.filter((/** @type {string} */ one) => signalOf(one).value);
  shown.sort((one, other) => (isBefore(one, other) ? -1 : 1));
  if (ids.length === 0 && isBusy) return html`<${Placeholders} rows=${3} />`;
  return html`${error && html`<p class="empty" role="alert">${error}</p>`}
    ${next && ids.length >= PAGE && html`<p class="day"><button class="quiet-button" data-action="older" onClick=${() => list.more()}>${t("Show older messages")}</button></p>`}
    <div role="log" aria-label=${t("Messages")}>
      ${shown.map((one, index) => html`<${Message} key=${one} id=${one} previous=${shown[index - 1]} isGroup=${accounts.filter((one) => one.id !== me.value?.id).length + missing > 1} />`)}
    </div>`;
}

/**
 * The chat that a URL names: by the conversation's `id`, or by the ids of the accounts that it is `with`.
 * @param {{ query: URLSearchParams }} props
 */
export function Chat({ query }) {
  const { items, next, isLoaded } = useInbox();
  const ids = query.get("with")?.split(",").filter((id) => /^\d+$/.test(id));
  const address = ids && chatWith(ids.map((id) => ({ id })));
  const [named, setNamed] = useState(null);
  const [error, setError] = useState("");
  // Once a participant is deleted, the conversation no longer lists all the accounts in the address.
  const shownId = useRef(query.get("id"));
  /** @type {(one: Conversation) => boolean} */
  const isWithOthers = (one) => Boolean(error && one.missing_accounts) && othersIn(one).length + (one.missing_accounts ?? 0) === ids?.length && othersIn(one).every(({ id }) => ids?.includes(id));
  const conversation = items.find((one) => one.id === shownId.current || (!one.missing_accounts && chatWith(one.accounts) === address)) ?? items.find(isWithOthers);
  if (conversation) shownId.current = conversation.id;
  const scroller = useRef();
  useEffect(() => void (ids && Promise.all(ids.map((id) => get(`/api/v1/accounts/${id}`))).then(setNamed, (failure) => setError(failure.message))), []);
  useEffect(() => void (!conversation && next && loadMoreConversations()), [next]);
  /** @type {Account[] | null} */
  const people = conversation?.accounts ?? named;
  /** @param {import("../lib/entities.js").Status} status A message that adds somebody leads to its own conversation. */
  const onWritten = ({ visibility, mentions }) => {
    const isWider = visibility === "direct" && people && chatWith([...people, ...mentions]) === chatWith(mentions) && chatWith(mentions) !== chatWith(people);
    if (isWider) go(chatWith(mentions));
    else scroller.current?.scrollTo(0, 0);
  };
  useEffect(() => written.watch(onWritten), [people]);
  if (!people) {
    const isMissing = error || (!ids && isLoaded && !next);
    return isMissing ? html`<${Top} title=${t("Messages")} hasBack /><p class="empty">${t("This conversation is not available.")}</p>` : html`<${ViewPlaceholder} />`;
  }
  /** @type {Account[]} A note to self has no other participants. */
  const shown = conversation ? othersIn(conversation) : people.length > 0 ? people : [me.value];
  const missing = conversation?.missing_accounts ?? 0;
  const names = [...shown.map((one) => html`${richNameOf(one)} <a class="acct" dir="ltr" href="/@${one.acct}">@${one.acct}</a>`), ...Array(missing).fill(t("Deleted account"))];
  const isGroup = names.length > 1;
  const title = isGroup ? t("Group of {count}", { count: names.length + 1 }) : names;
  // A reply also reaches participants that the conversation no longer lists, so it needs a parent that names only these.
  const last = conversation?.last_status;
  const parent = last && chatWith([last.account, ...last.mentions]) === chatWith(people) ? last.id : undefined;
  const options = safetyItems(missing > 0 ? shown : people, last, () => people.length === 1 && go("/conversations"));
  return html`<${Top} title=${title} hasBack>${options.length > 0 && html`<${Menu} label=${t("Conversation options")} items=${options} />`}<//>
    ${isGroup && html`<p class="participants" tabindex="0">${names.map((name) => html`<span>${name}</span>`)}</p>`}
    <div class="chat" ref=${scroller}>
      <div>
        <p class="day">${OPERATOR_NOTE}</p>
        ${conversation && html`<${History} key=${conversation.id} of=${conversation} />`}
      </div>
    </div>
    ${
      missing > 0
        ? html`<p class="view-note" data-about="closed">
            ${t("A participant's account was deleted or suspended, so you cannot write here.")}${" "}
            ${shown.length > 0 && html`<a href=${chatWith(shown)}>${t("Write to the others")}</a>`}
          </p>`
        : html`<${Compose} purpose="message ${shown.map(({ id }) => id).sort().join()}" reply=${parent} to=${people} only="direct" />`
    }`;
}
