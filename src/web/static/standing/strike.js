// A decision of the moderators with its appeal, as its subject and the staff see it.

import { html } from "../vendor/preact-htm.js";
import { t } from "../lib/i18n.js";
import { Ago } from "../time.js";

/**
 * @typedef {object} Strike
 * @property {string} id
 * @property {keyof typeof ACTIONS} action
 * @property {string} text
 * @property {string} created_at
 * @property {string} acct
 * @property {boolean} in_force
 * @property {string | null} status_text
 * @property {{ text: string, state: keyof typeof STATES, created_at: string } | null} appeal
 */

const ACTIONS = { none: t("Warning from the moderators"), silence: t("Account silenced"), suspend: t("Account suspended"), delete_statuses: t("Removed post") };
const STATES = { pending: t("Appeal sent"), approved: t("Appeal approved"), rejected: t("Appeal rejected") };

/** @type {(text: string) => string} The site writes the reason for a wave's suspension itself. */
const reason = (text) => (text === "Spam: this account took part in a wave of unsolicited posts." ? t("Spam: this account took part in a wave of unsolicited posts.") : text);

/** @param {{ of: Strike, children?: unknown }} props The children precede the date. */
export function StrikeSummary({ of: { action, text, created_at: at, in_force: isInForce, status_text: post, appeal }, children }) {
  return html`<h2>${ACTIONS[action]}</h2>
    <p class="hint">${children}<${Ago} at=${at} /> ${!isInForce && html`<span class="tag">${t("Lifted")}</span>`}</p>
    ${post && html`<blockquote dir="auto">${post}</blockquote>`}
    <p dir="auto" data-about="reason">${text ? t("Reason: {text}", { text: reason(text) }) : t("The moderators gave no reason.")}</p>
    ${appeal && html`<p data-appeal=${appeal.state}><b>${appeal.state === "pending" && !isInForce ? t("The decision was lifted, so the appeal is closed") : STATES[appeal.state]}</b></p><blockquote dir="auto">${appeal.text}</blockquote>`}`;
}
