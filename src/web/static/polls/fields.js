// The fields for writing a poll.

import { html } from "../vendor/preact-htm.js";
import { t } from "../lib/i18n.js";
import { DAY, duration } from "./poll.js";

/** @typedef {import("./poll.js").PollDraft} PollDraft */
/** @typedef {import("./poll.js").Field} Field */

const OPTIONS_MAX = 10;
const DURATIONS = [300, 1_800, 3_600, 21_600, DAY, 3 * DAY, 7 * DAY];

/** Blank options are not sent. @param {{ draft: Field, poll: PollDraft, isEdit: boolean }} props */
export default function PollFields({ draft, poll, isEdit }) {
  /** @param {Partial<PollDraft>} change */
  const set = (change) => draft.set({ ...poll, ...change });
  /** @param {KeyboardEvent} event */
  const keepOpen = (event) => void (event.key === "Enter" && !event.isComposing && !event.ctrlKey && !event.metaKey && event.preventDefault());
  /** @param {"multiple" | "hide_totals"} name @param {string} text */
  const flag = (name, text) =>
    html`<label><input type="checkbox" name=${name} checked=${Boolean(poll[name])} onChange=${() => set({ [name]: !poll[name] })} /> ${text}</label>`;
  // A redraft keeps the duration that an app has chosen.
  const durations = [...new Set([...DURATIONS, poll.expires_in ?? DAY])].sort((one, other) => one - other);
  const filled = poll.options.map((option) => option.trim()).filter(Boolean);
  return html`<div class="poll-fields" role="group" aria-label=${t("Poll")} onKeyDown=${(/** @type {KeyboardEvent} */ event) => event.target instanceof HTMLInputElement && keepOpen(event)}>
    ${poll.options.map(
      (option, index) =>
        html`<input
          type="text"
          dir="auto"
          maxlength="100"
          value=${option}
          placeholder=${t("Option {number}", { number: index + 1 })}
          aria-label=${t("Option {number}", { number: index + 1 })}
          onInput=${(/** @type {{ target: HTMLInputElement }} */ { target }) => set({ options: poll.options.with(index, target.value) })}
        />`,
    )}
    <p>
      ${poll.options.length < OPTIONS_MAX && html`<button type="button" class="link" data-action="add-option" onClick=${() => set({ options: [...poll.options, ""] })}>${t("Add option")}</button>`}
      <select aria-label=${t("Poll duration")} value=${poll.expires_in ?? ""} onChange=${(/** @type {{ target: HTMLSelectElement }} */ { target }) => set({ expires_in: Number(target.value) || undefined })}>
        ${!poll.expires_in && html`<option value="">${t("Keep the end")}</option>`}
        ${durations.map((seconds) => html`<option value=${seconds}>${duration(seconds)}</option>`)}
      </select>
      ${flag("multiple", t("Multiple choice"))} ${!isEdit && flag("hide_totals", t("Hide results until the end"))}
    </p>
    ${new Set(filled).size < filled.length && html`<p role="alert">${t("The options must differ.")}</p>`}
    ${isEdit && html`<p class="hint">${t("Changing the options resets the votes.")}</p>`}
  </div>`;
}
