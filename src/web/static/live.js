// What happens, live, by one WebSocket.
//
// Each event names the place in its stream after which it goes on, at whatever host. So nothing is missed and nothing comes twice
// when the connection breaks.

import { account, isReached, leaveDead, pause, silenceAt } from "./api.js";
import { readPostsAnew } from "./posts.js";
import { Signal } from "./signal.js";
import { checkGateway, gateway, hasOtherGateways } from "./lib/gateways.js";

/** After such a pause, lists and posts are read anew: it is quicker than telling all that happened. */
const ABSENCE_MAX = 10 * 60_000;
/** A browser does not see that the other end of a silent connection is gone, so it asks there. */
const CHECK_EVERY = 3_000;
const CHECK_MAX = 3_000;
/** Where the page can move to another gateway, it checks this often, and looks for one after as much silence. */
const CHECK_LOCAL = 750;

/** Streams by their names: where each goes on, and who listens. */
const streams = new Map();
/** Whether the socket is open, if anybody listens. Requests may pass where it does not. */
export const isLive = new Signal(true);
let socket = null;
let attempts = 0;
let lastHeard = Date.now();

/**
 * Listens to a stream (`user`, `public`, `hashtag:tea`) until the returned function is called. `listener` gets `(event, payload)`.
 * The event `open` says that the stream begins now: what was read before may lack something.
 */
export function follow(name, listener) {
  let stream = streams.get(name);
  if (!stream) {
    stream = { name, cursor: "", listeners: new Set() };
    streams.set(name, stream);
    if (socket?.readyState === WebSocket.OPEN) subscribe(stream);
  }
  stream.listeners.add(listener);
  connect();
  return () => {
    stream.listeners.delete(listener);
    if (stream.listeners.size > 0 || streams.get(name) !== stream) return;
    streams.delete(name);
    // Nobody waits for the socket.
    if (streams.size === 0) isLive.set(true);
    say("unsubscribe", stream);
  };
}

/** Ends everything: somebody else may log in. */
export function hangUp() {
  streams.clear();
  isLive.set(true);
  socket?.close();
}

function say(type, { name, cursor }) {
  if (socket?.readyState !== WebSocket.OPEN) return;
  const [stream, tag] = name.startsWith("hashtag:") ? ["hashtag", name.slice(8)] : [name];
  const which = name.startsWith("list:") ? { stream: "list", list: name.slice(5) } : { stream, tag };
  socket.send(JSON.stringify({ type, ...which, since: type === "subscribe" ? cursor : undefined }));
}

const subscribe = (stream) => say("subscribe", stream);

function connect() {
  if (socket || streams.size === 0) return;
  // The browser shows its token here, unless there is another one, if only an empty one.
  const token = account === "nobody" ? "?access_token=" : "";
  const mine = new WebSocket(`${(gateway.value || location.origin).replace("http", "ws")}/api/v1/streaming${token}`);
  socket = mine;
  // A browser would wait for minutes.
  setTimeout(() => mine.readyState === WebSocket.CONNECTING && giveUp(mine), silenceAt(attempts));
  mine.onopen = () => {
    if (Date.now() - lastHeard > ABSENCE_MAX) {
      for (const stream of streams.values()) stream.cursor = "";
      readPostsAnew().catch(() => {});
    }
    lastHeard = Date.now();
    isReached.set(true);
    isLive.set(true);
    for (const stream of streams.values()) subscribe(stream);
  };
  mine.onmessage = ({ data }) => take(JSON.parse(data));
  mine.onclose = () => {
    if (socket !== mine) return;
    socket = null;
    if (streams.size === 0) return;
    isReached.set(false);
    isLive.set(false);
    checkGateway();
    setTimeout(connect, pause(attempts++));
  };
}

function take({ stream: names, event, payload, cursor, error }) {
  // A stream could not be opened, or has ended. All begin again where they were.
  if (error) return socket.close();
  attempts = 0;
  lastHeard = Date.now();
  const stream = streams.get(names?.join(":"));
  if (!stream) return;
  if (cursor) stream.cursor = cursor;
  const told = event === "delete" || event === "open" ? payload : JSON.parse(payload);
  for (const listener of [...stream.listeners]) listener(event, told);
}

function check() {
  const checked = socket;
  if (checked?.readyState !== WebSocket.OPEN) return;
  const asked = Date.now();
  checked.send('{"type":"ping"}');
  setTimeout(() => socket === checked && lastHeard < asked && giveUp(checked), CHECK_MAX);
}

let lastPing = 0;

function checkLocal() {
  if (socket?.readyState !== WebSocket.OPEN) return;
  if (lastHeard < lastPing) checkGateway();
  lastPing = Date.now();
  socket.send('{"type":"ping"}');
}

function giveUp(silent) {
  leaveDead();
  // Closing waits for the other end, which may be gone.
  silent.onclose();
  silent.close();
}

setInterval(check, CHECK_EVERY);
setInterval(() => hasOtherGateways() && checkLocal(), CHECK_LOCAL);
gateway.watch(() => (socket ? giveUp(socket) : connect()));
addEventListener("online", check);
// A request has failed, so the socket's gateway may be gone too.
isReached.watch((reached) => reached || check());
document.addEventListener("visibilitychange", () => document.hidden || check());
