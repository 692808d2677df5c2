// Two Gaggle sites federate over HTTPS, without `allow_http`.

import assert from "node:assert/strict";
import { test } from "node:test";
import { confide, converse, retract } from "./conversation.js";
import { Site } from "./site.js";
import { until } from "./user.js";

test("a second Gaggle over HTTPS", async (t) => {
  const sites = await Promise.all([Site.start(t, "https://first.test"), Site.start(t, "https://second.test", ["a"])]);
  const [ann, bob, eve] = await Promise.all([
    sites[0].register("ann"),
    ...["bob", "eve"].map((name) => sites[1].register(name)),
  ]);
  await Promise.all([ann.follow(bob.handle), bob.follow(ann.handle)]);

  for (const [author, reader] of [
    [ann, bob],
    [bob, ann],
  ]) {
    await t.test(`a post of ${author.name} is answered, liked, boosted, edited and deleted`, async () => {
      await retract(author, reader, await converse(author, reader));
    });
  }

  await t.test("private posts reach only their audience", async () => {
    for (const visibility of ["private", "direct"]) {
      const [there, here] = await Promise.all([confide(ann, bob, visibility), confide(bob, ann, visibility)]);
      assert.deepEqual([there.visibility, here.visibility], [visibility, visibility]);
      assert.equal(await eve.resolve("statuses", there.uri), undefined);
    }
  });

  await t.test("every post arrives once and in order although the delivering host is killed", async () => {
    const texts = await sites[0].postAcrossKill(ann);
    await until(() => bob.texts("series"), texts);
    await bob.post("to the survivors");
    await ann.sees("to the survivors");
    await sites[0].boot("a");
    await ann.post("whole again");
    await bob.sees("whole again");
    assert.deepEqual(await bob.texts("series"), texts);
  });
});
