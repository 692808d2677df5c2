// The open incidents, above every view of an admin.

import { html, useState } from "../vendor/preact-htm.js";
import { icon } from "../icons.js";
import { t } from "../lib/i18n.js";
import { serverText, usePolled } from "./parts.js";

/** @typedef {{ key: string, stage: string, text: string, since: string }} Incident */

const DISMISSED = "dismissed notice";

export default function Banner() {
  /** @type {{ incidents?: Incident[], demo?: boolean }} */
  const { incidents = [], demo } = usePolled("/api/gaggle/admin/alerts", 5_000) ?? {};
  const [dismissed, setDismissed] = useState(localStorage.getItem(DISMISSED));
  /** @param {Incident} incident */
  const row = ({ key, stage, text, since }) => {
    const isNotice = stage === "notice";
    if (isNotice && since === dismissed) return null;
    const dismiss = () => {
      localStorage.setItem(DISMISSED, since);
      setDismissed(since);
    };
    return html`<p class="alarm" key=${key}>
      ${serverText(text.split("\n")[0])} · <a href="/mesh">${t("Cluster status")}</a> ${isNotice && html`· <button class="plain" onClick=${dismiss}>${t("Dismiss")}</button>`}
    </p>`;
  };
  return html`<div class="incidents" aria-live="polite">${incidents.map(row)}</div>
    ${demo && html`<a class="view-link demo-link" href="/mesh">${icon("mesh")} ${t("This is a demo. Try to take it down")}</a>`}`;
}
