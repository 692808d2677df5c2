// What waits for the site's staff: open reports and sign-ups. Only admins and moderators load this.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { get } from "../api.js";
import { icon } from "../icons.js";

/** The most items that are counted. */
const COUNT_MAX = 10;

/** The list, the noun and the admin view of each queue. */
const QUEUES = [
  [`/api/v1/admin/reports?resolved=false&limit=${COUNT_MAX}`, "open report", "/admin/reports"],
  ["/api/v2/admin/accounts?status=pending", "pending sign-up", "/admin/invites"],
];

/** Links to the queues that are not empty. No stream reports them, so they are read again when the window gets the focus. */
export default function Waiting() {
  const [counts, setCounts] = useState([]);
  useEffect(() => {
    const read = () => Promise.all(QUEUES.map(async ([path]) => (await get(path)).length)).then(setCounts, () => {});
    read();
    addEventListener("focus", read);
    return () => removeEventListener("focus", read);
  }, []);
  return QUEUES.map(([, noun, to], index) => {
    const count = counts[index];
    return count > 0 && html`<a class="view-link" href=${to}>${icon("shield")} ${count < COUNT_MAX ? count : `${COUNT_MAX}+`} ${noun}${count > 1 && "s"}</a>`;
  });
}
