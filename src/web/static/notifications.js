// What concerns oneself: mentions, replies, likes, boosts and new followers.

import { html, useEffect, useState } from "./vendor/preact-htm.js";
import { get, post } from "./api.js";
import { ownContent } from "./components/embeds.js";
import { withEmoji } from "./components/emoji.js";
import { attachmentSummary } from "./components/gallery.js";
import { plain } from "./content.js";
import { Menu, confirm, openDialog } from "./dialog.js";
import { icon } from "./icons.js";
import { directionOf, rich, t } from "./lib/i18n.js";
import { Feed, listAt, useAnswer, useList } from "./lists.js";
import { AvatarLink, People, richNameOf } from "./people.js";
import { RequestState, RequestsLink } from "./personal/requests.js";
import { ALL, MENTIONS, isWanted, keep, latestId, markMentionsRead, markRead, notifications } from "./personal/unread.js";
import { Post, addressOf, isFilteredOut } from "./post.js";
import { notice, signalOf } from "./posts.js";
import { go } from "./router.js";
import { useSignal } from "./signal.js";
import { SiteNotice, isFromSite } from "./site/notices.js";
import { Ago } from "./time.js";
import { Choice, Top } from "./top.js";

/** Each kind's icon and sentence. `count` is the number of accounts that `name` stands for. */
const KINDS = {
  favourite: { sign: "like", text: (values) => rich("{name} liked your post|{name} liked your post", values) },
  reblog: { sign: "boost", text: (values) => rich("{name} boosted your post|{name} boosted your post", values) },
  follow: { sign: "user", text: (values) => rich("{name} followed you", values) },
  follow_request: { sign: "user", text: (values) => rich("{name} requested to follow you", values) },
  update: { sign: "edit", text: (values) => rich("{name} edited a post that you boosted", values) },
  poll: { sign: "poll", text: (values) => rich("{name} ran a poll that has ended", values) },
};

/** Likes and boosts of one post stand together, under the newest of them. */
function grouped(ids) {
  const groups = new Map();
  for (const id of ids) {
    const { type, status, group_key: group } = notifications.get(id);
    const key = KINDS[type] && status ? `${type} ${status.id}` : isFromSite(type) ? group : id;
    groups.set(key, [...(groups.get(key) ?? []), id]);
  }
  return new Map([...groups.values()].map((group) => [group[0], group]));
}

/** Leads to all who did the same. */
function Others({ people, label }) {
  const show = () => openDialog(label, () => html`<${People} accounts=${people} label=${label} />`);
  return html`<button class="link" data-action="others" onClick=${show}>${t("{count} other|{count} others", { count: people.length - 1 })}</button>`;
}

/** The ids of the notifications that were dismissed since the page was loaded. */
const dismissed = new Set();

function Notification({ ids }) {
  const { type, account, status, created_at: at } = notifications.get(ids[0]);
  const isThere = useSignal(signalOf(status?.id));
  const [isDismissed, setDismissed] = useState(dismissed.has(ids[0]));
  if ((status && !isThere) || isDismissed) return null;
  const dismiss = () =>
    Promise.all(ids.map((id) => post(`/api/v1/notifications/${latestId(id)}/dismiss`).catch((error) => error.status === 404 || Promise.reject(error)))).then(
      () => (document.querySelector("main h1")?.focus({ preventScroll: true }), ids.forEach((id) => dismissed.add(id)), setDismissed(true)),
      (error) => notice.set(error.message),
    );
  const more = [["close", t("Dismiss notification"), dismiss]];
  if (isFromSite(type)) return html`<${SiteNotice} group=${ids.map((id) => notifications.get(id))} more=${more} />`;
  if (["mention", "quote", "status"].includes(type)) return html`<${Post} id=${status.id} more=${more} />`;
  if (status && isFilteredOut(isThere)) return null;
  const { sign, text } = KINDS[type] ?? { sign: "bell", text: ({ name }) => [name, " ", type] };
  const people = [...new Map(ids.map((id) => notifications.get(id).account).map((one) => [one.id, one])).values()];
  const first = html`<a class="name" href="/@${account.acct}">${richNameOf(account)}</a>${account.display_name && html` <span class="acct">@${account.acct}</span>`}`;
  const others = html`<${Others} people=${people} label=${type === "reblog" ? t("Boosted by") : t("Liked by")} />`;
  const name = people.length > 1 ? rich("{first} and {others}", { first, others }) : first;
  const label = `notification-${ids[0]}`;
  return html`<article class="notification ${sign}" tabindex="0" data-post=${status?.id} aria-labelledby=${label}>
    ${icon(sign)}
    <${AvatarLink} of=${account} size=${36} />
    <p id=${label}>
      ${text({ name, count: people.length })} <span class="when"><${Ago} at=${at} /></span>
      ${status && html`<a class="excerpt" dir=${directionOf(status.spoiler_text || plain(ownContent(status)))} href=${addressOf(status)}>${withEmoji(status.spoiler_text || plain(ownContent(status)) || attachmentSummary(status), status.emojis)}</a>`}
      ${type === "follow_request" && html`<span class="request-state"><${RequestState} key=${ids[0]} account=${account} /></span>`}
    </p>
    <${Menu} label=${t("Notification options")} items=${more} />
  </article>`;
}

/** Links to the notifications that the policy has held back, if there are any. */
function FilteredLink() {
  const [count, setCount] = useState(0);
  useEffect(() => void get("/api/v2/notifications/policy").then(({ summary }) => setCount(summary.pending_notifications_count), () => {}), []);
  return count > 0 && html`<a class="view-link" href="/notifications/requests">${icon("filter")} ${t("{count} filtered notification|{count} filtered notifications", { count })}</a>`;
}

async function clearAll() {
  await post("/api/v1/notifications/clear");
  for (const list of [listAt(ALL, keep), listAt(MENTIONS, keep)]) {
    list.reset();
    list.more();
  }
}

const OPTIONS = [
  ["filter", t("Filtered notifications"), () => go("/notifications/requests")],
  ["trash", t("Clear all"), () => confirm(t("Clear all notifications?"), t("Clear"), () => clearAll().catch((error) => notice.set(error.message)))],
];

export function Notifications() {
  const [onlyMentions, setOnlyMentions] = useAnswer("mentions", false);
  const list = useList(onlyMentions ? MENTIONS : ALL, { keep, isKept: true });
  const { ids } = useSignal(list.state);
  const groups = grouped(ids);
  // Those in a tab behind others are read once it is seen.
  useEffect(() => {
    const look = () => document.hidden || (onlyMentions ? markMentionsRead() : markRead(listAt(ALL, keep)));
    look();
    document.addEventListener("visibilitychange", look);
    return () => document.removeEventListener("visibilitychange", look);
  }, [ids[0], onlyMentions]);
  return html`
    <${Top} title=${t("Notifications")}><${Menu} label=${t("Options for all notifications")} items=${OPTIONS} /><//>
    <${Choice} options=${{ [t("All")]: false, [t("Mentions")]: true }} chosen=${onlyMentions} onChoose=${setOnlyMentions} />
    <${RequestsLink} /><${FilteredLink} />
    <${Feed}
      key=${list.path}
      list=${list}
      label=${t("Notifications")}
      noun="notification"
      isWanted=${(id) => isWanted(notifications.get(id))}
      render=${(id) => groups.has(id) && html`<${Notification} ids=${groups.get(id)} />`}
      empty=${t("No notifications yet. Mentions, replies, likes, boosts and new followers appear here.")}
    />
  `;
}
