// Lists of posts, people or notifications: read page by page, with what is new on top.

import { html, useEffect, useLayoutEffect, useMemo, useRef, useState } from "./vendor/preact-htm.js";
import { getPage } from "./api.js";
import { Placeholders } from "./components/placeholders.js";
import { t } from "./lib/i18n.js";
import { follow } from "./live.js";
import { forgetPost, keepPost, originalOf, recount, signalOf, written } from "./posts.js";
import { isCalm, isReturn, place } from "./router.js";
import { Signal, useSignal } from "./signal.js";

/** Items of a list that stay while new ones come; the rest is read again when it is wanted. */
const ITEMS_MAX = 400;
/** Whoever is so near to the top reads what is new; others are only told that there is some. */
const TOP = 140;

/** While a hand moves or presses, nothing may slip away from under it, nor a post that the keyboard has led to, or an open menu. */
const HAND_REST = 1_500;
let [moved, typed] = [0, 0];
for (const type of ["pointermove", "pointerdown"]) addEventListener(type, () => (moved = Date.now()), { passive: true });
addEventListener("keydown", () => (typed = Date.now()), { capture: true, passive: true });
const isHeld = () =>
  Date.now() - moved < HAND_REST ||
  (typed > moved && document.activeElement?.closest("main article")) ||
  document.querySelector("main [role=menu]");

/** Ids of posts and notifications are numbers, beyond those that JavaScript counts, in the order of time. */
const isNumber = (id) => /^\d+$/.test(id);
export const isBefore = (id, other) => isNumber(id) && isNumber(other) && BigInt(id) < BigInt(other);
const newestFirst = (one, other) => (isBefore(one, other) ? 1 : isBefore(other, one) ? -1 : 0);
/** The `max_id` of a page: it has the items below that. */
const cursorOf = (path) => new URLSearchParams(path?.split("?")[1]).get("max_id");
/** The lowest `max_id` at which paging finds these items, and what lies below `cursor`. */
const cursorAbove = (ids, cursor) => [cursor, ...ids.filter(isNumber).map((id) => String(BigInt(id) + 1n))].filter(isNumber).sort(newestFirst)[0];

export class List {
  /** Ids of what came while the list was on the screen. */
  arrived = new Set();
  isShown = false;
  #settling = 0;
  /** Whether items may have been added or removed anywhere in the list, not only at its top. */
  #isStale = false;
  /** The page that was asked for last. */
  #reading = null;
  /** Own posts that no stream and no page has told yet: something may be missing below them. */
  #ahead = new Set();
  /** Own posts that were shown while others waited. */
  #passed = new Set();
  /** While `isApart`, the `max_id` of what is missing. */
  #gap = null;

  /** `keep` takes over an item as the service tells it, and returns its id. */
  constructor(path, keep = keepPost) {
    this.path = path;
    this.keep = keep;
    // `isApart`: something is missing between what waits and the rest.
    this.state = new Signal({ ids: [], waiting: [], isApart: false, next: path, isBusy: false, error: null });
  }

  get #isAtTop() {
    return this.isShown && scrollY <= TOP;
  }

  /** Whether anything of it was ever asked for. */
  get isBegun() {
    return this.#reading !== null;
  }

  /** Items that a list lacks, newest first as they came. A boost of a post that is in the list already tells nothing new. */
  #unknown(read, { ids, waiting } = this.state.value) {
    // The notification of a boost has the id of that.
    const shown = this.keep === keepPost ? originalOf : (id) => id;
    const known = new Set([...ids, ...waiting].map(shown));
    const isNew = (id) => !known.has(shown(id)) && known.add(shown(id));
    return [...read].reverse().filter(isNew).reverse();
  }

  #change(part) {
    this.state.set({ ...this.state.value, ...part });
  }

  /** Forgets what was read. */
  reset() {
    this.#reading = null;
    this.#change({ ids: [], waiting: [], isApart: false, next: this.path, error: null });
  }

  /** Starts again from the first page as soon as that does not move what the user is reading. */
  invalidate() {
    this.#isStale = true;
    if (this.isShown) this.refresh();
  }

  /** Reads the next page. */
  more() {
    const { next, isBusy, error } = this.state.value;
    if (!next || isBusy || error) return;
    this.#change({ isBusy: true });
    this.#reading = this.#read(next);
  }

  async #read(next) {
    try {
      const page = await getPage(next);
      // The list goes on elsewhere by now.
      if (this.state.value.next !== next) {
        this.#change({ isBusy: false });
        return this.more();
      }
      const read = page.answer.map(this.keep);
      const older = this.#unknown(read);
      this.#change({ ids: [...this.state.value.ids, ...older], next: page.next, isBusy: false });
    } catch (error) {
      this.#change({ isBusy: false, error: error.message, needsLogin: error.status === 401 });
    }
  }

  /** Reads the first page. With `isWhole` it reads on to the list's end, unless that page has nothing in common with the list. */
  async #readAgain(known, isWhole) {
    let { answer, next } = await getPage(this.path);
    // An item that has moved up under a new id does not show that the page reaches the list.
    const isApart = !answer.map(this.keep).some((id, at) => known.has(id) && !isBefore(id, answer[at].id));
    const isShort = () => !this.state.value.next || isBefore(cursorOf(this.state.value.next), cursorOf(next));
    while (isWhole && !isApart && next && isShort() && answer.length < known.size + ITEMS_MAX) {
      const page = await getPage(next);
      [answer, next] = [[...answer, ...page.answer], page.next];
    }
    return { read: answer.map(this.keep), oldest: answer.at(-1)?.id, next, isApart };
  }

  /** Adds what is new since the list was read. After a gap in its stream, that may be anywhere: a post from across a partition has an old id. */
  async refresh({ isAfterGap = false } = {}) {
    if (!this.isBegun) this.more();
    // What is being read may have been answered before the latest came.
    await this.#reading;
    const known = new Set([...this.state.value.ids, ...this.state.value.waiting].filter((id) => !this.#ahead.has(id)));
    const wasStale = this.#isStale;
    const page = await this.#readAgain(known, isAfterGap).catch(() => null);
    if (!page) return;
    const { read, isApart } = page;
    for (const id of read) this.#ahead.delete(id);
    // What lies below the list's end comes with the next page: it moved up as another one went.
    const { next } = this.state.value;
    const last = next ? read.findLastIndex((id) => known.has(id)) : read.length;
    const fresh = this.#unknown(read.filter((id, at) => at < last || isBefore(cursorOf(next), id)));
    const top = [...known].sort(newestFirst)[0];
    // It was hidden: its author was muted, or not followed. Whoever reads further down keeps the place.
    const isFree = !this.isShown || scrollY <= TOP;
    const isBack = isFree && (wasStale || (!isAfterGap && fresh.some((id) => isBefore(id, top))));
    if (isBack && wasStale) this.#isStale = false;
    if (isBack || isApart) {
      // The list was empty, or more is new than a page holds. What came meanwhile stays, because the answer may be older.
      const { ids, waiting } = this.state.value;
      const late = [...waiting, ...ids].filter((id) => !known.has(id) && !isBefore(id, read[0]));
      // Whoever reads further down, or comes back to there, keeps the place. The list begins anew once what waits is shown.
      const mustWait = isApart && !this.#isAtTop && ids.length > 0 && read.length > 0;
      const all = this.#unknown([...late, ...read], { ids: mustWait ? ids : [], waiting: [] });
      this.#gap = page.oldest;
      this.#change(mustWait ? { waiting: all, isApart: all.length > 0 } : { ids: all, waiting: [], isApart: false, next: page.next, error: null });
    } else {
      this.#dropGone(page, known);
      for (const id of [...fresh].reverse()) if (!wasStale || !isBefore(id, top)) this.add(id);
    }
  }

  /** Takes out what was known and is not in the newest pages any more, though older things are. */
  #dropGone({ read, oldest }, known) {
    if (!isNumber(oldest)) return;
    const isThere = (id) => !known.has(id) || read.includes(id) || !isNumber(id) || isBefore(id, oldest);
    const { ids, waiting } = this.state.value;
    this.#change({ ids: ids.filter(isThere), waiting: waiting.filter(isThere) });
  }

  /** Adds something new. It waits if somebody reads further down. */
  add(id, { isOwn = false } = {}) {
    const { ids } = this.state.value;
    // The stream may have told of one's own post already.
    if (isOwn && !ids.includes(id)) this.#ahead.add(id);
    else this.#ahead.delete(id);
    const waiting = this.state.value.waiting.filter((other) => !isOwn || other !== id);
    if (this.#unknown([id], { ids, waiting }).length === 0) return;
    if (!isOwn && (!this.#isAtTop || isHeld())) {
      const { isApart } = this.state.value;
      const dropped = waiting.splice(ITEMS_MAX - 1);
      this.#gap = cursorAbove(dropped, isApart ? this.#gap : null);
      this.#change({ waiting: [id, ...waiting], isApart: isApart || dropped.length > 0 });
      if (this.#isAtTop) this.#settle();
      return;
    }
    this.arrived.add(id);
    if (isOwn && waiting.length > 0) this.#passed.add(id);
    // What the stream tells of the time offline stands below an own post that was faster.
    const place = ids.findLastIndex((other) => this.#ahead.has(other) && isBefore(id, other)) + 1;
    this.#change({ ...this.#cut([...ids.slice(0, place), id, ...ids.slice(place)]), waiting });
  }

  /** Shows what has waited for that, once it may move. */
  #settle() {
    clearTimeout(this.#settling);
    this.#settling = setTimeout(() => {
      if (!this.#isAtTop) return;
      if (isHeld()) return this.#settle();
      for (const id of this.state.value.waiting) this.arrived.add(id);
      this.reveal();
    }, HAND_REST);
  }

  /** The top of a list that has grown, and where it goes on. */
  #cut(ids) {
    const kept = ids.slice(0, ITEMS_MAX);
    const isCut = kept.length < ids.length && isNumber(kept.at(-1));
    return isCut ? { ids: kept, next: this.#after(cursorAbove(ids.slice(ITEMS_MAX), cursorOf(this.state.value.next))) } : { ids };
  }

  #after(id) {
    return `${this.path}${this.path.includes("?") ? "&" : "?"}max_id=${id}`;
  }

  /** Shows what has waited, on top even if it is old: in its place, nobody would find it. If something is missing below it, the list goes on from there. */
  reveal() {
    const { ids, waiting, isApart } = this.state.value;
    if (waiting.length === 0) return;
    const own = ids.filter((id) => this.#ahead.has(id) || this.#passed.has(id) || (isApart && !isBefore(id, this.#gap)));
    this.#passed.clear();
    const top = [...waiting, ...own].sort(newestFirst);
    const all = [...top, ...ids.filter((id) => !own.includes(id))];
    const anew = { ids: top, next: this.#after(this.#gap), error: null };
    this.#change({ ...(isApart ? anew : this.#cut(all)), waiting: [], isApart: false });
  }

  /** Takes over an event of a stream. */
  take(event, payload) {
    if (event === "open") this.refresh({ isAfterGap: true });
    else if (event === "update") {
      this.add(this.keep(payload));
      recount(payload.in_reply_to_id);
    } else if (event === "status.update") keepPost(payload);
    else if (event === "delete") {
      forgetPost(payload);
      this.#change({ waiting: this.state.value.waiting.filter((id) => signalOf(id).value) });
    }
  }
}

const lists = new Map();

/** The list at an address. Whoever comes back to a place finds the list as it was. */
export function listAt(path, keep) {
  if (!lists.has(path)) lists.set(path, new List(path, keep));
  return lists.get(path);
}

/** What else was read, such as a thread, for each place of the history. */
const answers = new Map();

/** State that is there again when somebody comes back to the place: only then can the page go to where it was scrolled. */
export function useAnswer(name, first) {
  const [key] = useState(() => `${name} ${place.value.key}`);
  const [answer, setAnswer] = useState(answers.get(key) ?? first);
  answers.set(key, answer);
  return [answer, setAnswer];
}

/** Posts that were hidden may stand anywhere in a list. The one on the screen keeps its place. */
export function readListsAnew() {
  for (const list of lists.values()) if (!list.isShown) list.reset();
}

/** Following or unfollowing an account changes which of its posts appear in Home and on its profile. */
export function invalidateListsOf(id) {
  for (const [path, list] of lists) {
    if (path === "/api/v1/timelines/home" || path.startsWith(`/api/v1/accounts/${id}/statuses`)) list.invalidate();
  }
}

export function forgetLists() {
  lists.clear();
  answers.clear();
}

/** The list for a component. `stream` tells what is new in it; a list that `isKept` is told so by others. */
export function useList(path, { keep, stream, isKept = Boolean(stream) } = {}) {
  const list = useMemo(() => {
    if (!isReturn() && !isKept) lists.delete(path);
    const list = listAt(path, keep);
    // At once: the answer is on its way while the rest is drawn.
    if (!list.isBegun) list.more();
    else if (isKept) list.refresh();
    return list;
  }, [path]);
  useEffect(() => stream && follow(stream, (event, payload) => list.take(event, payload)), [list, stream]);
  return list;
}

/** Shows one's own post in the list as soon as it is written. */
export function useOwnPosts(list, isWanted = () => true) {
  useEffect(() => written.watch((status) => isWanted(status) && list.add(status.id, { isOwn: true })), [list]);
}

/** Lets an element in gently. */
function Arrival({ isNew, isJoined, children }) {
  const element = useRef();
  useLayoutEffect(() => {
    const { current } = element;
    if (!isNew || isCalm()) return;
    const from = { marginTop: `-${current.offsetHeight}px`, opacity: 0 };
    current.animate([from, { marginTop: 0, opacity: 1 }], { duration: 280, easing: "ease-out" });
  }, []);
  return html`<div class="item ${isJoined ? "joined" : ""}" ref=${element}>${children}</div>`;
}

const NEWS = {
  post: (count) => t("{count} new post|{count} new posts", { count }),
  notification: (count) => t("{count} new notification|{count} new notifications", { count }),
  account: (count) => t("{count} new account|{count} new accounts", { count }),
  request: (count) => t("{count} new request|{count} new requests", { count }),
};

/** A list on the screen. `render` draws an item by its id, `isWanted` selects the items, and `arrange` makes rows of them. `forVisitors` stands for a list that needs a login. */
export function Feed({ list, label, empty, forVisitors, render, noun = "post", isWanted = () => true, arrange = (ids) => ids.map((id) => ({ id })) }) {
  const { isApart, next, isBusy, error, needsLogin, ...state } = useSignal(list.state);
  // Behind a gap there may be wanted items, even if none of those that wait is one.
  const [ids, waiting] = [state.ids.filter(isWanted), isApart ? state.waiting : state.waiting.filter(isWanted)];
  const end = useRef();
  useLayoutEffect(() => {
    list.isShown = true;
    if (!isReturn()) list.reveal();
    return () => {
      list.isShown = false;
      list.arrived.clear();
    };
  }, [list]);
  useEffect(() => {
    const observer = new IntersectionObserver((entries) => entries.at(-1).isIntersecting && list.more(), { rootMargin: "900px" });
    observer.observe(end.current);
    return () => observer.disconnect();
  }, [list, next]);
  const show = () => {
    // What came in before was read out before.
    list.arrived.clear();
    list.reveal();
    scrollTo({ top: 0 });
    // The button goes away.
    document.querySelector("main article")?.focus({ preventScroll: true });
  };
  // What came in by itself is seen, but has to be read out, too.
  const count = waiting.length || [...list.arrived].filter(isWanted).length;
  const news = count > 0 && NEWS[noun](isApart ? `${count}+` : count);
  return html`
    <div class="waiting" role="status">
      ${
        waiting.length > 0
          ? html`<button data-action="show-new" onClick=${show}>${news}</button>`
          : html`<span class="spoken">${news}</span>`
      }
    </div>
    <div class="feed" role=${ids.length > 0 ? "feed" : "group"} aria-label=${label} aria-busy=${String(isBusy)}>
      ${arrange(ids).map(({ id, isJoined }) => html`<${Arrival} key=${id} isJoined=${isJoined} isNew=${list.arrived.has(id)}>${render(id)}<//>`)}
    </div>
    ${ids.length === 0 && !next && !isBusy && !error && html`<div class="empty">${empty}</div>`}
    ${error && (needsLogin ? (forVisitors ?? html`<p class="empty">${t("Log in to see this page.")}</p>`) : html`<p class="empty" role="alert">${error}</p>`)}
    <div class="end" ref=${end}>${isBusy && html`<${Placeholders} rows=${ids.length > 0 ? 1 : 5} />`}</div>
  `;
}
