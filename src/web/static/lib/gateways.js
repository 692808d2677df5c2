// Which gateway the page uses. A cluster on one machine has no common address, so there the page moves to another port by itself.

import { Signal } from "../signal.js";

/** The time that the current gateway has to respond before the others are tried, and the time that they have. */
const HEAD_START = 500;
const PROBE_MAX = 2_000;

// Probes must see the real network, even where tests replace `fetch`.
const { fetch } = window;

/** @type {string[]} */
let origins = JSON.parse(localStorage.getItem("gateways") ?? "[]");

/** The prefix of each request's path: an origin, or nothing for the gateway that served the page. */
export const gateway = new Signal("");

export const hasOtherGateways = () => origins.length > 0;

/** @type {(origin: string) => boolean} */
export const isOwnOrigin = (origin) => origin === location.origin || origins.includes(origin);

/** @type {(origin: string) => Promise<Response>} */
const probe = (origin) => fetch(`${origin}/api/v1/streaming/health?${Math.random()}`, { signal: AbortSignal.timeout(PROBE_MAX) });

/** @type {(origin: string) => Promise<string>} Another program may have taken a gateway's port, and must not get the user's requests. */
async function identify(origin) {
  if ((await (await probe(origin)).text()) !== "OK") throw new Error("not a gateway");
  return origin;
}

async function move() {
  const current = gateway.value || location.origin;
  const own = probe(current).then(() => current);
  if (await Promise.race([own.catch(() => null), new Promise((done) => (AbortSignal.timeout(HEAD_START).onabort = () => done(null)))])) return;
  const found = await Promise.any([own, ...origins.filter((origin) => origin !== current).map(identify)]).catch(() => current);
  if (found !== current) gateway.set(found);
}

/** @type {Promise<void> | null} */
let moving = null;

/** Moves to another gateway, if the current one does not respond and another does. */
export const checkGateway = () => hasOtherGateways() && (moving ??= move().finally(() => (moving = null)));

// The service worker has supplied the page, because its gateway did not.
if (document.getElementById("app")?.dataset.session === "") checkGateway();

if (["127.0.0.1", "localhost"].includes(location.hostname)) {
  fetch("/api/gaggle/gateways")
    .then(async (response) => response.ok && localStorage.setItem("gateways", JSON.stringify((origins = await response.json()))))
    .catch(() => {});
}
