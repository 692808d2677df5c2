// The part of Search that fetches an account or a post from another server.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { serverIn } from "../lib/federation.js";
import { t } from "../lib/i18n.js";
import { People } from "../people.js";
import { Post } from "../post.js";
import { keepPerson, keepPost } from "../posts.js";
import { resolve } from "./remote.js";

/**
 * It waits until the user asks, because a half-typed address names a server that nobody meant.
 * @param {{ text: string, requests: number, onRequest: () => void }} props `requests` counts how often the user has asked for this text.
 */
export function Lookup({ text, requests, onRequest }) {
  const [result, setResult] = useState(null);
  useEffect(() => {
    setResult(null);
    if (requests === 0) return;
    let isLate = false;
    const handle = text.replace(/^@/, "").toLowerCase();
    /** @type {(account: { acct: string }) => boolean} If the server has no such account, the search returns longer handles. */
    const isMeant = ({ acct }) => acct.toLowerCase() === handle || !acct.toLowerCase().includes(handle);
    resolve(text).then(
      ({ accounts, statuses }) => isLate || (accounts.forEach(keepPerson), setResult({ accounts: accounts.filter(isMeant), ids: statuses.map(keepPost) })),
      ({ message }) => isLate || setResult({ error: message }),
    );
    return () => void (isLate = true);
  }, [requests]);
  const server = serverIn(text);
  const { accounts = [], ids = [], error } = result ?? {};
  if (accounts.length + ids.length > 0) {
    return html`<section data-about="lookup">
      <h2 aria-live="polite">${t("From {server}", { server })}</h2>
      ${accounts.length > 0 && html`<${People} accounts=${accounts} label=${t("People")} />`}
      ${ids.map((/** @type {string} */ id) => html`<${Post} key=${id} id=${id} />`)}
    </section>`;
  }
  const isBusy = requests > 0 && !result;
  return html`<div class="empty lookup" data-about="lookup">
    <p role="status">
      ${isBusy && html`<span class="busy" aria-hidden="true"></span> ${t("Asking {server}…", { server })}`}
      ${result && !error && t("Nothing was found. The address may be wrong or private, or this site may not federate with {server}.", { server })}
    </p>
    ${error && html`<p role="alert">${error}</p>`}
    <button class="quiet-button" data-action="look-up" aria-disabled=${String(isBusy)} onClick=${isBusy ? undefined : onRequest}>${t("Look up on {server}", { server })}</button>
  </div>`;
}
