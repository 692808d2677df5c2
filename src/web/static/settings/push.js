// The Push notifications section of Settings. The subscription belongs to this browser's session, and ends with it.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { get, post, put, remove } from "../api.js";
import { t } from "../lib/i18n.js";
import { isStaff } from "../site/site.js";

/** @typedef {{ endpoint: string, alerts: Record<string, boolean>, policy: string }} Subscription */

const PATH = "/api/v1/push/subscription";
const ALERTS = {
  mention: t("Mentions and messages"),
  follow: t("New followers"),
  follow_request: t("Follow requests"),
  favourite: t("Likes"),
  reblog: t("Boosts"),
  quote: t("Quotes"),
  poll: t("Ended polls"),
  status: t("Posts by accounts you enabled notifications for"),
  moderation_warning: t("Messages from the moderators"),
  severed_relationships: t("Follows that a block has cut"),
};
const STAFF_ALERTS = { "admin.report": t("New reports"), "admin.sign_up": t("New sign-ups") };
const POLICIES = { all: t("Everyone"), followed: t("People you follow"), follower: t("Your followers") };

const pushManager = async () => (await navigator.serviceWorker.ready).pushManager;

/** @returns {Promise<Subscription | null>} The subscription, if both the server and the browser have it. */
async function current() {
  const local = await (await pushManager()).getSubscription();
  const stored = local && (await get(PATH, {}).catch(() => null));
  return stored && stored.endpoint === local.endpoint ? stored : null;
}

/** @returns {Promise<null>} */
async function unsubscribe() {
  await remove(PATH, {}, undefined, undefined);
  await (await (await pushManager()).getSubscription())?.unsubscribe();
  return null;
}

/** @returns {Promise<Subscription>} */
async function subscribe() {
  // First, because Safari asks only in direct response to a tap.
  if ((await Notification.requestPermission()) !== "granted") throw new Error(t("Allow notifications for this site in your browser's settings."));
  const key = (await get("/api/v2/instance", {})).configuration.vapid.public_key;
  if (!key) throw new Error(t("This server cannot send push notifications right now. Try again later."));
  const manager = await pushManager();
  // An earlier one may belong to another account, or to another key.
  await (await manager.getSubscription())?.unsubscribe();
  const local = await manager.subscribe({ userVisibleOnly: true, applicationServerKey: key.replaceAll("=", "") });
  const alerts = Object.fromEntries(Object.keys({ ...ALERTS, ...STAFF_ALERTS }).map((name) => [name, true]));
  return post(PATH, { subscription: { ...local.toJSON(), standard: true }, data: { alerts } }, {}, undefined);
}

function Controls() {
  const [subscription, setSubscription] = useState(/** @type {Subscription | null} */ (null));
  const [isBusy, setBusy] = useState(true);
  const [error, setError] = useState("");
  /** @param {() => Promise<Subscription | null>} action */
  const run = async (action) => {
    setBusy(true);
    setError("");
    await action().then(setSubscription, (failure) => setError(failure.message));
    setBusy(false);
  };
  useEffect(() => void run(current), []);
  /** @param {Partial<Subscription>} changes */
  const change = (changes) => {
    const changed = /** @type {Subscription} */ ({ ...subscription, ...changes });
    setSubscription(changed);
    put(PATH, { data: { alerts: changed.alerts, policy: changed.policy } }, undefined).catch((failure) => setError(failure.message));
  };
  /** @param {[string, string]} entry */
  const alert = ([name, label]) => {
    const isOn = subscription?.alerts[name];
    const flip = () => change({ alerts: { ...subscription?.alerts, [name]: !isOn } });
    return html`<label class="check" key=${name}><input type="checkbox" name=${name} checked=${isOn} onChange=${flip} /> ${label}</label>`;
  };
  /** @param {{ target: HTMLSelectElement }} event */
  const onPolicy = ({ target }) => change({ policy: target.value });
  const onSwitch = () => run(subscription ? unsubscribe : subscribe);
  return html`<div class="form">
    <label class="check">
      <input type="checkbox" role="switch" name="push" checked=${Boolean(subscription)} disabled=${isBusy} onChange=${onSwitch} />
      ${t("Notify me on this device, even when the site is closed")}
    </label>
    ${error && html`<p role="alert">${error}</p>`}
    ${
      subscription &&
      html`${Object.entries({ ...ALERTS, ...(isStaff() && STAFF_ALERTS) }).map(alert)}
        <label>
          ${t("From")}
          <select name="policy" value=${subscription.policy} onChange=${onPolicy}>
            ${Object.entries(POLICIES).map(([value, label]) => html`<option key=${value} value=${value}>${label}</option>`)}
          </select>
        </label>`
    }
  </div>`;
}

export function PushControls() {
  if ("serviceWorker" in navigator && "PushManager" in window && "Notification" in window) return html`<${Controls} />`;
  return html`<p class="hint">${t("This browser cannot receive push notifications here. On an iPhone or iPad, add this site to your Home Screen first.")}</p>`;
}

export default function View() {
  return html`<section class="settings" data-about="push"><h2>${t("Push notifications")}</h2><${PushControls} /></section>`;
}
