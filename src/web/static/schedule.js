// Scheduling in the editor, and the way to the parts that load on demand: the scheduled posts, and the push settings.

import { html, useEffect, useState } from "./vendor/preact-htm.js";
import { post } from "./api.js";
import { notice } from "./posts.js";
import { fullTime } from "./time.js";

const HOUR = 3_600_000;

/**
 * A time as the value of a `datetime-local` field.
 * @param {number} time
 */
export const localTime = (time) => new Date(time - new Date(time).getTimezoneOffset() * 60_000).toISOString().slice(0, 16);

/**
 * The editor's field for the time of a post. `draft` holds it, and is empty for a post that is sent at once.
 * @param {{ draft: import("./signal.js").Signal, value: string, isEnabled: boolean }} props
 */
export function ScheduleField({ draft, value, isEnabled }) {
  const begin = () => draft.set(localTime(Date.now() + HOUR));
  /** @param {{ target: HTMLInputElement }} event */
  const onInput = ({ target }) => target.value && draft.set(target.value);
  return html`<div class="schedule">
    ${
      value &&
      html`<label>Publish at <input type="datetime-local" name="scheduled_at" required min=${localTime(Date.now())} value=${value} onInput=${onInput} /></label>`
    }
    <button type="button" class="quiet-button" data-action="schedule" disabled=${!value && !isEnabled} onClick=${value ? () => draft.set("") : begin}>
      ${value ? "Don't schedule" : "Schedule…"}
    </button>
  </div>`;
}

/**
 * Schedules a post.
 * @param {string} time The value of the field.
 * @param {object} params The other parameters of the status.
 */
export async function schedule(time, params) {
  const headers = { "Idempotency-Key": crypto.randomUUID?.() ?? `${Date.now()}-${Math.random()}` };
  const scheduled = await post("/api/v1/statuses", { ...params, scheduled_at: new Date(time).toISOString() }, headers, undefined);
  notice.set(`Scheduled for ${fullTime(scheduled.scheduled_at)}. Find it under Scheduled posts in your account menu.`);
}

/** @type {(load: () => Promise<{ View: () => unknown }>) => () => unknown} */
const onDemand = (load) => () => {
  const [module, setModule] = useState(null);
  useEffect(() => void load().then(setModule, () => notice.set("This could not be loaded. Check your connection and reload.")), []);
  return module && html`<${module.View} />`;
};

export const ScheduledPosts = onDemand(() => import("./scheduled.js"));
export const PushSettings = onDemand(() => import("./push.js"));
