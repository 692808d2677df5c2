// The follows that a block of a server or a suspension has cut.

import { html } from "../vendor/preact-htm.js";
import { Action, useLoaded } from "../admin/parts.js";
import { post, query, remove } from "../api.js";
import { Placeholders } from "../components/placeholders.js";
import { t } from "../lib/i18n.js";
import { forgetLists } from "../lists.js";
import { Top } from "../top.js";

/** @typedef {{ account_id: string, acct: string, domain: string | null, type: keyof typeof CAUSES, following: boolean, followed_by: boolean }} Tie */

const PATH = "/api/gaggle/severed";

const CAUSES = {
  domain_block: t("This site blocks the server. These follows resume if the block is lifted."),
  user_domain_block: t("Your block of the server ended these follows. Former followers have to follow you again themselves."),
  account_suspension: t("These follows resume if the suspension is lifted."),
};

/** @param {{ of: Tie, onChange: () => unknown }} props */
function Row({ of: { account_id: id, acct, type, following, followed_by: isFollower }, onChange }) {
  /** @type {(name: string, label: string) => unknown} */
  const action = (name, label) =>
    html`<${Action} name=${name} send=${() => post(`/api/v1/accounts/${id}/${name}`)} done=${t("The follow has ended.")} onDone=${onChange}>
      ${label}<span class="spoken"> @${acct}</span>
    <//>`;
  return html`<li>
    <p><b dir="ltr">@${acct}</b> ${following && html`<span class="tag">${t("You followed")}</span>`} ${isFollower && html`<span class="tag">${t("Followed you")}</span>`}</p>
    ${type !== "user_domain_block" && html`<div class="admin-actions">${following && action("unfollow", t("Unfollow"))}${isFollower && action("remove_from_followers", t("Remove follower"))}</div>`}
  </li>`;
}

/** @param {{ ties: Tie[], onChange: () => unknown }} props The ties of one block, or those to suspended accounts. */
function Group({ ties, onChange }) {
  const [{ type, domain }] = ties;
  const restore = async () => {
    await remove(`/api/v1/domain_blocks?${query({ domain })}`);
    await post(`${PATH}/restore`, { domain });
    forgetLists();
  };
  return html`<section class="settings" data-about=${type}>
    <h2>${type === "account_suspension" ? t("Suspended accounts") : domain}</h2>
    <p>${CAUSES[type]}</p>
    ${
      type === "user_domain_block" &&
      html`<div class="choices">
        ${ties.some((tie) => tie.following) && html`<${Action} name="restore" send=${restore} done=${t("Follow requests sent.")} onDone=${onChange}>${t("Unblock and follow again")}<//>`}
        <${Action} name="dismiss" send=${() => remove(`${PATH}?${query({ domain })}`)} done=${t("The list is cleared.")} onDone=${onChange}>${t("Clear this list")}<//>
      </div>`
    }
    <ul class="admin-list">${ties.map((tie) => html`<${Row} key=${tie.account_id} of=${tie} onChange=${onChange} />`)}</ul>
  </section>`;
}

export default function Severed() {
  const [ties, reload, error] = useLoaded(PATH);
  const top = html`<${Top} title=${t("Cut follows")} hasBack />`;
  if (!ties) return html`${top}${error ? html`<p class="empty" role="alert">${error}</p>` : html`<${Placeholders} rows=${2} />`}`;
  if (ties.length === 0) return html`${top}<p class="empty">${t("No block or suspension has cut any of your follows.")}</p>`;
  /** @type {Record<string, Tie[]>} */
  const groups = {};
  for (const tie of ties) (groups[tie.type === "account_suspension" ? tie.type : `${tie.type} ${tie.domain}`] ??= []).push(tie);
  return html`${top}${Object.entries(groups).map(([key, group]) => html`<${Group} key=${key} ties=${group} onChange=${reload} />`)}`;
}
