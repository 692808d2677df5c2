// The frame of the admin views. Each section is a module of its own, which loads when it is opened.

import { html, useEffect } from "../vendor/preact-htm.js";
import { federates } from "../lib/federation.js";
import { t } from "../lib/i18n.js";
import { onDemand } from "../lib/on-demand.js";
import { findMe, me } from "../me.js";
import { place } from "../router.js";
import { useSignal } from "../signal.js";
import { isAdmin, isStaff } from "../site/site.js";
import { Top } from "../top.js";
import { LoadedHoldOffer } from "./hold-offer.js";
import "./parts.js";

/** @typedef {{ title: string, View: Function, isForAdmins?: boolean }} Page */

/** @type {{ title: string, pages: Record<string, Page> }[]} The pages by subject. */
const GROUPS = [
  { title: t("Overview"), pages: { overview: { title: t("Overview"), View: onDemand(() => import("./overview.js")) } } },
  {
    title: t("Moderation"),
    pages: {
      reports: { title: t("Reports"), View: onDemand(() => import("./reports.js")) },
      appeals: { title: t("Appeals"), View: onDemand(() => import("./appeals.js")) },
      waves: { title: t("Spam waves"), View: onDemand(() => import("./waves.js")) },
      trends: { title: t("Trends"), View: onDemand(() => import("./trends.js")) },
      removed: { title: t("Removed"), View: onDemand(() => import("./posts.js")) },
    },
  },
  {
    title: t("Members"),
    pages: {
      accounts: { title: t("Accounts"), View: onDemand(() => import("./account-list.js")) },
      invites: { title: t("Invites"), View: onDemand(() => import("./invites.js")) },
      "sign-up-blocks": { title: t("Sign-up blocks"), View: onDemand(() => import("./sign-up-blocks.js")), isForAdmins: true },
    },
  },
  {
    title: t("Site"),
    pages: {
      site: { title: t("Name, rules and contact"), View: onDemand(() => import("./site.js")), isForAdmins: true },
      config: { title: t("Settings"), View: onDemand(() => import("./config.js")), isForAdmins: true },
      federation: { title: t("Federation"), View: onDemand(() => import("./federation.js")), isForAdmins: true },
      announcements: { title: t("Announcements"), View: onDemand(() => import("./announcements.js")), isForAdmins: true },
    },
  },
  { title: t("Log"), pages: { log: { title: t("Log"), View: onDemand(() => import("./log.js")) } } },
];

export default function Administration() {
  const { path, key } = useSignal(place);
  useSignal(me);
  const isFederating = useSignal(federates);
  // The role may have changed since the page was loaded.
  useEffect(() => void findMe(), []);
  useEffect(() => {
    for (const link of document.querySelectorAll(":is(.admin-groups, .admin-sections) [aria-current]")) link.scrollIntoView({ block: "nearest", inline: "center" });
  }, [path]);
  const top = html`<${Top} title=${t("Administration")} hasBack />`;
  if (!isStaff()) return html`${top}<p class="empty">${t("Only admins and moderators can open this page.")}</p>`;
  /** @type {(entry: [string, Page]) => boolean} */
  const isOffered = ([name, { isForAdmins }]) => (!isForAdmins || isAdmin()) && (name !== "federation" || isFederating);
  const groups = GROUPS.map(({ title, pages }) => ({ title, pages: Object.entries(pages).filter(isOffered) })).filter(({ pages }) => pages.length > 0);
  const all = groups.flatMap(({ pages }) => pages);
  const [open, { View }] = all.find(([name]) => path === `/admin/${name}`) ?? all[0];
  const group = groups.find(({ pages }) => pages.some(([name]) => name === open)) ?? groups[0];
  return html`${top}
    <nav class="tabs admin-groups" aria-label=${t("Administration")}>
      ${groups.map((one) => html`<a href="/admin/${one.pages[0][0]}" aria-current=${one === group ? "page" : undefined}>${one.title}</a>`)}
    </nav>
    ${
      group.pages.length > 1 &&
      html`<nav class="sections admin-sections" aria-label=${group.title}>
        ${group.pages.map(([name, { title }]) => html`<a href="/admin/${name}" aria-current=${name === open ? "page" : undefined}>${title}</a>`)}
      </nav>`
    }
    ${isAdmin() && ["waves", "federation"].includes(open) && html`<${LoadedHoldOffer} />`}
    <${View} key=${`${open} ${key}`} />`;
}
