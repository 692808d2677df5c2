// Search: people, hashtags and posts.

import { html, useEffect, useRef, useState } from "./vendor/preact-htm.js";
import { get, query } from "./api.js";
import { icon } from "./icons.js";
import { useAnswer } from "./lists.js";
import { People } from "./people.js";
import { Post } from "./post.js";
import { keepPerson, keepPost, notice } from "./posts.js";
import { go } from "./router.js";

const PAUSE = 200;

/** The field. Enter leads to the page with all that is found. */
export function SearchField({ text = "", isLive = false, onRepeat }) {
  const field = useRef();
  const timer = useRef();
  // The address may have changed, but never while somebody types.
  useEffect(() => {
    if (field.current !== document.activeElement) field.current.value = text;
  }, [text]);
  useEffect(() => () => clearTimeout(timer.current), []);
  const search = () => go(`/search?${query({ q: field.current.value.trim() })}`, { replace: isLive });
  const submit = (event) => {
    event.preventDefault();
    clearTimeout(timer.current);
    if (onRepeat && field.current.value.trim() === text) onRepeat();
    else search();
  };
  const onInput = () => {
    if (!isLive) return;
    clearTimeout(timer.current);
    timer.current = setTimeout(search, PAUSE);
  };
  return html`<form class="search" role="search" onSubmit=${submit}>
    ${icon("search")}
    <input
      ref=${field}
      type="search"
      name="q"
      defaultValue=${text}
      placeholder="Search"
      aria-label="Search people, hashtags and posts"
      autocomplete="off"
      onInput=${onInput}
    />
  </form>`;
}

/** Posts that are asked for at a time. */
const PAGE = 30;

export function Search({ text }) {
  const [found, setFound] = useAnswer("search", null);
  const [repeats, setRepeats] = useState(0);
  useEffect(() => {
    if (!text) return setFound(null);
    // Whoever comes back to further pages keeps them.
    if (repeats === 0 && found?.text === text && found.statuses.length > PAGE) return;
    let isLate = false;
    get(`/api/v2/search?${query({ q: text, limit: PAGE })}`).then(
      (answer) => {
        if (isLate) return;
        answer.accounts.forEach(keepPerson);
        answer.statuses.forEach(keepPost);
        setFound({ ...answer, text, hasMore: answer.statuses.length === PAGE });
      },
      ({ message }) => isLate || setFound({ accounts: [], statuses: [], hashtags: [], error: message }),
    );
    return () => (isLate = true);
  }, [text, repeats]);
  const { accounts = [], statuses = [], hashtags = [] } = found ?? {};
  const more = async () => {
    const older = await get(`/api/v2/search?${query({ q: found.text, type: "statuses", limit: PAGE, max_id: statuses.at(-1).id })}`);
    older.statuses.forEach(keepPost);
    const all = { ...found, statuses: [...statuses, ...older.statuses], hasMore: older.statuses.length === PAGE };
    setFound((now) => (now === found ? all : now));
    // The button may go away.
    document.querySelector("main .item:last-child article")?.focus({ preventScroll: true });
  };
  const isEmpty = found && accounts.length + statuses.length + hashtags.length === 0;
  return html`
    <header class="top">
      <h1 tabindex="-1" class="spoken">Search</h1>
      <${SearchField} text=${text} isLive onRepeat=${() => setRepeats(repeats + 1)} />
    </header>
    ${
      !text &&
      html`<p class="empty">Search for people, hashtags and posts.</p>
        <${Directory} />`
    }
    <p class="spoken" role="status">${found && !isEmpty && `Results: ${accounts.length + hashtags.length + statuses.length}`}</p>
    ${isEmpty && html`<div class="empty" role="status">${found.error ?? `No results for “${text}”.`}</div>`}
    ${
      accounts.length > 0 &&
      html`<section>
        <h2>People</h2>
        <${People} key=${text} accounts=${accounts} label="People" />
      </section>`
    }
    ${
      hashtags.length > 0 &&
      html`<section>
        <h2>Hashtags</h2>
        <p class="chips">${hashtags.map(({ name }) => html`<a key=${name} href="/tags/${name}">#${name}</a>`)}</p>
      </section>`
    }
    ${
      statuses.length > 0 &&
      html`<section>
        <h2>Posts</h2>
        <div class="feed" role="feed" aria-label="Matching posts">
          ${statuses.map(({ id }) => html`<div key=${id} class="item"><${Post} id=${id} /></div>`)}
        </div>
        ${
          found.hasMore &&
          html`<p class="empty">
            <button class="quiet-button" data-action="more" onClick=${() => more().catch(({ message }) => notice.set(message))}>Load more</button>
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
    <a class="trend" href="/explore"><b>Explore</b><span class="acct">Popular posts, hashtags and links</span></a>
    <h2>Profile directory</h2>
    <${People} accounts=${accounts} label="Profile directory" />
    ${hasMore && html`<p class="empty"><button class="quiet-button" onClick=${read}>Load more</button></p>`}
  </section>`;
}
