// The demo's partition: what a host on each side returns, while they are apart and after they have merged.

import { html } from "../vendor/preact-htm.js";
import { t } from "../lib/i18n.js";

/** @typedef {[host: string, found: { count: number, posts: [number, string][] }]} Side */

const PHASES = {
  split: t("Both sides accept posts."),
  merging: t("The sides are merging."),
  merged: t("Merged: both sides have every post."),
};

/** @param {{ phase: keyof PHASES, sides: Side[], stopped: string[] }} props The first side is the isolated host. */
export function Partition({ phase, sides, stopped }) {
  const dead = sides.map(([name]) => name).find((name) => stopped.includes(name));
  /** @type {(post: [number, string]) => unknown} */
  const row = ([number, name]) =>
    html`<li key="${number} ${name}" data-from=${name} class=${name === sides[0][0] ? "isolated" : ""}>${t("Post {number} via {name}", { number, name })}</li>`;
  /** @param {Side} side */
  const column = ([name, { count, posts }]) =>
    html`<div data-side=${name}>
      <h3>${t("Posts on {name}: {number}", { name, number: count })}</h3>
      <ol>${[...posts].reverse().map(row)}</ol>
    </div>`;
  return html`<div class="partition" data-phase=${phase}><p role="status">${dead && phase !== "merged" ? t("{name} is stopped, so its side accepts no posts. It keeps those that it has.", { name: dead }) : PHASES[phase]}</p>${sides.map(column)}</div>`;
}
