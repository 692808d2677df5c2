// The code that shows a post on another website.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { get, query } from "../api.js";
import { t } from "../lib/i18n.js";
import { notice } from "../posts.js";

/** @param {{ url: string }} props The post's address. */
export default function Embed({ url }) {
  const [{ code, error }, setResult] = useState({});
  /** @param {{ status?: number, message: string }} refusal */
  const fail = ({ status, message }) => setResult({ error: status === 401 || status === 404 ? t("Visitors cannot read this post, so it cannot be embedded.") : message });
  useEffect(() => void get(`/api/oembed?${query({ url })}`).then((found) => setResult({ code: found.html }), fail), []);
  if (!code) return html`<p class="hint" role="status">${error ?? t("Loading…")}</p>`;

  const copy = () => navigator.clipboard.writeText(code).then(() => notice.set(t("Code copied.")));
  /** @param {{ target: HTMLTextAreaElement }} event */
  const select = ({ target }) => target.select();
  return html`<div class="form">
    <label>${t("Paste this code into your website")} <textarea name="code" dir="ltr" rows="6" readonly value=${code} onFocus=${select}></textarea></label>
    <p class="hint">${t("It is a copy of the text, which does not change when the post is edited or deleted.")}</p>
    ${navigator.clipboard && html`<div class="choices"><button class="button" data-action="copy" onClick=${copy}>${t("Copy code")}</button></div>`}
  </div>`;
}
