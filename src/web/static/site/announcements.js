// Announcements with their reactions. Home shows the unread ones, and About all.

import { html, useEffect } from "../vendor/preact-htm.js";
import { post, put, remove } from "../api.js";
import { content } from "../content.js";
import { t } from "../lib/i18n.js";
import { isLive } from "../live.js";
import { notice } from "../posts.js";
import { useSignal } from "../signal.js";
import { Ago } from "../time.js";
import { announcements, focusTitle, loadAnnouncements } from "./site.js";

/** @typedef {{ name: string, count: number, me?: boolean, url?: string }} Reaction */
/**
 * @typedef {object} Announcement
 * @property {string} id
 * @property {string} content HTML.
 * @property {string} text
 * @property {string} published_at
 * @property {boolean} read
 * @property {import("../lib/entities.js").Emoji[]} emojis
 * @property {Reaction[]} reactions
 */

/** The reactions that are offered before anybody has used them. */
const OFFERED = ["👍", "❤️", "🎉"];

/** @type {(request: Promise<unknown>) => Promise<void>} */
const send = (request) => request.then(loadAnnouncements, (refusal) => notice.set(refusal.message));

/** @param {{ of: Announcement }} props */
export function AnnouncementCard({ of: { id, content: text, emojis, published_at: at, read, reactions } }) {
  const path = `/api/v1/announcements/${id}`;
  const names = new Set([...OFFERED, ...reactions.map(({ name }) => name)]);
  /** @param {string} name */
  const button = (name) => {
    const { count = 0, me = false, url = "" } = reactions.find((reaction) => reaction.name === name) ?? {};
    const own = `${path}/reactions/${encodeURIComponent(name)}`;
    const toggle = () => send(me ? remove(own) : put(own, {}));
    return html`<button key=${name} class=${me ? "button" : "quiet-button"} data-reaction=${name} aria-label=${t("React with {name}, {count}", { name, count })} aria-pressed=${String(me)} onClick=${toggle}>
      ${url ? html`<img class="emoji" src=${url} alt="" />` : name} ${count || ""}
    </button>`;
  };
  const dismiss = () => (focusTitle(), send(post(`${path}/dismiss`)));
  return html`<div class="announcement">
    <h2>${t("Announcement")} <span class="when"><${Ago} at=${at} /></span></h2>
    <div dir="auto">${content(text, emojis)}</div>
    <div class="admin-actions">
      ${[...names].map(button)} ${!read && html`<button class="quiet-button" data-action="dismiss" onClick=${dismiss}>${t("Dismiss")}</button>`}
    </div>
  </div>`;
}

/** The unread announcements. */
export function Announcements() {
  const isConnected = useSignal(isLive);
  // A stream that resumes does not deliver the announcements that it missed.
  useEffect(() => void (isConnected && loadAnnouncements()), [isConnected]);
  /** @type {Announcement[]} */
  const all = useSignal(announcements);
  return all.filter(({ read }) => !read).reverse().map((one) => html`<${AnnouncementCard} key=${one.id} of=${one} />`);
}
