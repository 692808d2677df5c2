// The About page: what the site is, its rules, who runs it, and its policies.

import { html } from "../vendor/preact-htm.js";
import { useLoaded } from "../admin/parts.js";
import { AnnouncementCard } from "./announcements.js";
import { content } from "../content.js";
import { useSignal } from "../signal.js";
import { announcements } from "./site.js";
import { Top } from "../top.js";

/** @param {{ title: string, name: string }} props */
function Document({ title, name }) {
  const [found] = useLoaded(`/api/v1/instance/${name}`);
  return found && html`<section class="settings prose"><h2 dir="auto">${title}</h2><div dir="auto">${content(found.content)}</div></section>`;
}

export default function About() {
  const [instance, , error] = useLoaded("/api/v2/instance");
  /** @type {import("./announcements.js").Announcement[]} */
  const all = useSignal(announcements);
  const top = html`<${Top} title="About" hasBack />`;
  if (!instance) return html`${top}${error && html`<p class="empty" role="alert">${error}</p>`}`;
  const { title, contact, configuration } = instance;
  /** @type {import("./site.js").Rule[]} */
  const rules = instance.rules;
  const isAddress = /^[^\s@:]+@[^\s@]+$/.test(contact.email);
  return html`${top}
    <${Document} title=${title} name="extended_description" />
    ${rules.length > 0 && html`<section class="settings prose"><h2>Rules</h2><ol>${rules.map(({ text }) => html`<li dir="auto">${text}</li>`)}</ol></section>`}
    ${
      (contact.email || contact.account) &&
      html`<section class="settings prose">
        <h2>Contact</h2>
        ${contact.account && html`<p><a href="/@${contact.account.acct}">@${contact.account.acct}</a></p>`}
        ${contact.email && html`<p>${isAddress ? html`<a href="mailto:${contact.email}">${contact.email}</a>` : contact.email}</p>`}
      </section>`
    }
    ${[...all].reverse().map((one) => html`<${AnnouncementCard} key=${one.id} of=${one} />`)}
    <${Document} title="Privacy" name="privacy_policy" />
    ${configuration.urls.terms_of_service && html`<${Document} title="Terms of service" name="terms_of_service" />`}`;
}
