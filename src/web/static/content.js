// The text of posts and profiles. It comes as HTML; only what we know is taken over, and nothing is ever run.

import { h } from "./vendor/preact-htm.js";
import { isOwnOrigin } from "./lib/gateways.js";
import { withEmoji } from "./components/emoji.js";

const LINK_CHARS_MAX = 42;

/** The HTML of a status or a profile, as elements. `status` supplies the known mentions and hashtags. */
export function content(html, emojis, status = {}) {
  const { body } = new DOMParser().parseFromString(html, "text/html");
  return [...body.childNodes].map((node) => convert(node, emojis, status));
}

/** The same as plain text, in one line. */
export function plain(html) {
  return new DOMParser()
    .parseFromString(html.replace(/<\/?(p|li|ul|ol|pre|blockquote)\b|<br/g, " $&"), "text/html")
    .body.textContent.replace(/ +/g, " ")
    .trim();
}

/** The elements that are copied. None keeps an attribute but its language, so a remote post cannot use the UI's classes or actions. */
const ELEMENTS = /^(p|span|ul|ol|li|blockquote|pre|code|strong|b|em|i|u|s|del|ruby|rt|rp|sub|sup)$/;

/** @type {(element: Element) => Record<string, unknown>} The attributes that number a list. */
const numbering = (element) => Object.fromEntries(["start", "reversed", "value"].filter((name) => element.hasAttribute(name)).map((name) => [name, element[name]]));

function convert(node, emojis, status) {
  if (node.nodeType === Node.TEXT_NODE) return node.parentElement.closest("pre, code") ? node.data : withEmoji(unwrapped(node), emojis);
  if (node.nodeType !== Node.ELEMENT_NODE) return null;
  const { localName: name, classList: classes } = node;
  const children = () => [...node.childNodes].map((child) => convert(child, emojis, status));
  if (classes.contains("quote-inline") && status.quote?.state === "accepted") return null;
  if (name === "br") return h("br");
  if (name === "a") return link(node, children, status);
  // Mastodon shortens links with these classes. Elsewhere they could hide text from moderators.
  if (node.closest("a") && classes.contains("invisible")) return null;
  if (node.closest("a") && classes.contains("ellipsis")) return [children(), "…"];
  return ELEMENTS.test(name) ? h(name, { ...(node.lang && { lang: node.lang }), ...numbering(node) }, children()) : node.textContent;
}

/** Paragraphs keep their white space, but a newline in HTML is not a line break. */
const unwrapped = ({ data, previousSibling }) => data.replace(/\n\s*/g, (_, at) => (at === 0 && previousSibling?.localName === "br" ? "" : " "));

const isTag = ({ pathname }) => pathname.startsWith("/tags/");

/** Anybody can write `http://[`. And many browsers in use lack `URL.parse`. */
function address(text) {
  try {
    return new URL(text);
  } catch {
    return null;
  }
}

/** Links a mention or a hashtag to its view in the UI, if it has one. */
function topicLink(node, url, children, status) {
  const isTopic = node.matches(".mention, .hashtag");
  if (isTopic && isOwnOrigin(url.origin) && /^\/(@|tags\/)[^/]+$/.test(url.pathname)) {
    return h("a", { href: url.pathname, class: "mention", dir: isTag(url) ? "auto" : "ltr" }, children());
  }
  const [, tag] = /^#([\p{L}\p{M}\p{N}_]+)$/u.exec(node.textContent) ?? [];
  if (tag && (isTopic || status.tags?.some(({ name }) => name === tag.toLowerCase()))) {
    return h("a", { href: `/tags/${encodeURIComponent(tag)}`, class: "mention", dir: "auto" }, `#${tag}`);
  }
  // Some servers link an account's URI instead of its page.
  const handle = `${node.textContent.split("@")[1]}@${url.host}`.toLowerCase();
  const mention = status.mentions?.find((one) => one.url === url.href || one.acct.toLowerCase() === handle);
  // The whole handle shows, so that a remote account cannot pass for a local one.
  return mention && isTopic && h("a", { href: `/@${mention.acct}`, class: "mention", dir: "ltr" }, `@${mention.acct}`);
}

const siteOf = (url) => url?.host.replace(/^www\./, "");

function link(node, children, status) {
  const url = address(node.getAttribute("href"));
  if (url?.protocol === "mailto:") return h("a", { href: url.href, title: url.href }, children());
  if (!/^https?:$/.test(url?.protocol)) return node.textContent;
  const topic = topicLink(node, url, children, status);
  if (topic) return topic;
  // A link to a post of this service opens here.
  const attributes = { href: url.href, title: url.href, ...(!isOwnOrigin(url.origin) && { target: "_blank", rel: "nofollow noopener noreferrer" }) };
  const label = node.textContent.trim();
  if (siteOf(address(/^https?:\/\//i.test(label) ? label : `https://${label}`)) !== siteOf(url) || /\s|^[^/?#]*@/.test(label.replace("://", ""))) {
    // A remote post chooses its links' labels. One that looks like an address or a handle is followed by the real host.
    const namesHost = status.account && !status.account.acct.includes("@") && label.endsWith(` [${siteOf(url)}]`);
    return h("a", attributes, children(), !namesHost && /\S\.\S|@/.test(label) && h("bdi", null, ` (${url.host})`));
  }
  const text = [...label.replace(/^https?:\/\/(www\.)?/i, "")];
  const short = text.length > LINK_CHARS_MAX ? `${text.slice(0, LINK_CHARS_MAX - 1).join("")}…` : text.join("");
  // Among Hebrew or Arabic words, an address would be turned, and could show another host than it opens.
  return h("a", { ...attributes, dir: "ltr" }, short);
}
