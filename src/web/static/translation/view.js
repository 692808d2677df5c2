// The translation of a post, below its original.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { ownContent } from "../components/embeds.js";
import { requestOnce } from "../federation/remote.js";
import { locale, t } from "../lib/i18n.js";

/**
 * @typedef {object} Translated
 * @property {string} content
 * @property {string} spoiler_text
 * @property {object | null} poll
 * @property {{ id: string, description: string }[]} media_attachments
 * @property {string} detected_source_language
 * @property {string} language
 * @property {string} provider
 */

/** @type {(translated: Translated) => string} */
function creditOf({ detected_source_language: source, provider }) {
  if (source === "und") return t("Translated by {provider}.", { provider });
  return t("Translated by {provider}. Original language: {language}.", { provider, language: new Intl.DisplayNames(locale, { type: "language" }).of(source) });
}

/** @param {{ status: import("../lib/entities.js").Status, isForeign: boolean, Text: Function }} props `isForeign` if it states another language than the reader's. */
export default function Translation({ status, isForeign, Text }) {
  const [detects, setDetects] = useState(!isForeign);
  const [{ translated, error }, setResult] = useState({});
  useEffect(() => {
    let isWanted = true;
    setResult({});
    requestOnce(`/api/v1/statuses/${status.id}/translate`, { lang: locale, source: detects ? "auto" : undefined })
      .then((found) => ({ translated: found }), ({ message }) => ({ error: message }))
      .then((result) => isWanted && setResult(result));
    return () => void (isWanted = false);
  }, [detects]);

  const { emojis, mentions, account } = status;
  /** @type {Translated["media_attachments"]} */
  const described = translated?.media_attachments.filter((/** @type {{ description: string }} */ one) => one.description) ?? [];
  return html`<div class="translation">
    ${translated && html`<${Text} status=${{ ...translated, content: ownContent({ ...status, content: translated.content }), account, emojis, mentions, media_attachments: [] }} />`}
    ${
      described.length > 0 &&
      html`<details class="hint">
        <summary>${t("Descriptions of the media")}</summary>
        ${described.map(({ id, description }) => html`<p key=${id} dir="auto" lang=${translated.language}>${description}</p>`)}
      </details>`
    }
    <p class="hint" role="status">
      ${translated ? creditOf(translated) : (error ?? t("Loading…"))}
      ${!detects && (translated || error) && html` <button class="link" data-action="detect" onClick=${() => setDetects(true)}>${t("Detect the language")}</button>`}
    </p>
  </div>`;
}
