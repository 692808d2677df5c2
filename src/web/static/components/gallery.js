// The attachments of a post: a grid whose size is known before anything loads.

import { html, useLayoutEffect, useRef, useState } from "../vendor/preact-htm.js";
import { openDialog } from "../dialog.js";
import { icon } from "../icons.js";
import { t } from "../lib/i18n.js";
import { onDemand } from "../lib/on-demand.js";
import { useOpened } from "../lib/opened.js";
import { expandsWarnings, mediaDisplay } from "../lib/reading.js";
import { useSignal } from "../signal.js";

/** @typedef {import("../lib/entities.js").Attachment} Attachment */

const Viewer = onDemand(() => import("./viewer.js"));

/** The ratio of width to height of several pictures together, and the range for one. Anything beyond it is cropped. */
const [RATIO_GRID, RATIO_MIN, RATIO_MAX] = [3 / 2, 4 / 5, 3];
/** A remote post can have more pictures. The viewer shows them all. */
const TILES_MAX = 4;
const NOUNS = { image: t("Picture"), video: t("Video"), gifv: "GIF", audio: t("Audio"), unknown: t("Attachment") };

/** @type {(status: import("../lib/entities.js").Status) => string} What a summary says of a post that has no text. */
export const attachmentSummary = ({ media_attachments: [first] }) => (first ? `[${NOUNS[first.type]}]` : "");

/** @param {{ attachment: Attachment, more: number, onOpen: () => void }} props `more` counts the pictures that have no tile. */
function Picture({ attachment: { url, preview_url: preview, description, blurhash, meta }, more, onOpen }) {
  const [isLoaded, setLoaded] = useState(false);
  const { x = 0, y = 0 } = meta.focus ?? {};
  const isAnimated = preview !== url && /\.(gif|webp)$/.test(url ?? "");
  return html`<button class="tile" data-action="view" aria-haspopup="dialog" title=${description} onClick=${onOpen}>
    ${!isLoaded && blurhash && html`<${Blurhash} hash=${blurhash} />`}
    <img
      src=${preview}
      alt=${description ?? t("Picture without a description")}
      loading="lazy"
      style=${{ objectPosition: `${50 + 50 * x}% ${50 - 50 * y}%` }}
      onLoad=${() => setLoaded(true)}
    />
    <span class="labels" aria-hidden="true">${isAnimated && html`<b>GIF</b>`}${description && html`<b>ALT</b>`}${more > 0 && html`<b>+${more}</b>`}</span>
  </button>`;
}

/** @param {{ attachment: Attachment }} props */
function Player({ attachment: { type, url, preview_url: preview, description, meta } }) {
  const label = description ?? NOUNS[type];
  if (type === "audio") return html`<audio src=${url} controls preload="none" aria-label=${label} title=${description}></audio>`;
  // Without a preview, the browser shows the first frame.
  const start = meta.small ? { poster: preview, preload: "none" } : { preload: "metadata" };
  const isLoop = type === "gifv";
  return html`<video class="tile" src=${url} controls playsinline loop=${isLoop} muted=${isLoop} aria-label=${label} title=${description} ...${start}></video>`;
}

/** @param {{ attachment: Attachment }} props The alt text of a player, for readers who cannot hear or see it. */
function PlayerText({ attachment: { id, description } }) {
  const [isOpen, setOpen] = useOpened("alt", id);
  /** @param {{ target: HTMLDetailsElement }} event */
  const onToggle = ({ target }) => setOpen(target.open);
  return html`<details class="alt" open=${Boolean(isOpen)} onToggle=${onToggle}>
    <summary data-action="show-alt">ALT</summary>
    <p dir="auto">${description}</p>
  </details>`;
}

/**
 * The attachments of a post or of one of its versions. A remote post can mix pictures, players and other files.
 * @param {{ status: import("../lib/entities.js").Status }} props
 */
export function Gallery({ status: { media_attachments: all, sensitive, spoiler_text: warning } }) {
  // Behind a content warning, the reader has asked already, unless it has opened by itself.
  const hasAsked = !useSignal(expandsWarnings) && Boolean(warning);
  const isSensitive = useCover(sensitive && !hasAsked);
  /** @param {Attachment} one */
  const apart = (one) => (one.type === "unknown" ? html`<${FileLink} key=${one.id} attachment=${one} />` : html`<${Grid} key=${one.id} all=${[one]} isSensitive=${isSensitive} />`);
  return html`<${Grid} all=${all.filter(({ type }) => type === "image")} isSensitive=${isSensitive} />${all.filter(({ type }) => type !== "image").map(apart)}`;
}

/** @type {(isSensitive: boolean) => boolean} Whether the reader wants such attachments covered. */
function useCover(isSensitive) {
  const display = useSignal(mediaDisplay);
  return display === "hide_all" || (isSensitive && display !== "show_all");
}

/** @param {{ attachment: Attachment }} props A file that stays on its server. */
function FileLink({ attachment: { url, description } }) {
  const { host, pathname } = Object.assign(document.createElement("a"), { href: url });
  return html`<a class="embed file" href=${url} target="_blank" rel="nofollow noopener noreferrer">
    <span class="acct">${icon("link")} ${NOUNS.unknown} · ${host}</span>
    <b class="lines" dir="auto">${description || pathname.split("/").pop()}</b>
  </a>`;
}

/**
 * Pictures, or one player. Sensitive ones are not loaded until the reader asks for them.
 * @param {{ all: Attachment[], isSensitive: boolean }} props
 */
function Grid({ all, isSensitive }) {
  const [isRevealed = false, setRevealed] = useOpened("cover", all[0]?.id);
  if (all.length === 0) return null;
  const shown = all.slice(0, TILES_MAX);
  const isHidden = isSensitive && !isRevealed;
  const ratio = all.length > 1 ? RATIO_GRID : Math.min(RATIO_MAX, Math.max(RATIO_MIN, all[0].meta.original.aspect ?? RATIO_GRID));
  /** @type {(attachment: Attachment, at: number) => unknown} */
  const tile = (attachment, at) => {
    const { id, type, blurhash } = attachment;
    if (isHidden) return html`<span class="tile" key=${id}>${blurhash && html`<${Blurhash} hash=${blurhash} />`}</span>`;
    if (type !== "image") return html`<${Player} key=${id} attachment=${attachment} />`;
    const open = () => openDialog(t("Pictures"), () => html`<${Viewer} pictures=${all} first=${at} />`);
    return html`<${Picture} key=${id} attachment=${attachment} more=${at === TILES_MAX - 1 ? all.length - TILES_MAX : 0} onOpen=${open} />`;
  };
  const isAudio = all[0].type === "audio";
  return html`<div class="gallery ${isAudio ? "audio" : ""}" data-count=${shown.length} style=${isAudio ? {} : { aspectRatio: String(ratio) }}>
    ${shown.map(tile)}
    ${
      isSensitive &&
      html`<button key="reveal" class="reveal" data-action="reveal" aria-expanded=${String(isRevealed)} onClick=${() => setRevealed(!isRevealed)}>
        <span>${isRevealed ? t("Hide") : mediaDisplay.value === "hide_all" ? t("Show media") : t("Sensitive content. Show")}</span>
      </button>`
    }
  </div>
  ${!isHidden && all[0].type !== "image" && all[0].description && html`<${PlayerText} attachment=${all[0]} />`}`;
}

/**
 * The attachments of a quoted post, which is one link. Sensitive ones stay blurred.
 * @param {{ status: import("../lib/entities.js").Status }} props
 */
export function Thumbnails({ status: { media_attachments: attachments, sensitive: isMarked } }) {
  const sensitive = useCover(isMarked);
  const all = attachments.slice(0, TILES_MAX);
  /** @param {Attachment} attachment */
  const tile = ({ id, type, preview_url: preview, description, blurhash, meta }) =>
    html`<span class="tile" key=${id}>
      ${blurhash && html`<${Blurhash} hash=${blurhash} />`}
      ${!sensitive && preview && (type === "image" || meta.small) && html`<img src=${preview} alt=${description ?? NOUNS[type]} loading="lazy" />`}
      ${(sensitive || type !== "image") && html`<span class="labels"><b>${sensitive && isMarked ? t("Sensitive content") : NOUNS[type]}</b></span>`}
    </span>`;
  return all.length > 0 && html`<span class="gallery ${all[0].type}" data-count=${all.length}>${all.map(tile)}</span>`;
}

/** @param {{ hash: string }} props The decoder loads on demand. It has no messages, so it needs no catalogue. */
function Blurhash({ hash }) {
  const canvas = useRef();
  /** @param {ImageData} image */
  const draw = (image) => {
    if (!canvas.current) return;
    canvas.current.width = image.width;
    canvas.current.height = image.height;
    canvas.current.getContext("2d").putImageData(image, 0, 0);
  };
  useLayoutEffect(() => void import("./blurhash.js").then(({ decode }) => draw(decode(hash)), () => {}), [hash]);
  return html`<canvas ref=${canvas} aria-hidden="true"></canvas>`;
}
