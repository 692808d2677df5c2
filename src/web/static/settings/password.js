// The form that sets a password, and the forms and dialogs that ask for one.

import { html } from "../vendor/preact-htm.js";
import { post } from "../api.js";
import { PasswordField } from "../components/password.js";
import { closeDialog, openDialog, useForm } from "../dialog.js";
import { rich, t } from "../lib/i18n.js";
import { me } from "../me.js";
import { useSignal } from "../signal.js";
import { ConfirmLink } from "../sso/confirm.js";
import { identity } from "../sso/identity.js";

/** @typedef {Record<string, FormDataEntryValue>} Fields */

/**
 * Asks for the current password, if there is one, or for a new login with single sign-on. Otherwise a stolen phone would be enough to take
 * over the account.
 * @param {{ hasPassword: boolean }} props
 */
export function Current({ hasPassword, ...rest }) {
  const { linked, confirmed } = useSignal(identity) ?? {};
  return html`${hasPassword && !confirmed && html`<${PasswordField} label=${t("Current password")} name="current_password" required ...${rest} />`}
  ${linked && (confirmed ? html`<p class="hint">${t("Confirmed. You have ten minutes to make your change.")}</p>` : html`<${ConfirmLink} next="/settings?confirmed" />`)}`;
}

/**
 * A form in a dialog that ends with the current password.
 * @param {{ action: string, send: (fields: Fields, until?: AbortSignal) => Promise<unknown>, hasPassword?: boolean, children?: unknown }} props
 */
export function Guarded({ action, send, hasPassword = true, children }) {
  /** @type {(form: HTMLFormElement, until?: AbortSignal) => Promise<unknown>} */
  const submit = (form, until) => send(Object.fromEntries(new FormData(form)), until);
  const { onSubmit, isBusy, error } = useForm(submit);
  return html`<form class="form" onSubmit=${onSubmit}>
    ${children} <${Current} hasPassword=${hasPassword} />
    ${error && html`<p role="alert">${error}</p>`}
    <div class="choices">
      <button type="button" class="quiet-button" onClick=${closeDialog}>${t("Cancel")}</button>
      <button class="button" data-action="confirm" disabled=${isBusy}>${action}</button>
    </div>
  </form>`;
}

/** Tells password managers whose password a form is about. They leave out fields of the type "hidden". */
export const Whose = () => html`<input type="text" name="username" autocomplete="username" value=${me.value?.acct} readonly hidden />`;

/** @param {{ action: string, onDone: () => void, hasPassword?: boolean, isFocused?: boolean }} props */
export function PasswordForm({ action, onDone, hasPassword = false, isFocused = false }) {
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ form, /** @type {AbortSignal} */ until) => {
    await post("/api/gaggle/password", Object.fromEntries(new FormData(form)), {}, until);
    form.reset();
    onDone();
  });
  return html`<form class="form" onSubmit=${onSubmit}>
    <${Whose} />
    <${Current} hasPassword=${hasPassword} />
    <${PasswordField} label=${t("New password")} isNew required autofocus=${isFocused} />
    ${error && html`<p role="alert">${error}</p>`}
    <div class="choices"><button class="button" data-action="set-password" disabled=${isBusy}>${action}</button></div>
  </form>`;
}

/**
 * @param {boolean} isOnMachine Whether the CLI can log the user in again.
 * @param {() => void} out Logs out.
 */
export function askBeforeLeaving(isOnMachine, out) {
  openDialog(
    t("Set a password first"),
    () =>
      html`<p class="hint">
          ${t("Your account has no password yet. Set one so that you can log back in as @{name}.", { name: me.value.acct })}
        </p>
        <${PasswordForm} action=${t("Set password and log out")} isFocused onDone=${out} />
        ${
          isOnMachine &&
          html`<p class="hint">
            <button class="link" data-action="log-out" onClick=${out}>${t("Log out without a password")}</button><br />
            ${rich("To log back in, run {command} on your computer and enter the code it prints.", { command: html`<code>gaggle device add</code>` })}
          </p>`
        }`,
  );
}

export function suggestPassword() {
  openDialog(
    t("Set a password"),
    () =>
      html`<p class="hint">${t("Choose a password to log in as @{name} on other devices and in apps.", { name: me.value.acct })}</p>
        <${PasswordForm} action=${t("Set password")} isFocused onDone=${closeDialog} />`,
  );
}
