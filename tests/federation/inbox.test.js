// The rules of the inbox, checked with wrong, reordered and repeated input from a peer of our own.

import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { Peer, cavage, newKeys, post, rfc9421 } from "./peer.js";
import { Site } from "./site.js";
import { eventually, plain, present, until } from "./user.js";

const SITE = "http://inbox.test";
const INBOX = new URL("/inbox", SITE);
const HOUR_MS = 3_600_000;

/** Sends an activity once, and returns the status. */
function attempt(signer, activity, { sign = cavage, url = INBOX, gateway } = {}) {
  const body = JSON.stringify(activity);
  return post(url, body, sign(signer, url, body), gateway);
}

/** Sends an activity, again after a 503 as other servers do, and checks that it is accepted. */
async function deliver(signer, activity, options) {
  const status = await present(async () => {
    const status = await attempt(signer, activity, options);
    return status === 503 ? undefined : status;
  });
  assert.equal(status, 202, JSON.stringify(activity).slice(0, 300));
}

const create = (author, note, options) => deliver(author, author.activity("Create", note), options);

/** Waits until a later post has arrived, so that what is missing will stay missing. */
async function settle({ ann, pat }) {
  const marker = `marker ${Date.now()}`;
  await create(pat, pat.note(marker));
  await ann.sees(marker);
}

const CHECKS = {
  async "a wrong or missing signature, digest or date is rejected"(world) {
    const { ann, pat } = world;
    const body = JSON.stringify(pat.activity("Create", pat.note("badly signed")));
    const signed = (options) => cavage(pat, INBOX, body, options);
    const without = (name) => Object.fromEntries(Object.entries(signed()).filter(([other]) => other !== name));
    const cases = {
      "no signature": without("signature"),
      "no digest": without("digest"),
      "no date": without("date"),
      "another key": cavage({ ...pat, keys: newKeys() }, INBOX, body),
      "an unknown key": cavage({ ...pat, keyId: `${pat.id}-unknown#main-key` }, INBOX, body),
      "another body": cavage(pat, INBOX, "{}"),
      "another body, RFC 9421": rfc9421(pat, INBOX, "{}"),
      "another site": { ...cavage(pat, new URL("http://other.test/inbox"), body), host: INBOX.host },
      "another path": cavage(pat, new URL("/other", SITE), body),
      "an unsigned digest": signed({ covered: "(request-target) host date" }),
      "an unsigned date": signed({ covered: "(request-target) host digest" }),
      "an old date": signed({ date: new Date(Date.now() - 13 * HOUR_MS) }),
      "a future date": signed({ date: new Date(Date.now() + 2 * HOUR_MS) }),
    };
    for (const [name, headers] of Object.entries(cases)) assert.equal(await post(INBOX, body, headers), 401, name);
    await settle(world);
    assert.deepEqual(await ann.texts("badly signed"), []);
  },

  async "hs2019 and RFC 9421 are accepted, with or without the query string"({ ann, pat }) {
    const hs2019 = (...request) => cavage(...request, { algorithm: "hs2019" });
    for (const sign of [hs2019, rfc9421]) {
      const url = new URL("?from=peer", INBOX);
      await create(pat, pat.note("well signed"), { sign, url });
      await create(pat, pat.note("well signed"), { sign: (actor, _, body) => sign(actor, INBOX, body), url });
    }
    await until(async () => (await ann.texts("well signed")).length, 4);
  },

  async "a key may have a URL of its own, and may be rotated"({ ann, peer }) {
    for (const [name, keyPath] of [
      ["hash", "#main-key"],
      ["slash", "/main-key"],
    ]) {
      const old = peer.actor(name, { keyPath });
      const mention = (text) => old.note(text, { tag: [{ type: "Mention", href: ann.uri }], cc: [ann.uri] });
      await create(old, mention("with the old key"));
      const [rotated, note] = [peer.actor(name, { keyPath, keys: newKeys() }), mention("with the new key")];
      await create(rotated, note);
      assert.equal((await present(() => ann.resolve("statuses", note.id))).account.acct, old.handle);
      await until(() => attempt(old, old.activity("Like", note.id)), 401);
    }
  },

  async "nobody writes, edits or deletes for another actor or another port"(world) {
    const { ann, pat, peer, neighbour } = world;
    const note = peer.publish(pat.note("owned by Pat"));
    await create(pat, note);
    for (const other of [peer.actor("sibling"), neighbour.actor("pat")]) {
      const forgeries = [
        other.activity("Create", pat.note("owned by a forger")),
        pat.activity("Create", pat.note("owned by a forger")),
        other.activity("Update", { ...note, content: "owned by a forger" }),
        other.activity("Update", { ...note, content: "owned by a forger", attributedTo: other.id }),
        other.activity("Update", { ...pat.document, name: "Forger" }),
        other.activity("Delete", note.id),
        other.activity("Delete", pat.id),
        pat.activity("Delete", note.id),
        pat.activity("Delete", pat.id),
      ];
      for (const activity of forgeries) assert.ok((await attempt(other, activity)) < 500, JSON.stringify(activity));
    }
    await create(pat, pat.note("owned by a forger", { id: `${neighbour.origin}/objects/1` }));
    await settle(world);
    assert.deepEqual(await ann.texts("owned by"), ["owned by Pat"]);
    assert.equal((await ann.sees("owned by")).account.display_name, "Pat");
  },

  async "a forwarded post is fetched from its origin"({ ann, pat, peer, neighbour }) {
    const note = peer.publish(pat.note("forwarded as written"));
    await deliver(neighbour.actor("relay"), pat.activity("Create", { ...note, content: "forwarded with changes" }));
    await until(() => ann.texts("forwarded"), ["forwarded as written"]);
    peer.documents.delete(note.id);
    await deliver(neighbour.actor("relay"), pat.activity("Delete", note.id));
    await until(() => ann.texts("forwarded"), []);
  },

  async "the Delete of an unknown actor is accepted without a fetch"({ peer }) {
    const gone = peer.actor("gone");
    assert.equal(await attempt(gone, gone.activity("Delete", gone.id)), 202);
    assert.deepEqual(
      peer.fetched.filter((url) => url.includes("gone")),
      [],
    );
  },

  async "a Delete or an Undo may overtake its object"(world) {
    const { ann, pat } = world;
    const [note, own] = [pat.note("overtaken"), await ann.post("liked and unliked")];
    await deliver(pat, pat.activity("Delete", { id: note.id, type: "Tombstone" }));
    await create(pat, note);
    const [like, boost] = [pat.activity("Like", own.uri), pat.activity("Announce", own.uri)];
    for (const activity of [pat.activity("Undo", like), pat.activity("Undo", boost.id), like, boost])
      await deliver(pat, activity);
    await settle(world);
    assert.deepEqual(await ann.texts("overtaken"), []);
    await ann.counts(own, [0, 0, 0]);
    await deliver(pat, pat.activity("Like", own.uri));
    await ann.counts(own, [0, 1, 0]);
  },

  async "a late Undo does not end the next like or follow"(world) {
    const { ann, peer } = world;
    const [own, una] = [await ann.post("liked twice"), peer.actor("una")];
    for (const [type, object] of Object.entries({ Like: own.uri, Follow: ann.uri })) {
      const [first, second] = [una.activity(type, object), una.activity(type, object)];
      for (const activity of [first, second, una.activity("Undo", first)]) await deliver(una, activity);
    }
    await settle(world);
    await ann.counts(own, [0, 1, 0]);
    await ann.post("for followers", { visibility: "private" });
    await present(() => peer.received.find((activity) => activity.object?.content?.includes("for followers")));
  },

  async "a collection that redirects to another server cannot forge posts"({ ann, peer, neighbour }) {
    const open = async (name, server) => {
      const outbox = `${peer.origin}/outboxes/${name}`;
      const [actor, id] = [peer.actor(name, { outbox }), `${server.origin}/moved/${name}`];
      server.publish({ id, type: "OrderedCollection", orderedItems: [actor.note("embedded")] });
      peer.documents.set(outbox, new URL(id));
      const account = await present(() => ann.resolve("accounts", `@${actor.handle}`));
      const statuses = () => ann.get(`accounts/${account.id}/statuses`);
      await statuses();
      await present(() => server.fetched.find((url) => url === id));
      return async () => (await statuses()).length;
    };
    const [forged, honest] = [await open("vic", neighbour), await open("wes", peer)];
    await until(honest, 1);
    assert.equal(await forged(), 0);
  },

  async "a boost may name a web page, and its Undo may be incomplete or come first"(world) {
    const { ann, pat, neighbour } = world;
    const boosted = async () => (await ann.home()).flatMap((status) => status.reblog?.uri ?? []);
    const [first, second] = ["first", "second"].map((text) => neighbour.publish(neighbour.actor("nat").note(text)));
    neighbour.documents.set(`${neighbour.origin}/@nat/1`, first);
    const boost = pat.activity("Announce", `${neighbour.origin}/@nat/1`);
    await deliver(pat, boost);
    await until(boosted, [first.id]);
    await deliver(pat, pat.activity("Undo", { ...boost, to: undefined }));
    await until(boosted, []);
    const late = pat.activity("Announce", second.id);
    for (const activity of [pat.activity("Undo", late), late]) await deliver(pat, activity);
    await settle(world);
    assert.deepEqual(await boosted(), []);
  },

  async "edits may share an activity id, and the newest wins"(world) {
    const { ann, pat } = world;
    const [note, start] = [pat.note("version 0"), Date.now() - HOUR_MS];
    const edit = (number) => {
      const edited = { ...note, content: `version ${number}`, updated: new Date(start + number * 1000) };
      return deliver(pat, pat.activity("Update", edited, { id: `${note.id}#update` }));
    };
    await create(pat, note);
    for (const number of [1, 3]) {
      await edit(number);
      await until(() => ann.texts("version"), [`version ${number}`]);
    }
    await edit(2);
    await create(pat, note);
    await settle(world);
    assert.deepEqual(await ann.texts("version"), ["version 3"]);
  },

  async "an activity at several gateways has one effect and one notification"(world) {
    const { ann, pat, site } = world;
    const own = await ann.post("popular");
    const reply = pat.note("repeated", { inReplyTo: own.uri, tag: [{ type: "Mention", href: ann.uri }] });
    for (const activity of [
      pat.activity("Create", reply),
      pat.activity("Like", own.uri),
      pat.activity("Announce", own.uri),
    ]) {
      await Promise.all(
        [...site.hosts, ...site.hosts].map((host) => deliver(pat, activity, { gateway: site.gateway(host) })),
      );
    }
    await settle(world);
    await ann.counts(own, [1, 1, 1]);
    assert.deepEqual(await ann.texts("repeated"), ["repeated"]);
    assert.deepEqual(await ann.notified(own), ["favourite", "reblog"]);
    assert.deepEqual(await ann.notified(await ann.sees("repeated")), ["mention"]);
  },

  async "a document beyond a limit is rejected without a fetch"(world) {
    const { ann, pat, peer } = world;
    const excesses = {
      size: { source: "x".repeat(600_000) },
      depth: { source: JSON.parse("[".repeat(100) + "]".repeat(100)) },
      recipients: { cc: Array.from({ length: 1000 }, (_, number) => `${peer.origin}/users/${number}`) },
    };
    const fetches = peer.fetched.length;
    for (const [name, more] of Object.entries(excesses)) {
      const status = await attempt(pat, pat.activity("Create", pat.note("excessive", more)));
      assert.ok([400, 413].includes(status), `${name}: ${status}`);
    }
    assert.equal(await post(INBOX, "not JSON", cavage(pat, INBOX, "not JSON")), 400);
    assert.equal(peer.fetched.length, fetches);
    await settle(world);
    assert.deepEqual(await ann.texts("excessive"), []);
  },

  async "scripts are removed from posts and profiles"({ ann, peer }) {
    const html = `<p onclick="alert(1)">kept<script>alert(2)</script><img src=x onerror="alert(3)">
      <a href="javascript:alert(4)">link</a><iframe src="data:text/html,alert(5)"></iframe><svg onload="alert(6)"/></p>`;
    const attachment = [{ type: "PropertyValue", name: "field", value: html }];
    const url = "javascript:alert(7)";
    const author = peer.actor("scripted", { summary: html, attachment, url, icon: { url } });
    const note = peer.publish(author.note(html, { url, attachment: [{ type: "Image", url }] }));
    const status = await present(() => ann.resolve("statuses", note.id));
    for (const shown of [status.content, status.account.note, status.account.fields[0].value])
      assert.match(shown, /kept/);
    assert.doesNotMatch(JSON.stringify(status), /alert|<script|<iframe|<svg|<img/);
  },

  async "an article of 100 kB stays whole"({ ann, pat }) {
    const content = Array.from(
      { length: 2500 },
      (_, number) => `<p>This is paragraph ${number}, größer als 前.</p>`,
    ).join("");
    assert.ok(Buffer.byteLength(content) > 100_000);
    const article = pat.note(content, { type: "Article", name: "A long read" });
    await create(pat, article);
    assert.ok((await ann.sees("A long read")).content.endsWith(content));
    await deliver(pat, pat.activity("Delete", article.id));
  },

  async "a delivery that the kill of its host interrupts is repeated under the same id"({ ann, pat, peer, site }) {
    await deliver(pat, pat.activity("Follow", ann.uri));
    await present(() => peer.received.find((one) => one.type === "Accept" && one.object.actor === pat.id));
    const accept = peer.respond;
    const held = new Promise((resolve) => (peer.respond = resolve));
    const posts = [await ann.post("interrupted"), await ann.post("queued behind it")];
    const closed = once(await held, "close");
    peer.respond = accept;
    await site.kill("a");
    await closed;
    const attempts = () => peer.received.filter((one) => posts.some(({ uri }) => uri === one.object.id));
    await until(
      () => attempts().map((one) => plain(one.object.content)),
      ["interrupted", "interrupted", "queued behind it"],
    );
    assert.equal(attempts()[0].id, attempts()[1].id);
  },

  async "a host that is cut off defers activities, and gives 503 for unknown documents"({ ann, pat, site }) {
    const own = await ann.post("known");
    const unknown = own.uri.replace(/.$/, (last) => (last === "1" ? "2" : "1"));
    const fetchStatus = async (url) => (await fetch(url, { headers: { accept: "application/activity+json" } })).status;
    const statuses = () =>
      Promise.all([
        fetchStatus(own.uri),
        fetchStatus(unknown),
        fetchStatus(`${SITE}/.well-known/webfinger?resource=acct:nobody@inbox.test`),
        attempt(pat, pat.activity("Like", unknown)),
      ]);
    await until(statuses, [200, 404, 404, 202]);
    await site.kill("b");
    await until(statuses, [200, 503, 503, 202]);
  },
};

test("the inbox", async (t) => {
  const [peer, neighbour] = [8001, 8002].map((port) => new Peer(t, `http://peer.test:${port}`));
  const site = await Site.start(t, SITE);
  const [ann, pat] = [await site.register("ann"), peer.actor("pat", { name: "Pat" })];
  const following = ann.follow(pat.handle);
  await deliver(pat, pat.activity("Accept", await present(() => peer.received[0])));
  await following;
  await eventually(() =>
    Promise.all(site.hosts.map((host) => create(pat, pat.note("hello"), { gateway: site.gateway(host) }))),
  );
  for (const [name, check] of Object.entries(CHECKS))
    await t.test(name, () => check({ site, ann, pat, peer, neighbour }));
});
