// The login page's way to the provider for single sign-on.

import { html } from "../vendor/preact-htm.js";
import { query } from "../api.js";
import { t } from "../lib/i18n.js";
import { OTHERS } from "../me.js";

/** @param {{ name: string, reason?: string, onPassword?: () => void }} props With `onPassword`, the form for a password is hidden. */
export default function Offer({ name, reason, onPassword }) {
  const next = location.pathname === "/signup" ? "/" : location.pathname + location.search;
  // Otherwise the provider would identify the account that the browser has already.
  const url = `/auth/sso?${query({ next, force_login: localStorage.getItem(OTHERS) })}`;
  return html`<div class="form" data-about="sso">
    ${reason && html`<p role="alert">${reason}</p>`}
    <a class="button" href=${url} target="_self" data-action="sso">${t("Log in with {name}", { name })}</a>
    ${onPassword && html`<button class="link" data-action="local-login" onClick=${onPassword}>${t("Log in as an admin or a bot")}</button>`}
  </div>`;
}
