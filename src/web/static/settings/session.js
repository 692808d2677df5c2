// Logging out, switching accounts, and the password that an account needs before either.

import { html } from "../vendor/preact-htm.js";
import { get, post } from "../api.js";
import { PasswordField } from "../components/password.js";
import { closeDialog, confirm, openDialog, useForm } from "../dialog.js";
import { rich, t } from "../lib/i18n.js";
import { leaving, logOut, me, setLeaving } from "../me.js";
import { TAKEN_OVER, deliver } from "../outbox.js";
import { go } from "../router.js";

export const readAccess = () => get("/api/gaggle/access");

/**
 * Asks for the current password, if there is one. Otherwise a stolen phone would be enough to take over the account.
 * @param {{ hasPassword: boolean }} props
 */
export const Current = ({ hasPassword, ...rest }) =>
  hasPassword && html`<${PasswordField} label=${t("Current password")} name="current_password" required ...${rest} />`;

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

let isLeaving = false;

/**
 * Logs out. An account without a password sets one first, or it could not log in again.
 * @param {string} [next] The URL to open afterwards.
 */
export async function leave(next) {
  if (isLeaving) return;
  isLeaving = true;
  const { id } = me.value;
  setLeaving({ id });
  const access = await readAccess().catch(() => null);
  // What was written is posted first.
  await deliver();
  isLeaving = false;
  // Another tab has done it meanwhile.
  if (leaving.value?.id !== id) return;
  const out = () => logOut(id, next);
  if (!access || access.password) return out();
  setLeaving(null);
  const isOnMachine = access.devices.some(isMachine);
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

/** A link works once, and may have opened in the browser of a messenger. */
async function offerPassword() {
  const { password, devices } = await readAccess();
  if (password || devices.some(isMachine)) return;
  openDialog(
    t("Set a password"),
    () =>
      html`<p class="hint">${t("Choose a password to log in as @{name} on other devices and in apps.", { name: me.value.acct })}</p>
        <${PasswordForm} action=${t("Set password")} isFocused onDone=${closeDialog} />`,
  );
}

/** Continues a logout that another tab, or this one before a reload, has started. */
export function goOnLeaving() {
  const goOn = () => {
    const { id, isSure } = leaving.value ?? {};
    if (id && id === me.value?.id) isSure ? logOut(id) : leave();
  };
  // A login by link cancels it.
  if (me.value && new URLSearchParams(location.search).has("entered")) {
    setLeaving(null);
    go("/", { replace: true });
    offerPassword().catch(() => {});
  }
  goOn();
  return leaving.watch(() => setTimeout(goOn, TAKEN_OVER));
}

/** Asks before another account's login link replaces this session. */
export function askToSwitch() {
  const { search } = location;
  const query = new URLSearchParams(search);
  const name = query.get("username");
  if (!me.value || !name || !query.has("code")) return;
  go("/", { replace: true });
  confirm(t("You are logged in as @{name}. Switch to @{other}?", { name: me.value.acct, other: name.toLowerCase() }), t("Switch account"), () => leave(`/login${search}`));
}

/** @type {(device: { name?: string }) => boolean} Whether a device is the CLI. Older versions of it gave no name. */
export const isMachine = ({ name }) => !name || name.startsWith("gaggle on ");
