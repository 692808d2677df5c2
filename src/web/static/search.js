// Search: people, hashtags and posts.

import { html, useEffect, useState } from "./vendor/preact-htm.js";
import { get, query } from "./api.js";
import { Placeholders } from "./components/placeholders.js";
import { SearchField } from "./components/search-field.js";
import { Lookup } from "./federation/lookup.js";
import { federates, serverIn } from "./lib/federation.js";
import { t } from "./lib/i18n.js";
import { useAnswer } from "./lists.js";
import { me } from "./me.js";
import { People } from "./people.js";
import { Post } from "./post.js";
import { keepPerson, keepPost, notice } from "./posts.js";
import { go, place } from "./router.js";
import { useSignal } from "./signal.js";

/** Posts that are asked for at a time. */
const PAGE = 30;

/** The operators that the buttons below the field add to the query. */
const OPERATORS = { "from:me": t("My posts"), "has:media": t("Media"), "has:link": t("Links"), "has:poll": t("Polls"), "is:reply": t("Replies") };

function Operators({ text }) {
  const words = text.split(/\s+/).filter(Boolean);
  const toggle = (word) => {
    document.querySelector("main [type=search]").blur();
    const now = words.includes(word) ? words.filter((one) => one !== word) : [...words, word];
    go(`/search?${query({ q: now.join(" ") })}`, { replace: true });
  };
  return html`<div class="switches" role="group" aria-label=${t("Narrow the search")}>
    ${Object.entries(OPERATORS)
      .filter(([word]) => me.value || word !== "from:me")
      .map(([word, label]) => html`<button data-operator=${word} aria-pressed=${String(words.includes(word))} onClick=${() => toggle(word)}>${label}</button>`)}
  </div>`;
}

const EXAMPLES = ["from:NAME", "language:de", "before:2026-12-31", "after:2026-01-01", "-is:reply"];

/** The most posts that a reload reads again. */
const RESTORED_MAX = 10 * PAGE;

/** Adds the next page of posts to a result. */
async function withOlder(text, found) {
  const { statuses } = await get(`/api/v2/search?${query({ q: text, type: "statuses", limit: PAGE, max_id: found.statuses.at(-1).id })}`);
  return { ...found, statuses: [...found.statuses, ...statuses], hasMore: statuses.length === PAGE };
}

/** Reads the first page, and further ones until the result has so many posts. */
async function readUpTo(text, count) {
  const first = await get(`/api/v2/search?${query({ q: text, limit: PAGE })}`);
  let found = { ...first, hasMore: first.statuses.length === PAGE };
  while (found.hasMore && found.statuses.length < Math.min(count, RESTORED_MAX)) found = await withOlder(text, found);
  return found;
}

export function Search({ text }) {
  const [found, setFound] = useAnswer("search", null);
  const [repeats, setRepeats] = useState(0);
  // The text that the user has last asked another server for, and how often.
  const [asked, setAsked] = useState({ text, count: 1 });
  const ask = (now) => setAsked({ text: now, count: asked.count + 1 });
  const mayLookUp = useSignal(federates) && me.value;
  useEffect(() => {
    if (!text) return setFound(null);
    // Whoever comes back to further pages keeps them.
    if (repeats === 0 && found?.text === text && found.statuses.length > PAGE) return;
    let isLate = false;
    readUpTo(text, repeats === 0 ? Number(place.value.query.get("posts")) : 0).then(
      (answer) => {
        if (isLate) return;
        answer.accounts.forEach(keepPerson);
        answer.statuses.forEach(keepPost);
        setFound({ ...answer, text });
      },
      ({ message }) => isLate || setFound({ accounts: [], statuses: [], hashtags: [], error: message }),
    );
    return () => (isLate = true);
  }, [text, repeats]);
  const { accounts = [], statuses = [], hashtags = [] } = found ?? {};
  const more = async () => {
    const all = await withOlder(found.text, found);
    all.statuses.slice(statuses.length).forEach(keepPost);
    setFound((now) => (now === found ? all : now));
    // A reload reads as many again.
    if (place.value.query.get("q") === found.text) go(`/search?${query({ q: found.text, posts: all.statuses.length })}`, { replace: true });
    // The button may go away.
    document.querySelector("main .item:last-child article")?.focus({ preventScroll: true });
  };
  const isRemote = mayLookUp && serverIn(text) && !accounts.some(({ acct }) => acct.toLowerCase() === text.replace(/^@/, "").toLowerCase());
  const isEmpty = found && accounts.length + statuses.length + hashtags.length === 0;
  return html`
    <header class="top">
      <h1 tabindex="-1" class="spoken">${t("Search")}</h1>
      <${SearchField} text=${text} isLive onRepeat=${() => setRepeats(repeats + 1)} onEnter=${ask} />
    </header>
    <${Operators} text=${text} />
    ${text && !found && html`<${Placeholders} />`}
    ${
      !text &&
      html`<p class="empty operators">${t("Search for people, hashtags and posts. You can also type:")}<br />${EXAMPLES.map((one) => html`<code>${one}</code> `)}</p>
        ${mayLookUp && html`<p class="view-note">${t("To find an account or a post on another server, enter its handle or its URL.")}</p>`}
        <${Directory} />`
    }
    <p class="spoken" role="status">${found && !isEmpty && t("Results: {count}", { count: accounts.length + hashtags.length + statuses.length })}</p>
    ${isRemote && found?.text === text && html`<${Lookup} key=${text} text=${text} requests=${asked.text === text ? asked.count : 0} onRequest=${() => ask(text)} />`}
    ${isEmpty && (!isRemote || found.error) && html`<div class="empty" role="status">${found.error ?? t("No results for “{text}”.", { text })}</div>`}
    ${
      accounts.length > 0 &&
      html`<section>
        <h2>${t("People")}</h2>
        <${People} key=${text} accounts=${accounts} label=${t("People")} />
      </section>`
    }
    ${
      hashtags.length > 0 &&
      html`<section>
        <h2>${t("Hashtags")}</h2>
        <p class="chips">${hashtags.map(({ name }) => html`<a key=${name} href="/tags/${name}">#${name}</a>`)}</p>
      </section>`
    }
    ${
      statuses.length > 0 &&
      html`<section>
        <h2>${t("Posts")}</h2>
        <div class="feed" role="feed" aria-label=${t("Matching posts")}>
          ${statuses.map(({ id }) => html`<div key=${id} class="item"><${Post} id=${id} /></div>`)}
        </div>
        ${
          found.hasMore &&
          html`<p class="empty">
            <button class="quiet-button" data-action="more" onClick=${() => more().catch(({ message }) => notice.set(message))}>${t("Load more")}</button>
          </p>`
        }
      </section>`
    }
  `;
}

const DIRECTORY_PAGE = 80;

/** All people, the newest first. */
function Directory() {
  const [{ accounts, hasMore }, setFound] = useAnswer("directory", { accounts: [], hasMore: false });
  const more = async () => {
    const page = await get(`/api/v1/directory?order=new&limit=${DIRECTORY_PAGE}&offset=${accounts.length}`);
    page.forEach(keepPerson);
    // Somebody may have registered meanwhile, and moved the others down.
    const isNew = ({ id }) => !accounts.some((known) => known.id === id);
    setFound({ accounts: [...accounts, ...page.filter(isNew)], hasMore: page.length === DIRECTORY_PAGE });
  };
  const read = () => void more().catch(({ message }) => notice.set(message));
  useEffect(() => void (accounts.length === 0 && read()), []);
  if (accounts.length === 0) return null;
  return html`<section>
    <a class="trend" href="/explore"><b>${t("Explore")}</b><span class="acct">${t("Popular posts, hashtags and links")}</span></a>
    <h2>${t("Profile directory")}</h2>
    <${People} accounts=${accounts} label=${t("Profile directory")} />
    ${hasMore && html`<p class="empty"><button class="quiet-button" onClick=${read}>${t("Load more")}</button></p>`}
  </section>`;
}
