// The home timeline, with switches for what it shows and with each reply below its parent.

import { html, useEffect, useRef, useState } from "../vendor/preact-htm.js";
import { icon } from "../icons.js";
import { rich, t } from "../lib/i18n.js";
import { preference } from "../lib/preferences.js";
import { Feed, useList } from "../lists.js";
import { me } from "../me.js";
import { Suggestions, readRelations } from "../people.js";
import { Post, isFilteredOut } from "../post.js";
import { isAnswer, isKnownPost, keepPost, originalOf, readPosts, signalOf, written } from "../posts.js";
import { useSignal } from "../signal.js";
import { useSavedPosts } from "./offline.js";
import { groupThreads } from "./threads.js";
import { Welcome, useWelcome } from "./welcome.js";

export const HOME = "/api/v1/timelines/home";
/** The most parents that are loaded at once. */
const PARENTS_MAX = 40;

/** The kinds of items that can be hidden, with their icons and labels. */
const KINDS = { boosts: ["boost", t("Boosts")], replies: ["reply", t("Replies")], messages: ["mail", t("Messages")] };

/** The hidden kinds, separated by spaces. */
const hidden = preference("home-hidden", "messages");

/** @param {string} id */
function isWanted(id) {
  const status = signalOf(id).value;
  const kind = status && (status.reblog ? "boosts" : status.visibility === "direct" ? "messages" : isAnswer(status) ? "replies" : "posts");
  return Boolean(kind) && !hidden.value.includes(kind) && !isFilteredOut(status.reblog ?? status);
}

export function HomeSwitches() {
  const off = useSignal(hidden);
  /** @param {string} kind */
  const toggle = (kind) => hidden.set(Object.keys(KINDS).filter((one) => off.includes(one) !== (one === kind)).join(" "));
  return html`<div class="switches" role="group" aria-label=${t("Show on Home")}>
    ${Object.entries(KINDS).map(
      ([kind, [sign, text]]) =>
        html`<button data-show=${kind} aria-pressed=${String(!off.includes(kind))} onClick=${() => toggle(kind)}>${icon(sign)} ${text}</button>`,
    )}
  </div>`;
}

/** The replies written in this tab. They must not pull the thread that the user is reading to the top. */
const ownReplies = new Set();
written.watch((/** @type {any} */ status) => status.in_reply_to_id && ownReplies.add(status.id));

/** @type {(id: string) => string} */
const parentOf = (id) => originalOf(signalOf(id).value?.in_reply_to_id);

/** The posts outside the timeline that may appear above their replies. */
const shownParents = new Set();

/** @param {string[]} ids */
function arrange(ids) {
  const itemOf = new Map(ids.map((id) => [originalOf(id), id]));
  const parents = [...new Set(ids.map(parentOf))].filter((id) => !itemOf.has(id) && shownParents.has(id) && isWanted(id));
  /** @type {(id: string, isQuiet: boolean) => import("./threads.js").Item} */
  const item = (id, isQuiet) => ({ id, parent: itemOf.get(parentOf(id)) ?? parentOf(id), isQuiet });
  return groupThreads([...ids.map((id) => item(id, ownReplies.has(id))), ...parents.map((id) => item(id, true))]);
}

/** A read by id also returns the posts of muted accounts, which must stay out of Home. @param {string[]} ids */
async function loadParents(ids) {
  const by = me.value?.id;
  const found = await readPosts(ids);
  /** @type {{ id: string, muting: boolean, blocking: boolean }[]} */
  const relations = found.length > 0 ? await readRelations([...new Set(found.map(({ account }) => account.id))]) : [];
  if (by !== me.value?.id) return;
  for (const status of found) {
    const isShunned = relations.some(({ id, muting, blocking }) => id === status.account.id && (muting || blocking));
    if (isShunned) shownParents.delete(status.id);
    else shownParents.add(isKnownPost(status.id) ? status.id : keepPost(status));
  }
}

/** Loads the parents that these items lack, each once. @param {string[]} ids */
function useParents(ids) {
  const asked = useRef(new Set()).current;
  const [, setLoaded] = useState([]);
  useEffect(() => {
    const wanted = ids.filter(isWanted);
    const missing = [...new Set(wanted.map(parentOf))].filter((id) => id && !wanted.includes(id) && !asked.has(id)).slice(0, PARENTS_MAX);
    for (const id of missing) asked.add(id);
    if (missing.length > 0) loadParents(missing).then(() => setLoaded(missing), () => {});
  });
}

/** @param {string} id */
const render = (id) => html`<${Post} key=${id} id=${id} />`;

export function HomeTimeline() {
  const list = useList(HOME, { isKept: true });
  const { ids, waiting, next } = useSignal(list.state);
  useSignal(hidden);
  useParents([...waiting, ...ids]);
  const saved = useSavedPosts(ids.length === 0 && next === HOME);
  const isNewcomer = useWelcome();
  // The suggestions stay when the first follow fills the timeline.
  const wasEmpty = useRef(false);
  wasEmpty.current ||= ids.length === 0 && !next;
  if (saved.length > 0) {
    return html`<p class="view-note" data-about="offline">${t("You are offline. These posts are from your last visit.")}</p>
      ${arrange(saved.filter(isWanted)).map(({ id, isJoined }) => html`<div key=${id} class="item ${isJoined ? "joined" : ""}">${render(id)}</div>`)}`;
  }
  const link = html`<a href="/everybody">${t("public timeline")}</a>`;
  const empty = html`<p>${rich("Your home timeline is empty. Follow people to fill it, or browse the {link}.", { link })}</p>`;
  return html`${isNewcomer ? html`<${Welcome} />` : wasEmpty.current && html`<${Suggestions} />`}
    <${Feed} list=${list} label=${t("Home")} empty=${empty} render=${render} isWanted=${isWanted} arrange=${arrange} />`;
}
