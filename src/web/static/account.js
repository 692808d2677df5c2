// What belongs to oneself, in a menu: beside the navigation, and on one's own profile, which is where phones have it.

import { html } from "./vendor/preact-htm.js";
import { leave } from "./access.js";
import { Menu } from "./dialog.js";
import { go } from "./router.js";
import { isStaff } from "./site/site.js";

const OWN = [
  ["bookmark", "Bookmarks", () => go("/bookmarks")],
  ["like", "Likes", () => go("/favourites")],
  ["list", "Lists", () => go("/lists")],
  ["clock", "Scheduled posts", () => go("/scheduled")],
  ["user", "Follow requests", () => go("/follow_requests")],
  null,
  ["filter", "Filters", () => go("/filters")],
  ["settings", "Settings", () => go("/settings")],
];

const ADMIN = ["shield", "Administration", () => go("/admin")];

const SITE = [
  null,
  ["info", "About this site", () => go("/about")],
  ["mesh", "Cluster status", () => go("/mesh")],
  ["logout", "Log out", leave],
];

export const AccountMenu = () => html`<${Menu} label="Account menu" items=${[...OWN, ...(isStaff() ? [ADMIN] : []), ...SITE]} />`;
