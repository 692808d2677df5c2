// The attachments of a draft: choosing, describing, ordering and removing them.

import { html, useEffect, useMemo, useState } from "../vendor/preact-htm.js";
import { icon } from "../icons.js";
import { t } from "../lib/i18n.js";
import { cancel, transferOf } from "../lib/uploads.js";
import { me } from "../me.js";
import { notice } from "../posts.js";
import { Signal, useSignal } from "../signal.js";
import { site } from "../site/site.js";

/** @typedef {import("../lib/uploads.js").Item} Item */
/** @typedef {{ items: Item[], sensitive: boolean }} Media */

/** The attachments that every site allows. */
const ITEMS_MAX = 4;
const DESCRIPTION_MAX = 10_000;
/** Naming the types makes iPhones convert HEIC to JPEG. */
export const PICTURE_TYPES = "image/jpeg,image/png,image/gif,image/webp,image/avif";
const TYPES = `${PICTURE_TYPES},video/mp4,video/quicktime,video/webm,video/ogg,audio/*,.m4a,.ogg,.opus,.flac`;
/** The progress of an attachment that the post has already. */
const ATTACHED = new Signal({ sent: 1 });

/** @typedef {import("./draft.js").Field<Media>} Field */

/** @type {(field: Field) => Media} */
const mediaIn = ({ value }) => value ?? { items: [], sensitive: Boolean(me.value?.source?.sensitive) };

/** @type {(status: { media_attachments: import("../lib/entities.js").Attachment[], sensitive: boolean }) => Media | null} The attachments of a post, for editing. */
export function mediaOfStatus({ media_attachments: all, sensitive }) {
  const items = all.map((attached) => ({ key: attached.id, type: attached.type, description: attached.description ?? "", attached }));
  return items.length > 0 ? { items, sensitive } : null;
}

/** @type {(field: Field, change: Partial<Media>) => void} */
function update(field, change) {
  const media = { ...mediaIn(field), ...change };
  field.set(media.items.length > 0 ? media : null);
}

/** @type {(item: { type: string }) => boolean} */
const isPlayable = ({ type }) => /^(video|gifv|audio)/.test(type);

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

/** @param {{ item: Item, number: number, isLarge: boolean, onDescribe: () => void, onChange: (item: Item) => void, onRemove: () => void, onMove?: () => void }} props */
function Row({ item, number, isLarge, onDescribe, onChange, onRemove, onMove }) {
  /** @type {import("../lib/uploads.js").Progress} */
  const { sent, error, file, upload = item.attached } = useSignal(item.attached ? ATTACHED : transferOf(item.key).progress);
  const local = useMemo(() => file?.type.startsWith("image/") && URL.createObjectURL(file), [file]);
  useEffect(() => () => local && URL.revokeObjectURL(local), [local]);
  const preview = upload?.meta.small ? upload.preview_url : !error && local;
  return html`<li class=${isLarge && preview ? "described" : ""} data-upload=${error ? "failed" : upload ? "done" : "sending"}>
    <span class="thumbnail">${preview ? html`<img src=${preview} alt="" />` : icon(isPlayable(item) ? "play" : "picture")}</span>
    <div>
      ${
        error
          ? html`<p role="alert">${error}</p>`
          : html`<textarea
              rows="2"
              dir="auto"
              maxlength=${DESCRIPTION_MAX}
              placeholder=${t("Describe it (alt text)")}
              aria-label=${t("Alt text of attachment {number}", { number })}
              value=${item.description}
              onFocus=${onDescribe}
              onInput=${(/** @type {{ target: HTMLTextAreaElement }} */ { target }) => onChange({ ...item, description: target.value })}
            ></textarea>`
      }
      ${!error && !upload && html`<progress aria-label=${t("Uploading attachment {number}", { number })} ...${sent < 1 ? { value: sent } : {}} key=${sent < 1}></progress>`}
    </div>
    <span class="tools">
      <button type="button" class="icon-button" data-action="detach" aria-label=${t("Remove attachment {number}", { number })} onClick=${onRemove}>
        ${icon("close")}
      </button>
      ${
        onMove &&
        html`<button type="button" class="icon-button earlier" data-action="move-up" aria-label=${t("Move attachment {number} up", { number })} onClick=${onMove}>
          ${icon("back")}
        </button>`
      }
    </span>
  </li>`;
}

/** @param {{ draft: Field }} props */
export function DraftAttachments({ draft }) {
  const { items, sensitive } = mediaIn(draft);
  // The picture stays large when its field loses the focus: shrinking would move the button that is being clicked.
  const [described, setDescribed] = useState("");
  if (items.length === 0) return null;
  /** @type {(item: Item, at: number) => unknown} */
  const row = (item, at) =>
    html`<${Row}
      key=${item.key}
      item=${item}
      number=${at + 1}
      isLarge=${item.key === described}
      onDescribe=${() => setDescribed(item.key)}
      onChange=${(/** @type {Item} */ now) => update(draft, { items: items.with(at, now) })}
      onRemove=${() => (update(draft, { items: items.toSpliced(at, 1) }), cancel(item))}
      onMove=${at > 0 ? () => update(draft, { items: items.toSpliced(at - 1, 2, item, items[at - 1]) }) : undefined}
    />`;
  return html`<ul class="uploads" aria-label=${t("Attachments")}>
      ${items.map(row)}
    </ul>
    <label class="hint mark-sensitive">
      <input type="checkbox" data-action="sensitive" checked=${sensitive} onChange=${() => update(draft, { sensitive: !sensitive })} />
      ${t("Mark as sensitive")}
    </label>`;
}
