// Removing hashtags, links and posts from trends.

import { html, useState } from "../vendor/preact-htm.js";
import { post } from "../api.js";
import { content } from "../content.js";
import { t } from "../lib/i18n.js";
import { Choice } from "../top.js";
import { Action, Handle, Listing } from "./parts.js";

const KINDS = { [t("Posts")]: "statuses", [t("Hashtags")]: "tags", [t("Links")]: "links" };

/** @type {Record<string, (item: any) => unknown>} */
const SUMMARIES = {
  statuses: (status) =>
    html`<p class="hint"><${Handle} name=${status.account.acct} /></p>
      <div class="prose" dir="auto">${content(status.content, status.emojis, status)}</div>`,
  tags: ({ name }) => html`<p><a dir="auto" href="/tags/${encodeURIComponent(name)}">#${name}</a></p>`,
  links: ({ url }) => html`<p><bdi>${url}</bdi></p>`,
};

export default function Trends() {
  const [kind, setKind] = useState("statuses");
  const path = `/api/v1/admin/trends/${kind}`;
  /** @type {(item: { id: string, trendable: boolean }, reload: () => unknown) => unknown} */
  const render = (item, reload) => {
    const [action, label] = item.trendable ? ["reject", t("Remove from trends")] : ["approve", t("Allow in trends")];
    const send = () => post(`${path}/${encodeURIComponent(item.id)}/${action}`);
    return html`${SUMMARIES[kind](item)}
      <div class="admin-actions">
        <${Action} name=${`${action}-trend`} send=${send} done=${t("The decision is saved.")} onDone=${reload}>${label}<//>
        ${!item.trendable && html`<span class="tag">${t("Removed")}</span>`}
      </div>`;
  };
  return html`<${Choice} options=${KINDS} chosen=${kind} onChoose=${setKind} />
    <${Listing} path="${path}?limit=40" empty=${t("Nothing is trending.")} render=${render} />`;
}
