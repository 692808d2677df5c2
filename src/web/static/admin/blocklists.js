// The lists of blocked domains that the site subscribes to, and their blocks that wait for an admin.

import { html, useEffect } from "../vendor/preact-htm.js";
import { post, remove } from "../api.js";
import { confirm, useForm } from "../dialog.js";
import { requestOnce } from "../federation/remote.js";
import { t } from "../lib/i18n.js";
import { shortTime } from "../time.js";
import { editBlock } from "./domains.js";
import { Action, ServerLink, attempt, useLoaded } from "./parts.js";

const LISTS = "/api/gaggle/admin/blocklists";

/** @typedef {{ domain: string, follows: number }} Held */
/** @typedef {{ id: string, url: string, domains: number, fetched_at: string, error: string | null, held: Held[] }} List */

/** @type {(held: Held, onChange: () => unknown) => unknown} */
const heldRow = ({ domain, follows }, onChange) =>
  html`<div key=${domain} data-held=${domain}>
    <p><${ServerLink} domain=${domain} />: ${t("The list would suspend it, which cuts follows: {count}", { count: follows })}</p>
    <div class="admin-actions">
      <${Action} name="allow-held" send=${() => post("/api/v1/admin/domain_allows", { domain })} done=${t("Saved.")} onDone=${onChange}>${t("Allow domain")}<//>
      <button class="quiet-button" data-action="block-held" onClick=${() => editBlock({ domain }, onChange)}>${t("Block")}</button>
    </div>
  </div>`;

/** @type {(list: List, onChange: () => unknown) => unknown} */
function row({ id, url, domains, fetched_at: at, error, held }, onChange) {
  const end = () => attempt(remove(`${LISTS}/${id}`), "").then(onChange);
  const ask = () => confirm(t("Unsubscribe? The blocks that only this list has are lifted."), t("Unsubscribe"), end);
  return html`<li key=${id}>
    <h3 dir="ltr">${url}</h3>
    <p class="hint">${t("Domains: {count}", { count: domains })} · ${t("Last success: {date}", { date: shortTime(at) })}</p>
    ${error && html`<p class="admin-failing">${t("The last fetch failed, so its blocks stay as they were:")} <bdi lang="en">${error}</bdi></p>`}
    ${held.map((one) => heldRow(one, onChange))}
    <div class="admin-actions"><button class="quiet-button" data-action="unsubscribe" onClick=${ask}>${t("Unsubscribe")}</button></div>
  </li>`;
}

/** @param {{ version: number, onChange: () => unknown }} props The lists are read again when `version` changes. */
export function Blocklists({ version, onChange }) {
  const [lists = [], reload] = useLoaded(LISTS);
  useEffect(() => void (version > 0 && reload()), [version]);
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ form) => {
    await requestOnce(LISTS, { url: String(new FormData(form).get("url")).trim() });
    form.reset();
    onChange();
  });
  return html`<section class="settings" data-about="blocklists">
    <h2>${t("Subscribed blocklists")}</h2>
    <p>${t("Each list is fetched daily. Your own blocks and allowed domains take precedence, and a block that would cut follows waits for you.")}</p>
    <form class="form admin-form" onSubmit=${onSubmit}>
      <label>${t("Address of a list")} <input name="url" type="url" dir="ltr" required placeholder="https://example.org/blocklist.csv" /></label>
      ${error && html`<p role="alert">${error}</p>`}
      <div class="choices">
        ${lists.length > 0 && html`<${Action} name="refresh-lists" send=${() => requestOnce(`${LISTS}/refresh`, {})} done="" onDone=${onChange}>${t("Fetch now")}<//>`}
        <button class="button" data-action="subscribe" disabled=${isBusy}>${t("Subscribe")}</button>
      </div>
    </form>
    ${lists.length > 0 && html`<ul class="admin-list">${lists.map((/** @type {List} */ list) => row(list, onChange))}</ul>`}
  </section>`;
}
