// Dialogs and menus: one at a time, closed by Escape or a click beside them. The browser keeps the focus inside, and puts it back.

import { html, useEffect, useLayoutEffect, useRef, useState } from "./vendor/preact-htm.js";
import { icon } from "./icons.js";
import { t } from "./lib/i18n.js";
import { cover, place } from "./router.js";
import { Signal, useSignal } from "./signal.js";

/** The open dialog: a function that draws what is in it. */
const open = new Signal(null);

export const openDialog = (label, draw, isLate = false) => open.set({ label, draw, isLate, control: new AbortController() });

/** Opens a dialog with something that is not shown again. A click beside it and Escape leave it open. */
export const openPinned = (label, draw) => open.set({ label, draw, isPinned: true, control: new AbortController() });

/**
 * Opens a dialog for an answer at once: one that opened later would take the keys of whoever has gone on. `draw` gets the answer, unless the
 * dialog is closed by then.
 */
export async function openAnswer(label, answer, draw) {
  openDialog(label, () => html`<p class="hint"><span class="busy" aria-hidden="true"></span></p>`, true);
  const opened = open.value;
  const [found, error] = await answer.then(
    (found) => [found],
    (error) => [null, error],
  );
  if (open.value !== opened) return;
  const shown = error ? html`<p class="hint" role="alert">${error.message}</p>` : draw(found);
  openDialog(label, () => shown, true);
}

/** Ends a request with the open dialog, if there is one: whoever closes it has changed their mind. */
export const untilClosed = () => open.value?.control.signal;

/** Sends a form, once at a time, and tells why it was refused. `send` gets the form, and what ends its request. */
export function useForm(send) {
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState("");
  const onSubmit = async (event) => {
    event.preventDefault();
    setBusy(true);
    try {
      await send(event.target, untilClosed());
      setError("");
    } catch (refusal) {
      setError(refusal.message);
    }
    setBusy(false);
  };
  return { onSubmit, isBusy, error };
}

/** Closes it. The browser gives the focus back to where it was. */
export function closeDialog() {
  document.querySelector("dialog")?.close();
  open.set(null);
}

// What is in it belongs to the place where it was opened.
place.watch(closeDialog);
open.watch((dialog) => dialog && cover());

// The second click of two is meant for what the first one met. That may have gone, as a dialog or a row does, and left its place to something else.
let clicked = null;
const guard = (event) => {
  const target = event.target.closest("a, button, article, dialog");
  if (event.detail <= 1) clicked = target;
  else if (target !== clicked) (event.preventDefault(), event.stopImmediatePropagation());
};
addEventListener("click", guard, { capture: true });

/** Opens the element before what is in it is measured or takes the focus. */
const show = (element) => element && !element.open && element.showModal();

/** The key that opened a dialog, held a little too long, must not answer it, too. The browser may have filled in the password. */
const ignoreHeld = (event) => event.repeat && event.key === "Enter" && !event.target.matches("textarea") && event.preventDefault();

/** Where dialogs appear. What is outside one is dimmed, and not read out: `children`, which tell what happens, stand in it. */
export function Dialogs({ children }) {
  const dialog = useSignal(open);
  useLayoutEffect(() => () => dialog?.control.abort(), [dialog]);
  if (!dialog) return children;
  // Its scrollbar is not beside it.
  const leave = ({ target, currentTarget, clientX: x, clientY: y }) => {
    const { left, right, top, bottom } = currentTarget.getBoundingClientRect();
    if (target === currentTarget && (x < left || x > right || y < top || y > bottom)) closeDialog();
  };
  // While an answer is awaited, the title has the focus: "Close" would take a space of whoever types on.
  return html`<dialog
    ref=${show}
    aria-label=${dialog.label}
    onClose=${() => open.value === dialog && open.set(null)}
    onMouseDown=${dialog.isPinned ? undefined : leave}
    onKeyDown=${(event) => (dialog.isPinned && event.key === "Escape" ? event.preventDefault() : ignoreHeld(event))}
  >
    <header>
      <h2 tabindex=${dialog.isLate && "-1"} autofocus=${dialog.isLate}>${dialog.label}</h2>
      <button class="icon-button" aria-label=${t("Close")} onClick=${closeDialog}>${icon("close")}</button>
    </header>
    ${dialog.draw()} ${children}
  </dialog>`;
}

/** Asks before something that cannot be taken back. */
export function confirm(question, action, onYes, style = "danger") {
  const yes = () => {
    closeDialog();
    onYes();
  };
  openDialog(
    question,
    () =>
      html`<div class="choices">
        <button class="quiet-button" autofocus onClick=${closeDialog}>${t("Cancel")}</button>
        <button class="button ${style}" data-action="confirm" onClick=${yes}>${action}</button>
      </div>`,
  );
}

/** On phones, the navigation covers so much of the window's end. */
const BOTTOM = 60;

/** A button that opens a menu. Each item is `[icon, text, what it does]`, or null for a separator. */
export function Menu({ label, items }) {
  const [isOpen, setOpen] = useState(false);
  const [isAbove, setAbove] = useState(false);
  const element = useRef();
  // Where it would reach beyond the window, it opens upwards, if there is room, or moves sideways.
  useLayoutEffect(() => {
    const { top, bottom } = element.current.getBoundingClientRect();
    const menu = element.current.lastElementChild;
    const { height, left, right } = menu.getBoundingClientRect();
    const end = element.current.closest(".chat")?.getBoundingClientRect().bottom ?? innerHeight - BOTTOM;
    setAbove(isOpen && bottom + height > end && top > height);
    const area = (element.current.closest(".chat") ?? document.body).getBoundingClientRect();
    if (isOpen) menu.style.translate = `${Math.max(Math.ceil(area.left - left), Math.min(0, area.right - right))}px`;
  }, [isOpen]);
  const close = () => {
    setOpen(false);
    element.current.querySelector("button").focus();
  };
  useEffect(() => {
    if (!isOpen) return;
    const leave = (event) => element.current.contains(event.target) || setOpen(false);
    document.addEventListener("pointerdown", leave);
    element.current.querySelector("[role=menuitem]").focus();
    return () => document.removeEventListener("pointerdown", leave);
  }, [isOpen]);
  const onKeyDown = (event) => {
    const all = [...element.current.querySelectorAll("[role=menuitem]")];
    const at = all.indexOf(document.activeElement);
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (event.key === "Escape" || event.key === "Tab") close();
    else if (step) all[(at + step + all.length) % all.length].focus();
    // Letters lead to what begins with them. Elsewhere they act on the post behind the menu.
    else if (/^\S$/.test(event.key) && !event.ctrlKey && !event.metaKey) {
      const begins = (item) => item.textContent.trim().toLowerCase().startsWith(event.key.toLowerCase());
      [...all.slice(at + 1), ...all.slice(0, at)].find(begins)?.focus();
    } else return;
    event.preventDefault();
    event.stopPropagation();
  };
  const choose = (act) => () => {
    close();
    act();
  };
  const button = ([name, text, act]) =>
    html`<button role="menuitem" tabindex="-1" data-action=${name} onClick=${choose(act)}>${icon(name)} ${text}</button>`;
  return html`<div class="menu ${isAbove ? "above" : ""}" ref=${element}>
    <button
      class="icon-button"
      aria-label=${label}
      aria-haspopup="menu"
      aria-expanded=${String(isOpen)}
      onClick=${() => setOpen(!isOpen)}
    >
      ${icon("more")}
    </button>
    ${
      isOpen &&
      html`<div role="menu" aria-label=${label} onKeyDown=${onKeyDown}>
        ${items.map((item) => (item ? button(item) : html`<hr />`))}
      </div>`
    }
  </div>`;
}
