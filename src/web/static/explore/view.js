// The Explore view: popular posts, hashtags and links, and people to follow.

import { html, useEffect } from "../vendor/preact-htm.js";
import { get, remove } from "../api.js";
import { Card } from "../components/embeds.js";
import { Placeholders } from "../components/placeholders.js";
import { icon } from "../icons.js";
import { t } from "../lib/i18n.js";
import { useAnswer } from "../lists.js";
import { me } from "../me.js";
import { PersonRow, useRelations } from "../people.js";
import { Post } from "../post.js";
import { keepPerson, keepPost, notice } from "../posts.js";
import { go, place } from "../router.js";
import { useSignal } from "../signal.js";
import { Choice, Top } from "../top.js";

/** @typedef {{ history: { uses: string }[] }} Trend */

/** @param {Trend} trend @returns {string} */
const usage = ({ history }) => t("{count} post in the past week|{count} posts in the past week", { count: history.reduce((sum, { uses }) => sum + Number(uses), 0) });

/** @param {{ items: { id: string }[] }} props */
const Posts = ({ items }) => items.map(({ id }) => html`<${Post} key=${id} id=${id} />`);

/** @param {{ items: (Trend & { name: string })[] }} props */
const Tags = ({ items }) =>
  items.map((tag) => html`<a class="trend" href="/tags/${encodeURIComponent(tag.name)}"><b dir="auto">#${tag.name}</b><span class="acct">${usage(tag)}</span></a>`);

/** @param {{ items: Trend[] }} props */
const Links = ({ items }) => items.map((link) => html`<div class="trend"><${Card} card=${link} /><span class="acct">${usage(link)}</span></div>`);

/** @param {{ items: { id: string, acct: string }[], onChange: (items: object[]) => void }} props */
function People({ items, onChange }) {
  const [relations, setRelation] = useRelations(items);
  /** @param {string} id */
  const dismiss = (id) => remove(`/api/v1/suggestions/${id}`).then(() => onChange(items.filter((one) => one.id !== id)), ({ message }) => notice.set(message));
  return items.map(
    (account) =>
      html`<${PersonRow} key=${account.id} account=${account} relation=${relations[account.id]} onChange=${setRelation}>
        <button class="icon-button" data-action="dismiss" aria-label=${t("Do not suggest @{name}", { name: account.acct })} title=${t("Do not suggest again")} onClick=${() => dismiss(account.id)}>
          ${icon("close")}
        </button>
      <//>`,
  );
}

/** @type {Record<string, { title: string, path: string, List: Function, keep?: (item: any) => unknown, empty: string }>} */
const TABS = {
  posts: { title: t("Posts"), path: "trends/statuses?limit=40", List: Posts, keep: keepPost, empty: t("Public posts appear here when people like or boost them.") },
  hashtags: { title: t("Hashtags"), path: "trends/tags?limit=20", List: Tags, empty: t("Hashtags appear here when several people use them.") },
  links: { title: t("Links"), path: "trends/links?limit=20", List: Links, empty: t("Links appear here when several people share them.") },
  people: { title: t("People"), path: "suggestions", List: People, keep: keepPerson, empty: t("There is nobody new to follow.") },
};

/** @param {{ name: string }} props */
function Tab({ name }) {
  const { path, List, keep = () => {}, empty } = TABS[name];
  const [items, setItems] = useAnswer(`explore ${name}`, null);
  /** @param {object[]} found */
  const show = (found) => (found.forEach((item) => keep(item)), setItems(found));
  useEffect(() => void get(`/api/v1/${path}`).then(show, ({ message }) => notice.set(message)), []);
  if (!items) return html`<${Placeholders} />`;
  return items.length > 0 ? html`<${List} items=${items} onChange=${setItems} />` : html`<p class="empty">${empty}</p>`;
}

export default function View() {
  const names = Object.keys(TABS).filter((one) => me.value || one !== "people");
  const chosen = useSignal(place).query.get("tab");
  const name = names.find((one) => one === chosen) ?? "posts";
  /** @param {string} tab */
  const setName = (tab) => go(`/explore?tab=${tab}`, { replace: true });
  return html`<${Top} title=${t("Explore")} />
    <${Choice} options=${Object.fromEntries(names.map((one) => [TABS[one].title, one]))} chosen=${name} onChoose=${setName} />
    <${Tab} key=${name} name=${name} />`;
}
