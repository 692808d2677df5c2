// Polls: voting, results, and the button for writing one.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { get, post } from "../api.js";
import { withEmoji } from "../components/emoji.js";
import { icon } from "../icons.js";
import { quantity, t } from "../lib/i18n.js";
import { askToLogIn } from "../login.js";
import { me } from "../me.js";
import { keepPost, notice } from "../posts.js";

/**
 * A poll that is being written, as the API takes it. An edit without `expires_in` keeps the end.
 * @typedef {{ options: string[], multiple: boolean, hide_totals?: boolean, expires_in?: number }} PollDraft
 * @typedef {{ title: string, votes_count: number | null }} Option
 * @typedef {{ id: string, options: Option[], multiple: boolean, expired: boolean, expires_at: string, voted: boolean,
 *   own_votes: number[], voters_count: number, emojis: import("../lib/entities.js").Emoji[] }} PollEntity
 * @typedef {import("../composer/draft.js").Field<PollDraft>} Field
 */

/** In seconds. */
export const DAY = 86_400;
/** The cluster records the end of a poll a moment after its time. In milliseconds. */
const END_DELAY = 3_000;

/** @param {number} seconds @returns {string} */
export function duration(seconds) {
  const minutes = Math.max(1, Math.round(seconds / 60));
  if (minutes < 60) return quantity(minutes, "minute");
  return seconds < 2 * DAY && seconds !== DAY ? quantity(Math.round(minutes / 60), "hour") : quantity(Math.round(seconds / DAY), "day");
}

/** @type {(end: string) => string} */
const timeLeft = (end) => t("{time} left", { time: duration((Date.parse(end) - Date.now()) / 1_000) });

/** @param {{ poll: PollEntity }} props */
const Results = ({ poll }) =>
  html`<ul>
    ${poll.options.map(({ title, votes_count: votes }, index) => {
      const percent = Math.round((100 * (votes ?? 0)) / Math.max(1, poll.voters_count));
      return html`<li>
        <span dir="auto">${withEmoji(title, poll.emojis)}</span>
        ${poll.own_votes.includes(index) && html`${icon("check")}<span class="spoken">${t("Your vote")}</span>`}
        ${votes !== null && html`<b title=${t("Votes: {count}", { count: votes })}>${percent}%</b><progress max="100" value=${percent} aria-hidden="true"></progress>`}
      </li>`;
    })}
  </ul>`;

/** @param {{ status: { id: string, poll: PollEntity } }} props */
export function Poll({ status: { id, poll } }) {
  const [chosen, setChosen] = useState(/** @type {number[]} */ ([]));
  const [isBusy, setBusy] = useState(false);
  const [isPeeking, setPeeking] = useState(false);
  // Reading the poll makes the site ask its server for the counts.
  const refresh = () => get(`/api/v1/polls/${poll.id}`).then(() => get(`/api/v1/statuses/${id}`)).then((status) => (keepPost(status), status), () => null);
  // After an edit, the same indexes may mean other options.
  useEffect(() => setChosen([]), [JSON.stringify([poll.multiple, poll.options.map(({ title }) => title)])]);
  useEffect(() => {
    const wait = Math.max(0, Date.parse(poll.expires_at) - Date.now()) + END_DELAY;
    const timer = poll.expired || !poll.expires_at || wait >= 2 ** 31 ? undefined : setTimeout(refresh, wait);
    return () => clearTimeout(timer);
  }, [poll.expires_at, poll.expired]);
  /** @param {SubmitEvent & { target: HTMLFormElement }} event */
  const vote = async (event) => {
    event.preventDefault();
    if (!me.value) return askToLogIn();
    event.target.closest("article")?.focus({ preventScroll: true });
    setBusy(true);
    const error = await post(`/api/v1/polls/${poll.id}/votes`, { choices: chosen }).then(() => null, (error) => error);
    const status = await refresh();
    // A retry of a vote that was stored is rejected, and that is no failure.
    if (error && !status?.poll?.own_votes?.length) notice.set(error.message);
    setBusy(false);
  };
  /** @param {number} index */
  const choose = (index) => setChosen(!poll.multiple ? [index] : chosen.includes(index) ? chosen.filter((/** @type {number} */ one) => one !== index) : [...chosen, index]);
  const [isOpen, isHidden] = [!poll.expired && !poll.voted, poll.options[0].votes_count === null];
  const isVoting = isOpen && !isPeeking;
  // In the description of the post, a group's label stands for all its content.
  const label = `${t("Poll options")}: ${poll.options.map(({ title }) => title).join(", ")}`;
  const choices = html`<div role=${poll.multiple ? "group" : "radiogroup"} aria-label=${label}>
    ${poll.options.map(
      ({ title }, index) =>
        html`<label>
          <input type=${poll.multiple ? "checkbox" : "radio"} name="choice" checked=${chosen.includes(index)} onChange=${() => choose(index)} />
          <span dir="auto">${withEmoji(title, poll.emojis)}</span>
        </label>`,
    )}
  </div>`;
  return html`<form class="poll" onSubmit=${vote}>
    ${isVoting ? choices : html`<${Results} poll=${poll} />`}
    <p>
      ${isVoting && html`<button class="quiet-button" data-action="vote" disabled=${isBusy || chosen.length === 0}>${t("Vote")}</button>`}
      <span>${t("{count} person|{count} people", { count: poll.voters_count })} · ${poll.expired ? t("Closed") : poll.expires_at ? timeLeft(poll.expires_at) : t("No end date")}</span>
      ${isHidden && html`<span>${t("Results are shown at the end")}</span>`}
      ${isOpen && !isHidden && html`<button type="button" class="link" onClick=${() => setPeeking(!isPeeking)}>${isPeeking ? t("Back to voting") : t("See results")}</button>`}
      ${!isVoting && (isHidden || !poll.expired) && html`<button type="button" class="link" onClick=${refresh}>${t("Refresh")}</button>`}
    </p>
  </form>`;
}

/** @param {PollDraft | null | undefined} poll @returns {boolean} */
export function isSendable(poll) {
  const options = poll?.options.map((option) => option.trim()).filter(Boolean);
  return !options || (options.length >= 2 && new Set(options).size === options.length);
}

/** @param {{ draft: Field }} props */
export function PollButton({ draft }) {
  const toggle = () => draft.set(draft.value ? null : { options: ["", ""], multiple: false, expires_in: DAY });
  return html`<button type="button" class="icon-button attach" data-action="poll" aria-label=${t("Poll")} title=${t("Poll")} aria-pressed=${String(Boolean(draft.value))} onClick=${toggle}>
    ${icon("poll")}
  </button>`;
}
