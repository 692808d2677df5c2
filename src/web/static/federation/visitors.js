// What visitors from other servers need, and the pages to which other sites send this site's users.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { Placeholders } from "../components/placeholders.js";
import { share } from "../composer/open.js";
import { openDialog } from "../dialog.js";
import { federates, isRemote } from "../lib/federation.js";
import { t } from "../lib/i18n.js";
import { Login } from "../login.js";
import { me } from "../me.js";
import { go } from "../router.js";
import { useSignal } from "../signal.js";
import { site } from "../site/site.js";
import { Top } from "../top.js";
import { interactionUrl, publishedName } from "./addresses.js";
import { resolve } from "./remote.js";

/** The key under which the browser keeps a visitor's server. */
const KEPT = "own server";

/** @param {{ account: { acct: string } }} props */
export function FullHandle({ account }) {
  const { domain } = useSignal(site);
  return html`<bdi>@${domain && !isRemote(account) ? `${publishedName(account.acct)}@${domain}` : account.acct}</bdi>`;
}

/**
 * Sends a visitor to an account or a post on the visitor's own server.
 * @param {{ uri: string }} props
 */
export function OnOwnServer({ uri }) {
  const [error, setError] = useState("");
  /** @param {SubmitEvent & { target: HTMLFormElement }} event */
  const submit = (event) => {
    event.preventDefault();
    const server = String(new FormData(event.target).get("server"));
    const url = interactionUrl(server, uri);
    if (!url) return setError(t("Enter a domain such as example.org, or your full handle."));
    localStorage.setItem(KEPT, server);
    location.assign(url);
  };
  return html`<form class="form" data-about="own-server" onSubmit=${submit}>
    <label>
      ${t("Your account is on another server? Enter that server to continue there.")}
      <input name="server" dir="ltr" required placeholder="example.org" autocapitalize="none" spellcheck=${false} defaultValue=${localStorage.getItem(KEPT) ?? ""} />
    </label>
    ${error && html`<p role="alert">${error}</p>`}
    <button class="quiet-button" data-action="continue-there">${t("Continue on my server")}</button>
  </form>`;
}

/** @param {{ account: { uri: string } }} props */
export function VisitorFollow({ account }) {
  const [isFederating, user] = [useSignal(federates), useSignal(me)];
  const open = () => openDialog(t("Follow"), () => html`<${OnOwnServer} uri=${account.uri} /><${Login} />`);
  return isFederating && !user && html`<button class="button" data-action="follow-from-elsewhere" onClick=${open}>${t("Follow")}</button>`;
}

/**
 * `/authorize_interaction` opens this site's copy of an account or a post.
 * @param {{ query: URLSearchParams }} props
 */
export function Interaction({ query }) {
  const [error, setError] = useState("");
  const address = (query.get("uri") ?? query.get("acct") ?? "").replace(/^acct:/, "");
  useEffect(() => {
    let isLeft = false;
    resolve(address).then(
      ({ accounts, statuses }) => {
        // The search also returns the posts that only link to the address.
        const status = statuses.find(({ uri, url }) => [uri, url].includes(address));
        const found = status ? `/@${status.account.acct}/${status.id}` : accounts.length === 1 && `/@${accounts[0].acct}`;
        if (!isLeft) go(found || `/search?q=${encodeURIComponent(address)}`, { replace: true });
      },
      ({ message }) => setError(message),
    );
    return () => void (isLeft = true);
  }, [address]);
  return html`<${Top} title=${t("Search")} />${error ? html`<p class="empty" role="alert">${error}</p>` : html`<${Placeholders} />`}`;
}

/**
 * `/share` starts a post. Only the user can send it.
 * @param {{ query: URLSearchParams }} props
 * @returns {null}
 */
export function Share({ query }) {
  useEffect(() => {
    go("/", { replace: true });
    share(["title", "text", "url"].map((name) => query.get(name)?.trim()).filter(Boolean).join("\n\n"));
  }, []);
  return null;
}
