// Post visibility: the rules for replies and boosts, the composer's selector, and the mark on non-public posts.

import { html } from "../vendor/preact-htm.js";
import { icon } from "../icons.js";
import { t } from "../lib/i18n.js";
import { me } from "../me.js";

/** @typedef {import("../lib/entities.js").Status} Status */
/** @typedef {import("../lib/entities.js").Visibility} Visibility */
/** @typedef {{ visibility?: Visibility, members_only?: boolean | null, local_only?: boolean | null }} Audience */

/** @type {Visibility[]} From the widest audience to the narrowest. */
const ORDER = ["public", "unlisted", "private", "direct"];

/** @type {Record<Visibility, { label: string, symbol: string, audience: string }>} */
const LEVELS = {
  public: { label: t("Public"), symbol: "globe", audience: t("Visible to everyone.") },
  unlisted: { label: t("Unlisted"), symbol: "moon", audience: t("Visible to everyone, but not shown in public timelines.") },
  private: { label: t("Followers only"), symbol: "lock", audience: t("Visible only to followers and people mentioned.") },
  direct: { label: t("Direct"), symbol: "mail", audience: t("Visible only to people mentioned.") },
};

const MEMBERS = { label: t("Members only"), symbol: "members", audience: t("Visible only to people who are logged in to this site.") };
const LOCAL = { label: t("Local only"), symbol: "home", audience: t("This post is not sent to other servers.") };

export const OPERATOR_NOTE = t("Messages are not end-to-end encrypted. This server's operators can read them.");

/** @type {(one: Visibility, other: Visibility) => boolean} */
export const isWider = (one, other) => ORDER.indexOf(one) < ORDER.indexOf(other);

/** @returns {Visibility} The logged-in account's default for new posts. */
export const defaultVisibility = () => me.value?.source?.privacy ?? "public";

/**
 * The visibility that a reply starts with: the narrower of the parent's and the account's default.
 * @param {Status | null} parent Null if it is unavailable. Its audience is then unknown, so the narrowest applies.
 * @returns {Visibility}
 */
export function replyVisibility(parent) {
  if (!parent) return "direct";
  return isWider(parent.visibility, defaultVisibility()) ? defaultVisibility() : parent.visibility;
}

/**
 * The text that a reply starts with: mentions of the parent's author and of everyone it mentions, except the logged-in account.
 * @param {Status | null} parent
 * @returns {string}
 */
export function replyMentions(parent) {
  const others = (parent ? [parent.account, ...parent.mentions] : []).filter(({ id }) => id !== me.value?.id);
  return [...new Set(others.map(({ acct }) => `@${acct} `))].join("");
}

/**
 * Whether the logged-in account may boost a post. Authors can boost their own followers-only posts to their followers.
 * @param {Status} status
 * @returns {boolean}
 */
export const canBoost = ({ visibility, account }) =>
  isWider(visibility, "private") || (visibility === "private" && account.id === me.value?.id);

/**
 * The `<option>` elements for a visibility `<select>`.
 * @param {Visibility[]} levels
 */
export const visibilityOptions = (levels) => levels.map((level) => html`<option key=${level} value=${level}>${LEVELS[level].label}</option>`);

/**
 * The composer's selector. It is a native `<select>`, which works with keyboards, screen readers and phones' own pickers.
 * @param {object} props
 * @param {Visibility} props.value
 * @param {Visibility} [props.widest] The widest that is offered.
 * @param {string} props.hintId The id of the `AudienceHint` that describes it.
 * @param {(value: Visibility) => void} [props.onChange] Omitted if the visibility cannot be changed.
 */
export function VisibilitySelect({ value, widest = "public", hintId, onChange }) {
  /** @param {{ target: HTMLSelectElement }} event */
  const change = ({ target }) => onChange?.(/** @type {Visibility} */ (target.value));
  return html`<label class="visibility-select ${value}">
    ${icon(LEVELS[value].symbol)}
    <select name="visibility" aria-label=${t("Visibility")} aria-describedby=${hintId} value=${value} disabled=${!onChange} onChange=${change}>
      ${visibilityOptions(ORDER.filter((level) => !isWider(level, widest)))}
    </select>
  </label>`;
}

/**
 * Explains in the composer who will see the post, and warns where that may not be what the author expects.
 * @param {object} props
 * @param {string} props.id
 * @param {Visibility} props.value
 * @param {boolean} props.isForMembers
 * @param {boolean} props.stays Whether it stays on a site that federates.
 * @param {Status | null} props.parent The post being replied to, if any.
 */
export function AudienceHint({ id, value, isForMembers, stays, parent }) {
  const isWidened = parent && !isWider(parent.visibility, "private") && isWider(value, parent.visibility);
  const sentences = [
    isForMembers && isWider(value, "private") ? MEMBERS.audience : value !== "public" && LEVELS[value].audience,
    stays && LOCAL.audience,
    value === "private" && !me.value?.locked && t("Your account is not locked, so anyone can follow you."),
    value === "direct" && OPERATOR_NOTE,
    isWidened && t("Your reply will be visible to more people than the post you are replying to."),
  ];
  return html`<p id=${id} class="audience-hint ${isWidened ? "widened" : ""}" aria-live="polite">${sentences.filter(Boolean).join(" ")}</p>`;
}

/**
 * Marks a post that is not for everybody.
 * @param {object} props
 * @param {Audience} props.of
 * @param {string} [props.id]
 */
export function AudienceMarks({ of: { visibility = "public", members_only: isForMembers, local_only: stays }, id }) {
  /** @type {[string, typeof MEMBERS][]} */
  const marks = [];
  if (visibility !== "public") marks.push([visibility, LEVELS[visibility]]);
  if (stays && visibility !== "direct") marks.push(isForMembers ? ["members", MEMBERS] : ["local", LOCAL]);
  return marks.map(
    ([kind, { label, symbol, audience }], index) =>
      html`<span id=${index === 0 ? id : undefined} class="visibility-mark ${kind}" title=${audience}>${icon(symbol)} ${label}</span>`,
  );
}

/** @param {{ isOn: boolean, onToggle?: () => void }} props The composer's switch. Without `onToggle` it cannot be changed. */
export const MembersSwitch = ({ isOn, onToggle }) =>
  html`<button type="button" class="icon-button attach" data-action="members-only" aria-label=${MEMBERS.label} title=${MEMBERS.label} aria-pressed=${String(isOn)} disabled=${!onToggle} onClick=${onToggle}>
    ${icon(MEMBERS.symbol)}
  </button>`;
