// What makes a write safe to retry: its idempotency key, and its place in the order of the user's acts.

/** @returns {string} A UUIDv7. Its time lets the server forget it after a week. */
export function newKey() {
  const time = Date.now().toString(16).padStart(12, "0");
  const random = [...crypto.getRandomValues(new Uint8Array(19))].map((byte, at) => (at === 3 ? 8 + (byte % 4) : byte % 16).toString(16)).join("");
  return `${time}7${random}`.replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

/** @type {(method: string, path: string) => boolean} */
export const isWrite = (method, path) => method !== "GET" && path.startsWith("/api/");

/**
 * The headers of a request. Call it once for each act of the user, and send the result with every attempt.
 * @type {(method: string, path: string, account: string) => Record<string, string>}
 */
export const headersFor = (method, path, account) => ({
  "X-Account": account,
  "Accept-Language": document.documentElement.lang,
  ...(isWrite(method, path) && { "Idempotency-Key": newKey() }),
});

/** @type {(path: string) => string} What a write changes, such as `statuses/12` for both a like and an edit. */
const subjectOf = (path) =>
  path
    .replace(/^\/api\/\w+\/(admin\/)?|\?.*/g, "")
    .replace(/^follow_requests/, "accounts")
    .replace(/^profile\/.*/, "accounts/update_credentials")
    .split("/", 2)
    .join("/");

/** @type {Map<string, Promise<unknown>>} The last unfinished write of each subject. */
const latest = new Map();

/**
 * Runs a write, with all its attempts, after the earlier writes to the same subject. So a retry never undoes a later act.
 * @template Result
 * @param {string} path
 * @param {() => Promise<Result>} write
 * @returns {Promise<Result>}
 */
export function inOrder(path, write) {
  const subject = subjectOf(path);
  const result = latest.get(subject)?.then(write) ?? write();
  const forget = () => latest.get(subject) === ended && latest.delete(subject);
  /** @type {Promise<unknown>} */
  const ended = result.then(forget, forget);
  latest.set(subject, ended);
  return result;
}
