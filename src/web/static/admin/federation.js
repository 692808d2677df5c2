// The Federation page: the deliveries to each server, and the rules for domains.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { post } from "../api.js";
import { Placeholders } from "../components/placeholders.js";
import { t } from "../lib/i18n.js";
import { repeatWhileVisible } from "../lib/refresh.js";
import { shortTime } from "../time.js";
import { Blocklists } from "./blocklists.js";
import { causeOf } from "./causes.js";
import { Allows, Blocks, editBlock } from "./domains.js";
import { Action, ServerLink, useLoaded } from "./parts.js";

const REREAD_EVERY = 10_000;
/** The gateway that delivers needs about this long to notice a retry and to store its result. */
const RETRY_TAKES = 3_000;
const SERVERS_AT_ONCE = 10;

/**
 * @typedef {object} Server
 * @property {string} origin
 * @property {number} queued
 * @property {string | null} last_success
 * @property {string | null} last_error
 * @property {string | null} last_error_at
 * @property {string | null} failing_since
 */

/** @type {(one: Server, other: Server) => number} Failing servers come first, and then long queues. */
const byUrgency = (one, other) => Number(!one.failing_since) - Number(!other.failing_since) || other.queued - one.queued || one.origin.localeCompare(other.origin);

/** @type {(server: Server, onBlock: () => void, onRetry: () => void) => unknown} */
const row = ({ origin, queued, last_success: success, last_error: error, last_error_at: errorAt, failing_since: failing }, onBlock, onRetry) =>
  html`<li key=${origin} data-server=${origin}>
    <h3 dir="ltr"><${ServerLink} domain=${new URL(origin).host} /></h3>
    ${failing && html`<p class="admin-failing">${t("Failing since {date}", { date: shortTime(failing) })}</p>`}
    <p class="hint">${t("Queued: {count}", { count: queued })} · ${success ? t("Last success: {date}", { date: shortTime(success) }) : t("Nothing delivered yet")}</p>
    ${
      error &&
      html`<details class="hint">
        <summary>${errorAt && t("Last error, {date}:", { date: shortTime(errorAt) })} ${causeOf(error)}</summary>
        <bdi lang="en">${error}</bdi>
      </details>`
    }
    <div class="admin-actions">
      ${
        (failing || queued > 0) &&
        html`<${Action} name="retry-server" send=${() => post("/api/gaggle/admin/federation/retry", { origin })} done=${t("Delivery is being retried.")} onDone=${onRetry}>${t("Retry")}<//>`
      }
      <button class="quiet-button" data-action="block-server" onClick=${() => editBlock({ domain: new URL(origin).hostname }, onBlock)}>${t("Block")}</button>
    </div>
  </li>`;

/** @param {{ servers: Server[], onBlock: () => void, onRetry: () => void }} props */
function Servers({ servers, onBlock, onRetry }) {
  const [text, setText] = useState("");
  const [count, setCount] = useState(SERVERS_AT_ONCE);
  const found = servers.filter(({ origin }) => origin.includes(text.trim().toLowerCase())).sort(byUrgency);
  if (servers.length === 0) return html`<p class="empty">${t("Nothing has been sent to other servers yet.")}</p>`;
  return html`${
      (text || servers.length > SERVERS_AT_ONCE) &&
      html`<div class="form"><label>${t("Domain")} <input type="search" dir="ltr" value=${text} onInput=${(/** @type {any} */ event) => setText(event.target.value)} /></label></div>`
    }
    <ul class="admin-list">${found.slice(0, count).map((server) => row(server, onBlock, onRetry))}</ul>
    ${found.length > count && html`<p class="empty"><button class="quiet-button" onClick=${() => setCount(2 * count)}>${t("Show more")}</button></p>`}`;
}

export default function Federation() {
  const [state, reload, error] = useLoaded("/api/gaggle/admin/federation");
  const [version, setVersion] = useState(0);
  useEffect(() => repeatWhileVisible(REREAD_EVERY, reload), []);
  if (!state) return error ? html`<p class="empty" role="alert">${error}</p>` : html`<${Placeholders} rows=${3} />`;
  const onChange = () => setVersion((/** @type {number} */ now) => now + 1);
  return html`<section class="settings" data-about="servers">
      <h2>${t("Deliveries")}</h2>
      <p>${state.ready ? t("Other servers know this site as {url}.", { url: state.url }) : t("Federation has not started yet. Check Cluster status if this lasts.")}</p>
      <${Servers} servers=${state.servers} onBlock=${onChange} onRetry=${() => setTimeout(reload, RETRY_TAKES)} />
    </section>
    <${Blocklists} version=${version} onChange=${onChange} />
    <${Blocks} version=${version} onChange=${onChange} />
    <${Allows} isEnforced=${state.allow_list} version=${version} onChange=${onChange} />`;
}
