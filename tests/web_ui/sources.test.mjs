// Checks of the web UI that need no browser. `.ci/lint` runs them.

import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { ROOT, describe, firstLoad, load, modules } from "./sources.mjs";

/** Strings that look like labels and are none: names of keys, headers, roles, exports and languages. */
const NOT_MESSAGES = {
  "admin/accounts.js": ["Moderator", "Admin"],
  "api.js": ["Link"],
  "composer/attach.js": ["Files"],
  "keys.js": ["Enter", "Key"],
  "settings/shortcuts.js": ["Enter", "Ctrl Enter", "Esc"],
  "lib/i18n.js": ["English", "Deutsch"],
  "login.js": ["Gaggle"],
  "main.js": ["Gaggle", "Interaction", "Mesh", "Notifications", "Policy", "Profile", "Search", "Settings", "Share", "Tag", "Thread"],
  "settings/push.js": ["Notification"],
};

/** The service worker has no catalogue, and `needs.js` runs before one can load. */
const UNTRANSLATED = ["needs.js", "service.js"];

const placeholders = (text) => [...new Set(text.match(/\{\w+\}/g))].sort();

test("every import exists, and none is part of a cycle", () => {
  const done = new Set(["vendor/preact-htm.js"]);
  const visit = (name, path) => {
    assert(!path.includes(name), `an import cycle: ${[...path.slice(path.indexOf(name)), name].join(" -> ")}`);
    if (done.has(name)) return;
    assert(modules.has(name), `${path.at(-1)} imports ${name}`);
    for (const next of [...modules.get(name).imports, ...modules.get(name).onDemand]) visit(next, [...path, name]);
    done.add(name);
  };
  for (const name of modules.keys()) visit(name, []);
});

test("new modules are in folders, and the library and the components import no feature", () => {
  const exempt = readFileSync(new URL("../../.ci/lint-exempt.txt", import.meta.url), "utf8");
  const allowed = { lib: ["vendor", "lib"], components: ["vendor", "lib", "components"] };
  for (const [name, { imports }] of modules) {
    assert(name.includes("/") || exempt.includes(`static/${name}\n`), `${name} belongs in a folder`);
    for (const next of imports.filter((one) => one.includes("/"))) {
      assert(allowed[name.split("/")[0]]?.includes(next.split("/")[0]) ?? true, `${name} imports ${next}`);
    }
  }
});

test("all text passes through the message function", () => {
  const sample = describe("a.js", 'html`<p title="Hello">there ${t("Fine")}</p>`; notice.set(`Saved ${x}.`)');
  assert.deepEqual([sample.bare.length, sample.messages], [3, ["Fine"]]);
  const checked = [...modules].filter(([name]) => !UNTRANSLATED.includes(name));
  assert.deepEqual(checked.flatMap(([name, { bare }]) => bare.filter((text) => !NOT_MESSAGES[name]?.includes(text)).map((text) => `${name}: ${text}`)), []);
  for (const [name, { messages }] of modules) assert(messages.every(Boolean), `${name} has a message that is not a literal`);
});

for (const language of readdirSync(`${ROOT}locales`)) {
  test(`the catalogue "${language}" has exactly the UI's messages, with their placeholders and plural forms`, async () => {
    const parts = await Promise.all(["main", "views", "config", "status"].map(async (part) => (await load(`locales/${language}/${part}.js`)).default));
    const all = Object.assign({}, ...parts);
    const missing = [...modules].flatMap(([name, { messages }]) => messages.filter((one) => !(firstLoad.has(name) ? parts[0] : all)[one]).map((one) => `${name}: ${one}`));
    assert.deepEqual(missing, []);
    const used = new Set([...modules.values()].flatMap(({ messages }) => messages));
    assert.deepEqual(Object.keys(all).filter((one) => !used.has(one)), []);
    const rules = new Intl.PluralRules(language);
    for (const [message, text] of parts.flatMap(Object.entries)) {
      assert.deepEqual(placeholders(text.other ?? text), placeholders(message), message);
      if (typeof text === "string") continue;
      for (const count of [0, 1, 2, 3, 11, 100]) {
        const form = text[rules.select(count)];
        assert(form && placeholders(form).every((one) => message.includes(one)), `${message}, for ${count}`);
      }
    }
  });
}

test("a thread stands where its newest post would, unless that post is quiet", async () => {
  const { groupThreads } = await load("home/threads.js");
  const rows = (...items) => groupThreads(items).map(({ id, isJoined }) => id + (isJoined ? "-" : " ")).join("").trim();
  assert.equal(rows({ id: "5", parent: "2" }, { id: "4" }, { id: "3", parent: "1" }, { id: "2", parent: "1" }, { id: "1" }), "1-2-5-3 4");
  assert.equal(rows({ id: "3", parent: "1", isQuiet: true }, { id: "2" }, { id: "1" }), "2 1-3");
  assert.equal(rows({ id: "3", parent: "1", isQuiet: true }, { id: "2", parent: "hidden" }, { id: "1", isQuiet: true }), "1-3 2");
});

test("the page does not move to another program that has a gateway's port", async () => {
  const bodies = { "http://other": "Not found", "http://gateway": "OK" };
  const fetch = async (url) => new Response(bodies[new URL(url).origin] ?? assert.fail("it is down"));
  const moves = [];
  const page = {
    AbortSignal,
    Signal: class {
      set = (origin) => moves.push(origin);
    },
    window: { fetch },
    location: { origin: "http://down" },
    document: { getElementById: () => null },
    localStorage: { getItem: () => JSON.stringify(Object.keys(bodies)) },
  };
  const script = readFileSync(`${ROOT}lib/gateways.js`, "utf8").replace(/^import .*|^export /gm, "");
  await runInNewContext(`${script}; checkGateway()`, page);
  assert.deepEqual(moves, ["http://gateway"]);
});

test("a list of domains is sent in pieces of whole rows, each with the header", async () => {
  const { pieces, domainsIn } = await load("admin/domain-csv.js");
  const header = "#domain,#severity,#public_comment";
  const rows = Array.from({ length: 3_000 }, (_, index) => `spam${index}.example,suspend,"größer,\n""zwei"" Zeilen"`);
  const parts = pieces([header, ...rows].join("\r\n"));
  assert(parts.length > 1 && parts.every((part) => part.startsWith(`${header}\nspam`) && JSON.stringify(part).length < 50_000));
  assert.equal(parts.map((part) => part.slice(header.length + 1)).join(""), `${rows.join("\n")}\n`);
  assert.deepEqual(pieces("domain.example\n\nb.example"), ["domain.example\nb.example\n"]);
  assert.deepEqual(pieces("Ours\nDomain;Severity\na.example;noop"), ["Ours\nDomain;Severity\na.example;noop\n"]);
  assert.deepEqual(pieces('[\n{"domain": "a.example"},\n"b.example"]'), ['[{"domain":"a.example"},"b.example"]']);
  assert.deepEqual(domainsIn('#domain\n"A.example"\na.example,x\nb.example'), ["a.example", "b.example"]);
});

test("the server still says each phrase that the web UI translates", () => {
  const sources = ["engine/mesh", "engine/wire", "node", "ops"].flatMap((folder) =>
    readdirSync(`${ROOT}../../${folder}`, { recursive: true })
      .filter((name) => name.endsWith(".rs"))
      .map((name) => readFileSync(`${ROOT}../../${folder}/${name}`, "utf8")),
  );
  // The server fills these words in too.
  const blank = (text) => text.replace(/\{[\w:#]*\}|\b(primary|relay|director|ahead|behind)\b/g, "{}");
  const all = blank(sources.join());
  assert.deepEqual(modules.get("status/phrases.js").messages.filter((message) => !all.includes(blank(message))), []);
});

test("a visitor names a server by its domain, a handle or a URL", async () => {
  const { interactionUrl, publishedName } = await load("federation/addresses.js");
  for (const server of ["Pond.example ", "@kit@pond.example", "https://pond.example/@kit"]) {
    assert.equal(interactionUrl(server, "a&b"), "https://pond.example/authorize_interaction?uri=a%26b");
  }
  assert.deepEqual(["kit", "javascript:a.b", ""].map((server) => interactionUrl(server, "a")), [null, null, null]);
  assert.deepEqual(["kit-", "-", "kit~3f2a"].map(publishedName), ["kit-._", "_.-._", "kit.3f2a"]);
});
