// The Push notifications section of Settings.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { t } from "../lib/i18n.js";
import { choose, current, subscribe, unsubscribe } from "../lib/push.js";
import { me } from "../me.js";
import { isStaff } from "../site/site.js";

/** @typedef {import("../lib/push.js").Subscription} Subscription */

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

/** @returns {Promise<Subscription>} */
async function turnOn() {
  // First, because Safari asks only in direct response to a tap.
  if ((await Notification.requestPermission()) !== "granted") throw new Error(t("Allow notifications for this site in your browser's settings."));
  const alerts = Object.fromEntries(Object.keys({ ...ALERTS, ...STAFF_ALERTS }).map((name) => [name, true]));
  return subscribe(me.value.id, { alerts });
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
  useEffect(() => void run(() => current(me.value.id).catch(() => null)), []);
  /** @param {Partial<Subscription>} changes */
  const change = (changes) => {
    const changed = /** @type {Subscription} */ ({ ...subscription, ...changes });
    setSubscription(changed);
    choose(me.value.id, changed).catch((failure) => setError(failure.message));
  };
  /** @param {[string, string]} entry */
  const alert = ([name, label]) => {
    const isOn = subscription?.alerts[name];
    const flip = () => change({ alerts: { ...subscription?.alerts, [name]: !isOn } });
    return html`<label class="check" key=${name}><input type="checkbox" name=${name} checked=${isOn} onChange=${flip} /> ${label}</label>`;
  };
  /** @param {{ target: HTMLSelectElement }} event */
  const onPolicy = ({ target }) => change({ policy: target.value });
  const onSwitch = () => run(subscription ? unsubscribe : turnOn);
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
