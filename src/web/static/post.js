// A post on the screen, and all that can be done with it.

import { html, useMemo } from "./vendor/preact-htm.js";
import { get } from "./api.js";
import { Card, Quote, ownContent } from "./components/embeds.js";
import { withEmoji } from "./components/emoji.js";
import { Gallery } from "./components/gallery.js";
import { reactionItems } from "./components/reactions.js";
import { AudienceMarks, canBoost, defaultVisibility, isWider } from "./components/visibility.js";
import { edit, quote, redraft, reply } from "./composer/open.js";
import { content, plain } from "./content.js";
import { Menu, confirm, openAnswer, openDialog } from "./dialog.js";
import { icon } from "./icons.js";
import { federates, isRemote, serverOf } from "./lib/federation.js";
import { locale, rich, t } from "./lib/i18n.js";
import { onDemand } from "./lib/on-demand.js";
import { useOpened } from "./lib/opened.js";
import { expandsWarnings } from "./lib/reading.js";
import { Login } from "./login.js";
import { me } from "./me.js";
import { chatOf } from "./messages/conversations.js";
import { deletePost, flip, foresee, useOutbox } from "./outbox.js";
import { AvatarLink, BotMark, bothNamesOf, confirmBlock, nameOf, relate, richNameOf } from "./people.js";
import { filtersOf, threadItem } from "./personal/actions.js";
import { Poll } from "./polls/poll.js";
import { forgetPostsOf, keepPost, nameWith, notice, signalOf } from "./posts.js";
import { quoteItems } from "./quotes/quotes.js";
import { LIMITED, isBarred } from "./replies/policy.js";
import { go } from "./router.js";
import { useSignal } from "./signal.js";
import { moderationItems } from "./site/moderation.js";
import { site } from "./site/site.js";
import { Ago, fullTime } from "./time.js";
import { TranslationOffer, translateItems } from "./translation/offer.js";

export const addressOf = (status) => `/@${status.account.acct}/${status.id}`;

const count = new Intl.NumberFormat(locale, { notation: "compact" });

/** Whoever is not logged in does that first, and stays where the post is. */
const asMe = (act) => (event) => {
  if (me.value) return act();
  const shown = signalOf(event.currentTarget.closest("[data-post]").dataset.post).value;
  const status = shown?.reblog ?? shown;
  openDialog(t("Log in"), () => html`${status?.local_only === false && html`<${OnOwnServer} uri=${status.uri} />`}<${Login} />`);
};

const OnOwnServer = onDemand(() => import("./federation/visitors.js"), "OnOwnServer");

function Action({ name, label, isOn, isDimmed, number, act }) {
  const pressed = isOn === undefined ? {} : { "aria-pressed": String(isOn) };
  const spoken = number ? `${label}, ${number}` : label;
  return html`<button class="action${isDimmed ? " dimmed" : ""}" data-action=${name} aria-label=${spoken} title=${label} ...${pressed} onClick=${asMe(act)}>
    ${icon(name)}<span class="number" aria-hidden="true">${number ? count.format(number) : ""}</span>
  </button>`;
}

/** Before posts are taken away, the focus goes on to the next one that stays. */
function goOn(isGone = () => false) {
  const articles = [...document.querySelectorAll("main article")];
  const below = articles.slice(articles.indexOf(document.activeElement.closest("article")) + 1);
  const next = below.find((article) => !isGone(article)) ?? document.querySelector("main h1");
  next.focus({ preventScroll: true });
}

/** Mutes or blocks the author. */
function shun(account, action) {
  goOn((article) => article.dataset.author === account.acct);
  relate(account, action);
  forgetPostsOf(account);
  notice.set(action === "mute" ? t("@{name} is muted. You can undo this in Settings.", { name: account.acct }) : t("@{name} is blocked. You can undo this in Settings.", { name: account.acct }));
}

const ShareForm = onDemand(() => import("./federation/share.js"));
const Embed = onDemand(() => import("./site/embed.js"));
const ReplyForm = onDemand(() => import("./replies/fields.js"), "ReplyForm");

export function menuOf(status) {
  const { id, account } = status;
  const copy = () =>
    navigator.clipboard?.writeText(status.url).then(() => notice.set(t("Link copied.")));
  const original = ["globe", t("Open original"), () => window.open(status.url, "_blank", "noopener,noreferrer")];
  const share = ["globe", t("Share with other servers"), () => openDialog(t("Share with other servers"), () => html`<${ShareForm} id=${id} />`)];
  const embed = ["markdown", t("Embed"), () => openDialog(t("Embed"), () => html`<${Embed} url=${status.url} />`)];
  const limit = ["reply", t("Who can reply"), () => openDialog(t("Who can reply"), () => html`<${ReplyForm} status=${status} />`)];
  const elsewhere = isRemote(account) ? [original] : status.visibility === "public" && !status.members_only ? [embed] : [];
  const items = [["link", t("Copy link"), copy], ...elsewhere, ...translateItems(status), ...reactionItems(status), ...quoteItems(status)];
  if (!me.value) return items;
  if (!status.reblogged && isWider(status.visibility, "private")) {
    const label = t("Boost for followers only");
    const forFollowers = () => confirm(t("Only your followers will see this boost. The post itself stays as visible as it is."), label, () => flip(status, "boost", { visibility: "private" }), "");
    const forEverybody = () => flip(status, "boost", { visibility: status.visibility });
    // The button boosts with the account's default.
    items.push(isWider(defaultVisibility(), "private") ? ["boost", label, forFollowers] : ["boost", t("Boost for everyone"), forEverybody]);
  }
  if (account.id !== me.value.id) {
    return [
      ...items,
      threadItem(status),
      null,
      ["mute", t("Mute @{name}", { name: account.acct }), () => shun(account, "mute")],
      ["block", t("Block @{name}", { name: account.acct }), () => confirmBlock(account, () => shun(account, "block"))],
      ...moderationItems(account, status),
    ];
  }
  return [
    ...items,
    ...(status.visibility === "direct" ? [] : [limit, ["pin", status.pinned ? t("Unpin from profile") : t("Pin to profile"), () => flip(status, "pin")]]),
    threadItem(status),
    null,
    ...(status.local_only && status.visibility !== "direct" && !status.members_only ? [share] : []),
    ["edit", t("Edit"), () => edit(id)],
    ["trash", t("Delete"), () => confirm(t("Delete this post?"), t("Delete"), () => (goOn(), deletePost(id)))],
    // The editor's dialog can open only after the confirmation has left the page.
    ["undo", t("Delete and redraft"), () => confirm(t("Delete this post and edit it as a new one? It loses its likes, boosts and replies."), t("Delete and redraft"), () => setTimeout(redraft, 0, id))],
  ];
}

/** The reader may have followed the author since the post was read. */
async function replyIfAllowed(status) {
  if (isBarred(status)) keepPost(await get(`/api/v1/statuses/${status.id}`).catch(() => status));
  if (isBarred(signalOf(status.id).value)) notice.set(LIMITED);
  else reply(status.id);
}

function Actions({ status, more }) {
  return html`<div class="actions" role="group" aria-label=${t("Actions")}>
    <${Action} name="reply" label=${t("Reply")} number=${status.replies_count} isDimmed=${isBarred(status)} act=${() => replyIfAllowed(status)} />
    ${
      canBoost(status)
        ? html`<${Action}
            name="boost"
            label=${t("Boost")}
            isOn=${status.reblogged}
            number=${status.reblogs_count}
            act=${() => flip(status, "boost")}
          />`
        : html`<span class="action absent"></span>`
    }
    ${
      (me.value ? status.quote_approval.current_user === "automatic" : status.quote_approval.automatic.includes("public"))
        ? html`<${Action} name="quote" label=${t("Quote")} number=${status.quotes_count} act=${() => quote(status)} />`
        : html`<span class="action absent"></span>`
    }
    <${Action}
      name="like"
      label=${t("Like")}
      isOn=${status.favourited}
      number=${status.favourites_count}
      act=${() => flip(status, "like")}
    />
    <${Action} name="bookmark" label=${t("Bookmark")} isOn=${status.bookmarked} act=${() => flip(status, "bookmark")} />
    <${Menu} label=${t("More")} items=${[...more, ...menuOf(status)]} />
  </div>`;
}

/** Shows what a post said before it was changed, the latest first. */
const showVersions = ({ id }) =>
  openAnswer(
    t("Edit history"),
    get(`/api/v1/statuses/${id}/history`),
    (versions) =>
      html`<div class="versions">
        ${[...versions].reverse().map(
          (version) =>
            html`<section key=${version.created_at}>
              <p class="when">${fullTime(version.created_at)}</p>
              <${Text} status=${version} />
            </section>`,
        )}
      </div>`,
  );

export const Edited = ({ status }) =>
  html`<button
    class="plain edited"
    data-action="versions"
    title=${t("Edited {date}. View edit history", { date: fullTime(status.edited_at) })}
    onClick=${() => showVersions(status)}
  >
    ${t("edited")}
  </button>`;

/** What comes before the post itself: why it is here. */
function Reason({ id, boost, status, isPinned }) {
  if (boost) {
    const { acct } = boost.account;
    const name = nameOf(boost.account);
    // Anybody may take the same display name.
    const link = html`<a href="/@${acct}">${richNameOf(boost.account)}${name !== acct && html` <bdi>@${acct}</bdi>`}</a>`;
    return html`<p class="reason" id=${id}>${icon("boost")} ${rich("{name} boosted", { name: link })}${boost.visibility === "private" && html` <${AudienceMarks} of=${{ visibility: "private" }} />`}</p>`;
  }
  return isPinned && (status.pinned || status.account.id !== me.value?.id) ? html`<p class="reason" id=${id}>${icon("pin")} ${t("Pinned")}</p>` : null;
}

function ReplyTo({ id, status, isSpoken }) {
  const to = status.in_reply_to_account_id;
  const name = useSignal(nameWith(to));
  const text = to === status.account.id ? t("Continued thread") : to === me.value?.id ? t("Replying to you") : name ? t("Replying to @{name}", { name }) : t("Reply");
  return html`<p class=${isSpoken ? "spoken" : "reply-to"} id=${id}>${icon("reply")} ${text}</p>`;
}

/** In lists, a post with more lines is folded. */
const LINES_MAX = 20;
/** So is a post with more characters. */
const CHARS_SHOWN_MAX = 1_500;

const isLong = ({ content: text }) =>
  text.split(/<br|<p|<li|\n(?!\s*<)/).length > LINES_MAX + 1 || (text.length > CHARS_SHOWN_MAX && plain(text).length > CHARS_SHOWN_MAX);

/** The text; behind its warning, if it has one. */
export function Text({ status, id, mayFold = false }) {
  const filters = mayFold ? filtersOf(status).map((filter) => filter.title) : [];
  const warning = filters.length > 0 ? t("Filtered: {names}", { names: filters.join(", ") }) : status.spoiler_text;
  const [chosen, setOpen] = useOpened("warning", status.id);
  const startsOpen = Boolean(useSignal(expandsWarnings)) && filters.length === 0;
  const isOpen = chosen ?? startsOpen;
  const [isWhole, setWhole] = useOpened("text", status.id);
  const isFolded = mayFold && !isWhole && isLong(status);
  const unfold = () => setWhole(true);
  const showAll = ({ target }) => {
    target.closest("article").focus({ preventScroll: true });
    unfold();
  };
  // A folded link would have the focus unseen.
  const text = html`<div
      class="text ${isFolded ? "folded" : ""}"
      dir="auto"
      lang=${status.language ?? undefined}
      onfocusin=${isFolded ? unfold : undefined}
    >
      ${content(ownContent(status), status.emojis, status)}
    </div>
    ${isFolded && html`<button class="link" data-action="show-all" onClick=${showAll}>${t("Read more")}</button>`}
    <${Gallery} status=${status} />
    ${status.poll && (status.id ? html`<${Poll} status=${status} />` : html`<ul>${status.poll.options.map(({ title }) => html`<li dir="auto">${title}</li>`)}</ul>`)}
    ${status.quote && html`<${Quote} quote=${status.quote} />`}
    ${status.card && !status.quote && !status.poll && status.media_attachments.length === 0 && html`<${Card} card=${status.card} />`}`;
  const noSnippet = status.account?.noindex || undefined;
  if (!warning) return html`<div id=${id} data-nosnippet=${noSnippet}>${text}</div>`;
  return html`<div id=${id} data-nosnippet=${noSnippet}>
    <p class="warning" dir="auto">
      <span>${withEmoji(warning, status.emojis)}</span>
      <button class="quiet-button" data-action="unfold" aria-expanded=${String(isOpen)} onClick=${() => setOpen(!isOpen)}>
        ${isOpen ? t("Show less") : t("Show more")}
      </button>
    </p>
    ${isOpen && filters.length > 0 && status.spoiler_text && html`<p class="warning" dir="auto">${status.spoiler_text}</p>`}
    ${isOpen && text}
  </div>`;
}

/** Opens the thread, unless the click was meant for something in the post or for marking text. */
const openThread = (status) => (event) => {
  if (event.target.closest("a, button, video, audio, details, [role=menu], .poll label") || getSelection().toString()) return;
  if (event.ctrlKey || event.metaKey) window.open(addressOf(status), "_blank", "noopener");
  else go(chatOf(status) ?? addressOf(status));
};

/**
 * A post. `place` says how it stands: in a list (no value), as the one that a page is about (`main`), above that one (`above`)
 * or below it (`below`).
 */
export function Post({ id, place = "", isPinned = false, more = [] }) {
  const outer = useSignal(signalOf(id));
  const status = foresee(useSignal(signalOf(outer?.reblog?.id ?? id)), useOutbox());
  // A list is drawn anew with each post that arrives. The others must cost nothing.
  const seen = [outer, status, place, isPinned, me.value?.id, useSignal(federates), useSignal(site)];
  return useMemo(() => outer && status && draw({ outer, status, place, isPinned, more }), seen);
}

export const isFilteredOut = (status) => filtersOf(status).some((filter) => filter.filter_action === "hide");

function draw({ outer, status, place, isPinned, more }) {
  const { account } = status;
  const isMain = place === "main";
  if (!isMain && isFilteredOut(status)) return null;
  // In a thread, the place of an answer shows it to those who see it.
  const tellsParent = status.in_reply_to_account_id && (!place || place === "below");
  const [reason, audience, parent, text] = ["reason", "audience", "parent", "text"].map((part) => `${part}-${outer.id}`);
  return html`<article
    class="post ${place}"
    tabindex="0"
    data-post=${outer.id}
    data-author=${account.acct}
    data-visibility=${status.visibility}
    aria-label=${`${bothNamesOf(account)}, ${fullTime(status.created_at)}`}
    aria-describedby=${`${reason} ${audience} ${parent} ${text}`}
    onClick=${isMain ? undefined : openThread(status)}
  >
    <${Reason} id=${reason} boost=${outer.reblog && outer} status=${status} isPinned=${isPinned} />
    <${AvatarLink} of=${account} />
    <header>
      <a class="name" href="/@${account.acct}">${richNameOf(account)}</a>
      <${BotMark} of=${account} />
      <span class="acct">@${account.acct}</span>
      ${!isMain && status.edited_at && html`<${Edited} status=${status} /><span class="when" aria-hidden="true">·</span>`}
      ${!isMain && html`<a class="when" href=${addressOf(status)}><${Ago} at=${status.created_at} /></a>`}
    </header>
    ${!isMain && html`<${AudienceMarks} id=${audience} of=${status} />`}
    ${tellsParent && html`<${ReplyTo} id=${parent} status=${status} isSpoken=${Boolean(place)} />`}
    <${Text} status=${status} id=${text} mayFold=${!isMain} />
    ${site.value.translation && html`<${TranslationOffer} status=${status} Text=${Text} />`}
    ${
      isMain &&
      html`<p class="when">
        <time datetime=${status.created_at}>${fullTime(status.created_at)}</time>
        ${status.edited_at && html` · <${Edited} status=${status} />`}
        <${AudienceMarks} id=${audience} of=${status} />
        ${isRemote(account) && html` · <a class="original" href=${status.url} target="_blank" rel="nofollow noopener noreferrer">${t("View on {server}", { server: serverOf(account) })}</a>`}
      </p>`
    }
    ${isMain && html`<p class="counts">${reactionItems(status).map(([kind, text, show]) => html`<button class="plain" data-list=${kind} onClick=${show}>${text}</button>`)}</p>`}
    <${Actions} status=${status} more=${more} />
  </article>`;
}
