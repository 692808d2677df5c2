// Form controls and data loading for the views of personal settings.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { getAll } from "../api.js";
import { closeDialog, useForm } from "../dialog.js";
import { t } from "../lib/i18n.js";
import { notice } from "../posts.js";

/** Seconds, and their labels. */
export const DURATIONS = [
  ["0", t("Never")],
  ["3600", t("In an hour")],
  ["86400", t("In a day")],
  ["604800", t("In a week")],
  ["2592000", t("In 30 days")],
];

/** @param {Error} error */
export const report = (error) => notice.set(error.message);

/**
 * All items of a list (null until they have arrived), and a function that loads them again.
 * @param {string} path
 * @returns {[any[] | null, () => Promise<void>]}
 */
export function useItems(path) {
  const [items, setItems] = useState(null);
  const reload = () => getAll(path).then(setItems, report);
  useEffect(() => void reload(), [path]);
  return [items, reload];
}

/** @param {{ name: string, label: string, checked?: boolean, value?: string }} props */
export const Check = ({ name, label, checked = false, value = "on" }) =>
  html`<label class="check"><input type="checkbox" name=${name} value=${value} defaultChecked=${checked} /> ${label}</label>`;

/** @param {{ name: string, label: string, options: string[][], value?: string }} props */
export function Select({ name, label, options, value = options[0][0] }) {
  const [chosen, setChosen] = useState(value);
  return html`<label>
    ${label}
    <select name=${name} value=${chosen} onChange=${(/** @type {{ target: HTMLSelectElement }} */ { target }) => setChosen(target.value)}>
      ${options.map(([option, text]) => html`<option value=${option}>${text}</option>`)}
    </select>
  </label>`;
}

/**
 * A form that closes its dialog, if it has one, once it is saved.
 * @param {{ save: (data: FormData) => Promise<unknown>, action?: string, children: unknown }} props
 */
export function Form({ save, action = t("Save"), children }) {
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ form) => {
    await save(new FormData(form));
    if (form.closest("dialog")) closeDialog();
  });
  return html`<form class="form" onSubmit=${onSubmit}>
    ${children} ${error && html`<p role="alert">${error}</p>`}
    <div class="choices"><button class="button" data-action="save" disabled=${isBusy}>${action}</button></div>
  </form>`;
}
