// The format of a draft: the switch for Markdown, and the preview.

import { html, useState } from "../vendor/preact-htm.js";
import { icon } from "../icons.js";
import { t } from "../lib/i18n.js";
import { onDemand } from "../lib/on-demand.js";
import { me } from "../me.js";

export const PLAIN = "text/plain";
export const MARKDOWN = "text/markdown";

const Preview = onDemand(() => import("./preview.js"));

/** @type {() => string} The logged-in account's format for new posts. */
export const defaultFormat = () => me.value?.source?.status_content_type ?? PLAIN;

/** @type {(text: string, format: string) => string} The part of a text that can mention somebody. */
export const withoutCode = (text, format) => (format === MARKDOWN ? text.replace(/(`+)[^]*?\1/g, " ") : text);

/** @param {{ format: string, onChange: (format: string) => void }} props */
export function FormatSwitch({ format, onChange }) {
  const isOn = format === MARKDOWN;
  const label = t("Format with Markdown");
  const toggle = () => onChange(isOn ? PLAIN : MARKDOWN);
  return html`<button type="button" class="icon-button attach" data-action="markdown" aria-label=${label} title=${label} aria-pressed=${String(isOn)} onClick=${toggle}>
    ${icon("markdown")}
  </button>`;
}

/** @param {{ text: string }} props Names the most useful signs, and shows on request how a text in Markdown will look. */
export function MarkdownHint({ text }) {
  const [isOpen, setOpen] = useState(false);
  return html`<p class="audience-hint">
      ${t("Markdown: **bold**, *italic*, `code`, [text](address).")}${" "}
      <button type="button" class="link" data-action="preview" aria-expanded=${String(isOpen)} onClick=${() => setOpen(!isOpen)}>${t("Preview")}</button>
    </p>
    ${isOpen && text && html`<${Preview} text=${text} />`}`;
}
