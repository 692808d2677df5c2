// The sections of Settings for two-factor authentication and the e-mail address.

import { html, useEffect } from "../vendor/preact-htm.js";
import { post, put, remove } from "../api.js";
import { closeDialog, openDialog, openPinned } from "../dialog.js";
import { rich, t } from "../lib/i18n.js";
import { findMe } from "../me.js";
import { notice } from "../posts.js";
import { go, place } from "../router.js";
import { Guarded } from "./password.js";

/** @typedef {import("./password.js").Fields} Fields */

/** @param {string[]} codes */
function showRecoveryCodes(codes) {
  openPinned(
    t("Save your recovery codes"),
    () =>
      html`<div class="form">
        <p class="hint">${t("Each code replaces your authenticator app for one login. They are not shown again.")}</p>
        <textarea aria-label=${t("Recovery codes")} name="recovery_codes" rows="10" readonly value=${codes.join("\n")}></textarea>
        <div class="choices"><button class="button" data-action="done" onClick=${closeDialog}>${t("I have saved them")}</button></div>
      </div>`,
  );
}

/** @param {() => void} onChange */
async function turnOn(onChange) {
  const { secret, uri, qr } = await post("/api/gaggle/totp/secret");
  /** @type {(fields: Fields, until?: AbortSignal) => Promise<void>} */
  const send = async (fields, until) => {
    showRecoveryCodes((await post("/api/gaggle/totp", { ...fields, secret }, {}, until)).recovery_codes);
    onChange();
  };
  const side = qr.width + 8;
  openDialog(
    t("Set up two-factor authentication"),
    () =>
      html`<${Guarded} action=${t("Turn on")} send=${send}>
        <svg class="qr" role="img" aria-label=${t("QR code for your authenticator app")} viewBox="-4 -4 ${side} ${side}"><path d=${qr.path} /></svg>
        <p class="hint">${rich("Scan this with an authenticator app, {link}, or enter this key:", { link: html`<a href=${uri}>${t("open it in one")}</a>` })} <code data-about="secret">${secret.match(/.{4}/g).join(" ")}</code></p>
        <label>${t("Code from the app")} <input name="otp_attempt" required inputmode="numeric" autocomplete="one-time-code" /></label>
      <//>`,
  );
}

/** @param {{ access: Record<string, any>, onChange: () => void }} props */
export default function Security({ access, onChange }) {
  const { totp, email, new_email: newEmail, password: hasPassword } = access;
  /** @param {string} text */
  const done = (text) => {
    closeDialog();
    notice.set(text);
    onChange();
    findMe();
  };
  useEffect(() => {
    if (place.value.query.has("email")) {
      go("/settings", { replace: true });
      setTimeout(editAddress);
    }
    const code = place.value.query.get("confirm");
    if (!code) return;
    go("/settings", { replace: true });
    post("/api/gaggle/email/confirm", { code }).then(() => done(t("E-mail address confirmed.")), (error) => notice.set(error.message));
  }, []);
  /** @type {(title: string, action: string, path: string, text: string) => () => void} */
  const askToRemove = (title, action, path, text) => () => {
    /** @type {(fields: Fields, until?: AbortSignal) => Promise<void>} */
    const send = (fields, until) => remove(path, {}, fields, until).then(() => done(text));
    openDialog(title, () => html`<${Guarded} action=${action} hasPassword=${hasPassword} send=${send} />`);
  };
  /** @type {(fields: Fields, until?: AbortSignal) => Promise<void>} */
  const saveAddress = (fields, until) => put("/api/gaggle/email", fields, until).then(() => done(newEmail && fields.email === email?.address ? "" : t("A link is being sent to this address. Open it to confirm the address.")));
  const editAddress = () =>
    openDialog(
      t("E-mail address"),
      () =>
        html`<${Guarded} action=${t("Send confirmation")} hasPassword=${hasPassword} send=${saveAddress}>
          <label>${t("E-mail address")} <input name="email" type="email" required autofocus autocomplete="email" defaultValue=${newEmail ?? email?.address} /></label>
        <//>`,
    );
  const turnOff = askToRemove(t("Turn off two-factor authentication?"), t("Turn off"), "/api/gaggle/totp", t("Two-factor authentication is off."));
  /** @type {(fields: Fields, until?: AbortSignal) => Promise<void>} */
  const sendForCodes = async (fields, until) => {
    showRecoveryCodes((await post("/api/gaggle/totp/recovery_codes", fields, {}, until)).recovery_codes);
    onChange();
  };
  const replaceCodes = () =>
    openDialog(t("New recovery codes"), () => html`<${Guarded} action=${t("Replace codes")} send=${sendForCodes}><p>${t("Your present recovery codes will stop working.")}</p><//>`);
  /** @type {(address: string) => string} */
  const unconfirmed = (address) =>
    access.email_failed ? t("The mail server did not take {address}, so no link was sent. Check the address.", { address }) : t("{address} is not confirmed yet. Open the link that was sent to it.", { address });
  const removeAddress = askToRemove(t("Remove your e-mail address?"), t("Remove"), "/api/gaggle/email", t("E-mail address removed."));
  return html`${
      (access.can_send_email || email) &&
      html`<section class="settings" data-about="email">
        <h2>${t("E-mail address")}</h2>
        <p>
          ${!email && t("Add an address to reset a forgotten password. Other users cannot see it.")}
          ${email && (email.confirmed ? t("Password resets go to {address}.", { address: email.address }) : unconfirmed(email.address))}
          ${newEmail && ` ${unconfirmed(newEmail)}`}
        </p>
        <p class="choices">
          ${email && html`<button class="quiet-button" onClick=${removeAddress}>${t("Remove address")}</button>`}
          ${access.can_send_email && html`<button class="quiet-button" data-action="edit-email" onClick=${editAddress}>${email ? t("Change address") : t("Add address")}</button>`}
        </p>
      </section>`
    }
    ${
      hasPassword &&
      html`<section class="settings" data-about="totp">
        <h2>${t("Two-factor authentication")}</h2>
        <p>${totp ? t("It is on. Recovery codes left: {count}.", { count: totp.recovery_codes }) : t("Require a code from an authenticator app at every login by password.")}</p>
        <p class="choices">
          ${totp && html`<button class="quiet-button" data-action="new-codes" onClick=${replaceCodes}>${t("New recovery codes")}</button>`}
          <button class="quiet-button" data-action="totp" onClick=${totp ? turnOff : () => turnOn(onChange).catch((error) => notice.set(error.message))}>
            ${totp ? t("Turn off") : t("Set up")}
          </button>
        </p>
      </section>`
    }`;
}
