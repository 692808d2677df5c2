// The admins' part of the status page: disks, the last backup, the certificate, versions, and plots of the last day.

import { html } from "../vendor/preact-htm.js";
import { t } from "../lib/i18n.js";
import { amount, dateTime, usePolled } from "./parts.js";

/** @typedef {Record<"time" | "hosts_up" | "entries" | "lag" | "commit_us" | "connections" | "disk_free", number>} Sample */
/** @typedef {{ title: string, value: (sample: Sample, before: Sample) => number, format: (value: number) => string }} Series */

/** After so many seconds without a sample, a line breaks: the gateway was down. */
const GAP = 660;

/** @param {number} count */
function bytes(count) {
  const power = Math.min(4, Math.floor(Math.log2(count || 1) / 10));
  return `${amount(count / 1024 ** power)} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

/** @type {(seconds: number | null) => string} */
const date = (seconds) => (seconds ? dateTime.format(seconds * 1_000) : t("None"));

/** @type {Series[]} */
const SERIES = [
  { title: t("Hosts up"), value: (one) => one.hosts_up, format: amount },
  { title: t("Entries per minute"), value: (one, before) => Math.max(0, (60 * (one.entries - before.entries)) / (one.time - before.time)), format: amount },
  { title: t("Lag in entries"), value: (one) => one.lag, format: amount },
  { title: t("Time per disk write"), value: (one) => one.commit_us / 1_000, format: (ms) => amount(ms, "millisecond") },
  { title: t("Connections"), value: (one) => one.connections, format: amount },
  { title: t("Free space"), value: (one) => one.disk_free, format: bytes },
];

/** @param {Series & { samples: Sample[] }} props The first sample is only the base of a rate. */
function Plot({ title, value, format, samples }) {
  const shown = samples.slice(1);
  const values = shown.map((one, at) => value(one, samples[at]));
  const [min, max, span] = [Math.min(...values), Math.max(...values), shown[shown.length - 1].time - shown[0].time];
  /** @type {number[][]} */
  const lines = [];
  shown.forEach(({ time }, at) => {
    const point = [2 + (96 * (time - shown[0].time)) / (span || 1), 90 - (80 * values[at]) / (max || 1)];
    if (at === 0 || time - samples[at].time > GAP) lines.unshift([...point]);
    lines[0].push(...point);
  });
  return html`<div>
    <dt>${title}</dt>
    <dd>
      <b>${format(values[values.length - 1])}</b>
      <svg viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">${lines.map((line) => html`<polyline points=${line.join(" ")} />`)}</svg>
      <span class="aside">${t("{min} to {max}", { min: format(min), max: format(max) })}</span>
    </dd>
  </div>`;
}

/** @type {(host: { name: string, disk_bytes: number, disk_free: number | null, wire_version: number | null }) => unknown} */
const row = ({ name, disk_bytes: used, disk_free: free, wire_version: version }) =>
  html`<tr><th scope="row">${name}</th><td>${bytes(used)}</td><td>${free === null ? "–" : bytes(free)}</td><td>${version ?? "–"}</td></tr>`;

export function Figures() {
  const found = usePolled("/api/gaggle/admin/cluster", 3_000);
  if (!found) return null;
  const { samples } = found;
  const facts = [
    [t("Last automatic backup"), date(found.last_backup)],
    [t("Certificate valid until"), date(found.certificate_expires)],
    [t("Program version"), found.version],
    [t("Cluster version"), found.cluster_version ?? "–"],
  ];
  return html`<section class="figures" aria-labelledby="figures">
      <h2 id="figures">${t("For admins")}</h2>
      <dl class="facts">${facts.map(([name, value]) => html`<div><dt>${name}</dt><dd>${value}</dd></div>`)}</dl>
      <table>
        <thead><tr>${[t("Host"), t("Store size"), t("Free space"), t("Wire version")].map((name) => html`<th scope="col">${name}</th>`)}</tr></thead>
        <tbody>${found.hosts.map(row)}</tbody>
      </table>
    </section>
    ${
      samples.length > 1 &&
      html`<section aria-labelledby="plots">
        <h2 id="plots">${t("The last day")}</h2>
        <p class="aside">${t("Measured since {time}", { time: date(samples[1].time) })}</p>
        <dl class="plots">${SERIES.map((series) => html`<${Plot} ...${series} samples=${samples} />`)}</dl>
      </section>`
    }`;
}
