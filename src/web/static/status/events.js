// The cluster's recorded events, as `gaggle events` prints them.

import { html, useState } from "../vendor/preact-htm.js";
import { t } from "../lib/i18n.js";
import { dateTime, serverText } from "./parts.js";

/** @typedef {{ time: string, host: string, kind: string, found: string, done: string }} ClusterEvent */

/** The events that are shown at first. */
const FIRST = 10;

/** @type {(event: ClusterEvent) => unknown} */
const row = ({ time, host, kind, found, done }) =>
  html`<li>
    ${serverText(`${found}: ${done}`)}
    <span class="aside"><time datetime=${time}>${dateTime.format(new Date(time))}</time> · ${serverText(kind)} · <bdi>${host}</bdi></span>
  </li>`;

/** @param {{ events?: ClusterEvent[] }} props A gateway of an older release sends none. */
export function Events({ events = [] }) {
  const [count, setCount] = useState(FIRST);
  return html`<section class="events" aria-labelledby="events">
    <h2 id="events">${t("Recent events")}</h2>
    <ol>${events.slice(0, count).map(row)}</ol>
    ${events.length > count && html`<button class="quiet-button" onClick=${() => setCount(Infinity)}>${t("Show older events")}</button>`}
  </section>`;
}
