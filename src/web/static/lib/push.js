// This browser's push subscription. It belongs to the session, and ends with it.
//
// Browsers replace or lose subscriptions, and the site then deletes its own with the member's choices. So those are kept here too.

import { get, post, put, remove } from "../api.js";
import { t } from "./i18n.js";
import { preference } from "./preferences.js";

/** @typedef {{ alerts: Record<string, boolean>, policy?: string }} Choices */
/** @typedef {Choices & { endpoint: string }} Subscription */

const PATH = "/api/v1/push/subscription";

/** The account that has push turned on in this browser, and its choices, as JSON. */
const wanted = preference("push");

/** @type {(account: string, choices: Choices) => void} */
const remember = (account, { alerts, policy }) => wanted.set(JSON.stringify({ account, alerts, policy }));

const pushManager = async () => (await navigator.serviceWorker.ready).pushManager;

/**
 * Runs a change while no other tab does.
 * @template Result
 * @param {() => Promise<Result>} change
 * @returns {Promise<Result>}
 */
const alone = async (change) => await (navigator.locks?.request("push", change) ?? change());

/** @type {(account: string, choices: Choices) => Promise<Subscription>} */
async function replace(account, { alerts, policy }) {
  const key = (await get("/api/v2/instance", {})).configuration.vapid.public_key;
  if (!key) throw new Error(t("This server cannot send push notifications right now. Try again later."));

  const manager = await pushManager();
  // An earlier one may belong to another account, or to another key.
  await (await manager.getSubscription())?.unsubscribe();
  const local = await manager.subscribe({ userVisibleOnly: true, applicationServerKey: key.replaceAll("=", "") });
  const stored = await post(PATH, { subscription: { ...local.toJSON(), standard: true }, data: { alerts, policy } }, {}, undefined);
  remember(account, stored);
  return stored;
}

/** @type {(account: string) => Promise<Subscription | null>} */
async function repaired(account) {
  const earlier = wanted.value ? JSON.parse(wanted.value) : null;
  const local = await (await pushManager()).getSubscription();
  const stored = await get(PATH, {}).catch((error) => (error.status === 404 ? null : Promise.reject(error)));
  if (stored && stored.endpoint === local?.endpoint) {
    remember(account, stored);
    return stored;
  }

  // A browser has one subscription, which another account may have taken over.
  const choices = earlier && earlier.account !== account ? null : (stored ?? earlier);
  return choices && Notification.permission === "granted" ? replace(account, choices) : null;
}

/** @type {(account: string) => Promise<Subscription | null>} The subscription, which is renewed first if it has been lost. */
export const current = (account) => alone(() => repaired(account));

/** @type {(account: string, choices: Choices) => Promise<Subscription>} */
export const subscribe = (account, choices) => alone(() => replace(account, choices));

/** @type {(account: string, choices: Choices) => Promise<unknown>} */
export function choose(account, { alerts, policy }) {
  remember(account, { alerts, policy });
  return put(PATH, { data: { alerts, policy } }, undefined);
}

/** @type {() => Promise<null>} */
export const unsubscribe = () =>
  alone(async () => {
    wanted.set("");
    await remove(PATH, {}, undefined, undefined);
    await (await (await pushManager()).getSubscription())?.unsubscribe();
    return null;
  });
