// Logging out, switching accounts, and the password that an account needs before either.

import { get } from "../api.js";
import { confirm } from "../dialog.js";
import { t } from "../lib/i18n.js";
import { NOT_LOADED, loadModule } from "../lib/on-demand.js";
import { leaving, logOut, me, setLeaving } from "../me.js";
import { TAKEN_OVER, deliver } from "../outbox.js";
import { notice } from "../posts.js";
import { go } from "../router.js";
import { identity } from "../sso/identity.js";

export async function readAccess() {
  const access = await get("/api/gaggle/access");
  identity.set(access.sso);
  return access;
}

/** @type {() => Promise<typeof import("./password.js")>} */
const loadDialogs = () => loadModule(() => import("./password.js"));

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
  if (!access || access.password || access.sso?.linked) return out();
  setLeaving(null);
  loadDialogs().then(({ askBeforeLeaving }) => askBeforeLeaving(access.devices.some(isMachine), out), () => notice.set(NOT_LOADED));
}

/** A link works once, and may have opened in the browser of a messenger. */
async function offerPassword() {
  const { password, devices, sso } = await readAccess();
  if (password || sso?.linked || devices.some(isMachine)) return;
  (await loadDialogs()).suggestPassword();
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
