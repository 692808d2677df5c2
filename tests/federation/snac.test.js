// Gaggle federates with snac2. Deletes and followers-only posts are left out, because version 2.75 mishandles them.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { openSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { test } from "node:test";
import { confide, converse } from "./conversation.js";
import { Site } from "./site.js";
import { APP, User, until } from "./user.js";

/** Starts snac2 with one account, and logs in. */
async function startSnac(t, name) {
  execFileSync("snac", ["init", "snac"], { input: "127.0.2.2\n80\nsnac.test\n\n\n" });
  const settings = { ...JSON.parse(readFileSync("snac/server.json")), protocol: "http", num_threads: 8 };
  writeFileSync("snac/server.json", JSON.stringify(settings));
  const [, passwd] = /password is (\S+)/.exec(execFileSync("snac", ["adduser", "snac", name]));
  const server = spawn("snac", ["httpd", "snac"], { stdio: ["ignore", "ignore", openSync("snac.log", "a")] });
  t.after(() => server.kill("SIGKILL"));

  const user = new User("http://snac.test", name);
  const { client_id, client_secret } = await user.send("apps", APP);
  const login = { login: name, passwd, redir: APP.redirect_uris, cid: client_id };
  const response = await fetch(`${user.url}/oauth/x-snac-login`, { method: "POST", body: new URLSearchParams(login) });
  const grant = { client_id, client_secret, grant_type: "authorization_code", redirect_uri: APP.redirect_uris };
  user.token = (await user.send("/oauth/token", { ...grant, code: await response.text() })).access_token;
  return user;
}

test("snac2", async (t) => {
  const [site, sam] = await Promise.all([Site.start(t, "http://snac-friends.test"), startSnac(t, "sam")]);
  const ann = await site.register("ann");
  const account = await ann.follow(sam.handle);
  await sam.follow(ann.handle);
  await until(async () => (await ann.relationship(account.id)).followed_by, true);

  await t.test("a post of Gaggle is answered, liked, boosted and edited", () => converse(ann, sam));
  await t.test("a post of snac2 is answered, liked, boosted and edited", () => converse(sam, ann));

  await t.test("direct posts arrive on both sides", async () => {
    // snac2 calls every post that is not public private.
    assert.equal((await confide(ann, sam, "direct")).visibility, "private");
    assert.equal((await confide(sam, ann, "direct")).visibility, "direct");
  });

  await t.test("an account with its handle at another domain follows and is followed", async (t) => {
    const url = "http://social.split.test";
    const redirect = createServer((request, response) => response.writeHead(301, { location: url + request.url }).end()).listen(80, "127.0.6.2");
    t.after(() => redirect.close());
    const eve = await (await Site.start(t, url, ["a"], "split.test")).register("eve");
    await sam.follow("eve@split.test");
    const { id } = await eve.follow(sam.handle);
    await until(async () => (await eve.relationship(id)).followed_by, true);

    await eve.post("**bold** from the other domain", { content_type: "text/markdown" });
    assert.match((await sam.sees("bold from the other domain")).content, /<strong>bold<\/strong>/);
    await sam.post("@eve@split.test welcome");
    const greeting = await eve.sees("welcome");
    await until(() => eve.notified(greeting), ["mention"]);
  });

  await t.test("every post arrives once although the delivering host is killed", async () => {
    const texts = await site.postAcrossKill(ann);
    await until(async () => (await sam.texts("series")).sort(), texts);
    await sam.post("to the survivors");
    await ann.sees("to the survivors");
  });
});
