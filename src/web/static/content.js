// The text of posts and profiles. It comes as HTML; only what we know is taken over, and nothing is ever run.

import { h } from "./vendor/preact-htm.js";
import { isOwnOrigin } from "./lib/gateways.js";
import { withEmoji } from "./components/emoji.js";

const LINK_CHARS_MAX = 42;

/** The HTML of a status or a profile, as elements. */
export function content(html, emojis) {
  const { body } = new DOMParser().parseFromString(html, "text/html");
  return [...body.childNodes].map((node) => convert(node, emojis));
}

/** The same as plain text, in one line. */
export function plain(html) {
  return new DOMParser()
    .parseFromString(html.replaceAll("</p>", " </p>").replaceAll("<br", " <br"), "text/html")
    .body.textContent.trim();
}

function convert(node, emojis) {
  if (node.nodeType === Node.TEXT_NODE) return withEmoji(node.data, emojis);
  const children = () => [...node.childNodes].map((child) => convert(child, emojis));
  switch (node.localName) {
    case "p":
      return h("p", null, children());
    case "br":
      return h("br");
    case "a":
      return link(node, children);
    case "span":
      return h("span", null, children());
    default:
      return node.textContent;
  }
}

const isTag = ({ pathname }) => pathname.startsWith("/tags/");

/** Anybody can write `http://[`. And many browsers in use lack `URL.parse`. */
function address(text) {
  try {
    return new URL(text);
  } catch {
    return null;
  }
}

function link(node, children) {
  const url = address(node.getAttribute("href"));
  if (!/^https?:$/.test(url?.protocol)) return node.textContent;
  if (node.classList.contains("mention") && isOwnOrigin(url.origin)) {
    return h("a", { href: url.pathname, class: "mention", dir: isTag(url) ? "auto" : "ltr" }, children());
  }
  const text = [...node.textContent.replace(/^https?:\/\/(www\.)?/i, "")];
  const short = text.length > LINK_CHARS_MAX ? `${text.slice(0, LINK_CHARS_MAX - 1).join("")}…` : text.join("");
  // A link to a post of this service opens here.
  const elsewhere = isOwnOrigin(url.origin) ? {} : { target: "_blank", rel: "nofollow noopener noreferrer" };
  // Among Hebrew or Arabic words, an address would be turned, and could show another host than it opens.
  return h("a", { href: url.href, title: url.href, dir: "ltr", ...elsewhere }, short);
}
