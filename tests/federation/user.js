// A user of a server with the Mastodon API.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

const PATIENCE_MS = 60_000;
export const APP = { client_name: "test", redirect_uris: "urn:ietf:wg:oauth:2.0:oob", scopes: "read write" };

/** Repeats a check until it does not throw, and returns its result. */
export async function eventually(check) {
  const deadline = Date.now() + PATIENCE_MS;
  for (;;) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
    await sleep(250);
  }
}

/** Waits until `read` returns what is expected. */
export const until = (read, expected) => eventually(async () => assert.deepEqual(await read(), expected));

/** Waits until `read` returns something, and returns that. */
export const present = (read) => eventually(async () => (await read()) ?? assert.fail(`nothing from ${read}`));

/** HTML without its tags. */
export const plain = (html) =>
  String(html)
    .replace(/<[^>]*>/g, "")
    .trim();

export class User {
  constructor(url, name, token) {
    Object.assign(this, { url, name, token, handle: `${name}@${new URL(url).host}` });
  }

  /** Like an app, it repeats a request under the same key if the connection breaks or the server is unavailable. */
  async request(method, path, body) {
    const headers = { "idempotency-key": randomUUID() };
    if (this.token) headers.authorization = `Bearer ${this.token}`;
    if (body) headers["content-type"] = "application/json";
    return eventually(async () => {
      const response = await fetch(this.url + path, { method, headers, body: JSON.stringify(body) });
      const text = await response.text();
      assert.notEqual(response.status, 503, `${method} ${path}: ${text}`);
      return { status: response.status, text };
    });
  }

  async call(method, path, body) {
    const { status, text } = await this.request(method, path.startsWith("/") ? path : `/api/v1/${path}`, body);
    assert.equal(status, 200, `${method} ${path}: ${text}`);
    return JSON.parse(text);
  }

  get(path) {
    return this.call("GET", path);
  }

  send(path, body = {}) {
    return this.call("POST", path, body);
  }

  post(status, more = {}) {
    return this.send("statuses", { status, visibility: "public", ...more });
  }

  /** The first of the `accounts` or `statuses` that a search finds for a handle or a URL. */
  async resolve(kind, query) {
    return (await this.get(`/api/v2/search?resolve=true&q=${encodeURIComponent(query)}`))[kind][0];
  }

  async relationship(id) {
    return (await this.get(`accounts/relationships?id[]=${id}`))[0];
  }

  /** Follows a remote account, waits for its acceptance, and returns the account. */
  async follow(handle) {
    const account = await present(() => this.resolve("accounts", `@${handle}`));
    await this.send(`accounts/${account.id}/follow`);
    await until(async () => (await this.relationship(account.id)).following, true);
    return account;
  }

  home() {
    return this.get("timelines/home?limit=40");
  }

  /** The statuses in the home timeline whose text has these words, without boosts. */
  async having(words) {
    return (await this.home()).filter((status) => !status.reblog && plain(status.content).includes(words));
  }

  /** The texts of `having`, the oldest first. */
  async texts(words) {
    return (await this.having(words)).map((status) => plain(status.content)).reverse();
  }

  /** Waits for a status in the home timeline. */
  sees(words) {
    return present(async () => (await this.having(words))[0]);
  }

  /** The types of the notifications about a status, in alphabetical order. */
  async notified(status) {
    const all = await this.get("notifications?limit=80");
    return all
      .filter((one) => one.status?.id === status.id)
      .map((one) => one.type)
      .sort();
  }

  /** Waits until a status has these numbers of replies, likes and boosts. */
  counts(status, expected) {
    return until(async () => {
      const now = await this.get(`statuses/${status.id}`);
      return [now.replies_count, now.favourites_count, now.reblogs_count];
    }, expected);
  }
}
