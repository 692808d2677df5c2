// Requests to the service.
//
// A process or a host may die at any time, and another one takes over. So whatever may be repeated is repeated until it is
// answered; people are only told when that takes long.

import { t } from "./lib/i18n.js";
import { Signal } from "./signal.js";
import { checkGateway, gateway } from "./lib/gateways.js";
import { headersFor, inOrder, isWrite } from "./lib/writes.js";

/** A refusal: the service has answered, and repeating would not help. */
export class Refusal extends Error {
  constructor(status, message) {
    // Apps expect that prefix, but it tells a user nothing.
    super(message.replace(/^Validation failed: /, "").replace(/^(an?|the|this|your?) /, (word) => word[0].toUpperCase() + word.slice(1)));
    this.status = status;
  }
}

/** Whether the service answers. */
export const isReached = new Signal(true);

const PAUSE_MIN = 150;
const PAUSE_MAX = 4_000;
/** Statuses of a service that cannot answer now. 421 and the like are answers. */
const LATER = new Set([429, 500, 502, 503, 504]);
/** A connection to a machine that is gone may stay silent for ever. A slow one gets more time at each attempt. */
const SILENCE_MIN = 5_000;
const SILENCE_MAX = 20_000;
export const silenceAt = (attempt) => Math.min(SILENCE_MAX, SILENCE_MIN * 2 ** attempt);
/** The first attempt of a read, or of a new post, waits less for the headers: repeating those costs little. */
const SILENCE_FIRST = 2_000;

export const sleep = (ms) => new Promise((done) => setTimeout(done, ms));

/** How long to wait before the next attempt. The chance in it keeps browsers from coming back all at once. */
export const pause = (attempt) => Math.min(PAUSE_MAX, PAUSE_MIN * 2 ** attempt) * (0.5 + Math.random() / 2);

/**
 * Whom the page shows. If somebody else has logged in in another tab, the service refuses what is asked in this name. Who is nobody reads as
 * a stranger, whatever token the browser has.
 */
export let account = "nobody";

export const speakFor = (id = "nobody") => void (account = id);

/** Ends what has this signal with `until`, or after so many milliseconds of silence: `hear` is called whenever something comes. */
function limitSilence(most, until) {
  const control = new AbortController();
  until?.addEventListener("abort", () => control.abort());
  const unwatch = gateway.watch(() => control.abort());
  control.signal.addEventListener("abort", unwatch);
  let timer;
  const hear = (wait = most) => {
    clearTimeout(timer);
    timer = setTimeout(() => control.abort(), wait);
  };
  hear();
  return { signal: control.signal, hear };
}

/** Reads an answer to its end. On a slow line that may take minutes. */
async function readAnswer(response, hear) {
  const reader = response.body.getReader();
  const decoder = new TextDecoder();
  let text = "";
  for (let part = await reader.read(); !part.done; part = await reader.read()) {
    hear();
    text += decoder.decode(part.value, { stream: true });
  }
  return JSON.parse(text);
}

async function attempt(count, method, path, body, headers, until) {
  // A name is taken once. So that waits for its answer, on a connection that lives.
  const isOnce = path === "/signup";
  if (isOnce) await leaveDead();
  const isCheap = method === "GET" || path === "/api/v1/statuses";
  const { signal, hear } = limitSilence(isOnce ? SILENCE_MAX : silenceAt(count), until);
  if (isCheap && count === 0) hear(SILENCE_FIRST);
  const response = await fetch(gateway.value + path, {
    method,
    credentials: "include",
    headers: body ? { "Content-Type": "application/json", ...headers } : headers,
    body: body && JSON.stringify(body),
    signal,
  });
  hear();
  if (LATER.has(response.status)) {
    if (response.status === 503 && (headers["X-Account"] === "" || path === "/login/resume")) {
      const { error, reason } = await readAnswer(response, hear).catch(() => ({}));
      if (reason === "unknown_token") throw Object.assign(new Refusal(503, error), { reason });
    }
    const seconds = Number(response.headers.get("Retry-After"));
    throw Object.assign(new Error(`status ${response.status}`), { wait: seconds * 1_000 });
  }
  const answer = await readAnswer(response, hear);
  if (!response.ok) throw Object.assign(new Refusal(response.status, answer.error_description ?? answer.error ?? t("Something went wrong.")), { code: answer.error, reason: answer.reason });
  return { answer, next: nextPage(response.headers.get("Link")) };
}

const askHealth = () =>
  fetch(`${gateway.value}/api/v1/streaming/health?${Math.random()}`, { cache: "no-store", signal: limitSilence(1_000).signal }).catch(() => {});

let asking = null;

/**
 * A browser keeps several connections to a machine that is gone, and would try one after the other. This ends them, once for all
 * requests that wait for it.
 */
export const leaveDead = () => (asking ??= Promise.all(Array.from({ length: 6 }, askHealth)).finally(() => (asking = null)));

/** Sends a request until it is answered, or `until` is aborted: then nobody waits for the answer. */
async function request(method, path, body, headers, until) {
  const all = { ...headersFor(method, path, account), ...headers };
  const send = () => repeat(method, path, body, all, until);
  return (await (isWrite(method, path) ? inOrder(path, send) : send())) ?? new Promise(() => {});
}

async function repeat(method, path, body, all, until) {
  for (let count = 0; !until?.aborted; count++) {
    try {
      const answered = await attempt(count, method, path, body, all, until);
      isReached.set(true);
      return answered;
    } catch (error) {
      if (error instanceof Refusal) {
        isReached.set(true);
        // An earlier attempt may have deleted it, or another tab. Or it is on the other side of a split.
        if (method === "DELETE" && error.status === 404) return { answer: { wasUnknown: true } };
        throw error;
      }
      if (until?.aborted) break;
      // Too many requests were answered: the service is there.
      if (!error.wait) isReached.set(false);
      if (!error.wait) checkGateway();
      if (error.name === "AbortError") await leaveDead();
      await sleep(Math.max(error.wait || 0, pause(count)));
    }
  }
}

/** The address, on this service, at which a list goes on. */
function nextPage(links) {
  const next = links?.split(", ").find((link) => link.endsWith('rel="next"'));
  if (!next) return null;
  const { pathname, search } = new URL(next.slice(1, next.indexOf(">")));
  return pathname + search;
}

export const getPage = (path) => request("GET", path);
/** All pages of a list. */
export async function getAll(path) {
  const { answer, next } = await getPage(path);
  return next ? [...answer, ...(await getAll(next))] : answer;
}
export const get = async (path, headers) => (await request("GET", path, undefined, headers)).answer;
export const post = async (path, body = {}, headers, until) => (await request("POST", path, body, headers, until)).answer;
export const put = async (path, body, until, headers = {}) => (await request("PUT", path, body, headers, until)).answer;
export const patch = async (path, body, until) => (await request("PATCH", path, body, {}, until)).answer;
export const remove = async (path, headers, body, until) => (await request("DELETE", path, body, headers, until)).answer;

/** A query of all parts that are there. */
export function query(parts) {
  const filled = Object.entries(parts).filter(([, value]) => value !== undefined && value !== null && value !== "");
  return new URLSearchParams(filled).toString();
}
