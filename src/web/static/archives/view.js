// The sections of Settings for moving in and out. They load with that page.

import { html, useState } from "../vendor/preact-htm.js";
import { federates } from "../lib/federation.js";
import { gateway } from "../lib/gateways.js";
import { account, pause, query, sleep } from "../api.js";
import { t } from "../lib/i18n.js";
import { headersFor } from "../lib/writes.js";
import { forgetLists } from "../lists.js";
import { Save } from "../save.js";
import { Signal, useSignal } from "../signal.js";

/**
 * A line of the server's response.
 * @typedef {object} Report
 * @property {string} kind Empty while the file is being read.
 * @property {number} total
 * @property {number} imported
 * @property {number} existing
 * @property {number} skipped
 * @property {{ reason: string, count: number, examples: string[] }[]} notes
 * @property {string | null} waiting
 * @property {boolean} finished
 * @property {string | null} error
 */

/** @typedef {Partial<Report> & { owner?: string, sent?: number }} State `sent` is from 0 to 1. */

/** The current import. It outlives the view, so the user can read posts meanwhile. */
const current = new Signal(null);

const ATTEMPTS = 5;
/** How long a connection may be silent. The server reports twice a second. */
const STALL = 30_000;
const INTERRUPTED = t("The connection was lost. Import the file again to continue; nothing is imported twice.");

const LISTS = { follows: t("Follows"), lists: t("Lists"), blocks: t("Blocks"), mutes: t("Mutes"), bookmarks: t("Bookmarks"), domains: t("Blocked domains") };

const DOWNLOADS = [
  ["archive.zip", t("Download everything")],
  ["following_accounts.csv", t("Follows")],
  ["lists.csv", t("Lists")],
  ["blocked_accounts.csv", t("Blocks")],
  ["muted_accounts.csv", t("Mutes")],
  ["blocked_domains.csv", t("Blocked domains")],
  ["bookmarks.csv", t("Bookmarks")],
];

/**
 * Sends a file once. `fetch` reports no upload progress.
 * @param {string} path
 * @param {File} file
 * @param {string} owner
 * @param {Record<string, string>} headers
 * @returns {Promise<State | null>} The final state, or null if another attempt may succeed.
 */
function send(path, file, owner, headers) {
  const request = new XMLHttpRequest();
  let timer = 0;
  /** @param {State} state */
  const show = (state) => {
    clearTimeout(timer);
    timer = setTimeout(() => request.abort(), STALL);
    current.set({ ...state, owner });
  };
  /** @returns {State} The last complete line, or the body of an error. */
  const last = () => {
    try {
      const text = request.responseText;
      const end = request.status === 200 ? text.lastIndexOf("\n") : text.length;
      return JSON.parse(text.slice(text.lastIndexOf("\n", end - 1) + 1, end));
    } catch {
      return {};
    }
  };
  return new Promise((resolve) => {
    request.upload.onprogress = ({ loaded, total }) => show({ sent: loaded / total });
    request.onprogress = () => request.status === 200 && show(last());
    request.onloadend = () => {
      clearTimeout(timer);
      if (request.status === 200) resolve(last().finished ? last() : null);
      else if ([0, 408, 502, 503, 504].includes(request.status)) resolve(null);
      else resolve({ finished: true, error: last().error ?? t("The server rejected the file (status {status}).", { status: request.status }) });
    };
    request.open("POST", gateway.value + path);
    request.withCredentials = true;
    for (const [name, value] of Object.entries(headers)) request.setRequestHeader(name, value);
    request.setRequestHeader("Content-Type", "application/octet-stream");
    request.send(file);
    show({ sent: 0 });
  });
}

/** @param {SubmitEvent & { target: HTMLFormElement }} event */
async function start(event) {
  event.preventDefault();
  const { list, visibility, ...fields } = Object.fromEntries(new FormData(event.target));
  const file = /** @type {File} */ (fields.file);
  const [path, owner] = [`/api/gaggle/import?${query({ name: file.name, list, visibility })}`, account];
  const headers = headersFor("POST", path, owner);
  let result = await send(path, file, owner, headers);
  for (let attempt = 1; !result && attempt < ATTEMPTS; attempt++) {
    await sleep(pause(attempt + 2));
    result = await send(path, file, owner, headers);
  }
  forgetLists();
  current.set({ ...(result ?? { finished: true, error: INTERRUPTED }), owner });
}

/** @param {string} text */
const capitalized = (text) => text[0].toUpperCase() + text.slice(1);

/** @param {{ state: State }} props */
function Progress({ state: { sent, kind, total, imported = 0, existing = 0, skipped = 0, notes, waiting, finished, error } }) {
  const counts = kind && t("{kind}: {imported} of {total} imported, {existing} already here, {skipped} skipped.", { kind: capitalized(kind), imported, total, existing, skipped });
  const value = sent ?? (total ? (imported + existing + skipped) / total : 0);
  return html`
    ${!finished && html`<progress aria-label=${t("Import")} value=${value}></progress>`}
    <p role="status" aria-busy=${!finished}>
      ${counts || (!finished && (sent === undefined ? t("Reading the file…") : t("Uploading…")))} ${waiting && t("Waiting: {waiting}", { waiting })}
    </p>
    ${error && html`<p role="alert">${capitalized(error)}</p>`}
    ${notes?.map(
      ({ reason, count, examples }) => html`<details key=${reason}>
        <summary>${capitalized(reason)} (${count})</summary>
        ${examples.map((example) => html`<p class="hint">${example}</p>`)}
      </details>`,
    )}
  `;
}

export default function Archives() {
  const latest = useSignal(current);
  const isFederating = useSignal(federates);
  const state = latest?.owner === account ? latest : null;
  const [name, setName] = useState("");
  const isArchive = /\.(zip|gz|tgz)$/i.test(name);
  return html`<section class="settings" data-about="import">
      <h2>${t("Import")}</h2>
      <p>
        ${t("Bring your Mastodon or Twitter archive, or one of Mastodon's CSV lists. Posts keep their dates and notify nobody.")}
        ${!isFederating && ` ${t("An address in a list stands for the account with the same name here.")}`}
      </p>
      <form class="form" onSubmit=${start}>
        <label>
          ${t("File")}
          <input type="file" name="file" required accept=".zip,.gz,.tgz,.csv,.tsv,.txt" onChange=${(/** @type {{ target: HTMLInputElement }} */ { target }) => setName(target.value)} />
        </label>
        ${
          isArchive &&
          html`<label>
            ${t("Visibility of the posts")}
            <select name="visibility">
              <option value="">${t("As in the archive")}</option>
              <option value="public">${t("Up to public")}</option>
              <option value="unlisted">${t("At most unlisted")}</option>
              <option value="private">${t("At most followers")}</option>
              <option value="direct">${t("Only me")}</option>
            </select>
          </label>`
        }
        ${
          name &&
          !isArchive &&
          html`<label>
            ${t("The file lists")}
            <select name="list">
              <option value="">${t("Detect from its name")}</option>
              ${Object.entries(LISTS).map(([kind, label]) => html`<option value=${kind}>${label}</option>`)}
            </select>
          </label>`
        }
        <div class="choices"><button class="button" data-action="import" disabled=${state && !state.finished}>${t("Import")}</button></div>
      </form>
      ${state && html`<${Progress} state=${state} />`}
    </section>
    <section class="settings" data-about="archive">
      <h2>${t("Export")}</h2>
      <p>${t("The archive and the lists are in Mastodon's formats. Your private posts are included.")}</p>
      <p class="choices">
        ${DOWNLOADS.map(([file, label]) => html`<a class="quiet-button" href="${gateway.value}/api/gaggle/export/${file}" target="_self" download>${label}</a>`)}
        <${Save} />
      </p>
    </section>`;
}
