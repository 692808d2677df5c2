// Gaggle federates with a server that is built on Fedify. Fedify signs, verifies and parses everything on its side.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { MemoryKvStore, createFederation, generateCryptoKeyPair, parseNodeInfo } from "@fedify/fedify";
import * as vocab from "@fedify/vocab";
import { Site } from "./site.js";
import { eventually, plain, present, until } from "./user.js";

const { Accept, Activity, Announce, Create, Delete, Follow, Like, Mention, Note, Person, Undo, Update } = vocab;
const ORIGIN = "https://fedify.test";
const FAY = { identifier: "fay" };
const newId = () => new URL(`/objects/${randomUUID()}`, ORIGIN);

/** Starts a server with the account `fay`. `received` has the activities that Fedify has verified. */
async function startFedify(t) {
  const federation = createFederation({ kv: new MemoryKvStore(), allowPrivateAddress: true });
  const keys = await Promise.all(["RSASSA-PKCS1-v1_5", "Ed25519"].map((kind) => generateCryptoKeyPair(kind)));
  const person = async (context, identifier) => {
    const pairs = await context.getActorKeyPairs(identifier);
    return new Person({
      id: context.getActorUri(identifier),
      preferredUsername: identifier,
      name: "Fay",
      inbox: context.getInboxUri(identifier),
      followers: new URL("/followers", ORIGIN),
      endpoints: new vocab.Endpoints({ sharedInbox: context.getInboxUri() }),
      publicKey: pairs[0].cryptographicKey,
      assertionMethods: pairs.map((pair) => pair.multikey),
    });
  };
  federation.setActorDispatcher("/users/{identifier}", person).setKeyPairsDispatcher(() => keys);
  const received = [];
  federation.setInboxListeners("/users/{identifier}/inbox", "/inbox").on(Activity, (_, one) => void received.push(one));

  const tls = { cert: readFileSync("cert.pem"), key: readFileSync("key.pem") };
  const server = createServer(tls, async (request, response) => {
    const { method, headers, url } = request;
    // A host may be killed in the middle of a request.
    const body = method === "POST" ? await buffer(request).catch(() => "") : undefined;
    const result = await federation.fetch(new Request(ORIGIN + url, { method, headers, body }), {});
    response.writeHead(result.status, Object.fromEntries(result.headers)).end(await result.text());
  }).listen(443, "127.0.1.2");
  t.after(() => server.close().closeAllConnections());
  return { context: federation.createContext(new URL(ORIGIN)), received };
}

test("Fedify", async (t) => {
  const [site, { context, received }] = await Promise.all([
    Site.start(t, "https://fedify-friends.test"),
    startFedify(t),
  ]);
  const ann = await site.register("ann");
  const actor = context.getActorUri(FAY.identifier);
  const person = await present(() => context.lookupObject(`@${ann.handle}`));
  const account = await ann.resolve("accounts", "@fay@fedify.test");

  /** Sends an activity. Fedify has no queue here, so this retries in its place. */
  const send = async (Kind, object) => {
    const activity = new Kind({ id: newId(), actor, object, to: vocab.PUBLIC_COLLECTION });
    await eventually(() => context.sendActivity(FAY, person, activity));
    return activity;
  };
  const note = (content, more) =>
    new Note({ id: newId(), attribution: actor, to: vocab.PUBLIC_COLLECTION, content, ...more });
  const arrival = (Kind, uri) =>
    present(() => received.find((one) => one instanceof Kind && one.objectId.href === `${uri}`));

  await t.test("each side discovers the other", async () => {
    assert.deepEqual([person.id.href, person.preferredUsername], [ann.uri, "ann"]);
    assert.deepEqual([account.acct, account.display_name], ["fay@fedify.test", "Fay"]);
    const { links } = await ann.get("/.well-known/nodeinfo");
    const { software, protocols } = parseNodeInfo(await (await fetch(links[0].href)).json());
    assert.deepEqual([software.name, protocols], ["gaggle", ["activitypub"]]);
  });

  await t.test("each side follows the other", async () => {
    await arrival(Accept, (await send(Follow, person.id)).id);
    await ann.send(`accounts/${account.id}/follow`);
    await send(Accept, await arrival(Follow, actor));
    await until(async () => (await ann.relationship(account.id)).following, true);
  });

  await t.test("a post of Gaggle is answered, liked, boosted, edited and deleted", async () => {
    const post = await ann.post("hello @fay@fedify.test", { spoiler_text: "greeting" });
    const copy = await (await arrival(Create, post.uri)).getObject(context);
    assert.deepEqual([plain(copy.content), `${copy.summary}`], ["hello @fay", "greeting"]);
    assert.equal((await copy.getTags(context).next()).value.href.href, actor.href);
    assert.equal((await context.lookupObject(post.url)).id.href, post.uri);

    await send(Create, note("hello, Ann", { replyTarget: copy.id, tags: [new Mention({ href: person.id })] }));
    const reply = await ann.sees("hello, Ann");
    assert.equal(reply.in_reply_to_id, post.id);
    await until(() => ann.notified(reply), ["mention"]);
    const toggles = [await send(Like, copy.id), await send(Announce, copy.id)];
    await ann.counts(post, [1, 1, 1]);
    for (const toggle of toggles) await send(Undo, toggle);
    await ann.counts(post, [1, 0, 0]);

    await ann.call("PUT", `statuses/${post.id}`, { status: "good morning" });
    assert.equal(plain((await (await arrival(Update, post.uri)).getObject(context)).content), "good morning");
    await ann.call("DELETE", `statuses/${post.id}`);
    await arrival(Delete, post.uri);
  });

  await t.test("a post of Fedify is answered, liked, boosted, edited and deleted", async () => {
    const post = note("<p>first draft</p>");
    await send(Create, post);
    const copy = await ann.sees("first draft");
    const reply = await ann.post("I agree", { in_reply_to_id: copy.id });
    assert.equal((await (await arrival(Create, reply.uri)).getObject(context)).replyTargetId.href, post.id.href);
    for (const [path, Kind] of [
      ["favourite", Like],
      ["reblog", Announce],
    ]) {
      await ann.send(`statuses/${copy.id}/${path}`);
      const { id } = await arrival(Kind, post.id);
      await ann.send(`statuses/${copy.id}/un${path}`);
      await arrival(Undo, id);
    }
    const edit = { content: "<p>second draft</p>", updated: new Date().toISOString() };
    await send(Update, await Note.fromJsonLd({ ...(await post.toJsonLd()), ...edit }));
    await until(() => ann.texts("draft"), ["second draft"]);
    await send(Delete, new vocab.Tombstone({ id: post.id }));
    await until(() => ann.texts("draft"), []);
  });

  await t.test("private posts reach only their audience", async () => {
    const followers = await ann.post("for followers", { visibility: "private" });
    const direct = await ann.post("for nobody else", { visibility: "direct" });
    const copy = await (await arrival(Create, followers.uri)).getObject(context);
    assert.deepEqual([...copy.toIds, ...copy.ccIds].map(String), [person.followersId.href]);
    const signed = await context.getDocumentLoader(FAY);
    assert.equal((await signed(followers.uri)).document.id, followers.uri);
    await assert.rejects(context.documentLoader(followers.uri), /404/);
    await assert.rejects(signed(direct.uri), /404/);
    await arrival(Create, (await ann.post("after the secret")).uri);
    assert.ok(!received.some((one) => one.objectId?.href === direct.uri));

    await send(Create, note("for my followers", { to: new URL("/followers", ORIGIN) }));
    await send(Create, note("only for Ann", { to: person.id, tags: [new Mention({ href: person.id })] }));
    assert.equal((await ann.sees("for my followers")).visibility, "private");
    assert.equal((await ann.sees("only for Ann")).visibility, "direct");
  });

  await t.test("every post arrives once and in order although the delivering host is killed", async () => {
    const before = received.length;
    const texts = await site.postAcrossKill(ann);
    const text = async (create) => plain((await create.getObject(context)).content);
    // Fedify drops an activity whose id it knows, unless it is still handling the first attempt.
    const distinct = () => new Map(received.slice(before).map((one) => [one.id.href, one])).values();
    await until(() => Promise.all([...distinct()].map(text)), texts);
    await send(Create, note("to the survivors"));
    await ann.sees("to the survivors");
  });
});
