// Addresses across servers. It imports nothing, so that a test can run it without a browser.

/** @type {(name: string) => string} A local name as other servers get it, like `published_name` in the gateway. */
export const publishedName = (name) => name.replace("~", ".").replace(/^-/, "_.-").replace(/-$/, "-._");

/** @type {(server: string, uri: string) => string | null} Where a server opens an object. A domain, a handle or a URL names the server. */
export function interactionUrl(server, uri) {
  const [, domain] = /^(?:https?:\/\/|@?[^\s@/]+@|@)?([^\s@/?#\\]+\.[^\s@/?#\\]+)(?:\/\S*)?$/i.exec(server.trim()) ?? [];
  try {
    return domain ? new URL(`https://${domain}/authorize_interaction?uri=${encodeURIComponent(uri)}`).href : null;
  } catch {
    return null;
  }
}
