// Uploads. A chosen file is kept in IndexedDB for as long as a draft or the outbox names its key, and is sent again until a
// gateway has it. So it survives a failover and a reload, as text does.

import { Refusal, account, get, leaveDead, pause, remove, sleep } from "../api.js";
import { gateway } from "./gateways.js";
import { Signal } from "../signal.js";
import { t } from "./i18n.js";
import { headersFor, inOrder } from "./writes.js";

/** @typedef {import("./entities.js").Attachment} Attachment */

/**
 * An attachment of a draft.
 * @typedef {object} Item
 * @property {string} key Identifies its file in this browser.
 * @property {string} type The media type that the browser guessed.
 * @property {string} description
 * @property {Attachment} [attached] Set if the post that is being edited has it already.
 */

/** @typedef {{ file: Blob, upload?: Attachment, at?: number }} Kept */
/** @typedef {{ sent: number, error?: string, upload?: Attachment, file?: Blob }} Progress `sent` is from 0 to 1. */

/** The server forgets an unused upload after a day, so an older one is sent again. */
const UPLOAD_LIFETIME = 20 * 3_600_000;
/** How long a transfer may stall, and how long the server may take once it has the file. */
const STALL = 15_000;
const PROCESSING = 60_000;
const POLL = 1_000;
/** Statuses after which the request is repeated. 0 is a network error. */
const TEMPORARY = [0, 408, 429, 502, 503, 504];
/** The reason of the error after the gateway that was processing a video has died. */
const INTERRUPTED = "interrupted";
const STORE = "files";

/** @type {Promise<IDBDatabase> | undefined} */
let database;

/**
 * Runs one request on the kept files.
 * @param {(store: IDBObjectStore) => IDBRequest} action
 * @returns {Promise<any>} Undefined if the browser refuses, as in some private windows. Files then last until a reload.
 */
async function stored(action) {
  database ??= new Promise((resolve, reject) => {
    const request = indexedDB.open("uploads");
    request.onupgradeneeded = () => request.result.createObjectStore(STORE);
    request.onsuccess = () => resolve(request.result);
    request.onerror = reject;
  });
  try {
    const transaction = (await database).transaction(STORE, "readwrite");
    const request = action(transaction.objectStore(STORE));
    return await new Promise((resolve, reject) => {
      transaction.oncomplete = () => resolve(request.result);
      transaction.onabort = reject;
    });
  } catch {
    return undefined;
  }
}

/**
 * Sends a form once.
 * @param {string} method
 * @param {string} path
 * @param {FormData} form
 * @param {{ headers: Record<string, string>, onProgress?: (sent: number) => void, until?: AbortSignal }} options
 * @returns {Promise<XMLHttpRequest>}
 */
function attempt(method, path, form, { headers, onProgress, until }) {
  // Unlike fetch, XMLHttpRequest reports progress in every browser.
  const request = new XMLHttpRequest();
  const abort = () => request.abort();
  let timer = setTimeout(abort, STALL);
  request.upload.onprogress = ({ loaded, total }) => {
    clearTimeout(timer);
    timer = setTimeout(abort, loaded < total ? STALL : PROCESSING);
    onProgress?.(loaded / total);
  };
  until?.addEventListener("abort", abort);
  request.open(method, gateway.value + path);
  request.withCredentials = true;
  request.responseType = "json";
  for (const [name, value] of Object.entries(headers)) request.setRequestHeader(name, value);
  request.send(form);
  return new Promise((resolve) => {
    request.onloadend = () => {
      clearTimeout(timer);
      resolve(request);
    };
  });
}

/**
 * Sends a file until the server responds.
 * @param {string} method
 * @param {string} path
 * @param {[string, Blob]} part The parameter's name and the file.
 * @param {{ onProgress?: (sent: number) => void, until?: AbortSignal }} [options]
 * @returns {Promise<any>} The response. It rejects with a `Refusal`.
 */
export function sendFile(method, path, [name, file], options = {}) {
  const [form, headers] = [new FormData(), headersFor(method, path, account)];
  form.set(name, file, "upload");
  const send = async () => {
    for (let count = 0; !options.until?.aborted; count++) {
      // A file that cannot be read would look like a network error, and be retried for ever.
      await file
        .slice(0, 1)
        .arrayBuffer()
        .catch(() => Promise.reject(new Refusal(400, t("The file can no longer be read. Attach it again."))));
      const request = await attempt(method, path, form, { ...options, headers });
      const { status, response } = request;
      if (status >= 200 && status < 300 && response) return response;
      if (status >= 300 && !TEMPORARY.includes(status)) throw new Refusal(status, response?.error ?? t("The upload failed."));
      if (status === 0) await leaveDead();
      await sleep(Math.max(Number(request.getResponseHeader("Retry-After")) * 1_000 || 0, pause(count)));
    }
    throw new Refusal(400, t("The upload was cancelled."));
  };
  // New attachments replace nothing, so they are sent in parallel.
  return method === "POST" ? send() : inOrder(path, send);
}

/** @type {Map<string, { progress: Signal, done: Promise<Attachment>, control: AbortController }>} */
const transfers = new Map();

/**
 * @param {string} key
 * @param {Signal} progress
 * @param {AbortSignal} until
 * @returns {Promise<Attachment>}
 */
async function transfer(key, progress, until) {
  /** @type {(change: Partial<Progress>) => void} */
  const report = (change) => progress.set({ ...progress.value, ...change });
  /** @type {Kept} */
  const { file = progress.value.file, upload: known, at = 0 } = (await stored((store) => store.get(key))) ?? {};
  if (!file) throw new Refusal(400, t("This browser no longer has the file. Attach it again."));
  report({ file });
  let upload = Date.now() - at < UPLOAD_LIFETIME ? known : undefined;
  while (!upload?.url) {
    upload = await sendFile("POST", "/api/v2/media", ["file", file], { onProgress: (sent) => report({ sent }), until });
    for (let wait = 0; upload && !upload.url; wait = POLL) {
      await sleep(wait);
      upload = await get(`/api/v1/media/${upload.id}`).catch((error) => (error.reason === INTERRUPTED ? undefined : Promise.reject(error)));
    }
    await stored((store) => store.put({ file, upload, at: Date.now() }, key));
  }
  report({ sent: 1, upload });
  return upload;
}

/**
 * The upload of a kept file. It starts or continues if it has to.
 * @param {string} key
 * @param {Blob} [file] The file, if it is new.
 */
export function transferOf(key, file) {
  const known = transfers.get(key);
  if (known) return known;
  if (file) stored((store) => store.put({ file }, key));
  const [progress, control] = [new Signal({ sent: 0, file }), new AbortController()];
  const run = () => transfer(key, progress, control.signal);
  // Tabs share drafts and the outbox, and must agree on the upload's id.
  /** @type {Promise<Attachment>} */
  const done = (async () => await (navigator.locks?.request(`upload ${key}`, run) ?? run()))();
  done.catch((error) => {
    progress.set({ ...progress.value, error: error.message });
    // The user may log in again.
    if (error.status === 401 || error.status === 409) transfers.delete(key);
  });
  transfers.set(key, { progress, done, control });
  return { progress, done, control };
}

/**
 * Keeps the file of an attachment whose post was deleted for a redraft. The server keeps it only for a day.
 * @param {Item} item
 */
export async function keepCopy({ key, attached: upload }) {
  const response = await fetch(upload?.url ?? "", { credentials: "include" });
  const file = response.ok && (await response.blob());
  if (file) await stored((store) => store.put({ file, upload, at: Date.now() }, key));
}

/**
 * Cancels or deletes the upload of an item that was removed from its draft.
 * @param {Item} item
 */
export function cancel({ key }) {
  const known = transfers.get(key);
  known?.control.abort();
  known?.done.then(({ id }) => remove(`/api/v1/media/${id}`)).catch(() => {});
  sweep();
}

/** Drops the files that no draft and no outbox item names. */
export async function sweep() {
  /** @type {string[]} */
  const keys = (await stored((store) => store.getAllKeys())) ?? [];
  const named = Object.values(localStorage).join();
  for (const key of keys.filter((key) => !named.includes(key))) {
    transfers.delete(key);
    stored((store) => store.delete(key));
  }
}

/**
 * The parameters that attach these items to a post, once all are uploaded.
 * @param {{ items: Item[], sensitive: boolean } | null} [media]
 */
export async function mediaParams(media) {
  if (!media?.items.length) return {};
  /** @type {(item: Item) => Promise<{ id: string, description: string }>} */
  const describe = async ({ key, attached, description }) => {
    const upload = attached && !(await stored((store) => store.getKey(key))) ? attached : await transferOf(key).done;
    return { id: upload.id, description };
  };
  const attributes = await Promise.all(media.items.map(describe));
  return { media_ids: attributes.map(({ id }) => id), media_attributes: attributes, sensitive: media.sensitive };
}

sweep();
