// What the admin views share: loading, lists, actions and their styles.

import { html, useEffect, useRef, useState } from "../vendor/preact-htm.js";
import { getPage } from "../api.js";
import { Placeholders } from "../components/placeholders.js";
import { t } from "../lib/i18n.js";
import { notice } from "../posts.js";
import { focusTitle } from "../site/site.js";

const styles = Object.assign(document.createElement("link"), { rel: "stylesheet", href: new URL("admin.css", import.meta.url).href });
document.head.append(styles);

/**
 * Reads a resource. For a list, the last member reads one more page, if there is one.
 * @param {string} path
 * @returns {[any, () => Promise<void>, string, (() => Promise<void>) | null]} The value once it is there, what reads it again, and the error.
 */
export function useLoaded(path) {
  const [state, setState] = useState({});
  const reads = useRef({ latest: 0, pages: 1 }).current;
  const reload = async () => {
    const read = ++reads.latest;
    try {
      let { answer, next } = await getPage(path);
      for (let count = 1; next && count < reads.pages; count++) {
        const page = await getPage(next);
        [answer, next] = [[...answer, ...page.answer], page.next];
      }
      if (read === reads.latest) setState({ path, value: answer, next });
    } catch (refusal) {
      if (read === reads.latest) setState({ path, error: /** @type {Error} */ (refusal).message });
    }
  };
  useEffect(() => {
    reads.pages = 1;
    reload();
  }, [path]);
  const { value, next, error = "" } = state.path === path ? state : /** @type {any} */ ({});
  return [value, reload, error, next ? () => (reads.pages++, reload()) : null];
}

/**
 * Waits for a request, and reports its outcome.
 * @param {Promise<any>} request
 * @param {string | ((result: any) => string)} done
 * @returns {Promise<boolean>} Whether it succeeded.
 */
export const attempt = (request, done) =>
  request.then(
    (result) => (notice.set(typeof done === "string" ? done : done(result)), true),
    (refusal) => (notice.set(refusal.message), false),
  );

/**
 * A button that sends one request at a time. If its row disappears afterwards, the title takes the focus.
 * @param {{ name: string, send: () => Promise<unknown>, done: string | ((result: any) => string), onDone: () => unknown, children: unknown, [attribute: string]: unknown }} props
 */
export function Action({ name, send, done, onDone, children, ...attributes }) {
  const isBusy = useRef(false);
  const onClick = async () => {
    if (isBusy.current) return;
    isBusy.current = true;
    // A rejection may mean that somebody else has decided, so the list is read again in any case.
    await attempt(send(), done);
    await onDone();
    isBusy.current = false;
    setTimeout(() => document.activeElement === document.body && focusTitle());
  };
  return html`<button type="button" class="quiet-button" ...${attributes} data-action=${name} onClick=${onClick}>${children}</button>`;
}

/**
 * A list with pages. `render` gets an item, and what reads the list again.
 * @param {{ path: string, empty: string, render: (item: any, reload: () => Promise<void>) => unknown }} props
 */
export function Listing({ path, empty, render }) {
  const [items, reload, error, more] = useLoaded(path);
  if (error) return html`<p class="empty" role="alert">${error}</p>`;
  if (!items) return html`<${Placeholders} rows=${3} />`;
  if (items.length === 0) return html`<p class="empty">${empty}</p>`;
  return html`<ul class="admin-list">
      ${items.map((/** @type {{ id: string }} */ item) => html`<li key=${item.id}>${render(item, reload)}</li>`)}
    </ul>
    ${more && html`<p class="empty"><button class="quiet-button" onClick=${more}>${t("Show more")}</button></p>`}`;
}

/** @param {{ name: string }} props */
export const Handle = ({ name }) => html`<a dir="ltr" href="/admin/accounts?q=${encodeURIComponent(name)}">@${name}</a>`;

/** @param {{ domain: string }} props */
export const ServerLink = ({ domain }) => html`<a dir="ltr" href="/admin/accounts?server=${encodeURIComponent(domain)}">${domain}</a>`;
