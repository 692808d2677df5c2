// What belongs to oneself, in a menu: beside the navigation, and on one's own profile, which is where phones have it.

import { html } from "./vendor/preact-htm.js";
import { Menu, openDialog } from "./dialog.js";
import { t } from "./lib/i18n.js";
import { onDemand } from "./lib/on-demand.js";
import { go } from "./router.js";
import { showAppearance } from "./settings/appearance.js";
import { leave } from "./settings/session.js";
import { isStaff } from "./site/site.js";

const OWN = [
  ["bookmark", t("Bookmarks"), () => go("/bookmarks")],
  ["like", t("Likes"), () => go("/favourites")],
  ["list", t("Lists"), () => go("/lists")],
  ["clock", t("Scheduled posts"), () => go("/scheduled")],
  ["user", t("Follow requests"), () => go("/follow_requests")],
  null,
  ["filter", t("Filters"), () => go("/filters")],
  ["moon", t("Theme and language"), showAppearance],
  ["settings", t("Settings"), () => go("/settings")],
];

const ADMIN = ["shield", t("Administration"), () => go("/admin")];

const Accounts = onDemand(() => import("./settings/accounts.js"));

const SITE = [
  null,
  ["info", t("About this site"), () => go("/about")],
  ["mesh", t("Cluster status"), () => go("/mesh")],
  ["members", t("Switch account"), () => openDialog(t("Switch account"), () => html`<${Accounts} />`)],
  ["logout", t("Log out"), leave],
];

export const AccountMenu = () => html`<${Menu} label=${t("Account menu")} items=${[...OWN, ...(isStaff() ? [ADMIN] : []), ...SITE]} />`;
