// Custom emoji in users' texts.

import { h } from "../vendor/preact-htm.js";

const reducedMotion = matchMedia("(prefers-reduced-motion: reduce)");

/**
 * Replaces each `:shortcode:` of these emoji with its picture. Everything else stays text.
 * @param {string} text
 * @param {import("../lib/entities.js").Emoji[]} [emojis] Those that the status or the account lists.
 * @returns {unknown}
 */
export function withEmoji(text, emojis = []) {
  if (emojis.length === 0) return text;
  const parts = [];
  let taken = 0;
  // The closing colon is not consumed, because it may open the next name if this one is unknown.
  for (const { index, 1: name } of text.matchAll(/:(\w+)(?=:)/g)) {
    const emoji = emojis.find(({ shortcode }) => shortcode === name);
    if (!emoji || index < taken) continue;
    const code = `:${name}:`;
    const src = reducedMotion.matches ? emoji.static_url : emoji.url;
    parts.push(text.slice(taken, index), h("img", { class: "emoji", src, alt: code, title: code, loading: "lazy" }));
    taken = index + code.length;
  }
  return [...parts, text.slice(taken)];
}
