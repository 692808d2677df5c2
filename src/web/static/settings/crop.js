// Chooses the square of a picture that becomes the avatar.

import { html, useLayoutEffect, useRef, useState } from "../vendor/preact-htm.js";
import { t } from "../lib/i18n.js";

/** The most pixels on a side of the result. */
const SIDE_MAX = 800;
const ZOOM_MAX = 4;

/**
 * Decodes a picture for cropping.
 * @param {File} file
 * @returns {Promise<ImageBitmap | null>} Null for a GIF, which would lose its animation, and for what the browser cannot decode.
 */
export const decode = async (file) => (file.type === "image/gif" ? null : createImageBitmap(file).catch(() => null));

/** @type {(canvas: HTMLCanvasElement) => Promise<Blob>} The square that a cropper shows. */
export const cropped = (canvas) => new Promise((done) => canvas.toBlob((file) => done(/** @type {Blob} */ (file))));

/** @param {{ picture: ImageBitmap, onDone: (file: Blob) => void, onCancel: () => void }} props */
export function Crop({ picture, onDone, onCancel }) {
  // `x` and `y` are from 0 to 1, between the square's extreme positions.
  const [frame, setFrame] = useState({ zoom: 1, x: 0.5, y: 0.5 });
  const [canvas, pointer] = [useRef(), useRef()];
  const side = Math.min(picture.width, picture.height) / frame.zoom;
  const [spareX, spareY] = [picture.width - side, picture.height - side];
  useLayoutEffect(() => {
    const size = Math.min(SIDE_MAX, Math.ceil(side));
    Object.assign(canvas.current, { width: size, height: size });
    const context = Object.assign(canvas.current.getContext("2d"), { imageSmoothingQuality: "high" });
    context.drawImage(picture, frame.x * spareX, frame.y * spareY, side, side, 0, 0, size, size);
  }, [picture, frame]);
  /** @param {PointerEvent} event */
  const grab = ({ pointerId, clientX, clientY }) => {
    canvas.current.setPointerCapture(pointerId);
    pointer.current = { clientX, clientY, ...frame };
  };
  /** @param {PointerEvent} event */
  const drag = ({ pointerId, clientX, clientY }) => {
    if (!canvas.current.hasPointerCapture(pointerId)) return;
    /** @type {(from: number, distance: number, spare: number) => number} */
    const moved = (from, distance, spare) => (spare ? Math.max(0, Math.min(1, from - (distance * side) / canvas.current.offsetWidth / spare)) : from);
    const start = pointer.current;
    setFrame({ ...frame, x: moved(start.x, clientX - start.clientX, spareX), y: moved(start.y, clientY - start.clientY, spareY) });
  };
  /** @type {(name: string, label: string, min: number, max: number) => unknown} */
  const slider = (name, label, min, max) =>
    html`<label>
      ${label}
      <input type="range" dir="ltr" data-crop=${name} min=${min} max=${max} step="0.01" value=${frame[name]} onInput=${(/** @type {any} */ { target }) => setFrame({ ...frame, [name]: Number(target.value) })} />
    </label>`;
  return html`<div class="crop" role="group" aria-label=${t("Crop the avatar")}>
    <canvas ref=${canvas} role="img" aria-label=${t("Crop the avatar")} onPointerDown=${grab} onPointerMove=${drag}></canvas>
    <div>
      ${slider("zoom", t("Zoom"), 1, ZOOM_MAX)} ${slider("x", t("Horizontal position"), 0, 1)} ${slider("y", t("Vertical position"), 0, 1)}
      <div class="choices">
        <button type="button" class="quiet-button" onClick=${onCancel}>${t("Cancel")}</button>
        <button type="button" class="button" data-action="crop" onClick=${() => cropped(canvas.current).then(onDone)}>${t("Use this avatar")}</button>
      </div>
    </div>
  </div>`;
}
