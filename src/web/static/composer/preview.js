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

/** @param {{ text: string }} props */
export default function Preview({ text }) {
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
  return html`<section class="text draft-preview" dir="auto" aria-label=${t("Preview")} onClick=${stay}>${content(shown.content, shown.emojis, { account: me.value })}</section>`;
}
