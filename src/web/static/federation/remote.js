// Requests for which the site contacts another server.

import { Refusal, account, get, query, sleep } from "../api.js";
import { serverIn } from "../lib/federation.js";
import { gateway } from "../lib/gateways.js";
import { t } from "../lib/i18n.js";
import { headersFor } from "../lib/writes.js";
import { me } from "../me.js";

/** The site gives the other server 25 seconds. */
const WAIT_MAX = 40_000;

/**
 * Sends a request that runs only once. The usual client would repeat it for as long as the other server is down.
 * @param {string} path
 * @param {object} [body] Makes it a POST.
 * @returns {Promise<any>}
 */
export async function requestOnce(path, body) {
  const method = body ? "POST" : "GET";
  const headers = { ...headersFor(method, path, account), ...(body && { "Content-Type": "application/json" }) };
  const options = { method, headers, body: JSON.stringify(body), signal: AbortSignal.timeout(WAIT_MAX) };
  const send = () =>
    fetch(gateway.value + path, { ...options, credentials: "include" }).catch(() => {
      throw new Error(t("This site did not respond. Check your connection and try again."));
    });
  let response = await send();
  // With `Retry-After`, it is this site that is unavailable, and not the other server.
  while (response.status === 503 && response.headers.has("Retry-After")) {
    await sleep(Number(response.headers.get("Retry-After")) * 1_000 || 1_000);
    response = await send();
  }
  const result = await response.json().catch(() => ({}));
  if (!response.ok) throw new Refusal(response.status, result.error ?? t("Something went wrong."));
  return result;
}

/** @type {(text: string) => Promise<{ accounts: any[], statuses: any[] }>} Fetches the account or the post that a handle or a URL names. */
export const resolve = (text) =>
  requestOnce(`/api/v2/search?${query({ q: text, resolve: true })}`).catch((error) => {
    throw error.status === 503 ? new Error(t("{server} could not be reached. Check the address, or try again later.", { server: serverIn(text) })) : error;
  });

/** @type {(name: string) => Promise<import("../lib/entities.js").Account>} The account with exactly this name or handle. Fails with 404 if there is none. */
export const findAccount = (name) =>
  get(`/api/v1/accounts/lookup?${query({ acct: name })}`).catch(async (error) => {
    const { accounts = [] } = error.status === 404 && me.value && serverIn(name) ? await resolve(name) : {};
    // The search also returns similar names.
    return accounts.find(({ acct }) => acct.toLowerCase() === name.toLowerCase()) ?? Promise.reject(error);
  });
