// The pictures of a post at full size.

import { html, useLayoutEffect, useRef, useState } from "../vendor/preact-htm.js";
import { icon } from "../icons.js";
import { t } from "../lib/i18n.js";

/** @typedef {import("../lib/entities.js").Attachment} Attachment */

/**
 * The pictures lie side by side in a strip that snaps, so swiping is the browser's own scrolling.
 * @param {{ pictures: Attachment[], first: number }} props
 */
export default function Viewer({ pictures, first }) {
  const strip = useRef();
  const [at, setAt] = useState(first);
  const position = () => Math.round(strip.current.scrollLeft / strip.current.clientWidth);
  /** @type {(to: number) => void} */
  const show = (to) => strip.current.scrollTo({ left: ((to + pictures.length) % pictures.length) * strip.current.clientWidth });
  useLayoutEffect(() => {
    show(first);
    /** @type {(event: KeyboardEvent) => void} */
    const onKeyDown = (event) => {
      const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
      if (!step || event.altKey || event.metaKey) return;
      event.preventDefault();
      show(position() + step);
    };
    addEventListener("keydown", onKeyDown);
    return () => removeEventListener("keydown", onKeyDown);
  }, []);
  const { url, description } = pictures[at];
  return html`<div class="viewer" dir="ltr">
    <div class="strip" ref=${strip} onScroll=${() => setAt(Math.max(0, Math.min(position(), pictures.length - 1)))}>
      ${pictures.map((one) => html`<img key=${one.id} src=${one.url} alt=${one.description ?? ""} />`)}
    </div>
    <p class="caption" dir="auto">${description}</p>
    <footer>
      ${
        pictures.length > 1 &&
        html`<button class="icon-button" data-action="previous" aria-label=${t("Previous picture")} onClick=${() => show(at - 1)}>${icon("back")}</button>
          <span role="status" dir="auto">${t("{number} of {total}", { number: at + 1, total: pictures.length })}</span>
          <button class="icon-button next" data-action="next" aria-label=${t("Next picture")} onClick=${() => show(at + 1)}>${icon("back")}</button>`
      }
      <a href=${url} target="_blank" rel="noopener">${t("Open original")}</a>
    </footer>
  </div>`;
}
