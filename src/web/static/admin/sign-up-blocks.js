// The blocks of e-mail domains and IP addresses.

import { html, useState } from "../vendor/preact-htm.js";
import { post, remove } from "../api.js";
import { useForm } from "../dialog.js";
import { t } from "../lib/i18n.js";
import { DURATIONS, Select } from "../personal/forms.js";
import { fullTime } from "../time.js";
import { Action, Listing } from "./parts.js";

/** @typedef {{ id: string, domain?: string, ip?: string, severity?: string, comment?: string, expires_at?: string | null }} Block */

const VERBATIM = { dir: "ltr", required: true, autocomplete: "off", autocapitalize: "none", spellcheck: false };

/** @type {Record<string, string>} */
const SEVERITIES = {
  sign_up_requires_approval: t("Sign-ups need approval"),
  sign_up_block: t("No sign-ups"),
  no_access: t("No access to the site"),
};

/**
 * One kind of block: a form with the fields in `children`, and the list.
 * @param {{ kind: string, title: string, hint: string, children: unknown }} props
 */
function Blocks({ kind, title, hint, children }) {
  const path = `/api/v1/admin/${kind}`;
  const [version, setVersion] = useState(0);
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ form, /** @type {AbortSignal} */ until) => {
    await post(path, Object.fromEntries(new FormData(form)), {}, until);
    for (const input of form.querySelectorAll("input")) input.value = "";
    setVersion(version + 1);
  });
  /** @type {(block: Block, reload: () => unknown) => unknown} */
  const row = ({ id, ip = "", domain = ip, severity, comment, expires_at: end }, reload) =>
    html`<h3><bdi dir="ltr">${domain}</bdi></h3>
      ${severity && html`<p class="hint">${SEVERITIES[severity]}${end && ` · ${t("Until {date}", { date: fullTime(end) })}`}</p>`}
      ${comment && html`<p dir="auto">${comment}</p>`}
      <div class="admin-actions">
        <${Action} name="remove-block" send=${() => remove(`${path}/${id}`)} done=${t("{domain} is no longer blocked.", { domain })} onDone=${reload}>${t("Remove")}<//>
      </div>`;
  return html`<section class="settings" data-about=${kind}>
    <h2>${title}</h2>
    <p>${hint}</p>
    <form class="form admin-form" onSubmit=${onSubmit}>
      ${children} ${error && html`<p role="alert">${error}</p>`}
      <button class="button" data-action="add-block" disabled=${isBusy}>${t("Add block")}</button>
    </form>
    <${Listing} key=${version} path="${path}?limit=20" empty=${t("Nothing is blocked.")} render=${row} />
  </section>`;
}

export default function SignUpBlocks() {
  return html`<${Blocks} kind="email_domain_blocks" title=${t("E-mail domains")} hint=${t("A block includes subdomains. People can sign up without an address, unless Settings require a confirmed one.")}>
      <label>${t("Domain")} <input name="domain" placeholder="example.org" ...${VERBATIM} /></label>
    <//>
    <${Blocks} kind="ip_blocks" title=${t("IP addresses")} hint=${t("Many people can share one address, as in a school or a mobile network.")}>
      <label>${t("Address or range")} <input name="ip" placeholder="192.0.2.0/24" ...${VERBATIM} /></label>
      <${Select} name="severity" label=${t("Effect")} options=${Object.entries(SEVERITIES)} value="sign_up_block" />
      <${Select} name="expires_in" label=${t("The block ends")} options=${DURATIONS} />
      <label>${t("Comment (optional)")} <input name="comment" dir="auto" maxlength="500" /></label>
    <//>`;
}
