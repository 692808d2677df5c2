// The page: it opens the place that the address names, and keeps what is live in step.

import "./needs.js";
import { isOwnOrigin } from "./lib/gateways.js";
import { html, render, useEffect, useLayoutEffect, useRef, useState } from "./vendor/preact-htm.js";
import { Settings, askToSwitch, goOnLeaving } from "./access.js";
import { AccountMenu } from "./account.js";
import { isReached, leaveDead } from "./api.js";
import { Compose, dropRefused, write, writeAgain } from "./compose.js";
import { useUnreadConversations, watchConversations } from "./messages/conversations.js";
import { Dialogs } from "./dialog.js";
import { icon } from "./icons.js";
import { listen, showKeys } from "./keys.js";
import { Feed, listAt, useList, useOwnPosts } from "./lists.js";
import { follow, isLive } from "./live.js";
import { Login, findService, isPublic, service } from "./login.js";
import { findMe, leaving, me, setMe } from "./me.js";
import { Mesh } from "./mesh.js";
import { Messages } from "./messages/view.js";
import { Notifications, countUnread, isNoted, shownCount, takeNotification, unread } from "./notifications.js";
import { onDemand } from "./lib/on-demand.js";
import { deliver, useOutbox } from "./outbox.js";
import { Avatar, Suggestions, richNameOf } from "./people.js";
import { Post } from "./post.js";
import { isAnswer, notice, shunned, written } from "./posts.js";
import { Profile } from "./profile.js";
import { FollowRequests } from "./personal/requests.js";
import { place, start, useArrival } from "./router.js";
import { Search, SearchField } from "./search.js";
import { useSignal } from "./signal.js";
import { AdminOffer, Announcements, SiteIcon, isAdmin, isStaff, loadSite, site, takeAnnouncementEvent } from "./site/site.js";
import { Tag } from "./tag.js";
import { Thread } from "./thread.js";
import { Top } from "./top.js";
import { VisibilityMark } from "./components/visibility.js";

const HOME = "/api/v1/timelines/home";

const About = onDemand(() => import("./site/about.js"));
const Administration = onDemand(() => import("./admin/view.js"));
const Explore = onDemand(() => import("./explore/view.js"));
const Filters = onDemand(() => import("./personal/filters.js"));
const Incidents = onDemand(() => import("./status/banner.js"));
const Lists = onDemand(() => import("./personal/lists.js"));
const NotificationPolicy = onDemand(() => import("./personal/policy.js"));
const ScheduledPosts = onDemand(() => import("./composer/scheduled.js"));
const Waiting = onDemand(() => import("./admin/waiting.js"));

/** A list of posts with a title. */
function Timeline({ title, path, stream, empty, isMine }) {
  const list = useList(path, { stream });
  useOwnPosts(list, isMine);
  return html`<${Top} title=${title} /><${Feed}
      key=${path}
      list=${list}
      label=${title}
      empty=${empty}
      render=${(id) => html`<${Post} id=${id} />`}
    />`;
}

function Home() {
  const list = useList(HOME, { isKept: true });
  const empty = html`<p>Your home timeline is empty. Follow people to fill it, or browse the <a href="/everybody">public timeline</a>.</p>
    <${Suggestions} />`;
  return html`
    <${Top} title="Home" />
    <${AdminOffer} />${isStaff() && html`<${Waiting} />`}<${Announcements} />
    <div class="compose-here"><${Compose} /></div>
    <${Feed} list=${list} label="Home" empty=${empty} render=${(id) => html`<${Post} id=${id} />`} />
  `;
}

const Everybody = () =>
  html`<${Timeline}
    title="Public timeline"
    path="/api/v1/timelines/public"
    stream="public"
    isMine=${(status) => status.visibility === "public" && !isAnswer(status)}
    empty="No posts yet. Be the first!"
  />`;

const never = () => false;

/** What one has marked. */
const MARKED = {
  "/bookmarks": {
    title: "Bookmarks",
    path: "/api/v1/bookmarks",
    empty: "No bookmarks yet. Posts you bookmark appear here, and only you can see them.",
  },
  "/favourites": { title: "Likes", path: "/api/v1/favourites", empty: "No likes yet. Posts you like appear here." },
};

/** What an address shows, and what it is called in the window's title. */
function open({ path, query, key }, account, mayRead, isKnown) {
  if (!isKnown) return ["Welcome", null];
  if (path === "/about") return ["About", html`<${About} />`];
  if (!mayRead) return ["Welcome", html`<${Login} />`];
  const [, name, part] = /^\/@([^/]+)(?:\/(.+))?$/.exec(path.toLowerCase()) ?? [];
  // A permanent link has a case-sensitive slug instead of a numeric id.
  const [, slug] = /^\/@[^/]+\/([0-9a-f]{32}[-_][\w-]+)$/.exec(path) ?? [];
  if (slug) return ["Post", html`<${Thread} key=${slug} id=${slug} />`];
  if (/^\d+$/.test(part)) return ["Post", html`<${Thread} key=${part} id=${part} />`];
  if (name) return [`@${name}`, html`<${Profile} key=${name} name=${name} part=${part} />`];
  const [, tag] = /^\/tags\/([^/]+)$/.exec(path) ?? [];
  if (tag) return [`#${tag}`, html`<${Tag} key=${tag} name=${tag} />`];
  switch (path) {
    case "/everybody":
      return ["Public timeline", html`<${Everybody} />`];
    case "/explore":
      return ["Explore", html`<${Explore} />`];
    case "/search":
      return ["Search", html`<${Search} key=${key} text=${query.get("q") ?? ""} />`];
  }
  if (!account) return ["Welcome", html`<${Login}><${Everybody} /><//>`];
  if (/^\/admin(\/|$)/.test(path)) return ["Administration", html`<${Administration} />`];
  const marked = MARKED[path];
  if (marked) return [marked.title, html`<${Timeline} key=${path} isMine=${never} ...${marked} />`];
  switch (path) {
    case "/notifications":
      return ["Notifications", html`<${Notifications} />`];
    case "/notifications/requests":
      return ["Filtered notifications", html`<${NotificationPolicy} />`];
    case "/lists":
      return ["Lists", html`<${Lists} key=${String(query)} query=${query} />`];
    case "/filters":
      return ["Filters", html`<${Filters} />`];
    case "/conversations":
      return ["Messages", html`<${Messages} />`];
    case "/follow_requests":
      return ["Follow requests", html`<${FollowRequests} />`];
    case "/scheduled":
      return ["Scheduled posts", html`<${ScheduledPosts} />`];
    case "/mesh":
      return ["Cluster status", html`<${Mesh} />`];
    case "/settings":
      return ["Settings", html`<${Settings} />`];
    case "/":
    case "/signup":
      return ["Home", html`<${Home} />`];
    default:
      return ["Page not found", html`<${Top} title="Page not found" /><p class="empty"><a href="/">Back to Home</a></p>`];
  }
}

function NavLink({ to, sign, text, badge = 0 }) {
  const { path } = useSignal(place);
  const isOpen = path === to || path.startsWith(`${to}/`);
  return html`<a href=${to} title=${text} aria-current=${isOpen ? "page" : undefined} data-place=${to}>
    <span class="sign">
      ${icon(sign)} ${badge > 0 && html`<span class="badge" aria-hidden="true">${shownCount(badge)}</span>`}
    </span>
    <span class="label">${text}</span>
    ${badge > 0 && html`<span class="spoken">, ${shownCount(badge)} unread</span>`}
  </a>`;
}

function Navigation({ account, mayRead, name }) {
  const count = useSignal(unread);
  const messages = useUnreadConversations();
  return html`<nav class="main-nav" aria-label="Main">
    <a class="brand" href="/" aria-label=${name}><${SiteIcon} /> <span class="label" dir="auto">${name}</span></a>
    ${account && html`<${NavLink} to="/" sign="home" text="Home" />`}
    ${
      mayRead &&
      html`<${NavLink} to="/everybody" sign="globe" text="Public timeline" />
        <span class="wide"><${NavLink} to="/explore" sign="trend" text="Explore" /></span>
        <${NavLink} to="/search" sign="search" text="Search" />
        ${!account && html`<${NavLink} to="/" sign="user" text="Log in" />`}`
    }
    ${
      account &&
      html`
        <${NavLink} to="/notifications" sign="bell" text="Notifications" badge=${count} />
        <${NavLink} to="/conversations" sign="mail" text="Messages" badge=${messages} />
        <span class="wide"><${NavLink} to="/lists" sign="list" text="Lists" /></span>
        <span class="wide"><${NavLink} to="/bookmarks" sign="bookmark" text="Bookmarks" /></span>
        <span class="wide"><${NavLink} to="/mesh" sign="mesh" text="Cluster status" /></span>
        <span class="wide"><${NavLink} to="/settings" sign="settings" text="Settings" /></span>
        ${isStaff() && html`<span class="wide"><${NavLink} to="/admin" sign="shield" text="Administration" /></span>`}
        <button class="button write" title="New post" data-action="write" onClick=${() => write()}>
          ${icon("edit")} <span class="label">New post</span>
        </button>
        <div class="account">
          <a href="/@${account.acct}" title="Your profile" data-place="profile">
            <${Avatar} of=${account} size=${36} />
            <span class="label"><b>${richNameOf(account)}</b><br /><span class="acct">@${account.acct}</span></span>
          </a>
          <${AccountMenu} />
        </div>
      `
    }
  </nav>`;
}

const QUIET = 1_500;

/** Whether something has lasted long enough to be told. */
function useLasting(isSo) {
  const [hasLasted, setLasted] = useState(false);
  useEffect(() => {
    if (!isSo) return setLasted(false);
    const timer = setTimeout(() => setLasted(true), QUIET);
    return () => clearTimeout(timer);
  }, [isSo]);
  return hasLasted;
}

/** Asks who it is when the connection ends: the service ends that of whoever was logged out elsewhere, too. */
function SessionCheck() {
  const isFine = useSignal(isReached);
  useEffect(() => void (!isFine && me.value && findMe()), [isFine]);
  return null;
}

/** Says that there is no connection, if that lasts. */
function Connection() {
  const isFine = useSignal(isReached);
  const isOpen = useSignal(isLive);
  const isSaid = useLasting(!isFine || !isOpen);
  const isWaiting = useOutbox().some((item) => !item.refusal);
  const kept = useSignal(leaving) ? " You will be logged out once the connection is back." : isWaiting ? " Your changes are saved and will be sent automatically." : "";
  // Behind a proxy, a door cannot tell that it was asked at another address. There, nothing is live.
  useEffect(() => void (isSaid && findService()), [isSaid]);
  const home = new URL(useSignal(service)?.configuration.urls.about ?? location).origin;
  const moved = !isOwnOrigin(home) && html`<p>The address of this server is <a href=${home}>${home}</a></p>`;
  return html`<div class="connection" role="status">
    ${moved || (isSaid && html`<p><span class="busy" aria-hidden="true"></span> Reconnecting…${kept}</p>`)}
  </div>`;
}

/** Posts that are on their way, if that lasts. */
function OnTheirWay() {
  const waiting = useOutbox().filter((item) => (item.text || item.media) && !item.refusal);
  if (!useLasting(waiting.length > 0)) return null;
  return waiting.map(
    ({ key, text, visibility }) =>
      html`<section class="refused on-its-way" role="status" key=${key}>
        <p><span class="busy" aria-hidden="true"></span> <b>Sending…</b> <${VisibilityMark} value=${visibility} /></p>
        <blockquote dir="auto">${text}</blockquote>
      </section>`,
  );
}

/** Posts that were refused: what one wrote must not be lost. */
function Refused() {
  const refused = useOutbox().filter((item) => item.refusal);
  return refused.map(
    (item) =>
      html`<section class="refused" role="alert" key=${item.key}>
        <p><b>Your post could not be sent:</b> ${item.refusal} <${VisibilityMark} value=${item.visibility} /></p>
        <blockquote dir="auto">${item.text}</blockquote>
        <div class="choices">
          <button class="quiet-button" onClick=${() => dropRefused(item)}>Discard</button>
          <button class="button" onClick=${() => writeAgain(item)}>Edit and retry</button>
        </div>
      </section>`,
  );
}

const NOTICE = 5_000;

function Notice() {
  const text = useSignal(notice);
  useEffect(() => {
    const timer = text && setTimeout(() => notice.set(""), NOTICE);
    return () => clearTimeout(timer);
  }, [text]);
  return html`<div class="notice" role="status">${text && html`<p>${text}</p>`}</div>`;
}

/** Keeps the home list and the notifications in step, whatever place is open. */
function useLive(account) {
  useEffect(() => {
    if (!account) return;
    const home = listAt(HOME);
    deliver();
    const unwatch = written.watch((status) => home.add(status.id, { isOwn: true }));
    const leave = follow("user", (event, payload) => {
      if (event === "notification") takeNotification(payload);
      else home.take(event, payload);
      takeAnnouncementEvent(event);
      if (event === "open" || (event === "delete" && isNoted(payload))) countUnread().catch(() => {});
    });
    // They may have been read elsewhere meanwhile.
    const look = () => countUnread().catch(() => {});
    addEventListener("focus", look);
    // What somebody did who is muted counts no more, once the service knows.
    const unwatchShunned = shunned.watch(() => deliver().then(look));
    return () => {
      removeEventListener("focus", look);
      unwatchShunned();
      unwatch();
      leave();
    };
  }, [account?.id]);
}

function toTitle(event) {
  event?.preventDefault();
  document.querySelector("main h1")?.focus();
}

function App() {
  const account = useSignal(me);
  const here = useSignal(place);
  const count = useSignal(unread);
  const instance = useSignal(service);
  const name = useSignal(site).name ?? "Gaggle";
  const mayRead = Boolean(account) || isPublic(instance);
  // Before it is known who is here, and what strangers may do, nothing is shown that would go away again.
  const isKnown = Boolean(account) || (account === null && instance !== undefined);
  useLayoutEffect(() => void (account === null && findService()), [account]);
  useLive(account);
  useEffect(() => (account ? watchConversations() : undefined), [account?.id]);
  useEffect(askToSwitch, [account?.id]);
  useEffect(goOnLeaving, [account?.id]);
  const [title, body] = open(here, account, mayRead, isKnown);
  useLayoutEffect(() => {
    document.title = `${account && count > 0 ? `(${shownCount(count)}) ` : ""}${title} · ${name}`;
  }, [title, count, account, name]);
  useArrival(here);
  // Whoever has just come in goes on from the top.
  const before = useRef(account);
  useLayoutEffect(() => {
    if (before.current === null && account) toTitle();
    before.current = account;
  }, [account?.id]);
  return html`
    <a class="skip" href="#main" onClick=${toTitle}>Skip to content</a>
    <${Navigation} account=${account} mayRead=${mayRead} name=${name} />
    <main id="main" key=${account?.id} data-place=${here.path}>${isAdmin() && here.path !== "/mesh" && html`<${Incidents} />`}<${Refused} /><${OnTheirWay} />${body}</main>
    <aside aria-label="Sidebar">
      ${mayRead && here.path !== "/search" && html`<${SearchField} />`} ${account && html`<${Suggestions} key=${account.id} isBeside />`}
      <footer><a href="/about">About</a> · <button class="plain" onClick=${showKeys}>Keyboard shortcuts</button>${account && html` · <a href="/mesh">Cluster status</a>`}</footer>
    </aside>
    <${SessionCheck} /><${Dialogs}><${Connection} /><${Notice} /><//>
  `;
}

const app = document.getElementById("app");
start();
listen();
const { session } = app.dataset;
// No door has answered, and the page was kept from another time. The browser may still have connections to a machine that is gone.
if (!session) await leaveDead();
if (session === "no") setMe(null);
// The page opens with the account of last time.
else if (session || me.value) findMe();
// A kept page does not say whether somebody is logged in.
else findMe("");
loadSite();
render(html`<${App} />`, app);
// Browsers allow it only where nobody in between can change it: with TLS, or on this machine.
navigator.serviceWorker?.register("/service.js").catch(() => {});
