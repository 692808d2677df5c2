// The notification policy, and the senders whose notifications it has filtered.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { get, patch, post } from "../api.js";
import { plain } from "../content.js";
import { Menu } from "../dialog.js";
import { directionOf, t } from "../lib/i18n.js";
import { readListsAnew } from "../lists.js";
import { reloadConversations } from "../messages/conversations.js";
import { safetyItems } from "../messages/safety.js";
import { bothNamesOf } from "../people.js";
import { notice } from "../posts.js";
import { Top } from "../top.js";
import { filterNote } from "./actions.js";
import { Form, Select, report, useItems } from "./forms.js";

const POLICY = "/api/v2/notifications/policy";
const REQUESTS = "/api/v1/notifications/requests";
const SENDERS = {
  for_not_following: t("People you do not follow"),
  for_not_followers: t("People who have not followed you for 3 days"),
  for_new_accounts: t("Accounts created in the last 30 days"),
  for_private_mentions: t("Unsolicited direct messages"),
  for_limited_accounts: t("Accounts that moderators have silenced"),
};
const VERDICTS = [
  ["accept", t("Accept")],
  ["filter", t("Filter")],
  ["drop", t("Ignore")],
];

export default function View() {
  const [requests, reload] = useItems(REQUESTS);
  const [policy, setPolicy] = useState(null);
  useEffect(() => void get(POLICY).then(setPolicy, report), []);
  /** @param {FormData} data */
  const save = (data) => patch(POLICY, Object.fromEntries(data)).then(() => notice.set(t("Notification policy saved.")));
  /** @type {(id: string, action: string) => () => void} */
  const decide = (id, action) => () => post(`${REQUESTS}/${id}/${action}`).then(() => (readListsAnew(), reloadConversations(), reload()), report);
  return html`<${Top} title=${t("Filtered notifications")} hasBack />
    ${requests?.length === 0 && html`<p class="empty">${t("No notifications are waiting.")}</p>`}
    ${requests?.map(
      ({ id, account, notifications_count: count, last_status: status }) => html`<div class="entry held" key=${id}>
        <div>
          <b><a href="/@${account.acct}">${bothNamesOf(account)}</a></b>
          <p class="hint">${t("{count} notification|{count} notifications", { count: Number(count) })}</p>
          ${status && html`<p class="excerpt" dir=${directionOf(filterNote(status) || status.spoiler_text || plain(status.content))}>${filterNote(status) || status.spoiler_text || plain(status.content)}</p>`}
        </div>
        <button class="quiet-button" data-action="dismiss" onClick=${decide(id, "dismiss")}>${t("Dismiss")}</button>
        <button class="button" data-action="accept" onClick=${decide(id, "accept")}>${t("Accept")}</button>
        <${Menu} label=${t("More")} items=${safetyItems([account], status, reload)} />
      </div>`,
    )}
    ${
      policy &&
      html`<section class="settings">
        <h2>${t("Notifications from")}</h2>
        <${Form} save=${save}>
          ${Object.entries(SENDERS).map(([name, label]) => html`<${Select} name=${name} label=${label} options=${VERDICTS} value=${policy[name]} />`)}
        <//>
      </section>`
    }`;
}
