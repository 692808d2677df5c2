// Post visibility: the rules for replies and boosts, the composer's selector, and the mark on non-public posts.

import { html } from "../vendor/preact-htm.js";
import { icon } from "../icons.js";
import { hasNarrowAudiences } from "../lib/audiences.js";
import { isLocalOnly } from "../lib/federation.js";
import { t } from "../lib/i18n.js";
import { me } from "../me.js";
import { useSignal } from "../signal.js";

/** @typedef {import("../lib/entities.js").Status} Status */
/** @typedef {import("../lib/entities.js").Visibility | "members"} Visibility The API has a flag for the last one. */

/** @type {Visibility[]} From the widest audience to the narrowest. */
const ORDER = ["public", "unlisted", "members", "private", "direct"];

/** @type {Record<Visibility, { label: string, symbol: string, audience: string }>} */
const LEVELS = {
  public: { label: t("Public"), symbol: "globe", audience: t("Visible to everyone.") },
  unlisted: { label: t("Unlisted"), symbol: "moon", audience: t("Visible to everyone, but not shown in public timelines.") },
  members: { label: t("Members only"), symbol: "members", audience: t("Visible only to people who are logged in to this site.") },
  private: { label: t("Followers only"), symbol: "lock", audience: t("Visible only to followers and people mentioned.") },
  direct: { label: t("Direct"), symbol: "mail", audience: t("Visible only to people mentioned.") },
};

export const OPERATOR_NOTE = t("Messages are not end-to-end encrypted. This server's operators can read them.");

/** @type {(post: { visibility: Visibility, members_only?: boolean | null }) => Visibility} */
export const visibilityOf = ({ visibility, members_only: isForMembers }) => (isForMembers && isWider(visibility, "members") ? "members" : visibility);

/** @type {(visibility?: Visibility) => object} The parameters that give a new post this visibility. */
export const audienceParams = (visibility) => (visibility === "members" ? { visibility: "public", members_only: true } : { visibility });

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
  return isWider(visibilityOf(parent), defaultVisibility()) ? defaultVisibility() : visibilityOf(parent);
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
 * @param {string} props.hintId The id of the `AudienceHint` that describes it.
 * @param {(value: Visibility) => void} [props.onChange] Omitted if the visibility cannot be changed.
 */
export function VisibilitySelect({ value, hintId, onChange }) {
  const hasMembers = useSignal(hasNarrowAudiences);
  /** @param {{ target: HTMLSelectElement }} event */
  const change = ({ target }) => onChange?.(/** @type {Visibility} */ (target.value));
  return html`<label class="visibility-select ${value}">
    ${icon(LEVELS[value].symbol)}
    <select name="visibility" aria-label=${t("Visibility")} aria-describedby=${hintId} value=${value} disabled=${!onChange} onChange=${change}>
      ${visibilityOptions(ORDER.filter((level) => level !== "members" || hasMembers || level === value))}
    </select>
  </label>`;
}

/**
 * Explains in the composer who will see the post, and warns where that may not be what the author expects.
 * @param {object} props
 * @param {string} props.id
 * @param {Visibility} props.value
 * @param {Status | null} props.parent The post being replied to, if any.
 */
export function AudienceHint({ id, value, parent }) {
  const isWidened = parent && !isWider(parent.visibility, "private") && isWider(value, parent.visibility);
  const sentences = [
    value !== "public" && LEVELS[value].audience,
    value === "private" && !me.value?.locked && t("Your account is not locked, so anyone can follow you."),
    value === "direct" && OPERATOR_NOTE,
    isWidened && t("Your reply will be visible to more people than the post you are replying to."),
  ];
  return html`<p id=${id} class="audience-hint ${isWidened ? "widened" : ""}" aria-live="polite">${sentences.filter(Boolean).join(" ")}</p>`;
}

/**
 * Marks a post that is not public.
 * @param {object} props
 * @param {Visibility} [props.value]
 * @param {string} [props.id]
 */
export function VisibilityMark({ value, id }) {
  if (!value || value === "public") return null;
  const { label, symbol, audience } = LEVELS[value];
  return html`<span id=${id} class="visibility-mark ${value}" title=${audience}>${icon(symbol)} ${label}</span>`;
}

/** @param {{ status: Status }} props Marks a post that stays on a site that federates. */
export const LocalMark = ({ status }) =>
  isLocalOnly(status) &&
  status.visibility !== "direct" &&
  !status.members_only &&
  html`<span class="visibility-mark local" title=${t("This post is not sent to other servers.")}>${icon("home")} ${t("Local only")}</span>`;

/** @param {{ isOn: boolean, onToggle?: () => void }} props The composer's switch. Without `onToggle` it cannot be changed. */
export const LocalSwitch = ({ isOn, onToggle }) =>
  html`<button type="button" class="icon-button attach" data-action="local-only" aria-label=${t("Local only")} title=${t("Local only")} aria-pressed=${String(isOn)} disabled=${!onToggle} onClick=${onToggle}>
    ${icon("home")}
  </button>`;
