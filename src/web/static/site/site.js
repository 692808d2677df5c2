// The site's name and icon, its announcements, and the user's role.

import { html } from "../vendor/preact-htm.js";
import { get, post, remove } from "../api.js";
import { hasNarrowAudiences } from "../lib/audiences.js";
import { federates, ownDomain } from "../lib/federation.js";
import { t } from "../lib/i18n.js";
import { findMe, me } from "../me.js";
import { notice } from "../posts.js";
import { go } from "../router.js";
import { Signal, useSignal } from "../signal.js";

/** @typedef {import("../lib/entities.js").Account} Account */
/** @typedef {{ id: string, text: string }} Rule */

const KEPT = "site";

/** The `name`, `description`, `icon` and `rules` that admins have set. The values of the last visit apply until they are read. */
export const site = new Signal(JSON.parse(localStorage.getItem(KEPT) ?? "null") ?? { rules: [] });

function takeFeatures() {
  ownDomain.set(site.value.domain ?? "");
  hasNarrowAudiences.set(Boolean(site.value.narrow_audiences));
  if (Boolean(site.value.federation) !== federates.value) federates.set(!federates.value);
}
takeFeatures();
site.watch(takeFeatures);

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
  html`<p dir="auto">${useSignal(site).description ?? t("A microblog that does not go down.")}</p><p><a href="/about">${t("About this site")}</a></p>`;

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
    <h2 id="offer">${t("You are the first user of this site")}</h2>
    <p>${t("As its admin you can name it, write its rules, invite others and moderate.")}</p>
    <div class="admin-actions">
      <button class="button" data-action="accept-offer" onClick=${() => decide(post)}>${t("Become the admin")}</button>
      <button class="quiet-button" data-action="decline-offer" onClick=${() => decide(remove)}>${t("No, thanks")}</button>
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
