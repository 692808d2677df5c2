// Parses the web UI's modules: their imports, their messages, and text that bypasses translation.

import { readFileSync, readdirSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const { parse } = createRequire(new URL("../../.ci/", import.meta.url))("acorn");

export const ROOT = fileURLToPath(new URL("../../src/web/static/", import.meta.url));

/** Evaluates a module that imports nothing. */
export const load = (name) => import(`data:text/javascript,${encodeURIComponent(readFileSync(ROOT + name, "utf8"))}`);

/** Every node of a syntax tree, with its parent. */
function* walk(node, parent) {
  yield [node, parent];
  for (const child of Object.values(node).flat()) if (child?.type) yield* walk(child, node);
}

const isTranslation = (node) => node?.type === "CallExpression" && ["t", "rich", "phrase"].includes(node.callee.name);

/** The text between the tags of an `html` template, and in the attributes that users read. */
function textOfMarkup({ quasis }) {
  const markup = quasis.map(({ value }) => value.cooked).join("\0").replace(/<(code|kbd)\b.*?<\/\1>/gs, "");
  const attributes = [...markup.matchAll(/\s(?:aria-label|label|title|alt|placeholder|empty|text|done|action)="([A-Z][^"]*)"/g)].map((found) => found[1]);
  return [...markup.split(/<[^>]*>/), ...attributes].filter((text) => /[A-Za-z][a-z]/.test(text));
}

/** What a node shows untranslated. Outside markup, a string counts if it starts like a sentence or a label. */
function bareText(node, parent) {
  if (node.type === "TemplateLiteral" && parent.tag?.name === "html") return textOfMarkup(node);
  if (isTranslation(parent) || (parent?.key === node && !parent.computed) || ["===", "!=="].includes(parent?.operator)) return [];
  const text = node.type === "TemplateLiteral" ? node.quasis.map(({ value }) => value.cooked).join("\0") : node.value;
  return typeof text === "string" && /^[\s·]*([A-Z][a-z]+([\s.,:!?…']|$)|@\0 [a-z])/.test(text) ? [text] : [];
}

/** Describes the module with this name and source. */
export function describe(name, source) {
  const nodes = [...walk(parse(source, { ecmaVersion: "latest", sourceType: "module" }))];
  const targets = (isWanted) => nodes.filter(([node]) => node.source?.value && isWanted(node.type)).map(([node]) => join(dirname(name), node.source.value));
  return {
    imports: targets((type) => type !== "ImportExpression"),
    onDemand: targets((type) => type === "ImportExpression"),
    messages: name === "lib/i18n.js" ? [] : nodes.filter(([node]) => isTranslation(node) && (name !== "status/phrases.js" || node.callee.name === "phrase")).map(([node]) => node.arguments[0].value),
    bare: nodes.flatMap(([node, parent]) => bareText(node, parent)).map((text) => text.trim()),
  };
}

/** The UI's own modules by name, without the catalogues. */
export const modules = new Map(
  readdirSync(ROOT, { recursive: true })
    .filter((name) => name.endsWith(".js") && !/^(vendor|locales)\//.test(name))
    .sort()
    .map((name) => [name, describe(name, readFileSync(ROOT + name, "utf8"))]),
);

/** The names of the modules of the first page load. */
export const firstLoad = new Set(["main.js"]);
for (const name of firstLoad) for (const next of modules.get(name).imports) if (modules.has(next)) firstLoad.add(next);
