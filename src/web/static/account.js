// What belongs to oneself, in a menu: beside the navigation, and on one's own profile, which is where phones have it.

import { html } from "./vendor/preact-htm.js";
import { leave } from "./access.js";
import { Menu } from "./dialog.js";
import { go } from "./router.js";
import { isStaff } from "./site.js";

const ITEMS = [
  ["bookmark", "Bookmarks", () => go("/bookmarks")],
  ["like", "Likes", () => go("/favourites")],
  ["list", "Lists", () => go("/lists")],
  ["mute", "Filters", () => go("/filters")],
  ["clock", "Scheduled posts", () => go("/scheduled")],
  ["user", "Follow requests", () => go("/follow_requests")],
  ["mesh", "Cluster status", () => go("/mesh")],
  ["settings", "Settings", () => go("/settings")],
  ["info", "About this site", () => go("/about")],
  ["logout", "Log out", leave],
];

const ADMIN = ["shield", "Administration", () => go("/admin")];

export const AccountMenu = () => html`<${Menu} label="Account menu" items=${isStaff() ? [ADMIN, ...ITEMS] : ITEMS} />`;
