// The first page of Administration: what waits for a decision, the alarms, and how the site has developed.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { post } from "../api.js";
import { Placeholders } from "../components/placeholders.js";
import { locale, t } from "../lib/i18n.js";
import { isAdmin } from "../site/site.js";
import { serverText, usePolled } from "../status/parts.js";
import Waiting from "./waiting.js";

const DAYS = 30;
const DAY = 86_400_000;

/** @typedef {{ total: string, data: { date: string, value: string }[] }} Measure */

const day = new Intl.DateTimeFormat(locale, { day: "numeric", month: "short", timeZone: "UTC" });

/** @type {(measure: Measure) => number[]} */
const daily = ({ data }) => data.map(({ value }) => Number(value));

/** @type {(values: number[]) => number} */
const sum = (values) => values.reduce((all, one) => all + one, 0);

/** @type {(measure: Measure) => number[]} The total at the end of each day. */
const cumulative = (measure) => daily(measure).map((_, at, all) => Number(measure.total) - sum(all.slice(at + 1)));

/** @param {{ name: string, title: string, total: number, values: number[], dates: string[] }} props One bar for each day. */
function Chart({ name, title, total, values, dates }) {
  const highest = Math.max(...values);
  const label = t("{title}, by day from {first} to {last}: {values}", { title, first: dates[0], last: dates.at(-1), values: values.join(", ") });
  /** @type {(value: number, at: number) => unknown} */
  const bar = (value, at) => {
    const height = Math.max(0.5, (40 * value) / Math.max(1, highest));
    return html`<rect x=${at + 0.1} y=${40 - height} width="0.8" height=${height}><title>${dates[at]}: ${value.toLocaleString(locale)}</title></rect>`;
  };
  return html`<figure class="admin-chart" data-chart=${name}>
    <figcaption>${title} <b>${total.toLocaleString(locale)}</b></figcaption>
    <svg role="img" aria-label=${label} viewBox="0 0 ${values.length} 40" preserveAspectRatio="none">${values.map(bar)}</svg>
    <p class="hint" dir="ltr" aria-hidden="true"><bdi>${dates[0]}</bdi><bdi>${t("Highest: {count}", { count: highest })}</bdi><bdi>${dates.at(-1)}</bdi></p>
  </figure>`;
}

function Charts() {
  const [{ measures, error }, setState] = useState({});
  useEffect(() => {
    const body = { keys: ["local_accounts", "active_users", "local_statuses"], start_at: new Date(Date.now() - (DAYS - 1) * DAY).toISOString() };
    post("/api/v1/admin/measures", body).then((found) => setState({ measures: found }), (refusal) => setState({ error: refusal.message }));
  }, []);
  if (!measures) return error ? html`<p role="alert">${error}</p>` : html`<${Placeholders} rows=${2} />`;
  // During an upgrade, a gateway may not know all of them.
  if (measures.length < 3) return null;
  /** @type {Measure[]} */
  const [members, active, posts] = measures;
  const dates = members.data.map(({ date }) => day.format(new Date(date)));
  return html`<div class="admin-charts">
    <${Chart} name="members" title=${t("Members")} total=${Number(members.total)} values=${cumulative(members)} dates=${dates} />
    <${Chart} name="active" title=${t("Members who posted")} total=${Number(active.total)} values=${daily(active)} dates=${dates} />
    <${Chart} name="posts" title=${t("Public and unlisted posts")} total=${sum(daily(posts))} values=${daily(posts)} dates=${dates} />
  </div>`;
}

/** Only admins learn of the gateways' own incidents, such as e-mail that fails. */
function Alarms() {
  /** @type {{ incidents?: { stage: string, text: string }[] } | null} */
  const found = isAdmin() ? usePolled("/api/gaggle/admin/alerts", 5_000) : {};
  /** @type {string[] | undefined} */
  const current = usePolled("/api/gaggle/status", 5_000)?.alarms;
  if (!found || !current) return null;
  const incidents = (found.incidents ?? []).filter(({ stage }) => stage !== "notice").map(({ text }) => text.split("\n")[0]);
  const alarms = [...current, ...incidents.filter((text) => !current.some((alarm) => alarm.startsWith(text)))];
  return html`${alarms.map((alarm) => html`<p class="alarm" key=${alarm}>${serverText(alarm)}</p>`)}
    <p>${alarms.length === 0 && t("There are no alarms.")} <a href="/mesh">${t("Cluster status")}</a></p>`;
}

export default function Overview() {
  return html`<section class="settings admin-overview" data-about="waiting">
      <h2>${t("Waiting for a decision")}</h2>
      <${Waiting}><p>${t("Nothing is waiting.")}</p><//>
    </section>
    <section class="settings admin-overview" data-about="alarms"><h2>${t("Alarms")}</h2><${Alarms} key=${String(isAdmin())} /></section>
    <section class="settings"><h2>${t("Last 30 days")}</h2><${Charts} /></section>`;
}
