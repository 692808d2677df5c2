// Whether the site federates, and what that means for an account or a post.

import { Signal } from "../signal.js";

/** Whether the site exchanges posts with other servers. */
export const federates = new Signal(false);

/** The domain in the site's handles, which need not be that of its address. */
export const ownDomain = new Signal("");

/** @type {(account: { acct: string }) => string} The server of a remote account. It is empty for a local one. */
export const serverOf = ({ acct }) => acct.split("@")[1] ?? "";

/** @type {(account: { acct: string }) => boolean} */
export const isRemote = (account) => serverOf(account) !== "";

/** @type {(text: string) => string} The other server that a handle or a URL names, if the site federates. */
export function serverIn(text) {
  const isUrl = /^https?:/i.test(text);
  const [, server = ""] = /^https?:\/\/([^\s/?#@]+)\S*$/i.exec(text) ?? /^@?[^\s@/:]+@([^\s@/]+\.[^\s@/]+)$/.exec(text) ?? [];
  return federates.value && ![location.host, !isUrl && ownDomain.value].includes(server.toLowerCase()) ? server.toLowerCase() : "";
}
