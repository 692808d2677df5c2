// Components whose modules are not part of the first page load.

import { html, useEffect, useState } from "../vendor/preact-htm.js";

const Failed = () => html`<p class="empty" role="alert">This could not be loaded. Check your connection and reload.</p>`;

/**
 * Returns a component that loads a module when it first appears, and passes its props to the module's default export.
 * @param {() => Promise<{ default: Function }>} load
 * @returns {(props: object) => unknown}
 */
export function onDemand(load) {
  /** @type {Function | undefined} */
  let loaded;
  return (props) => {
    const [View, setView] = useState(() => loaded);
    useEffect(() => void (View || load().then((module) => (loaded = module.default), () => Failed).then((found) => setView(() => found))), []);
    return View && html`<${View} ...${props} />`;
  };
}
