// The length of a post, as the server counts it. The composer must count while offline, so this follows the rules of
// `social/model/text` (link.rs and length.rs). tests/it/browser/length.rs compares the two.

const CHARS_MAX = 1000;
const BYTES_MAX = 5000;
/** @typedef {{ chars: number, bytes: number }} Limit */
/** @type {Limit} What every site allows. */
export const LOWEST_LIMIT = { chars: CHARS_MAX, bytes: BYTES_MAX };
/** @type {Limit} What a post may have that was written before the site lowered its limit. */
export const HIGHEST_LIMIT = { chars: 10_000, bytes: 102_400 };
const LINK_CHARS = 23;

const PATH = /^[/?#][^\p{White_Space}\p{Cc}<>"“”„«»…،؛؟।。、，；！？（）「」『』【】《》\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069`—\u200b]*/u;
const TRAILING = ".,;:!?'‘’：*~|›";
const ENCLOSING = "*_~'|";
const [OPENING, CLOSING] = ["([{", ")]}"];
const SCRIPT_CHANGE = /[A-Za-z](?=[^\0-\u036f\u1e00-\u1eff])|[0-9](?=[^\0-\u036f\u1e00-\u1eff][^.]*$)/u;

// Older browsers lack the segmenter. They count code points, which is never less.
const segmenter = Intl.Segmenter && new Intl.Segmenter();

/** @type {(text: string) => string} */
const trim = (text) => text.replace(/^\p{White_Space}+|\p{White_Space}+$/gu, "");

/** @type {(text: string, chars: string) => string} */
function trimEnd(text, chars) {
  let end = text.length;
  while (end > 0 && chars.includes(text[end - 1])) end--;
  return text.slice(0, end);
}

/** @type {(text: string) => string} The domain name with which a text starts. */
function domain(text) {
  let name = (/^[\p{Alphabetic}\p{N}][\p{Alphabetic}\p{N}\p{M}._-]*/u.exec(text)?.[0] ?? "").split("..")[0];
  const dot = Math.max(0, name.indexOf("."));
  const change = name.slice(dot).search(SCRIPT_CHANGE);
  name = trimEnd(change < 0 ? name : name.slice(0, dot + change + 1), ".-_");
  const last = name.lastIndexOf(".") + 1;
  if (last === 0 || name.startsWith("xn--", last) || /^[/:]/.test(text.slice(name.length))) return name;
  return trimEnd(name.slice(0, last) + name.slice(last).split(/[-_]/)[0], ".");
}

/** @type {(text: string) => string} The host and port with which a text starts. */
function authority(text) {
  const host = /^\[[\da-f.]*:[\da-f.:]*\]/i.exec(text)?.[0] ?? domain(text);
  return host && host + (/^:\d+/.exec(text.slice(host.length))?.[0] ?? "");
}

/** @type {(text: string, mark: string) => boolean} Whether the last of these marks in a text starts a word. */
function isOpen(text, mark) {
  const at = text.lastIndexOf(mark);
  return at >= 0 && !/[a-z\d]$/i.test(trimEnd(text.slice(0, at), mark)) && !/^\p{White_Space}/u.test(text.slice(at + 1));
}

/** @type {(path: string) => string} A path up to the first bracket that has no partner in it. */
function balanced(path) {
  /** @type {number[]} */
  const open = [];
  for (let at = 0; at < path.length; at++) {
    if (OPENING.includes(path[at])) open.push(at);
    if (!CLOSING.includes(path[at])) continue;
    if (path[open[open.length - 1]] !== OPENING[CLOSING.indexOf(path[at])]) return path.slice(0, open[0] ?? at);
    open.pop();
  }
  return path.slice(0, open[0]);
}

/** @type {(text: string, before: string) => string} The path with which a text starts. `before` precedes the link. */
function pathOf(text, before) {
  let path = PATH.exec(text)?.[0] ?? "";
  for (const mark of [...ENCLOSING].filter((one) => isOpen(before, one))) {
    let at = path.length - 1;
    while (at >= 0 && (path[at] !== mark || /[a-z\d]/i.test(path[at + 1] ?? ""))) at--;
    if (at >= 0) path = trimEnd(path.slice(0, at), mark);
  }
  return trimEnd(balanced(path), TRAILING);
}

/** @type {(name: string) => boolean} Whether a name has other letters, and is no local mention that words follow without a space. */
const isInternational = (name) => /\P{ASCII}/u.test(name) && !/^[\w-]+\.?[\p{sc=Han}\p{sc=Hira}\p{sc=Kana}\p{sc=Hang}\p{sc=Thai}\p{sc=Lao}\p{sc=Mymr}\p{sc=Khmr}]/u.test(name);

/** @type {(text: string) => string} A text without links, with every `@name@domain` shortened to `@name`. */
function withoutDomains(text) {
  let [short, from] = ["", 0];
  for (const { index, 1: name } of text.matchAll(/@(?=([\w.+~-]*[\w-]|[\p{Alpha}\p{M}\p{N}_.-]+)@)/gu)) {
    const start = index + 1 + name.length;
    const host = index < from || /[\w/]/.test(text[index - 1] ?? "") ? "" : authority(text.slice(start + 1));
    const isHandle = /^[\w.+~-]*[\w-]$/.test(name) || (isInternational(name) && /[.:]/.test(host) && text[start + 1 + host.length] !== "@");
    if (host && isHandle) [short, from] = [short + text.slice(from, start), start + 1 + host.length];
  }
  return short + text.slice(from);
}

/** @type {(text: string) => number} The length of a text in which links do not work, such as a content warning. */
export const graphemes = (text) => [...(segmenter?.segment(trim(text)) ?? trim(text))].length;

/**
 * The length of a post's text: its grapheme clusters, with 23 for each link and nothing for the domain of a mention.
 * @param {string} written
 * @returns {number}
 */
export function length(written) {
  const text = trim(written);
  let [counted, from] = ["", 0];
  for (const { index, 0: scheme } of text.matchAll(/https?:\/\//gi)) {
    const host = index < from || /[a-z\d]/i.test(text[index - 1] ?? "") ? "" : authority(text.slice(index + scheme.length));
    const end = index + scheme.length + host.length;
    // What looked like the host may be a user name.
    if (!host || /^(:[!-.0-?A-~]*)?@/.test(text.slice(end))) continue;
    const before = text.slice(from, index);
    counted += withoutDomains(before) + "x".repeat(LINK_CHARS);
    from = end + pathOf(text.slice(end), before).length;
  }
  return graphemes(counted + withoutDomains(text.slice(from)));
}

/**
 * How much of the limit a post uses: its length, or the limit plus the excess if it has too many bytes.
 * @param {string} text
 * @param {string} warning
 * @param {Limit} limit
 * @returns {number}
 */
export function postLength(text, warning, limit) {
  const excess = new TextEncoder().encode(text + warning).length - limit.bytes;
  if (excess > 0) return limit.chars + excess;
  // A warning without a text becomes the text.
  return trim(text) ? length(text) + graphemes(warning) : length(warning);
}
