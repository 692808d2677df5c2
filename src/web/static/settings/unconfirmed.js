// The notice on Home for an account that must confirm its e-mail address before it posts.

import { html, useEffect } from "../vendor/preact-htm.js";
import { post } from "../api.js";
import { t } from "../lib/i18n.js";
import { findMe, me } from "../me.js";
import { notice } from "../posts.js";
import { useSignal } from "../signal.js";

const resend = () =>
  post("/api/v1/emails/confirmations").then(
    () => notice.set(t("A new link is on its way.")),
    (error) => notice.set(error.message),
  );

export default function Unconfirmed() {
  // The user may open the link on another device.
  useEffect(() => {
    const check = () => void findMe();
    addEventListener("focus", check);
    return () => removeEventListener("focus", check);
  }, []);
  if (!useSignal(me)?.must_confirm_email) return null;
  return html`<section class="settings" data-about="unconfirmed">
    <p>${t("Before you can post, open the link that was sent to your e-mail address.")}</p>
    <p class="choices">
      <a class="quiet-button" href="/settings?email">${t("Change address")}</a>
      <button class="quiet-button" data-action="resend" onClick=${resend}>${t("Send a new link")}</button>
    </p>
  </section>`;
}
