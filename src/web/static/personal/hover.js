// Shows an account's card while the mouse rests on a link to its profile.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { onDemand } from "../lib/on-demand.js";
import { place } from "../router.js";

const Card = onDemand(() => import("./hover-card.js"));

/** How long the mouse must rest to open a card, and how long it may be on its way from the link to the card. */
const DELAY = 500;

export function HoverCards() {
  const [link, setLink] = useState(null);
  useEffect(() => {
    /** @type {HTMLAnchorElement | null} */
    let wanted = null;
    let timer = 0;
    /** @type {(event: any) => void} */
    const onMove = ({ target, pointerType }) => {
      if (pointerType !== "mouse") return;
      if (target.closest?.(".hover-card")) return void (clearTimeout(timer), (timer = 0));
      const over = target.closest?.("main article:not(.person) a[href]");
      const now = /^\/@[^/]+$/.test(over?.getAttribute("href")) ? over : null;
      if (now === wanted && timer) return;
      wanted = now;
      clearTimeout(timer);
      timer = setTimeout(setLink, DELAY, now);
    };
    const close = () => (clearTimeout(timer), setLink(null));
    addEventListener("pointermove", onMove, { passive: true });
    addEventListener("pointerdown", (/** @type {any} */ { target }) => target.closest?.(".hover-card") || close());
    addEventListener("keydown", close);
    addEventListener("scroll", close, { capture: true, passive: true });
    place.watch(close);
  }, []);
  return link && html`<${Card} key=${link.href} link=${link} />`;
}
