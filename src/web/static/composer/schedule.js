// Scheduling a post in the editor.

import { html } from "../vendor/preact-htm.js";
import { icon } from "../icons.js";
import { t } from "../lib/i18n.js";

const HOUR = 3_600_000;

/**
 * A time as the value of a `datetime-local` field.
 * @param {number} time
 */
export const localTime = (time) => new Date(time - new Date(time).getTimezoneOffset() * 60_000).toISOString().slice(0, 16);

export const inAnHour = () => localTime(Date.now() + HOUR);

/** @param {{ draft: import("./draft.js").Field<string> }} props `draft` holds the time, and is empty for a post that is sent at once. */
export function ScheduleButton({ draft }) {
  const toggle = () => draft.set(draft.value ? "" : inAnHour());
  return html`<button type="button" class="icon-button attach" data-action="schedule" aria-label=${t("Schedule")} title=${t("Schedule")} aria-pressed=${String(Boolean(draft.value))} onClick=${toggle}>
    ${icon("clock")}
  </button>`;
}

/** @param {{ draft: import("./draft.js").Field<string> }} props */
export function ScheduleField({ draft }) {
  /** @param {{ target: HTMLInputElement }} event */
  const onInput = ({ target }) => target.value && draft.set(target.value);
  return html`<label class="schedule">
    ${t("Publish at")} <input type="datetime-local" name="scheduled_at" required min=${localTime(Date.now())} value=${draft.value} onInput=${onInput} />
  </label>`;
}
