// Offers admins to hold spam waves once anybody can write to the site's members.

import { html } from "../vendor/preact-htm.js";
import { patch } from "../api.js";
import { federates } from "../lib/federation.js";
import { t } from "../lib/i18n.js";
import { useSignal } from "../signal.js";
import { Action, useLoaded } from "./parts.js";

const CONFIG = "/api/gaggle/admin/config";
const KEY = "moderation.hold_waves";

/** @typedef {Record<string, { value: string | null, source: string }>} Settings */

/**
 * Either answer is stored as the setting, which ends the offer.
 * @param {{ settings: Settings, onChange: (settings: Settings) => unknown }} props
 */
export function HoldOffer({ settings, onChange }) {
  const isExposed = useSignal(federates) || settings["people.registration"].value === "open";
  if (!isExposed || settings[KEY]?.source !== "default") return null;
  /** @type {(name: string, value: string, label: string) => unknown} */
  const answer = (name, value, label) =>
    html`<${Action} name=${name} send=${() => patch(CONFIG, { [KEY]: value }).then(onChange)} done=${t("Saved. Every host applies it within seconds.")} onDone=${() => {}}>${label}<//>`;
  return html`<div class="hold-offer">
    <p>${t("Anyone can write to this site's members. The posts of a spam wave can wait among their filtered notifications until staff decide.")}</p>
    <div class="admin-actions">${answer("hold-waves", "true", t("Hold spam waves"))} ${answer("deliver-waves", "false", t("Keep delivering them"))}</div>
  </div>`;
}

/** The offer for a page that has not loaded the settings. */
export function LoadedHoldOffer() {
  const [settings, reload] = useLoaded(CONFIG);
  return settings && html`<${HoldOffer} settings=${settings} onChange=${reload} />`;
}
