// Adding attachments to a draft.

import { html } from "../vendor/preact-htm.js";
import { icon } from "../icons.js";
import { t } from "../lib/i18n.js";
import { transferOf } from "../lib/uploads.js";
import { me } from "../me.js";
import { notice } from "../posts.js";
import { site } from "../site/site.js";

/** @typedef {import("../lib/uploads.js").Item} Item */
/** @typedef {{ items: Item[], sensitive: boolean }} Media */

/** The attachments that every site allows. */
const ITEMS_MAX = 4;
/** Naming the types makes iPhones convert HEIC to JPEG. */
export const PICTURE_TYPES = "image/jpeg,image/png,image/gif,image/webp,image/avif";
const TYPES = `${PICTURE_TYPES},video/mp4,video/quicktime,video/webm,video/ogg,audio/*,.m4a,.ogg,.opus,.flac`;

/** @typedef {import("./draft.js").Field<Media>} Field */

/** @type {(field: Field) => Media} */
export const mediaIn = ({ value }) => value ?? { items: [], sensitive: Boolean(me.value?.source?.sensitive) };

/** @type {(status: { media_attachments: import("../lib/entities.js").Attachment[], sensitive: boolean }) => Media | null} The attachments of a post, for editing. */
export function mediaOfStatus({ media_attachments: all, sensitive }) {
  const items = all.map((attached) => ({ key: attached.id, type: attached.type, description: attached.description ?? "", attached }));
  return items.length > 0 ? { items, sensitive } : null;
}

/** @type {(field: Field, change: Partial<Media>) => void} */
export function update(field, change) {
  const media = { ...mediaIn(field), ...change };
  field.set(media.items.length > 0 ? media : null);
}

/** @type {(item: { type: string }) => boolean} */
export const isPlayable = ({ type }) => /^(video|gifv|audio)/.test(type);

/**
 * Adds files to a draft, and starts to upload them.
 * @param {Field} draft
 * @param {Iterable<File>} files
 */
function attach(draft, files) {
  for (const file of files) {
    const { items } = mediaIn(draft);
    const count = site.value.max_attachments ?? ITEMS_MAX;
    if (items.length >= count || (items.length > 0 && [file, ...items].some(isPlayable))) {
      notice.set(t("A post can have up to {count} pictures, or one video or audio file.", { count }));
      return;
    }
    const key = `file-${crypto.getRandomValues(new Uint32Array(4)).join("-")}`;
    transferOf(key, file);
    update(draft, { items: [...items, { key, type: file.type, description: "" }] });
  }
}

/**
 * The event handlers with which a form takes pasted and dropped files.
 * @param {Field} draft
 */
export function fileHandlers(draft) {
  /** @type {(event: Event, data: DataTransfer | null) => void} */
  const take = (event, data) => {
    if (!data?.files.length) return;
    event.preventDefault();
    attach(draft, data.files);
  };
  return {
    /** @type {(event: ClipboardEvent) => unknown} Spreadsheets put a picture beside the text, and the text is what is meant. */
    onPaste: (event) => event.clipboardData?.types.includes("text/plain") || take(event, event.clipboardData),
    /** @type {(event: DragEvent) => unknown} */
    onDragOver: (event) => event.dataTransfer?.types.includes("Files") && event.preventDefault(),
    /** @type {(event: DragEvent) => void} */
    onDrop: (event) => take(event, event.dataTransfer),
  };
}

/**
 * A button that opens the file picker.
 * @param {{ accept: string, multiple?: boolean, onFiles: (files: File[]) => void, children: unknown, [attribute: string]: unknown }} props
 */
export function FileButton({ accept, multiple, onFiles, children, ...attributes }) {
  /** @type {(event: { currentTarget: HTMLInputElement }) => void} */
  const onChange = ({ currentTarget: input }) => {
    if (input.files?.length) onFiles([...input.files]);
    input.value = "";
  };
  /** @type {(event: { currentTarget: { nextElementSibling: HTMLElement } }) => void} */
  const open = ({ currentTarget }) => currentTarget.nextElementSibling.click();
  return html`<button type="button" ...${attributes} onClick=${open}>${children}</button>
    <input type="file" hidden accept=${accept} multiple=${multiple} onChange=${onChange} />`;
}

/** @param {{ draft: Field }} props */
export const AttachButton = ({ draft }) =>
  html`<${FileButton}
    class="icon-button attach"
    data-action="attach"
    aria-label=${t("Add pictures, a video or audio")}
    title=${t("Add pictures, a video or audio")}
    accept=${TYPES}
    multiple
    onFiles=${(/** @type {File[]} */ files) => attach(draft, files)}
  >
    ${icon("picture")}
  <//>`;
