// The preview of a draft in Markdown. The server renders it, so it looks exactly as the post will.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { post } from "../api.js";
import { content } from "../content.js";
import { t } from "../lib/i18n.js";
import { me } from "../me.js";

/** How long typing must pause before the preview follows, in milliseconds. */
const PAUSE = 400;

/** @type {(event: Event) => void} A link in the preview must not lead away from the editor. */
const stay = (event) => event.preventDefault();

/** @param {{ text: string, isPlain?: boolean }} props A plain one has no frame and no label. */
export default function Preview({ text, isPlain }) {
  const [shown, setShown] = useState(null);
  useEffect(() => {
    const control = new AbortController();
    const load = async () => {
      const request = post("/api/gaggle/statuses/preview", { status: text, content_type: "text/markdown" }, {}, control.signal);
      const result = await request.catch((/** @type {Error} */ error) => ({ error: error.message }));
      if (!control.signal.aborted) setShown(result);
    };
    const timer = setTimeout(load, shown ? PAUSE : 0);
    return () => {
      clearTimeout(timer);
      control.abort();
    };
  }, [text]);
  if (!shown) return null;
  if (shown.error) return html`<p class="audience-hint widened" role="alert">${shown.error}</p>`;
  const rendered = content(shown.content, shown.emojis, { account: me.value });
  if (isPlain) return html`<div class="text" dir="auto">${rendered}</div>`;
  return html`<section class="draft-preview" aria-label=${t("Preview")} onClick=${stay}>
    <p class="hint" aria-hidden="true">${t("Preview")}</p>
    <div class="text" dir="auto">${rendered}</div>
  </section>`;
}
