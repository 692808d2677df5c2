// Modules that are not part of the first page load.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { loadCatalogue, t } from "./i18n.js";

export const NOT_LOADED = t("This could not be loaded. Check your connection and reload.");

/** The pause before a component's module is requested again. */
const RETRY_PAUSE = 2_000;

const Failed = () => html`<p class="empty" role="alert">${NOT_LOADED}</p>`;

/**
 * Loads a module after the messages that it may use.
 * @template Module
 * @param {() => Promise<Module>} load
 * @returns {Promise<Module>}
 */
export const loadModule = (load) => loadCatalogue(["views", "config", "status"]).then(load);

/**
 * Returns a component that loads a module when it first appears, and passes its props to one of the module's exports.
 * If that fails, it says so and keeps trying. Older browsers remember the failure until the page reloads.
 * @param {() => Promise<any>} load
 * @param {string} [name] The export.
 * @param {Function} [Waiting] What appears meanwhile.
 * @returns {(props: object) => unknown}
 */
export function onDemand(load, name = "default", Waiting = () => null) {
  /** @type {Function | undefined} */
  let loaded;
  return (props) => {
    const [View, setView] = useState(() => loaded);
    const [failures, setFailures] = useState(0);
    useEffect(() => {
      if (View) return;
      const show = (/** @type {any} */ module) => setView(() => (loaded = module[name]));
      const attempt = () => loadModule(load).then(show, () => setFailures(failures + 1));
      if (failures === 0) return void attempt();
      const timer = setTimeout(attempt, RETRY_PAUSE);
      return () => clearTimeout(timer);
    }, [failures]);
    return html`<${View ?? (failures > 0 ? Failed : Waiting)} ...${props} />`;
  };
}
