// The page: it opens the place that the address names, and keeps what is live in step.

import "./needs.js";
import { html, render, useEffect, useLayoutEffect, useRef, useState } from "./vendor/preact-htm.js";
import { AccountMenu } from "./account.js";
import { isReached, leaveDead } from "./api.js";
import { ViewPlaceholder } from "./components/placeholders.js";
import { SearchField } from "./components/search-field.js";
import { AudienceMarks } from "./components/visibility.js";
import { Compose } from "./compose.js";
import { dropRefused, write, writeAgain } from "./composer/open.js";
import { Dialogs } from "./dialog.js";
import { keepForOffline } from "./home/offline.js";
import { HOME, HomeSwitches, HomeTimeline } from "./home/view.js";
import { icon } from "./icons.js";
import { listen, showKeys } from "./keys.js";
import { federates } from "./lib/federation.js";
import { isOwnOrigin } from "./lib/gateways.js";
import { rich, t } from "./lib/i18n.js";
import { loadModule, onDemand } from "./lib/on-demand.js";
import { keepPostsCurrent, repeatWhileVisible } from "./lib/refresh.js";
import { Feed, listAt, useList, useOwnPosts } from "./lists.js";
import { follow, isLive } from "./live.js";
import { Login, LoginOffer, findService, isPublic, service } from "./login.js";
import { findMe, leaving, me, setMe, suspension } from "./me.js";
import { loadReading } from "./lib/reading.js";
import { reloadConversations, useUnreadConversations, watchConversations } from "./messages/conversations.js";
import { deliver, useOutbox } from "./outbox.js";
import { Avatar, Suggestions, richNameOf } from "./people.js";
import { HoverCards } from "./personal/hover.js";
import { countUnread, isNoted, shownCount, takeNotification, unread } from "./personal/unread.js";
import { Post } from "./post.js";
import { isAnswer, notice, shunned, written } from "./posts.js";
import { place, start, useArrival } from "./router.js";
import { showAppearance } from "./settings/appearance.js";
import { askToSwitch, goOnLeaving } from "./settings/session.js";
import { useSignal } from "./signal.js";
import { Announcements } from "./site/announcements.js";
import { AdminOffer, SiteIcon, isAdmin, isStaff, loadSite, site, takeAnnouncementEvent } from "./site/site.js";
import { Top } from "./top.js";

const view = (load, name) => onDemand(load, name, ViewPlaceholder);

const About = view(() => import("./site/about.js"));
const Administration = view(() => import("./admin/view.js"));
const Decisions = view(() => import("./standing/view.js"));
const Explore = view(() => import("./explore/view.js"));
const Filters = view(() => import("./personal/filters.js"));
const FollowRequests = view(() => import("./personal/requests.js"));
const Interaction = view(() => import("./federation/visitors.js"), "Interaction");
const Lists = view(() => import("./personal/lists.js"));
const Mesh = view(() => import("./mesh.js"), "Mesh");
const Messages = view(() => import("./messages/view.js"));
const NotificationPolicy = view(() => import("./personal/policy.js"));
const Notifications = view(() => import("./notifications.js"), "Notifications");
const Profile = view(() => import("./profile.js"), "Profile");
const ScheduledPosts = view(() => import("./composer/scheduled.js"));
const Search = view(() => import("./search.js"), "Search");
const Settings = view(() => import("./access.js"), "Settings");
const SilencedPage = view(() => import("./access.js"), "SilencedPage");
const Policy = view(() => import("./site/about.js"), "Policy");
const Share = view(() => import("./federation/visitors.js"), "Share");
const Severed = view(() => import("./standing/severed.js"));
const Suspended = view(() => import("./standing/view.js"), "SuspensionPage");
const Tag = view(() => import("./tag.js"), "Tag");
const Thread = view(() => import("./thread.js"), "Thread");
const Incidents = onDemand(() => import("./status/banner.js"));
const Unconfirmed = onDemand(() => import("./settings/unconfirmed.js"));
const Waiting = onDemand(() => import("./admin/waiting.js"));

/** A list of posts with a title. */
function Timeline({ title, path, stream, empty, isMine, children }) {
  const list = useList(path, { stream });
  useOwnPosts(list, isMine);
  return html`<${Top} title=${title} />${children}<${Feed}
      key=${path}
      list=${list}
      label=${title}
      empty=${empty}
      forVisitors=${html`<${LoginOffer} />`}
      render=${(id) => html`<${Post} id=${id} />`}
    />`;
}

/** The views for which a phone's navigation has no space. */
const SHORTCUTS = [
  ["/lists", "list", t("Lists")],
  ["/bookmarks", "bookmark", t("Bookmarks")],
  ["/settings", "settings", t("Settings")],
];

function Home() {
  return html`
    <${Top} title=${t("Home")}>
      ${SHORTCUTS.map(([to, sign, text]) => html`<a class="icon-button shortcut" href=${to} aria-label=${text} title=${text}>${icon(sign)}</a>`)}
    <//>
    <${AdminOffer} />${isStaff() && html`<${Waiting} />`}<${Announcements} />
    ${me.value?.must_confirm_email && html`<${Unconfirmed} />`}
    <div class="compose-here"><${Compose} /></div>
    <${HomeSwitches} /><${HomeTimeline} />
  `;
}

/** The public timeline. A site that federates has two. */
function Everybody() {
  const hasTabs = useSignal(federates);
  const isLocal = useSignal(place).query.get("from") !== "all" && hasTabs;
  const tab = (address, text, isOpen) => html`<a href=${address} aria-current=${isOpen ? "page" : undefined}>${text}</a>`;
  return html`<${Timeline}
    title=${t("Public timeline")}
    path="/api/v1/timelines/public${isLocal ? "?local=true" : ""}"
    stream=${isLocal ? "public:local" : "public"}
    isMine=${(status) => status.visibility === "public" && !isAnswer(status)}
    empty=${t("No posts yet. Be the first!")}
  >
    ${hasTabs && html`<nav class="tabs" aria-label=${t("Public timeline")}>${tab("/everybody", t("This server"), isLocal)}${tab("/everybody?from=all", t("All servers"), !isLocal)}</nav>`}
  <//>`;
}

/** @param {{ children?: unknown }} props The login form, or the page of a suspended user. */
function Entry({ children }) {
  const standing = useSignal(suspension);
  return standing ? html`<${Suspended} of=${standing} />` : html`<${Login}>${children}<//>`;
}

const never = () => false;

/** What one has marked. */
const MARKED = {
  "/bookmarks": {
    title: t("Bookmarks"),
    path: "/api/v1/bookmarks",
    empty: t("No bookmarks yet. Posts you bookmark appear here, and only you can see them."),
  },
  "/favourites": { title: t("Likes"), path: "/api/v1/favourites", empty: t("No likes yet. Posts you like appear here.") },
};

/** What an address shows, and what it is called in the window's title. */
function open({ path, query, key }, account, mayRead, isKnown) {
  if (!isKnown) return [t("Welcome"), html`<${ViewPlaceholder} />`];
  if (path === "/about") return [t("About"), html`<${About} />`];
  if (path === "/privacy-policy" || path === "/terms-of-service") return [t("About"), html`<${Policy} key=${path} path=${path} />`];
  if (!mayRead) return [t("Welcome"), html`<${Entry} />`];
  const [, name, part] = /^\/@([^/]+)(?:\/(.+))?$/.exec(path.toLowerCase()) ?? [];
  // A permanent link has a case-sensitive slug instead of a numeric id.
  const [, slug] = /^\/@[^/]+\/([0-9a-f]{32}[-_][\w-]+)$/.exec(path) ?? [];
  if (slug) return [t("Thread"), html`<${Thread} key=${slug} id=${slug} />`];
  if (/^\d+$/.test(part)) return [t("Thread"), html`<${Thread} key=${part} id=${part} />`];
  if (name) return [`@${name}`, html`<${Profile} key=${name} name=${name} part=${part} />`];
  const [, tag] = /^\/tags\/([^/]+)$/.exec(path) ?? [];
  if (tag) return [`#${tag}`, html`<${Tag} key=${tag} name=${tag} />`];
  switch (path) {
    case "/everybody":
      return [t("Public timeline"), html`<${Everybody} />`];
    case "/explore":
      return [t("Explore"), html`<${Explore} />`];
    case "/search":
      return [t("Search"), html`<${Search} key=${key} text=${query.get("q") ?? ""} />`];
  }
  if (!account) return [t("Welcome"), html`<${Entry}><${Everybody} /><//>`];
  if (/^\/admin(\/|$)/.test(path)) return [t("Administration"), html`<${Administration} />`];
  const marked = MARKED[path];
  if (marked) return [marked.title, html`<${Timeline} key=${path} isMine=${never} ...${marked} />`];
  switch (path) {
    case "/notifications":
      return [t("Notifications"), html`<${Notifications} />`];
    case "/notifications/requests":
      return [t("Filtered notifications"), html`<${NotificationPolicy} />`];
    case "/lists":
      return [t("Lists"), html`<${Lists} key=${String(query)} query=${query} />`];
    case "/filters":
      return [t("Filters"), html`<${Filters} />`];
    case "/conversations":
      return [t("Messages"), html`<${Messages} key=${String(query)} query=${query} />`];
    case "/follow_requests":
      return [t("Follow requests"), html`<${FollowRequests} />`];
    case "/scheduled":
      return [t("Scheduled posts"), html`<${ScheduledPosts} />`];
    case "/authorize_interaction":
      return [t("Search"), html`<${Interaction} query=${query} />`];
    case "/share":
      return [t("New post"), html`<${Share} query=${query} />`];
    case "/mesh":
      return [t("Cluster status"), html`<${Mesh} />`];
    case "/settings":
      return [t("Settings"), html`<${Settings} />`];
    case "/blocks":
    case "/mutes":
      return [t("Settings"), html`<${SilencedPage} key=${path} list=${path.slice(1)} />`];
    case "/settings/standing":
      return [t("Settings"), html`<${Decisions} />`];
    case "/settings/severed":
      return [t("Settings"), html`<${Severed} />`];
    case "/":
    case "/signup":
      return [t("Home"), html`<${Home} />`];
    default:
      return [t("Page not found"), html`<${Top} title=${t("Page not found")} /><p class="empty"><a href="/">${t("Back to Home")}</a></p>`];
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
    ${badge > 0 && html`<span class="spoken">, ${t("{count} unread", { count: shownCount(badge) })}</span>`}
  </a>`;
}

function Navigation({ account, mayRead, name }) {
  const count = useSignal(unread);
  const messages = useUnreadConversations();
  return html`<nav class="main-nav" aria-label=${t("Main")}>
    <a class="brand" href="/" aria-label=${name}><${SiteIcon} /> <span class="label" dir="auto">${name}</span></a>
    ${account && html`<${NavLink} to="/" sign="home" text=${t("Home")} />`}
    ${
      mayRead &&
      html`<${NavLink} to="/everybody" sign="globe" text=${t("Public timeline")} />
        <span class="wide"><${NavLink} to="/explore" sign="trend" text=${t("Explore")} /></span>
        <${NavLink} to="/search" sign="search" text=${t("Search")} />
        ${!account && html`<${NavLink} to="/" sign="user" text=${t("Log in")} />`}`
    }
    ${
      account &&
      html`
        <${NavLink} to="/notifications" sign="bell" text=${t("Notifications")} badge=${count} />
        <${NavLink} to="/conversations" sign="mail" text=${t("Messages")} badge=${messages} />
        <span class="wide"><${NavLink} to="/lists" sign="list" text=${t("Lists")} /></span>
        <span class="wide"><${NavLink} to="/bookmarks" sign="bookmark" text=${t("Bookmarks")} /></span>
        <span class="wide"><${NavLink} to="/mesh" sign="mesh" text=${t("Cluster status")} /></span>
        <span class="wide"><${NavLink} to="/settings" sign="settings" text=${t("Settings")} /></span>
        ${isStaff() && html`<span class="wide"><${NavLink} to="/admin" sign="shield" text=${t("Administration")} /></span>`}
        <button class="button write" title=${t("New post")} data-action="write" onClick=${() => write()}>
          ${icon("edit")} <span class="label">${t("New post")}</span>
        </button>
        <div class="account">
          <a href="/@${account.acct}" title=${t("Your profile")} data-place="profile">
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
  const kept = useSignal(leaving) ? ` ${t("You will be logged out once the connection is back.")}` : isWaiting ? ` ${t("Your changes are saved and will be sent automatically.")}` : "";
  // Behind a proxy, a door cannot tell that it was asked at another address. There, nothing is live.
  useEffect(() => void (isSaid && findService()), [isSaid]);
  const home = new URL(useSignal(service)?.configuration.urls.about ?? location).origin;
  const moved = !isOwnOrigin(home) && html`<p>${rich("The address of this server is {link}", { link: html`<a href=${home}>${home}</a>` })}</p>`;
  return html`<div class="connection" role="status">
    ${moved || (isSaid && html`<p><span class="busy" aria-hidden="true"></span> ${t("Reconnecting…")}${kept}</p>`)}
  </div>`;
}

/** Posts that are on their way, if that lasts. */
function OnTheirWay() {
  const waiting = useOutbox().filter((item) => (item.text || item.media) && !item.refusal);
  if (!useLasting(waiting.length > 0)) return null;
  return waiting.map(
    ({ key, text, visibility, localOnly }) =>
      html`<section class="refused on-its-way" role="status" key=${key}>
        <p><span class="busy" aria-hidden="true"></span> <b>${t("Sending…")}</b> <${AudienceMarks} of=${{ visibility, local_only: localOnly, members_only: localOnly }} /></p>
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
        <p><b>${item.isRedraft ? t("Draft of a deleted post") : item.edit || item.scheduled ? t("Your edit could not be saved:") : t("Your post could not be sent:")}</b> ${!item.isRedraft && item.refusal} <${AudienceMarks} of=${{ visibility: item.visibility, local_only: item.localOnly, members_only: item.localOnly }} /></p>
        <blockquote dir="auto">${item.text}</blockquote>
        <div class="choices">
          <button class="quiet-button" onClick=${() => dropRefused(item)}>${t("Discard")}</button>
          <button class="button" onClick=${() => writeAgain(item)}>${item.isRedraft ? t("Edit") : t("Edit and retry")}</button>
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

const RECOUNT_EVERY = 15_000;

/** Keeps the home list and the notifications in step, whatever place is open. */
function useLive(account) {
  useEffect(() => {
    if (!account) return;
    const home = listAt(HOME);
    deliver();
    const stopKeeping = keepForOffline(home, account.id);
    const unwatch = written.watch((status) => home.add(status.id, { isOwn: true }));
    const leave = follow("user", (event, payload) => {
      if (event === "notification") takeNotification(payload);
      else home.take(event, payload);
      takeAnnouncementEvent(event);
      if (event === "open" || (event === "delete" && isNoted(payload))) countUnread(event === "open").catch(() => {});
    });
    // They may have been read elsewhere meanwhile.
    const look = () => countUnread().catch(() => {});
    addEventListener("focus", look);
    // No event tells that a like or a request was taken back.
    const stopRecounting = repeatWhileVisible(RECOUNT_EVERY, async () => unread.value > 0 && look());
    // What somebody did who is muted counts no more, once the service knows.
    const unwatchShunned = shunned.watch(() => deliver().then(() => (look(), reloadConversations())));
    return () => {
      removeEventListener("focus", look);
      stopKeeping();
      stopRecounting();
      unwatchShunned();
      unwatch();
      leave();
    };
  }, [account?.id]);
}

/** @type {(account?: { id: string } | null) => void} Renews a push subscription that the browser has replaced or lost. */
function repairPush(account) {
  if (!account || window.Notification?.permission !== "granted") return;
  loadModule(() => import("./lib/push.js")).then(({ current }) => current(account.id)).catch(() => {});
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
  useEffect(() => loadReading(account), [account?.id]);
  useEffect(() => (account ? watchConversations() : undefined), [account?.id]);
  useEffect(() => repairPush(account), [account?.id]);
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
    <a class="skip" href="#main" onClick=${toTitle}>${t("Skip to content")}</a>
    <${Navigation} account=${account} mayRead=${mayRead} name=${name} />
    <main id="main" key=${account?.id} data-place=${here.path}>${isAdmin() && here.path !== "/mesh" && html`<${Incidents} />`}<${Refused} /><${OnTheirWay} />${body}</main>
    <aside aria-label=${t("Sidebar")}>
      ${mayRead && here.path !== "/search" && html`<${SearchField} />`} ${account && html`<${Suggestions} key=${account.id} isBeside />`}
      <footer><a href="/about">${t("About")}</a> · <button class="plain" onClick=${showAppearance}>${t("Theme and language")}</button> · <button class="plain" onClick=${showKeys}>${t("Keyboard shortcuts")}</button>${account && html` · <a href="/mesh">${t("Cluster status")}</a>`}</footer>
    </aside>
    <${SessionCheck} /><${HoverCards} /><${Dialogs}><${Connection} /><${Notice} /><//>
  `;
}

const app = document.getElementById("app");
start();
listen();
keepPostsCurrent();
const { session } = app.dataset;
// No door has answered, and the page was kept from another time. The browser may still have connections to a machine that is gone.
if (!session) await leaveDead();
if (session === "no") setMe(null);
// The page opens with the account of last time.
else if (session || me.value) findMe();
// A kept page does not say whether somebody is logged in.
else findMe("");
loadSite();
app.replaceChildren();
render(html`<${App} />`, app);
// Browsers allow it only where nobody in between can change it: with TLS, or on this machine.
navigator.serviceWorker?.register("/service.js").catch(() => {});
