// The rows for notifications from the site.

import { html } from "../vendor/preact-htm.js";
import { Menu } from "../dialog.js";
import { icon } from "../icons.js";
import { t } from "../lib/i18n.js";
import { Ago } from "../time.js";

/** @typedef {{ sign: string, title: string, text?: string, to?: string }} Row */

/** @type {Record<string, string>} */
const SANCTIONS = {
  silence: t("The moderators have limited who sees your posts"),
  suspend: t("The moderators suspended your account"),
  delete_statuses: t("The moderators removed a post of yours"),
};

/** @type {Record<string, (newest: any, group: any[]) => Row>} */
const ROWS = {
  moderation_warning: ({ moderation_warning: { action, text } }) => ({
    sign: "warning",
    title: SANCTIONS[action] ?? t("You have a warning from the moderators"),
    text,
    to: "/settings/standing",
  }),
  severed_relationships: ({ event }) => ({
    sign: "block",
    title: t("Your follows with {name} were cut", { name: event.target_name }),
    text: t("Followers: {followers}. Accounts that you followed: {following}.", { followers: event.followers_count, following: event.following_count }),
    to: "/settings/severed",
  }),
  "scheduled_status.failed": () => ({ sign: "clock", title: t("A scheduled post could not be published"), text: t("Its text is kept under Scheduled posts."), to: "/scheduled" }),
  "email.failed": ({ invitee }) =>
    invitee
      ? { sign: "mail", title: t("Your invite to {address} was not sent", { address: invitee }), text: t("The mail server did not take it. Check the address."), to: "/admin/invites" }
      : { sign: "mail", title: t("The link to confirm your address was not sent"), text: t("The mail server did not take it. Check the address."), to: "/settings?email" },
  "takeover.narrowed": ({ changes }) => ({ sign: "info", title: t("Some of your data changed when this site moved"), text: changes, to: "/settings" }),
  "admin.report": ({ account, report }) => ({
    sign: "flag",
    title: t("@{name} reported @{target}", { name: account.acct, target: report.target_account.acct }),
    text: report.comment,
    to: "/admin/reports",
  }),
  "admin.sign_up": ({ sign_up: { count } }, group) => ({
    sign: "user",
    title: t("New sign-ups: {count}", { count: Math.max(count, group.length) }),
    text: group.slice(0, 5).map(({ account }) => `@${account.acct}`).join(", "),
    to: group.some((one) => one.sign_up.pending) ? "/admin/invites" : "/admin/accounts",
  }),
  "admin.wave": () => ({ sign: "shield", title: t("New accounts are sending nearly the same post"), to: "/admin/waves" }),
  "admin.appeal": ({ appeal }) => ({ sign: "shield", title: t("@{name} appeals against a decision", { name: appeal.acct }), to: "/admin/appeals" }),
};

/** @param {string} type */
export const isFromSite = (type) => type in ROWS;

/** @param {{ group: any[], more: unknown[] }} props The notifications of one row, the newest first, and the items of its menu. */
export function SiteNotice({ group, more }) {
  const [{ id, type, created_at: at }] = group;
  const { sign, title, text, to } = ROWS[type](group[0], group);
  return html`<article class="notification ${sign === "warning" ? "warned" : ""}" tabindex="0" data-type=${type} aria-labelledby="notification-${id}">
    ${icon(sign)}
    <p id="notification-${id}">
      <b><a href=${to}>${title}</a></b> <span class="when"><${Ago} at=${at} /></span>
      ${text && html`<span class="request-state lines-kept" dir="auto">${text}</span>`}
    </p>
    <${Menu} label=${t("Notification options")} items=${more} />
  </article>`;
}
