// Choices that belong to this browser, such as the theme. All its tabs share them.

import { Signal } from "../signal.js";

/**
 * A signal whose value is stored under `name`.
 * @param {string} name
 * @param {string} [initial]
 * @returns {Signal}
 */
export function preference(name, initial = "") {
  const read = () => localStorage.getItem(name) ?? initial;
  const signal = new Signal(read());
  signal.watch((/** @type {string} */ value) => value !== read() && localStorage.setItem(name, value));
  addEventListener("storage", ({ key }) => key === name && signal.set(read()));
  return signal;
}

/** `light`, `dark`, or empty to follow the system. */
export const theme = preference("theme");

function applyTheme() {
  document.documentElement.dataset.theme = theme.value;
  for (const meta of document.querySelectorAll("meta[data-scheme]")) {
    const scheme = meta.getAttribute("data-scheme");
    meta.setAttribute("media", !theme.value ? `(prefers-color-scheme: ${scheme})` : scheme === theme.value ? "all" : "not all");
  }
}

applyTheme();
theme.watch(applyTheme);
