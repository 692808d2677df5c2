// The page of another server: what it sends, and what a block would cut.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { post } from "../api.js";
import { Placeholders } from "../components/placeholders.js";
import { t } from "../lib/i18n.js";
import { go } from "../router.js";
import { isAdmin } from "../site/site.js";
import { editBlock } from "./domains.js";
import { Listing } from "./parts.js";
import { ModeratedPost } from "./posts.js";

/** With today, that makes a week. */
const SIX_DAYS = 6 * 86_400_000;

/** @type {Record<string, string>} */
const MEASURES = {
  instance_accounts: t("Accounts"),
  instance_statuses: t("Posts"),
  instance_reports: t("Reports"),
  instance_follows: t("Follows from this site"),
  instance_followers: t("Follows from that server"),
};

/** @param {{ key: string, total: string, data: { value: string }[] }} measure */
const row = ({ key, total, data }) =>
  html`<tr data-measure=${key}><th scope="row">${MEASURES[key]}</th><td>${data.reduce((sum, { value }) => sum + Number(value), 0)}</td><td>${total}</td></tr>`;

/** @type {(status: import("./posts.js").ModeratedStatus & { removed: boolean }, reload: () => unknown) => unknown} Its files are not fetched. */
const renderPost = (status, reload) => html`<${ModeratedPost} status=${status} isRemoved=${status.removed} isHidden onChange=${reload} />`;

/** @param {{ domain: string }} props */
export function Server({ domain }) {
  const [{ measures, error }, setState] = useState({});
  useEffect(() => {
    const keys = Object.keys(MEASURES);
    const body = { keys, start_at: new Date(Date.now() - SIX_DAYS).toISOString(), ...Object.fromEntries(keys.map((key) => [key, { domain }])) };
    post("/api/v1/admin/measures", body).then((found) => setState({ measures: found }), (refusal) => setState({ error: refusal.message }));
  }, [domain]);
  if (!measures) return error ? html`<p class="empty" role="alert">${error}</p>` : html`<${Placeholders} rows=${3} />`;
  const name = encodeURIComponent(domain);
  return html`<section class="settings" data-about="server">
      <h2><bdi>${domain}</bdi></h2>
      <table class="admin-measures">
        <thead><tr><td /><th scope="col">${t("Last 7 days")}</th><th scope="col">${t("All")}</th></tr></thead>
        <tbody>${measures.map(row)}</tbody>
      </table>
      <p>${t("A block hides these accounts and posts, and cuts these follows. Subdomains are included.")}</p>
      <p class="choices">
        <a class="quiet-button" href="/admin/accounts?by_domain=*.${name}">${t("Accounts")}</a>
        ${isAdmin() && html`<button class="button danger" data-action="block-server" onClick=${() => editBlock({ domain }, () => go("/admin/federation"))}>${t("Block")}</button>`}
      </p>
    </section>
    <section class="settings">
      <h2>${t("Latest public posts")}</h2>
      <${Listing} path="/api/gaggle/admin/servers/${name}/statuses" empty=${t("This server has sent no public posts.")} render=${renderPost} />
    </section>`;
}
