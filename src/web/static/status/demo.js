// The fault buttons of `gaggle up --demo`, and what that command has measured.

import { html } from "../vendor/preact-htm.js";
import { post } from "../api.js";
import { t } from "../lib/i18n.js";
import { notice } from "../posts.js";
import { joins } from "./links.js";
import { Partition } from "./partition.js";
import { DUTIES, amount } from "./parts.js";

/**
 * @typedef {{ action: string, target: string | string[] }} Fault
 * @typedef {{ fault: Fault, elections: string[][], pause_ms: number, missed: number, recovery_ms: number | null }} Outcome
 * @typedef {{ stopped: string[], cut: string[][], posts: Record<string, number>, last: Outcome | null, partition: object | null }} State
 */

/** @param {Fault} fault */
function label({ action, target }) {
  const name = [target].flat().join(" – ");
  return {
    kill: t("Kill {name}", { name }),
    stop: t("Stop {name}", { name }),
    start: t("Start {name}", { name }),
    cut: t("Cut {name}", { name }),
    restore: t("Restore {name}", { name }),
    isolate: t("Isolate {name}", { name }),
    reconnect: t("Reconnect {name}", { name }),
  }[action];
}

/** @param {Fault & { disabled?: boolean }} props */
export function FaultButton({ action, target, disabled }) {
  const send = () => {
    const [id] = crypto.getRandomValues(new Uint32Array(1));
    post("/api/gaggle/demo", { id, action, target }).catch((error) => notice.set(error.message));
  };
  const isUndo = ["start", "restore", "reconnect"].includes(action);
  return html`<button class=${isUndo ? "undo" : ""} data-fault="${action} ${String(target)}" disabled=${disabled} onClick=${send}>${label({ action, target })}</button>`;
}

/** @param {Outcome & { cutOff?: string }} props `cutOff` is a running host that has no link to any other. */
function Measured({ fault, elections, pause_ms: pause, missed, recovery_ms: recovery, cutOff }) {
  const sentences = [t("The slowest post waited {time}.", { time: amount(pause, "millisecond") })];
  const waiting = cutOff ? t("{name} has no link, so it cannot catch up until one is restored.", { name: cutOff }) : t("Replicas are catching up.");
  if (!["stop", "cut", "isolate"].includes(fault.action)) {
    sentences.push(recovery === null ? waiting : t("Running and caught up after {time}.", { time: amount(recovery / 1_000, "second") }));
    if (recovery !== null && fault.action !== "kill") sentences.push(t("Fetched {count} missed entry.|Fetched {count} missed entries.", { count: missed }));
  }
  for (const [host, duty, process] of elections) sentences.push(t("{process} was elected {duty} on {host}.", { process, duty: DUTIES[duty], host }));
  return html`<span data-outcome="${fault.action} ${String(fault.target)}"><b>${label(fault)}:</b> ${sentences.join(" ")}</span>`;
}

/** @param {State & { hosts: string[] }} props */
export function Demo({ hosts, stopped, cut, posts, last, partition }) {
  const links = hosts.flatMap((one, at) => hosts.slice(at + 1).map((other) => [one, other].sort()));
  const running = hosts.filter((host) => !stopped.includes(host));
  const cutOff = running.find((host) => running.length > 1 && running.every((other) => other === host || cut.some((link) => joins(link, host, other))));
  const counts = { checked: t("Posts read back"), lost: t("Lost"), doubled: t("Doubled") };
  /** @type {(host: string) => unknown} */
  const hostButton = (host) => {
    const isStopped = stopped.includes(host);
    return html`<${FaultButton} action=${isStopped ? "start" : "stop"} target=${host} disabled=${!isStopped && stopped.length === hosts.length - 1} />`;
  };
  /** @type {(host: string) => unknown} */
  const isolateButton = (host) => {
    const isIsolated = cut.filter((link) => link.includes(host)).length === hosts.length - 1;
    const isPossible = !stopped.includes(host) && stopped.length < hosts.length - 1;
    return html`<${FaultButton} action=${isIsolated ? "reconnect" : "isolate"} target=${host} disabled=${!isIsolated && !isPossible} />`;
  };
  return html`<section class="demo" aria-labelledby="demo">
    <h2 id="demo">${t("This is a demo. Try to take it down")}</h2>
    <div class="faults">
      ${hosts.map(hostButton)}
      ${hosts.length > 1 && hosts.map(isolateButton)}
      ${links.map((link) => html`<${FaultButton} action=${cut.map(String).includes(String(link)) ? "restore" : "cut"} target=${link} />`)}
    </div>
    ${partition && html`<${Partition} ...${partition} stopped=${stopped} />`}
    <dl class="facts">${Object.entries(counts).map(([key, name]) => html`<div><dt>${name}</dt><dd data-count=${key}>${amount(posts[key])}</dd></div>`)}</dl>
    <p class="outcome" role="status">
      ${last ? html`<${Measured} ...${last} cutOff=${cutOff} />` : t("Bots post on every host, and read their posts back. Stop a host, cut a link or kill a process below.")}
    </p>
  </section>`;
}
