// The user's own blocks of whole servers.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { getAll, post, remove } from "../api.js";
import { closeDialog, openDialog, useForm } from "../dialog.js";
import { t } from "../lib/i18n.js";
import { readListsAnew } from "../lists.js";
import { notice } from "../posts.js";

const BLOCKS = "/api/v1/domain_blocks";

/** @param {{ domain: string, onChange: () => unknown }} props */
function BlockForm({ domain, onChange }) {
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ form, /** @type {AbortSignal} */ until) => {
    await post(BLOCKS, { domain: new FormData(form).get("domain") }, {}, until);
    closeDialog();
    notice.set(t("Saved."));
    readListsAnew();
    onChange();
  });
  return html`<form class="form" onSubmit=${onSubmit}>
    <p>${t("You will see nothing from this server, and all follows between you and its accounts will end.")}</p>
    <label>${t("Domain")} <input name="domain" dir="ltr" required autofocus autocapitalize="none" placeholder="example.org" defaultValue=${domain} /></label>
    ${error && html`<p role="alert">${error}</p>`}
    <button class="button danger" data-action="confirm" disabled=${isBusy}>${t("Block")}</button>
  </form>`;
}

/** @type {(domain: string, onChange: () => unknown) => void} */
export const blockDomain = (domain, onChange) => openDialog(t("Block a domain"), () => html`<${BlockForm} domain=${domain} onChange=${onChange} />`);

/** @type {(domain: string, onChange: () => unknown) => Promise<void>} */
export const unblockDomain = (domain, onChange) =>
  remove(`${BLOCKS}?domain=${encodeURIComponent(domain)}`).then(
    () => {
      notice.set(t("{domain} is no longer blocked.", { domain }));
      readListsAnew();
      onChange();
    },
    (refusal) => notice.set(refusal.message),
  );

export default function DomainBlocks() {
  const [domains, setDomains] = useState([]);
  const read = () => getAll(BLOCKS).then(setDomains, (/** @type {Error} */ refusal) => notice.set(refusal.message));
  useEffect(() => void read(), []);
  /** @param {string} domain */
  const row = (domain) =>
    html`<li key=${domain}>
      <div><b dir="ltr">${domain}</b></div>
      <button class="quiet-button" data-action="unblock-domain" aria-label=${t("Unblock {domain}", { domain })} onClick=${() => unblockDomain(domain, read)}>${t("Unblock")}</button>
    </li>`;
  return html`<section class="settings" data-about="domain-blocks">
    <h2>${t("Blocked domains")}</h2>
    ${domains.length > 0 && html`<ul class="devices">${domains.map(row)}</ul>`}
    <p class="choices"><button class="quiet-button" data-action="block-domain" onClick=${() => blockDomain("", read)}>${t("Block a domain")}</button></p>
  </section>`;
}
