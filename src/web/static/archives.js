// Loads the import and download sections of Settings on demand.

import { html, useEffect, useState } from "./vendor/preact-htm.js";

/** @returns {object | null} */
export function Archives() {
  const [module, setModule] = useState(null);
  const failed = { Archives: () => html`<p class="settings">Import and download could not be loaded. Reload the page.</p>` };
  useEffect(() => void import("./archives/view.js").then(setModule, () => setModule(failed)), []);
  return module && html`<${module.Archives} />`;
}
