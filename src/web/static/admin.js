// The frame of the admin views. Each section is a module of its own, which loads when it is opened.

import { html, useEffect } from "./vendor/preact-htm.js";
import "./admin-parts.js";
import { findMe, me } from "./me.js";
import { place } from "./router.js";
import { useSignal } from "./signal.js";
import { OnDemand, isAdmin, isStaff } from "./site.js";
import { Top } from "./top.js";

/** @type {Record<string, { title: string, load: () => Promise<{ default: Function }>, isForAdmins?: boolean }>} */
const SECTIONS = {
  reports: { title: "Reports", load: () => import("./admin-reports.js") },
  accounts: { title: "Accounts", load: () => import("./admin-accounts.js") },
  invites: { title: "Invites", load: () => import("./admin-invites.js") },
  removed: { title: "Removed posts", load: () => import("./admin-posts.js") },
  site: { title: "Site", load: () => import("./admin-site.js"), isForAdmins: true },
  announcements: { title: "Announcements", load: () => import("./admin-announcements.js"), isForAdmins: true },
  log: { title: "Log", load: () => import("./admin-log.js") },
};

export default function Administration() {
  const { path, key } = useSignal(place);
  useSignal(me);
  // The role may have changed since the page was loaded.
  useEffect(() => void findMe(), []);
  const top = html`<${Top} title="Administration" hasBack />`;
  if (!isStaff()) return html`${top}<p class="empty">Only admins and moderators can open this page.</p>`;
  const sections = Object.entries(SECTIONS).filter(([, { isForAdmins }]) => !isForAdmins || isAdmin());
  const [open, { load }] = sections.find(([name]) => path === `/admin/${name}`) ?? sections[0];
  return html`${top}
    <nav class="admin-sections" aria-label="Administration">
      ${sections.map(([name, { title }]) => html`<a href="/admin/${name}" aria-current=${name === open ? "page" : undefined}>${title}</a>`)}
    </nav>
    <${OnDemand} key=${`${open} ${key}`} load=${load} />`;
}
