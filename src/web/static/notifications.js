// What concerns oneself: mentions, replies, likes, boosts and new followers.

import { html, useEffect, useState } from "./vendor/preact-htm.js";
import { get, post } from "./api.js";
import { plain } from "./content.js";
import { ownContent } from "./components/embeds.js";
import { withEmoji } from "./components/emoji.js";
import { attachmentSummary } from "./components/gallery.js";
import { Menu, confirm, openDialog } from "./dialog.js";
import { icon } from "./icons.js";
import { Feed, isBefore, listAt, useAnswer, useList } from "./lists.js";
import { AvatarLink, People, richNameOf } from "./people.js";
import { filtersOf } from "./personal/actions.js";
import { Post, addressOf } from "./post.js";
import { keepPerson, keepPost, notice, recount, shunned, signalOf } from "./posts.js";
import { RequestState, RequestsLink } from "./personal/requests.js";
import { go } from "./router.js";
import { Signal, useSignal } from "./signal.js";
import { Ago } from "./time.js";
import { Choice, Top } from "./top.js";

const PAGE = 30;
const ALL = `/api/v1/notifications?limit=${PAGE}`;
const MENTIONS = `${ALL}&types[]=mention`;

const notifications = new Map();

/** How many are new since one last looked. */
export const unread = new Signal(0);

/** The service counts no further than to 100. */
export const shownCount = (count) => (count > 99 ? "99+" : count);

function keep(notification) {
  keepPerson(notification.account);
  if (notification.status) keepPost(notification.status);
  notifications.set(notification.id, notification);
  return notification.id;
}

/** Reads how many are unread, from the moment on at which the stream begins. */
export async function countUnread() {
  const [list, mentions] = [listAt(ALL, keep), listAt(MENTIONS, keep)];
  // After a long sleep, the stream does not tell what was missed.
  if (mentions.isBegun) mentions.refresh();
  const [{ notifications: marker }] = await Promise.all([get("/api/v1/markers?timeline[]=notifications"), list.refresh()]);
  const last = marker?.last_read_id || "0";
  const { ids, waiting } = list.state.value;
  const known = [...waiting, ...ids].filter((id) => isBefore(last, id)).length;
  // The list may have only the newest, and some of people who are muted since. The service knows, but may count what the stream tells later.
  const isSure = known < PAGE && shunned.value.length === 0;
  const count = isSure ? known : (await get("/api/v1/notifications/unread_count")).count;
  if (isSeen(list)) return markRead(list);
  unread.set(count);
}

/** Whether there is a notification of a post. */
export const isNoted = (id) => [...notifications.values()].some(({ status }) => status?.id === id);

/** Takes over what the stream tells. */
export function takeNotification(notification) {
  const list = listAt(ALL, keep);
  const isKnown = notifications.has(notification.id);
  const id = keep(notification);
  list.add(id);
  const mentions = listAt(MENTIONS, keep);
  // In a list that was never read, it would stand above newer ones.
  if (notification.type === "mention" && mentions.isBegun) mentions.add(id);
  if (isKnown) return;
  recount(notification.status?.in_reply_to_id);
  if (isSeen(list)) markRead(list);
  else unread.set(unread.value + 1);
}

const isSeen = (list) => list.isShown && !document.hidden;

function markRead(list) {
  unread.set(0);
  const { ids, waiting } = list.state.value;
  // What was done behind a split comes late, and is not the newest.
  const newest = [...waiting, ...ids].reduce((one, other) => (isBefore(one, other) ? other : one), waiting[0] ?? ids[0]);
  if (newest) post("/api/v1/markers", { notifications: { last_read_id: newest } }).catch(() => {});
}

const KINDS = {
  favourite: { sign: "like", text: "liked your post" },
  reblog: { sign: "boost", text: "boosted your post" },
  follow: { sign: "user", text: "followed you" },
  follow_request: { sign: "user", text: "requested to follow you" },
  poll: { sign: "poll", text: "ran a poll that has ended" },
};

/** Likes and boosts of one post stand together, under the newest of them. */
function grouped(ids) {
  const groups = new Map();
  for (const id of ids) {
    const { type, status } = notifications.get(id);
    const key = KINDS[type] && status ? `${type} ${status.id}` : id;
    groups.set(key, [...(groups.get(key) ?? []), id]);
  }
  return new Map([...groups.values()].map((group) => [group[0], group]));
}

/** Leads to all who did the same. */
function Others({ people, what }) {
  const label = `People who ${what}`;
  const show = () => openDialog(label, () => html`<${People} accounts=${people} label=${label} />`);
  const text = people.length === 2 ? "1 other" : `${people.length - 1} others`;
  return html`and <button class="link" data-action="others" onClick=${show}>${text}</button> ${what}`;
}

/** The ids of the notifications that were dismissed since the page was loaded. */
const dismissed = new Set();

function Notification({ ids }) {
  const { type, account, status, created_at: at } = notifications.get(ids[0]);
  const isThere = useSignal(signalOf(status?.id));
  const [isDismissed, setDismissed] = useState(dismissed.has(ids[0]));
  if ((status && !isThere) || isDismissed) return null;
  const dismiss = () =>
    Promise.all(ids.map((id) => post(`/api/v1/notifications/${id}/dismiss`))).then(
      () => (document.querySelector("main h1")?.focus({ preventScroll: true }), ids.forEach((id) => dismissed.add(id)), setDismissed(true)),
      (error) => notice.set(error.message),
    );
  const more = [["close", "Dismiss notification", dismiss]];
  if (["mention", "quote", "status"].includes(type)) return html`<${Post} id=${status.id} more=${more} />`;
  if (status && filtersOf(isThere).some((filter) => filter.filter_action === "hide")) return null;
  const { sign, text: what } = KINDS[type] ?? { sign: "bell", text: type };
  const people = [...new Map(ids.map((id) => notifications.get(id).account).map((one) => [one.id, one])).values()];
  const text = people.length > 1 ? html`<${Others} people=${people} what=${what} />` : what;
  const label = `notification-${ids[0]}`;
  return html`<article class="notification ${sign}" tabindex="0" data-post=${status?.id} aria-labelledby=${label}>
    ${icon(sign)}
    <${AvatarLink} of=${account} size=${36} />
    <p id=${label}>
      <a class="name" href="/@${account.acct}">${richNameOf(account)}</a> ${
        account.display_name && html`<span class="acct">@${account.acct}</span>`
      } ${text} <span class="when"><${Ago} at=${at} /></span>
      ${status && html`<a class="excerpt" dir="auto" href=${addressOf(status)}>${withEmoji(status.spoiler_text || plain(ownContent(status)) || attachmentSummary(status), status.emojis)}</a>`}
      ${type === "follow_request" && html`<span class="request-state"><${RequestState} account=${account} /></span>`}
    </p>
    <${Menu} label="Notification options" items=${more} />
  </article>`;
}

/** Links to the notifications that the policy has held back, if there are any. */
function FilteredLink() {
  const [count, setCount] = useState(0);
  useEffect(() => void get("/api/v2/notifications/policy").then(({ summary }) => setCount(summary.pending_notifications_count), () => {}), []);
  return count > 0 && html`<a class="view-link" href="/notifications/requests">${icon("filter")} ${count} filtered notification${count > 1 && "s"}</a>`;
}

async function clearAll() {
  await post("/api/v1/notifications/clear");
  for (const list of [listAt(ALL, keep), listAt(MENTIONS, keep)]) {
    list.reset();
    list.more();
  }
}

const OPTIONS = [
  ["filter", "Filtered notifications", () => go("/notifications/requests")],
  ["trash", "Clear all", () => confirm("Clear all notifications?", "Clear", () => clearAll().catch((error) => notice.set(error.message)))],
];

export function Notifications() {
  const [onlyMentions, setOnlyMentions] = useAnswer("mentions", false);
  const list = useList(onlyMentions ? MENTIONS : ALL, { keep, isKept: true });
  const { ids } = useSignal(list.state);
  const groups = grouped(ids);
  // Those in a tab behind others are read once it is seen.
  useEffect(() => {
    const look = () => document.hidden || markRead(listAt(ALL, keep));
    look();
    document.addEventListener("visibilitychange", look);
    return () => document.removeEventListener("visibilitychange", look);
  }, [ids[0]]);
  return html`
    <${Top} title="Notifications"><${Menu} label="Options for all notifications" items=${OPTIONS} /><//>
    <${Choice} options=${{ All: false, Mentions: true }} chosen=${onlyMentions} onChoose=${setOnlyMentions} />
    <${RequestsLink} /><${FilteredLink} />
    <${Feed}
      key=${list.path}
      list=${list}
      label="Notifications"
      noun="notification"
      render=${(id) => groups.has(id) && html`<${Notification} ids=${groups.get(id)} />`}
      empty="No notifications yet. Mentions, replies, likes, boosts and new followers appear here."
    />
  `;
}
