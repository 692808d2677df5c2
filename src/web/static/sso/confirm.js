// A new login at the provider, which stands for the current password for a while.

import { html } from "../vendor/preact-htm.js";
import { query } from "../api.js";
import { t } from "../lib/i18n.js";
import { site } from "../site/site.js";

/** @param {{ next: string }} props The path to return to. */
export const ConfirmLink = ({ next }) =>
  html`<p><a href="/auth/sso?${query({ confirm: true, next })}" target="_self" data-action="confirm-sso">${t("Confirm with {name} that it is you", { name: site.value.sso?.name })}</a></p>`;
