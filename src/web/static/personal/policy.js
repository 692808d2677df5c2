// The notification policy, and the senders whose notifications it has filtered.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { get, patch, post } from "../api.js";
import { plain } from "../content.js";
import { readListsAnew } from "../lists.js";
import { bothNamesOf } from "../people.js";
import { notice } from "../posts.js";
import { Top } from "../top.js";
import { Form, Select, report, useItems } from "./forms.js";

const POLICY = "/api/v2/notifications/policy";
const REQUESTS = "/api/v1/notifications/requests";
const SENDERS = {
  for_not_following: "People you do not follow",
  for_not_followers: "People who have not followed you for 3 days",
  for_new_accounts: "Accounts created in the last 30 days",
  for_private_mentions: "Unsolicited direct messages",
};
const VERDICTS = [
  ["accept", "Accept"],
  ["filter", "Filter"],
  ["drop", "Ignore"],
];

export default function View() {
  const [requests, reload] = useItems(REQUESTS);
  const [policy, setPolicy] = useState(null);
  useEffect(() => void get(POLICY).then(setPolicy, report), []);
  /** @param {FormData} data */
  const save = (data) => patch(POLICY, Object.fromEntries(data)).then(() => notice.set("Notification policy saved."));
  /** @type {(id: string, action: string) => () => void} */
  const decide = (id, action) => () => post(`${REQUESTS}/${id}/${action}`).then(() => (readListsAnew(), reload()), report);
  return html`<${Top} title="Filtered notifications" hasBack />
    ${requests?.length === 0 && html`<p class="empty">No notifications are waiting.</p>`}
    ${requests?.map(
      ({ id, account, notifications_count: count, last_status: status }) => html`<div class="entry" key=${id}>
        <div>
          <a href="/@${account.acct}"><b>${bothNamesOf(account)}</b></a>
          <p class="hint">${count} notification${count === "1" ? "" : "s"}</p>
          ${status && html`<p class="excerpt" dir="auto">${status.spoiler_text || plain(status.content)}</p>`}
        </div>
        <button class="quiet-button" data-action="dismiss" onClick=${decide(id, "dismiss")}>Dismiss</button>
        <button class="button" data-action="accept" onClick=${decide(id, "accept")}>Accept</button>
      </div>`,
    )}
    ${
      policy &&
      html`<section class="settings">
        <h2>Notifications from</h2>
        <${Form} save=${save}>
          ${Object.entries(SENDERS).map(([name, label]) => html`<${Select} name=${name} label=${label} options=${VERDICTS} value=${policy[name]} />`)}
        <//>
      </section>`
    }`;
}
