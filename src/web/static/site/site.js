// The site's name and icon, and the entry points of what loads on demand: announcements, reports and administration.

import { html, useEffect } from "../vendor/preact-htm.js";
import { get, post, remove } from "../api.js";
import { openAnswer } from "../dialog.js";
import { isLive } from "../live.js";
import { findMe, me } from "../me.js";
import { onDemand } from "../lib/on-demand.js";
import { notice } from "../posts.js";
import { go } from "../router.js";
import { Signal, useSignal } from "../signal.js";

/** @typedef {import("../lib/entities.js").Account} Account */
/** @typedef {import("../lib/entities.js").Status} Status */
/** @typedef {{ id: string, text: string }} Rule */

const KEPT = "site";

/** The `name`, `description`, `icon` and `rules` that admins have set. The values of the last visit apply until they are read. */
export const site = new Signal(JSON.parse(localStorage.getItem(KEPT) ?? "null") ?? { rules: [] });

export async function loadSite() {
  const found = await get("/api/gaggle/site").catch(() => null);
  if (!found || JSON.stringify(found) === JSON.stringify(site.value)) return;
  localStorage.setItem(KEPT, JSON.stringify(found));
  site.set(found);
}

export const isStaff = () => Boolean(me.value?.role?.name);
export const isAdmin = () => me.value?.role?.name === "Admin";

export const SiteIcon = () => html`<img class="mark" src=${useSignal(site).icon ?? "/icon.svg"} alt="" width="32" height="32" />`;

export const Tagline = () =>
  html`<p dir="auto">${useSignal(site).description ?? "A microblog that does not go down."}</p><p><a href="/about">About this site</a></p>`;

export const focusTitle = () => /** @type {HTMLElement | null} */ (document.querySelector("main h1"))?.focus({ preventScroll: true });

/** Offers the admin role to the first account of a new site. */
export function AdminOffer() {
  if (!useSignal(me)?.admin_offer) return null;
  /** @type {(send: (path: string) => Promise<unknown>) => Promise<void>} */
  const decide = async (send) => {
    await send("/api/gaggle/admin/offer").catch((refusal) => notice.set(refusal.message));
    await findMe();
    if (isStaff()) go("/admin/site");
    else focusTitle();
  };
  return html`<section class="announcement" aria-labelledby="offer">
    <h2 id="offer">You are the first user of this site</h2>
    <p>As its admin you can name it, write its rules, invite others and moderate.</p>
    <div class="admin-actions">
      <button class="button" data-action="accept-offer" onClick=${() => decide(post)}>Become the admin</button>
      <button class="quiet-button" data-action="decline-offer" onClick=${() => decide(remove)}>No, thanks</button>
    </div>
  </section>`;
}

/** The announcements as the logged-in user sees them. */
export const announcements = new Signal([]);
me.watch((/** @type {Account | null} */ account) => account || announcements.set([]));

let reads = 0;

export async function loadAnnouncements() {
  const read = ++reads;
  const found = await get("/api/v1/announcements").catch(() => null);
  if (found && read === reads) announcements.set(found);
}

/** @param {string} event An event of the user's stream. */
export function takeAnnouncementEvent(event) {
  if (event === "open" || event.startsWith("announcement")) loadAnnouncements();
}

const Unread = onDemand(() => import("./announcements.js"));

export function Announcements() {
  const isConnected = useSignal(isLive);
  // A stream that resumes does not deliver the announcements that it missed.
  useEffect(() => void (isConnected && loadAnnouncements()), [isConnected]);
  const hasUnread = useSignal(announcements).some((/** @type {{ read: boolean }} */ { read }) => !read);
  return hasUnread && html`<${Unread} />`;
}

/**
 * The items that the menu of another user's profile or post has for reporting and moderating it.
 * @param {Account} account
 * @param {Status} [status]
 */
export function moderationItems(account, status) {
  /** @type {(label: string, form: "ReportForm" | "RemoveForm") => () => void} */
  const open = (label, form) => () =>
    openAnswer(label, import("./report.js"), (/** @type {any} */ forms) => html`<${forms[form]} account=${account} status=${status} />`);
  const report = ["flag", status ? "Report post" : "Report account", open(`Report @${account.acct}`, "ReportForm")];
  if (!isStaff()) return [report];
  const moderate = ["shield", `Moderate @${account.acct}`, () => go(`/admin/accounts?q=${encodeURIComponent(account.acct)}`)];
  return [report, null, moderate, ...(status ? [["trash", "Remove post", open("Remove this post?", "RemoveForm")]] : [])];
}
