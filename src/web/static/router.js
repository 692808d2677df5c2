// Places of the page: which one is open, and where one was in those left before.

import { useLayoutEffect } from "./vendor/preact-htm.js";
import { isOwnOrigin } from "./lib/gateways.js";
import { Signal } from "./signal.js";

/** The path as people read it. A `%` that stands for itself is left as it is. */
function pathHere() {
  try {
    return decodeURI(location.pathname);
  } catch {
    return location.pathname;
  }
}

const here = () => ({ path: pathHere(), query: new URLSearchParams(location.search), ...history.state });

/** The open place. */
export const place = new Signal(here());

/** Whether somebody has gone anywhere since the page was loaded. */
let hasMoved = false;

const LEFT = "left";

/** Where one was in each place of the history. It outlives a reload: phones reload what was not seen for a while. */
const left = new Map(JSON.parse(sessionStorage.getItem(LEFT)));

const postsWith = (id) => [...document.querySelectorAll(`main [data-post="${id}"]`)];

/** How far the open place is scrolled, which post has the focus, and which one is the first on the screen. */
function whereabouts() {
  const first = [...document.querySelectorAll("main [data-post]")].find((post) => post.getBoundingClientRect().bottom > 0);
  // A pinned post is on a profile twice.
  const nth = postsWith(first?.dataset.post).indexOf(first);
  const post = document.activeElement?.closest("[data-post]")?.dataset.post;
  return { top: scrollY, post, first: first?.dataset.post, nth, firstTop: first?.getBoundingClientRect().top };
}

function remember() {
  hasMoved = true;
  left.set(place.value.key, whereabouts());
}

const newKey = () => Math.random().toString(36).slice(2);

/** Whether the current entry of the history only stands for a dialog over its place. It stays if the dialog is closed in another way. */
let isCover = Boolean(history.state?.isCover);

/** @type {Map<string, string>} The new address of each place that got one while an entry covered it. */
const readdressed = new Map();

/** Adds an entry to the history, so that Back closes a dialog and the place stays. */
export function cover() {
  if (!isCover) history.pushState({ ...history.state, isCover: true }, "");
  isCover = true;
}

function onHistoryMove() {
  const { key } = history.state ?? {};
  const isUncovered = isCover && key === place.value.key;
  isCover = Boolean(history.state?.isCover);
  if (readdressed.has(key)) history.replaceState(history.state, "", readdressed.get(key));
  const dialog = document.querySelector("dialog");
  if (isUncovered) return dialog ? dialog.close() : history.back();
  remember();
  place.set(here());
}

/** Each place of the history has a key, and a depth: how many of this page come before it. */
export function go(address, { replace = false } = {}) {
  remember();
  const { key, depth } = place.value;
  if (replace) {
    if (isCover || readdressed.has(key)) readdressed.set(key, address);
    history.replaceState({ key, depth, isCover }, "", address);
  } else {
    history[isCover ? "replaceState" : "pushState"]({ key: newKey(), depth: depth + 1 }, "", address);
    isCover = false;
  }
  place.set(here());
}

/** Goes back to where one came from; home if that was not in this page, as in a new tab. */
export const goBack = () => (place.value.depth > 0 ? history.back() : go("/"));

/** Whether the open place is one that somebody came back to. */
export const isReturn = () => left.has(place.value.key);

/** So many posts are read again to find one. */
const SEARCHED_MAX = 200;

/**
 * Keeps the post that was first on the screen where it was, whatever loads around it, until one does something. After a reload it waits for
 * that post. Returns what ends it.
 */
function comeBack({ top, first, nth = 0, firstTop }) {
  let settled;
  let wasFound;
  const look = () => {
    const found = postsWith(first)[nth];
    wasFound ||= found;
    const posts = [...document.querySelectorAll("main [role=feed] [data-post]")];
    const isBelow = !wasFound && posts.length < SEARCHED_MAX && Number(posts.at(-1)?.dataset.post) > Number(first);
    const goal = found ? scrollY + found.getBoundingClientRect().top - firstTop : top;
    // A list reads on when its end is on the screen.
    scrollTo(0, isBelow ? document.body.scrollHeight : goal);
    settled = { top: scrollY, height: document.body.scrollHeight };
  };
  // A scroll bar or a screen reader sends no other event.
  const onScroll = () => document.body.scrollHeight === settled.height && Math.abs(scrollY - settled.top) > 1 && stop();
  const observer = new ResizeObserver(look);
  const listening = new AbortController();
  const stop = () => (observer.disconnect(), listening.abort());
  look();
  observer.observe(document.body);
  addEventListener("scroll", onScroll, { passive: true, signal: listening.signal });
  for (const type of ["pointerdown", "wheel", "keydown"]) addEventListener(type, stop, { passive: true, signal: listening.signal });
  return stop;
}

/** The focus goes along, for those who do not see the page change. */
function focusOn(post) {
  const target = post ? document.querySelector(`[data-post="${post}"]`) : document.querySelector("main h1");
  if (document.activeElement === document.body || !document.activeElement?.closest("dialog, main")) {
    target?.focus({ preventScroll: true });
  }
}

/** Goes to where one was in a place, or to its top. */
export function useArrival(open) {
  useLayoutEffect(() => {
    const before = left.get(open.key) ?? { top: 0 };
    scrollTo(0, before.top);
    if (hasMoved) focusOn(before.post);
    const isAnchored = before.top > 0 && postsWith(before.first).length > 0;
    return isAnchored || scrollY < before.top ? comeBack(before) : undefined;
  }, [open.key, open.path]);
}

/** Whether somebody wants nothing on the screen to move by itself. */
export const isCalm = () => matchMedia("(prefers-reduced-motion: reduce)").matches;

/** Whether a click should do what a plain link does in this window. */
const isPlain = (event) =>
  !event.defaultPrevented && event.button === 0 && !event.metaKey && !event.ctrlKey && !event.shiftKey && !event.altKey;

export function start() {
  history.scrollRestoration = "manual";
  if (history.state?.depth === undefined) history.replaceState({ key: newKey(), depth: 0 }, "");
  place.set(here());
  document.addEventListener("visibilitychange", () => {
    sessionStorage.setItem(LEFT, JSON.stringify([...left, [place.value.key, whereabouts()]]));
  });
  addEventListener("popstate", onHistoryMove);
  document.addEventListener("click", (event) => {
    const link = event.target.closest?.("a[href]");
    if (!link || !isPlain(event) || link.target || !isOwnOrigin(link.origin)) return;
    event.preventDefault();
    const address = link.pathname + link.search;
    if (address !== location.pathname + location.search) go(address);
    else scrollTo({ top: 0, behavior: isCalm() ? "auto" : "smooth" });
  });
}
