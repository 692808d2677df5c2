// Scheduling a post in the editor.

import { html } from "../vendor/preact-htm.js";
import { post } from "../api.js";
import { icon } from "../icons.js";
import { t } from "../lib/i18n.js";
import { notice } from "../posts.js";
import { shortTime } from "../time.js";

const HOUR = 3_600_000;

/**
 * A time as the value of a `datetime-local` field.
 * @param {number} time
 */
export const localTime = (time) => new Date(time - new Date(time).getTimezoneOffset() * 60_000).toISOString().slice(0, 16);

/** @param {{ draft: import("../signal.js").Signal }} props `draft` holds the time, and is empty for a post that is sent at once. */
export function ScheduleButton({ draft }) {
  const toggle = () => draft.set(draft.value ? "" : localTime(Date.now() + HOUR));
  return html`<button type="button" class="icon-button attach" data-action="schedule" aria-label=${t("Schedule")} title=${t("Schedule")} aria-pressed=${String(Boolean(draft.value))} onClick=${toggle}>
    ${icon("clock")}
  </button>`;
}

/** @param {{ draft: import("../signal.js").Signal }} props */
export function ScheduleField({ draft }) {
  /** @param {{ target: HTMLInputElement }} event */
  const onInput = ({ target }) => target.value && draft.set(target.value);
  return html`<label class="schedule">
    ${t("Publish at")} <input type="datetime-local" name="scheduled_at" required min=${localTime(Date.now())} value=${draft.value} onInput=${onInput} />
  </label>`;
}

/**
 * Schedules a post.
 * @param {string} time The value of the field.
 * @param {object} params The other parameters of the status.
 */
export async function schedule(time, params) {
  const headers = { "Idempotency-Key": crypto.randomUUID?.() ?? `${Date.now()}-${Math.random()}` };
  const scheduled = await post("/api/v1/statuses", { ...params, scheduled_at: new Date(time).toISOString() }, headers, undefined);
  notice.set(t("Scheduled for {date}. Find it under Scheduled posts in your account menu.", { date: shortTime(scheduled.scheduled_at) }));
}
