// The attachments of a draft: describing, ordering and removing them.

import { html, useEffect, useMemo, useState } from "../vendor/preact-htm.js";
import { icon } from "../icons.js";
import { t } from "../lib/i18n.js";
import { cancel, transferOf } from "../lib/uploads.js";
import { Signal, useSignal } from "../signal.js";
import { isPlayable, mediaIn, update } from "./attach.js";

/** @typedef {import("./attach.js").Field} Field */
/** @typedef {import("../lib/uploads.js").Item} Item */

const DESCRIPTION_MAX = 10_000;
/** The progress of an attachment that the post has already. */
const ATTACHED = new Signal({ sent: 1 });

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
export default function DraftAttachments({ draft }) {
  const { items, sensitive } = mediaIn(draft);
  // The picture stays large when its field loses the focus: shrinking would move the button that is being clicked.
  const [described, setDescribed] = useState("");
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
