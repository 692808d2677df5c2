// The mesh, live, for those who look after it: which hosts and processes there are, who does what, what lags, and who took over.

import { html, useLayoutEffect, useRef, useState } from "./vendor/preact-htm.js";
import { t } from "./lib/i18n.js";
import { isAdmin } from "./site/site.js";
import { Demo, FaultButton } from "./status/demo.js";
import { Events } from "./status/events.js";
import { Figures } from "./status/figures.js";
import { CutLinks, forwards, hostsOf, joins, linksOf } from "./status/links.js";
import { DUTIES, serverText, usePolled } from "./status/parts.js";
import { Top } from "./top.js";

const EVERY = 500;
const CARD_WIDTH = 256;
const ROW_HEIGHT = 28;
/** So many hosts stand in a circle; more stand in rows. */
const CIRCLE_MAX = 5;

const LIVES = { dead: t("dead"), stopped: t("stopped"), left: t("shut down"), unknown: t("unknown") };

const isUp = ({ life }) => life === "up";
/** Heartbeats arrive at different times, so a busy host always seems to lag a little. */
const isLate = ({ lag }) => lag > 20;

/** The size of all cards: that of the host with most processes. */
const cardOf = (hosts) => ({
  width: CARD_WIDTH,
  height: 56 + ROW_HEIGHT * Math.max(0, ...hosts.map((host) => host.processes.length)),
});

/** Where the middle of each host's card is. */
function places(count, width, card) {
  const columns = Math.max(1, Math.floor(width / (card.width + 24)));
  if (count <= CIRCLE_MAX && columns > 1) {
    const height = count > 2 ? card.height * 2 + 70 : card.height + 20;
    const [across, up] = [(width - card.width) / 2, (height - card.height) / 2];
    const start = count > 2 ? -Math.PI / 2 : Math.PI;
    const angle = (at) => start + (at * 2 * Math.PI) / count;
    // The lowest hosts of a circle do not reach the ground; it is stretched so that they do.
    const lowest = Math.max(...Array.from({ length: count }, (_, at) => Math.sin(angle(at))), 0.01);
    const y = (at) => (Math.sin(angle(at)) > 0 ? Math.sin(angle(at)) / lowest : Math.sin(angle(at)));
    const widest = Math.max(...Array.from({ length: count }, (_, at) => Math.abs(Math.cos(angle(at)))), 0.01);
    const spots = Array.from({ length: count }, (_, at) => [
      width / 2 + (across * Math.cos(angle(at))) / widest,
      height / 2 + up * y(at),
    ]);
    return { height, spots };
  }
  const gap = 34;
  const rows = Math.ceil(count / columns);
  const spot = (at) => [
    columns === 1 ? card.width / 2 + 8 : ((at % columns) + 0.5) * (width / columns),
    Math.floor(at / columns) * (card.height + gap) + card.height / 2,
  ];
  return { height: rows * (card.height + gap) - gap, spots: Array.from({ length: count }, (_, at) => spot(at)) };
}

/** The way from one host's relay to another's primary. Both directions keep to their right. */
function way([x1, y1], [x2, y2], isColumn, card) {
  const length = Math.hypot(x2 - x1, y2 - y1);
  const [aside, along] = [(-(y2 - y1) / length) * 7, ((x2 - x1) / length) * 7];
  // In a column, the way to a host that is not the next one leads around those in between.
  const isFar = isColumn && Math.abs(y2 - y1) > card.height * 1.5;
  const bend = isFar ? card.width / 2 + 70 + (y2 > y1 ? 0 : 14) : 0;
  const from = `${x1 + aside} ${y1 + along}`;
  const to = `${x2 + aside} ${y2 + along}`;
  return bend ? `M${from}C${x1 + bend + 30} ${y1 + along} ${x2 + bend + 30} ${y2 + along} ${to}` : `M${from}L${to}`;
}

function Ways({ hosts, links, spots, width, height, card }) {
  const isColumn = spots.every(([x]) => x === spots[0][0]);
  const ways = hosts.flatMap((from, a) => hosts.map((to, b) => ({ from, to, a, b })).filter(({ a, b }) => a !== b));
  return html`<svg class="ways" width=${width} height=${height} aria-hidden="true">
    ${ways.map(({ from, to, a, b }) => {
      const isCut = links.some((link) => link.state === "cut" && joins(link.hosts, from.name, to.name));
      const flows = (from.relaying || from.unreachable) && (to.serving || to.unreachable);
      const state = isCut ? "cut" : !flows ? "idle" : forwards(links, from.name, to.name) ? "forwards" : to.up && isLate(to) ? "late" : "";
      const d = way(spots[a], spots[b], isColumn, card);
      return html`<g key=${`${from.name} ${to.name}`}>
        ${!(isCut && a > b) && html`<path class=${state} d=${d} />`}
        ${isCut && a < b && html`<path class="cross" d="M-7-7 7 7M7-7-7 7" style=${{ offsetPath: `path("${d}")` }} />`}
      </g>`;
    })}
  </svg>`;
}

function Process({ process, demo }) {
  const duties = Object.keys(DUTIES).filter((duty) => process.duties.includes(duty));
  const does = isUp(process) ? duties.map((duty) => DUTIES[duty]).join(", ") || t("standby") : LIVES[process.life];
  return html`<li class=${isUp(process) ? (duties[0] ?? "") : process.life === "unknown" ? "" : "down"} title=${process.role}>
    <b>${process.id}</b> <span title=${does}>${does}</span>
    ${demo && html`<${FaultButton} action="kill" target=${process.id} disabled=${!isUp(process)} />`}
  </li>`;
}

function Host({ host, demo, spot: [x, y], card }) {
  const style = {
    left: `${x - card.width / 2}px`,
    top: `${y - card.height / 2}px`,
    width: `${card.width}px`,
    height: `${card.height}px`,
  };
  const isServing = host.up && host.serving;
  const state = host.up ? t("lag {count}", { count: host.lag }) : (host.unreachable ?? t("no contact"));
  return html`<section class="host ${isServing ? "" : host.unreachable ? "unreachable" : "down"}" style=${style} aria-label=${host.name}>
    <h2>${host.name} <span class=${isLate(host) || !host.up ? "late" : ""}>${state}</span></h2>
    <ul>
      ${host.processes.map((process) => html`<${Process} key=${process.id} process=${process} demo=${demo} />`)}
    </ul>
  </section>`;
}

/** What is known of a silent host is old, and its disk may be gone. */
function copiesOf(hosts) {
  const [first, ...others] = hosts.filter((host) => host.up);
  if (!first || hosts.some((host) => host.unreachable)) return "";
  if ([first, ...others].some(isLate)) return t("Replicas are catching up.");
  if ([first, ...others].some((host) => host.lag > 0)) return t("New entries are being replicated.");
  if (others.some((host) => host.digest !== first.digest)) return t("Replicas currently differ.");
  return t("{count} replica.|{count} identical replicas.", { count: others.length + 1 });
}

export function Mesh() {
  const status = usePolled("/api/gaggle/status", EVERY);
  const board = useRef();
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => setWidth(entry.contentRect.width));
    observer.observe(board.current);
    return () => observer.disconnect();
  }, []);
  const hosts = status ? hostsOf(status) : [];
  const links = status ? linksOf(status) : [];
  const card = cardOf(hosts);
  const { height, spots } = places(hosts.length, width, card);
  // In the demo, alarms go below the buttons, which they would move.
  // The page's host may be cut off from masters that the demo knows to be running.
  const hasMaster = Object.values(status?.demo?.processes ?? {}).some((all) => all.some((process) => process.role === "master" && isUp(process)));
  const isTrue = (alarm) => !hasMaster || !alarm.startsWith("no master is running");
  const alarms = status?.alarms.filter(isTrue).map((alarm) => html`<p class="alarm" key=${alarm}>${serverText(alarm)}</p>`);
  const up = hosts.filter((host) => (host.up && host.serving) || host.unreachable).length;
  return html`
    <${Top} title=${t("Cluster status")} />
    <div class="mesh">
      <p class="summary">${status && html`<b role="status">${t("Hosts up: {up} of {all}.", { up, all: hosts.length })}</b> ${status.served_by && t("This page is served by {name}.", { name: status.served_by })} ${copiesOf(hosts)}`}</p>
      ${status?.demo ? html`<${Demo} hosts=${hosts.map((host) => host.name)} ...${status.demo} />` : alarms}
      <div class="board" ref=${board} style=${{ height: `${height}px` }}>
        ${
          width > 0 &&
          status &&
          html`<${Ways} hosts=${hosts} links=${links} spots=${spots} width=${width} height=${height} card=${card} /> ${hosts.map(
              (host, at) =>
                html`<${Host} key=${host.name} host=${host} demo=${status.demo} spot=${spots[at]} card=${card} />`,
            )}`
        }
      </div>
      <${CutLinks} links=${links} />
      ${status?.demo && alarms}
      ${status && html`<${Events} events=${status.events} />${isAdmin() && html`<${Figures} />`}`}
    </div>
  `;
}
