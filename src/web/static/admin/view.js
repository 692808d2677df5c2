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

/** @type {Record<string, { title: string, View: Function, isForAdmins?: boolean }>} */
const SECTIONS = {
  reports: { title: t("Reports"), View: onDemand(() => import("./reports.js")) },
  appeals: { title: t("Appeals"), View: onDemand(() => import("./appeals.js")) },
  waves: { title: t("Spam waves"), View: onDemand(() => import("./waves.js")) },
  accounts: { title: t("Accounts"), View: onDemand(() => import("./account-list.js")) },
  invites: { title: t("Invites"), View: onDemand(() => import("./invites.js")) },
  trends: { title: t("Trends"), View: onDemand(() => import("./trends.js")) },
  "sign-up-blocks": { title: t("Sign-up blocks"), View: onDemand(() => import("./sign-up-blocks.js")), isForAdmins: true },
  removed: { title: t("Removed"), View: onDemand(() => import("./posts.js")) },
  site: { title: t("Site"), View: onDemand(() => import("./site.js")), isForAdmins: true },
  config: { title: t("Settings"), View: onDemand(() => import("./config.js")), isForAdmins: true },
  federation: { title: t("Federation"), View: onDemand(() => import("./federation.js")), isForAdmins: true },
  announcements: { title: t("Announcements"), View: onDemand(() => import("./announcements.js")), isForAdmins: true },
  log: { title: t("Log"), View: onDemand(() => import("./log.js")) },
};

export default function Administration() {
  const { path, key } = useSignal(place);
  useSignal(me);
  const isFederating = useSignal(federates);
  // The role may have changed since the page was loaded.
  useEffect(() => void findMe(), []);
  useEffect(() => void document.querySelector(".admin-sections [aria-current]")?.scrollIntoView({ block: "nearest", inline: "center" }), [path]);
  const top = html`<${Top} title=${t("Administration")} hasBack />`;
  if (!isStaff()) return html`${top}<p class="empty">${t("Only admins and moderators can open this page.")}</p>`;
  const sections = Object.entries(SECTIONS).filter(([name, { isForAdmins }]) => (!isForAdmins || isAdmin()) && (name !== "federation" || isFederating));
  const [open, { View }] = sections.find(([name]) => path === `/admin/${name}`) ?? sections[0];
  return html`${top}
    <nav class="sections admin-sections" aria-label=${t("Administration")}>
      ${sections.map(([name, { title }]) => html`<a href="/admin/${name}" aria-current=${name === open ? "page" : undefined}>${title}</a>`)}
    </nav>
    ${isAdmin() && ["waves", "federation"].includes(open) && html`<${LoadedHoldOffer} />`}
    <${View} key=${`${open} ${key}`} />`;
}
