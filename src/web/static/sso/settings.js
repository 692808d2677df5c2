// The section of Settings for single sign-on: linking the account, and a login code for the command line.

import { html, useEffect } from "../vendor/preact-htm.js";
import { post } from "../api.js";
import { openDialog, openPinned } from "../dialog.js";
import { requestOnce } from "../federation/remote.js";
import { t } from "../lib/i18n.js";
import { me } from "../me.js";
import { notice } from "../posts.js";
import { go, place } from "../router.js";
import { Guarded } from "../settings/password.js";
import { site } from "../site/site.js";

/** @type {(fields: object) => Promise<void>} */
const link = async (fields) => location.assign((await requestOnce("/api/gaggle/sso/link", fields)).url);

/** @type {(fields: object, until?: AbortSignal) => Promise<void>} */
async function showCode(fields, until) {
  const { code } = await post("/api/gaggle/access/code", fields, {}, until);
  const command = `gaggle login ${me.value.username} --code ${code}`;
  openPinned(t("Login code"), () => html`<div class="form"><p>${t("Run this within ten minutes. The code works once.")}</p><p><code dir="ltr" data-about="command">${command}</code></p></div>`);
}

/** @param {{ access: { password: boolean, sso: { linked: boolean, confirmed: boolean } } }} props */
export default function SingleSignOn({ access: { password: hasPassword, sso } }) {
  const name = site.value.sso?.name;
  useEffect(() => {
    if (!place.value.query.has("confirmed")) return;
    go("/settings", { replace: true });
    if (sso.confirmed) notice.set(t("Confirmed. You have ten minutes to make your change."));
  }, []);
  /** @type {(title: string, send: Function) => () => void} */
  const ask = (title, send) => () => openDialog(title, () => html`<${Guarded} action=${title} hasPassword=${hasPassword} send=${send} />`);
  const [text, label, action, send] = sso.linked
    ? [t("You log in with {name}. The command-line client needs a code instead.", { name }), t("Create a login code"), "login-code", showCode]
    : [t("Link this account to log in with {name}. You cannot undo this, and your access here will end when it ends there.", { name }), t("Link account"), "link-sso", link];
  return html`<section class="settings" data-about="sso">
    <h2>${t("Single sign-on")}</h2>
    <p>${text}</p>
    <p class="choices"><button class="quiet-button" data-action=${action} onClick=${ask(label, send)}>${label}</button></p>
  </section>`;
}
