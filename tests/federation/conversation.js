// What two users do on servers that both have the Mastodon API.

import assert from "node:assert/strict";
import { plain, present, until } from "./user.js";

/** `reader` gets a post of `author`, replies to it, likes it and boosts it. Then the author edits it. */
export async function converse(author, reader) {
  const words = `news from ${author.name}`;
  const post = await author.post(`${words} #birds`);
  const copy = await reader.sees(words);
  assert.deepEqual([copy.uri, copy.account.acct], [post.uri, author.handle]);
  assert.deepEqual(
    copy.tags.map((tag) => tag.name),
    ["birds"],
  );

  await reader.post(`@${author.handle} thanks, ${author.name}`, { in_reply_to_id: copy.id });
  const reply = await author.sees(`thanks, ${author.name}`);
  assert.equal(reply.in_reply_to_id, post.id);
  await until(() => author.notified(reply), ["mention"]);

  await reader.send(`statuses/${copy.id}/favourite`);
  await reader.send(`statuses/${copy.id}/reblog`);
  await author.counts(post, [1, 1, 1]);
  await until(() => author.notified(post), ["favourite", "reblog"]);

  await author.call("PUT", `statuses/${post.id}`, { status: `corrected ${words}` });
  await until(async () => {
    // snac2 returns the reader's boost in place of the post.
    const status = await reader.get(`statuses/${copy.id}`);
    return plain((status.reblog ?? status).content);
  }, `corrected ${words}`);
  return { post, copy };
}

/** `reader` gets a post with restricted visibility, which an anonymous client cannot fetch. */
export async function confide(author, reader, visibility) {
  const words = `${visibility} words of ${author.name}`;
  const post = await author.post(visibility === "direct" ? `@${reader.handle} ${words}` : words, { visibility });
  const copy = await present(async () => {
    const notified = (await reader.get("notifications")).map((one) => one.status);
    return [...(await reader.home()), ...notified].find((status) => status?.uri === post.uri);
  });
  assert.ok(plain(copy.content).endsWith(words));
  assert.equal((await fetch(post.uri, { headers: { accept: "application/activity+json" } })).status, 404);
  return copy;
}

/** The author deletes a post, and the reader's copy disappears. */
export async function retract(author, reader, { post, copy }) {
  await author.call("DELETE", `statuses/${post.id}`);
  await until(async () => (await reader.request("GET", `/api/v1/statuses/${copy.id}`)).status, 404);
}
