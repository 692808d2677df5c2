// The mesh, live, for those who look after it: which hosts and processes there are, who does what, what lags, and who took over.

import { html, useEffect, useLayoutEffect, useRef, useState } from "./vendor/preact-htm.js";
import { get } from "./api.js";
import { Top } from "./top.js";

const EVERY = 1_000;
const EVENTS_MAX = 50;
const CARD_WIDTH = 236;
const ROW_HEIGHT = 28;
/** So many hosts stand in a circle; more stand in rows. */
const CIRCLE_MAX = 5;

const DUTIES = [
  { duty: "serve", field: "serving", text: "primary", task: "primary" },
  { duty: "relay", field: "relaying", text: "relay", task: "relay" },
  { duty: "direct", field: "directing", text: "router", task: "router" },
];

const isUp = ({ life }) => life === "up";

/** What has changed between two states, in sentences. */
function changes(before, after) {
  const found = [];
  const old = new Map(before.hosts.map((host) => [host.name, host]));
  for (const host of after.hosts) {
    const was = old.get(host.name);
    if (!was) continue;
    if (was.up !== host.up) {
      // With a host, all that it did has ended or begun.
      found.push({ isBad: !host.up, text: host.up ? `${host.name} is back online.` : `${host.name} is unreachable.` });
      continue;
    }
    const lives = new Map(was.processes.map((process) => [process.id, isUp(process)]));
    for (const process of host.processes) {
      const [id, up] = [process.id, isUp(process)];
      if (lives.get(id) !== up)
        found.push({ isBad: !up, text: up ? `${id} on ${host.name} is back online.` : `${id} on ${host.name} is down.` });
    }
    for (const { field, task } of DUTIES) {
      const [from, to] = [was[field], host[field]];
      if (from === to) continue;
      if (!to) found.push({ isBad: true, text: `${host.name} has no ${task}.` });
      else
        found.push({
          text: from ? `${to} took over as ${task} from ${from} on ${host.name}.` : `${to} is now the ${task} on ${host.name}.`,
        });
    }
  }
  return found;
}

/** The state of the mesh, what happened while one looked, and how many entries each host takes a second. */
function useMesh() {
  const [mesh, setMesh] = useState({ status: null, events: [], rates: {} });
  useEffect(() => {
    let timer;
    let isLeft = false;
    const read = async () => {
      const status = document.hidden ? null : await get("/api/gaggle/status").catch(() => null);
      if (isLeft) return;
      if (status) setMesh((last) => next(last, { ...status, at: Date.now() }));
      timer = setTimeout(read, EVERY);
    };
    read();
    return () => {
      isLeft = true;
      clearTimeout(timer);
    };
  }, []);
  return mesh;
}

function next({ status: before, events }, status) {
  if (!before) return { status, events, rates: {} };
  const fresh = changes(before, status).map((event, at) => ({ ...event, at: status.at, key: `${status.at} ${at}` }));
  const entries = new Map(before.hosts.map((host) => [host.name, host.entries]));
  const seconds = (status.at - before.at) / 1_000;
  const rate = (host) => Math.max(0, Math.round((host.entries - entries.get(host.name)) / seconds)) || 0;
  return {
    status,
    events: [...fresh.reverse(), ...events].slice(0, EVENTS_MAX),
    rates: Object.fromEntries(status.hosts.map((host) => [host.name, rate(host)])),
  };
}

/** The size of all cards: that of the host with most processes. */
const cardOf = (hosts) => ({
  width: CARD_WIDTH,
  height: 56 + ROW_HEIGHT * Math.max(0, ...hosts.map((host) => host.processes.length)),
});

/** Where the middle of each host's card is. */
function places(count, width, card) {
  const columns = Math.max(1, Math.floor(width / (card.width + 40)));
  if (count <= CIRCLE_MAX && columns > 1) {
    const height = count > 2 ? card.height * 2 + 110 : card.height + 20;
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

function Ways({ hosts, spots, width, height, card }) {
  const isColumn = spots.every(([x]) => x === spots[0][0]);
  const ways = hosts.flatMap((from, a) => hosts.map((to, b) => ({ from, to, a, b })).filter(({ a, b }) => a !== b));
  return html`<svg class="ways" width=${width} height=${height} aria-hidden="true">
    ${ways.map(({ from, to, a, b }) => {
      const state = !from.relaying || !to.serving || !from.up || !to.up ? "cut" : to.lag > 0 ? "late" : "";
      return html`<path key=${`${from.name} ${to.name}`} class=${state} d=${way(spots[a], spots[b], isColumn, card)} />`;
    })}
  </svg>`;
}

function Process({ process }) {
  const duties = DUTIES.filter(({ duty }) => process.duties.includes(duty));
  const does = isUp(process) ? duties.map(({ text }) => text).join(", ") || "standby" : process.life;
  return html`<li class=${isUp(process) ? (duties[0]?.duty ?? "") : "down"} title=${process.role}>
    <b>${process.id}</b> ${does}
  </li>`;
}

function Host({ host, rate, spot: [x, y], card }) {
  const style = {
    left: `${x - card.width / 2}px`,
    top: `${y - card.height / 2}px`,
    width: `${card.width}px`,
    height: `${card.height}px`,
  };
  const isServing = host.up && host.serving;
  const state = !host.up
    ? "unreachable"
    : host.lag > 0
      ? `${host.lag.toLocaleString()} behind`
      : rate > 0
        ? `${rate.toLocaleString()}/s`
        : "in sync";
  return html`<section class="host ${isServing ? "" : "down"}" style=${style} aria-label=${host.name}>
    <h2>${host.name} <span class=${host.lag > 0 || !host.up ? "late" : ""}>${state}</span></h2>
    <ul>
      ${host.processes.map((process) => html`<${Process} key=${process.id} process=${process} />`)}
    </ul>
  </section>`;
}

const clock = new Intl.DateTimeFormat(undefined, { timeStyle: "medium" });

const withCode = (text) => text.split("`").map((part, at) => (at % 2 ? html`<code>${part}</code>` : part));

/** What is known of a silent host is old, and its disk may be gone. */
function copiesOf(hosts) {
  const [first, ...others] = hosts.filter((host) => host.up);
  if (!first) return "";
  if ([first, ...others].some((host) => host.lag > 0)) return "Replicas are catching up.";
  if (others.some((host) => host.digest !== first.digest)) return "Replicas currently differ.";
  return `${others.length > 0 ? `${others.length + 1} identical replicas` : "One replica"} with ${first.entries.toLocaleString()} entries.`;
}

export function Mesh() {
  const { status, events, rates } = useMesh();
  const board = useRef();
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => setWidth(entry.contentRect.width));
    observer.observe(board.current);
    return () => observer.disconnect();
  }, []);
  const hosts = status?.hosts ?? [];
  const card = cardOf(hosts);
  const { height, spots } = places(hosts.length, width, card);
  const up = hosts.filter((host) => host.up && host.serving).length;
  return html`
    <${Top} title="Cluster status" />
    <div class="mesh">
      <p class="summary" role="status">${status && html`<b>${up} of ${hosts.length} hosts online.</b> ${copiesOf(hosts)}`}</p>
      ${status?.alarms.map((alarm) => html`<p class="alarm" key=${alarm}>${withCode(alarm)}</p>`)}
      <div class="board" ref=${board} style=${{ height: `${height}px` }}>
        ${
          width > 0 &&
          status &&
          html`<${Ways} hosts=${hosts} spots=${spots} width=${width} height=${height} card=${card} /> ${hosts.map(
              (host, at) =>
                html`<${Host} key=${host.name} host=${host} rate=${rates[host.name]} spot=${spots[at]} card=${card} />`,
            )}`
        }
      </div>
      <section class="events" aria-labelledby="events">
        <h2 id="events">Recent events</h2>
        ${events.length === 0 && html`<p>No events since you opened this page.</p>`}
        <div role="log" aria-labelledby="events">
          <ol>
            ${events.map(
              ({ key, at, text, isBad }) =>
                html`<li key=${key} class=${isBad ? "bad" : ""}><time>${clock.format(at)}</time> ${text}</li>`,
            )}
          </ol>
        </div>
      </section>
    </div>
  `;
}
