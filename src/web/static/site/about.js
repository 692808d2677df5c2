// The About page: what the site is, its rules, who runs it, and its policies.

import { html } from "../vendor/preact-htm.js";
import { useLoaded } from "../admin/parts.js";
import { Placeholders } from "../components/placeholders.js";
import { federates } from "../lib/federation.js";
import { t } from "../lib/i18n.js";
import { useSignal } from "../signal.js";
import { Top } from "../top.js";
import { AnnouncementCard } from "./announcements.js";
import { announcements } from "./site.js";

/** The elements that the server renders from Markdown. */
const ELEMENTS = /^(p|h[2-6]|ul|ol|li|blockquote|pre|code|em|strong|del|br|hr)$/;

/** @type {(node: Node) => unknown} Copies known elements without their attributes, and links with safe schemes. The rest becomes text. */
function convert(node) {
  if (!(node instanceof Element)) return node.textContent;
  const children = [...node.childNodes].map(convert);
  const href = node.getAttribute("href") ?? "";
  if (/^(https?:|mailto:|\/)/i.test(href)) return html`<a href=${href} rel="nofollow noopener noreferrer">${children}</a>`;
  return ELEMENTS.test(node.localName) ? html`<${node.localName} start=${node.getAttribute("start") ?? undefined}>${children}<//>` : children;
}

/** @param {{ title: string, name: string }} props */
function Document({ title, name }) {
  const [found] = useLoaded(`/api/v1/instance/${name}`);
  return found && html`<section class="settings prose"><h2 dir="auto">${title}</h2><div dir="auto">${[...new DOMParser().parseFromString(found.content, "text/html").body.childNodes].map(convert)}</div></section>`;
}

/** @param {{ path: string }} props Apps link to these paths. */
export const Policy = ({ path }) =>
  html`<${Top} title=${t("About")} hasBack />
    <${Document} title=${path === "/privacy-policy" ? t("Privacy") : t("Terms of service")} name=${path.slice(1).replaceAll("-", "_")} />`;

/** The servers that the site blocks, if it publishes them. */
function Blocks() {
  const [blocks = []] = useLoaded("/api/v1/instance/domain_blocks");
  /** @param {{ domain: string, severity: string, comment: string | null }} block */
  const row = ({ domain, severity, comment }) =>
    html`<li key=${domain}><b dir="ltr">${domain}</b> <span class="tag">${severity === "silence" ? t("Silenced") : t("Suspended")}</span> <span dir="auto">${comment}</span></li>`;
  return blocks.length > 0 && html`<details><summary>${t("The list of blocked servers")}</summary><ul>${blocks.map(row)}</ul></details>`;
}

export default function About() {
  const [instance, , error] = useLoaded("/api/v2/instance");
  /** @type {import("./announcements.js").Announcement[]} */
  const all = useSignal(announcements);
  const isFederating = useSignal(federates);
  const top = html`<${Top} title=${t("About")} hasBack />`;
  if (!instance) return html`${top}${error ? html`<p class="empty" role="alert">${error}</p>` : html`<${Placeholders} />`}`;
  const { title, contact, configuration } = instance;
  /** @type {import("./site.js").Rule[]} */
  const rules = instance.rules;
  const isAddress = /^[^\s@:]+@[^\s@]+$/.test(contact.email);
  return html`${top}
    <${Document} title=${title} name="extended_description" />
    ${
      isFederating &&
      html`<section class="settings prose" data-about="federation">
        <h2>${t("Federation")}</h2>
        <p>${t("This site exchanges posts with other servers through ActivityPub. They receive profiles and the posts that their users may see, direct messages included, and can keep copies. Local-only posts are not sent.")}</p>
        <${Blocks} />
      </section>`
    }
    ${rules.length > 0 && html`<section class="settings prose"><h2>${t("Rules")}</h2><ol>${rules.map(({ text }) => html`<li dir="auto">${text}</li>`)}</ol></section>`}
    ${
      (contact.email || contact.account) &&
      html`<section class="settings prose">
        <h2>${t("Contact")}</h2>
        ${contact.account && html`<p><a href="/@${contact.account.acct}">@${contact.account.acct}</a></p>`}
        ${contact.email && html`<p>${isAddress ? html`<a href="mailto:${contact.email}">${contact.email}</a>` : contact.email}</p>`}
      </section>`
    }
    ${[...all].reverse().map((one) => html`<${AnnouncementCard} key=${one.id} of=${one} />`)}
    <${Document} title=${t("Privacy")} name="privacy_policy" />
    ${configuration.urls.terms_of_service && html`<${Document} title=${t("Terms of service")} name="terms_of_service" />`}`;
}
