// The keyboard: j and k go from post to post, other letters act on the one that has the focus.

import { html } from "./vendor/preact-htm.js";
import { write } from "./composer/open.js";
import { openDialog } from "./dialog.js";
import { t } from "./lib/i18n.js";
import { onDemand } from "./lib/on-demand.js";
import { me } from "./me.js";
import { go } from "./router.js";
import { Signal } from "./signal.js";

/** Where a letter leads after `g`. */
const PLACES = {
  h: ["/", t("Home")],
  n: ["/notifications", t("Notifications")],
  d: ["/conversations", t("Messages")],
  t: ["/everybody", t("Public timeline")],
  e: ["/explore", t("Explore")],
  l: ["/lists", t("Lists")],
  b: ["/bookmarks", t("Bookmarks")],
  s: ["/settings", t("Settings")],
};

const KEPT = "single-keys";

/** Whether keys without Ctrl or the like act in this browser. Whoever dictates, or often hits a wrong key, would like and boost posts. */
export const isOn = new Signal(localStorage.getItem(KEPT) !== "off");
isOn.watch((now) => localStorage.setItem(KEPT, now ? "on" : "off"));
addEventListener("storage", ({ key, newValue }) => key === KEPT && isOn.set(newValue !== "off"));

const KeyList = onDemand(() => import("./settings/shortcuts.js"));

export const showKeys = () => openDialog(t("Keyboard shortcuts"), () => html`<${KeyList} places=${PLACES} isOn=${isOn} />`);

const focused = () => document.activeElement?.closest("article");

/** Gives the next or the previous article the focus; if none has it, the next one is the first on the screen. */
function step(by) {
  const articles = [...document.querySelectorAll("main article")];
  const at = articles.indexOf(focused());
  const isOnScreen = (article) => article.getBoundingClientRect().top >= 50;
  // Only j begins: a k is the first letter of a word such as "klar".
  const next = at < 0 && by > 0 ? articles.find(isOnScreen) : articles[at + by];
  next?.focus({ preventScroll: true });
  // One that does not fit is read from its beginning.
  next?.scrollIntoView({ block: next.offsetHeight > innerHeight / 2 ? "start" : "nearest" });
  // The last one may have the focus already. Again, only j begins.
  if (by > 0) isLed = true;
}

/** Whether the keyboard has led to what has the focus. Whoever clicks on a post, and types, thinks to be in a field. */
let isLed = false;

/** Somebody types where no field is: until so long after the last letter, none is taken for a key. */
const WORD = 1_000;
let wordEnd = 0;

function ignoreWord() {
  wordEnd = performance.now() + WORD;
  isLed = false;
}

/** Presses a button of a post: the one that the keyboard has led to, unless told otherwise. */
function press(name, post = isLed ? focused() : null) {
  const button = post?.querySelector(`[data-action="${name}"]`);
  if (button) button.click();
  else ignoreWord();
}

function newPost() {
  if (!me.value) return;
  const area = document.querySelector("main .compose-here textarea");
  if (area && scrollY < 100) area.focus();
  else write();
}

function toTop() {
  document.querySelector('[data-action="show-new"]')?.click();
  scrollTo({ top: 0 });
}

/** Goes to the field for that. Returns whether there is one on the screen. */
function search() {
  const field = [...document.querySelectorAll("[type=search]")].find((one) => one.offsetParent);
  field?.focus();
  field?.select();
  return Boolean(field);
}

/** Until when the next key completes a `g`. */
let sequenceEnd = 0;

const ACTS = {
  g: () => (sequenceEnd = performance.now() + 2 * WORD),
  j: () => step(1),
  k: () => step(-1),
  n: newPost,
  // Nobody else sees that one begins to answer, so it needs no focus where only one post can be meant.
  r: () => press("reply", focused() ?? document.querySelector(".post.main")),
  l: () => press("like"),
  f: () => press("like"),
  x: () => (isLed ? focused()?.querySelector('[data-action="unfold"]')?.click() : ignoreWord()),
  b: () => press("boost"),
  s: () => press("bookmark"),
  "/": () => {
    if (search()) return;
    go("/search");
    // The view loads on demand.
    const observer = new MutationObserver(() => (location.pathname !== "/search" || search()) && observer.disconnect());
    observer.observe(document.body, { childList: true, subtree: true });
  },
  ".": toTop,
  "?": showKeys,
  Enter: () => {
    const article = document.activeElement;
    const link = article.querySelector("a.excerpt") ?? article.querySelector("a.name");
    (article.matches(".post") ? article : link)?.click();
  },
  Escape: () => document.activeElement?.matches("input") && document.activeElement.blur(),
};

export function listen() {
  document.addEventListener("focusin", ({ target }) => (isLed = target.matches(":focus-visible")));
  document.addEventListener("keydown", (event) => {
    const isWriting = event.target.matches?.("input, textarea, select") && (event.key !== "Escape" || event.isComposing);
    if (isWriting || event.ctrlKey || event.metaKey || event.altKey || document.querySelector("dialog[open]")) return;
    // On a keyboard with other letters, the place of the key counts.
    const isLetter = /^\p{L}$/u.test(event.key);
    const key = isLetter && event.key > "~" ? event.code.replace("Key", "").toLowerCase() : event.key;
    if (key.length === 1 && !isOn.value) return;
    const isSecond = isLetter && performance.now() < sequenceEnd;
    sequenceEnd = 0;
    const act = performance.now() < wordEnd ? null : isSecond ? PLACES[key] && (() => go(PLACES[key][0])) : ACTS[key];
    if (!act && isLetter) ignoreWord();
    if (!act || (key === "Enter" && !event.target.matches("article"))) return;
    event.preventDefault();
    act();
  });
}
