// Who is logged in here.

import { Refusal, get, post, speakFor } from "./api.js";
import { closeDialog } from "./dialog.js";
import { t } from "./lib/i18n.js";
import { forgetLists } from "./lists.js";
import { hangUp } from "./live.js";
import { forgetAllPosts } from "./posts.js";
import { Signal } from "./signal.js";

const KEPT = "me";

/** One's own account; `null` if nobody is logged in, `undefined` while that is not known. */
export const me = new Signal(JSON.parse(localStorage.getItem(KEPT) ?? "null") ?? undefined);

speakFor(me.value?.id);

const LEAVING = "leaving";

/**
 * Who is logging out, by `id`, and whether everything was asked (`isSure`). Without a connection that takes long, so it goes on when the
 * page is opened again.
 */
export const leaving = new Signal(JSON.parse(localStorage.getItem(LEAVING)));

export function setLeaving(state) {
  leaving.set(state);
  if (state) localStorage.setItem(LEAVING, JSON.stringify(state));
  else localStorage.removeItem(LEAVING);
}

/** @type {Record<string, string>} What an applicant is told, by the reason of an error. */
export const SIGN_UP_STATES = {
  sign_up_pending: t("Your sign-up is awaiting approval. You can log in once it is approved."),
  sign_up_declined: t("Your sign-up was declined."),
};

/** Why this browser was logged out. */
export const loggedOut = new Signal("");

/** The standing of the suspended account whose session this browser has, or `null`. */
export const suspension = new Signal(null);

/** Whether only an unreachable host can know the cookie. The user may log in again meanwhile, and the session may still resume. */
let isUndecided = false;
const RECHECK = 3_000;
/** The number of the latest check of the session. An earlier one may have sent another cookie. */
let checks = 0;

export function setMe(account) {
  // What was read by somebody else, or by nobody, is not what this person is shown.
  if (account?.id !== me.value?.id) {
    closeDialog();
    forgetLists();
    forgetAllPosts();
    hangUp();
    if (account ? account.id !== leaving.value?.id : !isUndecided) setLeaving(null);
    scrollTo({ top: 0 });
  }
  if (account) localStorage.setItem(KEPT, JSON.stringify(account));
  else localStorage.removeItem(KEPT);
  speakFor(account?.id);
  me.set(account);
}

/**
 * Fetches the session's account. A cookie with the older name counts only for the account that this browser remembers.
 * @returns {Promise<import("./lib/entities.js").Account>}
 */
async function fetchMe() {
  const verify = () => get("/api/v1/accounts/verify_credentials", { "X-Account": "" });
  try {
    return await verify();
  } catch (error) {
    if (error.status !== 401 || !me.value || location.protocol !== "https:") throw error;
    await post("/login/resume", { account: me.value.id }).catch(() => Promise.reject(error));
    return verify();
  }
}

/** Asks who it is. The account of last time is shown meanwhile. If it is nobody, that is the reason. */
export async function findMe(reason = t("You have been logged out.")) {
  const check = ++checks;
  try {
    const account = await fetchMe();
    isUndecided = false;
    loggedOut.set("");
    suspension.set(null);
    setMe(account);
  } catch (error) {
    if (check !== checks && error.reason === "unknown_token") return;
    isUndecided = error.reason === "unknown_token";
    if (isUndecided) {
      setTimeout(() => check === checks && findMe(reason), RECHECK);
      loggedOut.set(t("Your session cannot be checked right now. Wait, or log in again."));
      return setMe(null);
    }
    if (me.value && error.status !== 401 && error.status !== 403) return;
    // The browser keeps its token: whoever has no password and was suspended by mistake has nothing else to come back with.
    loggedOut.set(SIGN_UP_STATES[error.reason] ?? (error.status === 401 ? reason : error.message));
    setMe(null);
    const standing = error.status === 403 && (await get("/api/gaggle/standing", { "X-Account": "" }).catch(() => null));
    if (check === checks) suspension.set(standing?.suspended ? standing : null);
  }
}

const newSecret = () => crypto.getRandomValues(new Uint32Array(8)).join("-");

/** Each attempt brings the same token. Else one whose answer is lost would use up a code, and leave a device that nobody has. */
function enter(username, proof) {
  return post("/login", { username, ...proof, token: `p.${newSecret()}` });
}

/** `proof` is a password, or a code from another device. */
export async function logIn(name, proof) {
  await enter(name, proof).catch(async (error) => {
    // A suspended user is rejected, but gets a session.
    if (error.status === 403) await findMe("");
    throw error;
  });
  setLeaving(null);
  await findMe();
}

export async function signUp(name, password, invite, details) {
  try {
    await post("/signup", { ...details, username: name, password, invite_code: invite, agreement: true, attempt: newSecret() });
  } catch (error) {
    // If an answer was lost, the name is ours already.
    if (!(error instanceof Refusal) || error.status !== 422) throw error;
    await enter(name, { password }).catch(() => {
      throw error;
    });
  }
  await findMe();
}

/** Where the browser keeps what somebody has begun to write, until they log out. */
export const draftKey = (id, purpose) => `draft ${id} ${purpose}`;

let isLoggingOut = false;

/** Logs this person out, whoever else has logged in meanwhile. `next` is where the browser goes then. */
export async function logOut(id, next = "/") {
  if (isLoggingOut) return;
  isLoggingOut = true;
  setLeaving({ id, isSure: true });
  await post("/logout", {}, { "X-Account": id }).catch(() => {});
  setLeaving(null);
  hangUp();
  for (const key of Object.keys(localStorage)) if (key.startsWith(draftKey(id, ""))) localStorage.removeItem(key);
  if (localStorage.getItem("push")?.includes(`"${id}"`)) localStorage.removeItem("push");
  startAgain(next);
}

/** Is set in the storage once this browser has more than one account. */
export const OTHERS = "other-accounts";

/** Opens `next` as a new page, after the browser's session has changed. */
export function startAgain(next) {
  // Otherwise the new page would scroll to where this one was.
  history.replaceState(null, "");
  localStorage.removeItem(KEPT);
  // Nothing that was read stays in the window, also if somebody goes back to it.
  addEventListener("pageshow", () => location.reload());
  location.assign(next);
}

// Somebody has logged in or out in another tab.
addEventListener("storage", ({ key }) => {
  if (key === KEPT) findMe("");
  if (key === LEAVING) leaving.set(JSON.parse(localStorage.getItem(LEAVING)));
});
