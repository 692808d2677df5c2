// What waits for the site's staff: open reports and sign-ups. Only admins and moderators load this.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { get } from "../api.js";
import { icon } from "../icons.js";
import { t } from "../lib/i18n.js";

/** The most items that are counted. */
const COUNT_MAX = 10;

/** @type {[string, (count: number | string) => string, string][]} The list, the label and the admin view of each queue. */
const QUEUES = [
  [`/api/v1/admin/reports?resolved=false&limit=${COUNT_MAX}`, (count) => t("{count} open report|{count} open reports", { count }), "/admin/reports"],
  ["/api/v2/admin/accounts?status=pending", (count) => t("{count} pending sign-up|{count} pending sign-ups", { count }), "/admin/invites"],
  [`/api/gaggle/admin/appeals?limit=${COUNT_MAX}`, (count) => t("Open appeals: {count}", { count }), "/admin/appeals"],
  ["/api/gaggle/admin/waves", (count) => t("Possible spam waves: {count}", { count }), "/admin/waves"],
];

/** Links to the queues that are not empty, or else the children. No stream reports them, so they are read again when the window gets the focus. */
export default function Waiting(/** @type {{ children?: unknown }} */ { children }) {
  const [counts, setCounts] = useState([]);
  useEffect(() => {
    const read = () => Promise.all(QUEUES.map(async ([path]) => (await get(path)).length)).then(setCounts, () => {});
    read();
    addEventListener("focus", read);
    return () => removeEventListener("focus", read);
  }, []);
  if (counts.length > 0 && counts.every((/** @type {number} */ count) => count === 0)) return children;
  return QUEUES.map(([, label, to], index) => {
    const count = counts[index];
    return count > 0 && html`<a class="view-link" href=${to}>${icon("shield")} ${label(count < COUNT_MAX ? count : `${COUNT_MAX}+`)}</a>`;
  });
}
