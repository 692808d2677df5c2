// Modules that are not part of the first page load.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { loadCatalogue, t } from "./i18n.js";

export const NOT_LOADED = t("This could not be loaded. Check your connection and reload.");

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
    useEffect(() => void (View || loadModule(load).then((module) => (loaded = module[name]), () => Failed).then((found) => setView(() => found))), []);
    return html`<${View ?? Waiting} ...${props} />`;
  };
}
