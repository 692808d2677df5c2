// Which hosts run and which links carry entries, as far as the page can know.

import { html } from "../vendor/preact-htm.js";
import { t } from "../lib/i18n.js";

/**
 * @typedef {{ hosts: string[], state: "up" | "cut" | "unknown", via: string[] }} Link
 * @typedef {{ name: string, up: boolean, reach?: string, processes: object[] }} Host
 * @typedef {{ stopped: string[], cut: string[][], processes: Record<string, object[]> }} Demo
 * @typedef {{ hosts: Host[], links?: Link[], served_by?: string, demo: Demo | null }} Status
 */

/** @type {(pair: string[], one: string, other: string) => boolean} */
export const joins = (pair, one, other) => pair.includes(one) && pair.includes(other);

/**
 * The hosts, of which those that run but are not heard here have the label `unreachable`.
 * The demo knows that of an isolated host too.
 * @param {Status} status
 */
export const hostsOf = ({ hosts, served_by: here, demo }) =>
  hosts.map((host) => {
    const isCutOff = demo ? !demo.stopped.includes(host.name) && demo.cut.flat().includes(host.name) : host.reach === "indirect";
    if (host.up || !isCutOff) return host;
    const processes = demo?.processes[host.name] ?? host.processes.map((process) => ({ ...process, life: "unknown" }));
    // The page's own gateway may have asked the primary of another host.
    return { ...host, unreachable: host.name === here ? t("cut off") : t("unreachable from here"), processes };
  });

/**
 * The links as the hosts report them. That takes ten seconds and misses an isolated host, so the demo uses its own cuts.
 * @param {Status} status
 * @returns {Link[]}
 */
export function linksOf({ hosts, links = [], demo }) {
  if (!demo) return links;
  const running = hosts.map(({ name }) => name).filter((name) => !demo.stopped.includes(name));
  /** @type {(one: string, other: string) => boolean} */
  const isCut = (one, other) => one === other || demo.cut.some((pair) => joins(pair, one, other));
  return links.map(({ hosts: pair }) => {
    const state = !pair.every((host) => running.includes(host)) ? "unknown" : isCut(pair[0], pair[1]) ? "cut" : "up";
    return { hosts: pair, state, via: running.filter((third) => state === "cut" && !pair.some((end) => isCut(end, third))) };
  });
}

/** @type {(links: Link[], one: string, other: string) => boolean} Whether a link also carries the entries of one that is cut. */
export const forwards = (links, one, other) =>
  links.some(({ hosts, via }) => (hosts.includes(one) && via.includes(other)) || (hosts.includes(other) && via.includes(one)));

/** @param {{ links: Link[] }} props The drawing in words. */
export function CutLinks({ links }) {
  /** @param {Link} link */
  const row = ({ hosts: [one, other], via }) =>
    html`<li data-link="${one},${other}">
      <b>${t("The link between {one} and {other} is cut.", { one, other })}</b>${" "}
      ${via.length > 0 && html`<span>${t("{name} forwards between them.", { name: via[0] })}</span>`}
    </li>`;
  return html`<ul class="cut-links">${links.filter(({ state }) => state === "cut").map(row)}</ul>`;
}
