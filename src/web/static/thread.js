// A post with what led to it and what answers it, live.

import { html, useEffect, useLayoutEffect } from "./vendor/preact-htm.js";
import { get } from "./api.js";
import { Placeholders } from "./components/placeholders.js";
import { Compose } from "./compose.js";
import { isBegun } from "./composer/draft.js";
import { icon } from "./icons.js";
import { rich, t } from "./lib/i18n.js";
import { repeatWhileVisible } from "./lib/refresh.js";
import { useAnswer } from "./lists.js";
import { follow } from "./live.js";
import { LoginOffer } from "./login.js";
import { me } from "./me.js";
import { chatOf, useMarkShownRead } from "./messages/conversations.js";
import { richNameOf } from "./people.js";
import { Post } from "./post.js";
import { forgetPost, isKnownPost, keepPost, recount, signalOf, written } from "./posts.js";
import { go, isReturn } from "./router.js";
import { LIMITED, isBarred } from "./replies/policy.js";
import { useSignal } from "./signal.js";
import { Top } from "./top.js";

const DEPTH_MAX = 4;
/** No stream delivers every reply that the user may see, such as an unlisted one by an account that the user does not follow. */
const REREAD_EVERY = 10_000;
const GONE = t("This post is not available. It may have been deleted, or you may not have permission to see it.");

/**
 * Adds an entry for each post that is replied to, but deleted or hidden. The API does not name it, so it is the one that was read before, and
 * else a new one below the main post.
 */
function withMissing(main, below, before) {
  const all = new Map();
  const isListed = (id) => id === main || below.some((one) => one.id === id);
  const add = ({ id, parent: named }) => {
    const parent = named ?? before.find((one) => one.id === id)?.parent ?? `above ${id}`;
    if (!isListed(parent) && !all.has(parent)) add(before.find((one) => one.id === parent) ?? { id: parent, parent: main });
    all.set(id, { id, parent });
  };
  below.forEach(add);
  return [...all.values()];
}

/** The replies below a post in the order in which they are read, each followed by its own, and with its depth. */
const ordered = (parent, below, depth = 0) =>
  below.filter((one) => one.parent === parent).flatMap((one) => [{ ...one, depth }, ...ordered(one.id, below, Math.min(DEPTH_MAX, depth + 1))]);

/** A reply. One that is gone keeps its place while others reply to it. */
function Reply({ id, hasReplies }) {
  const isThere = useSignal(signalOf(id));
  return isThere || !hasReplies ? html`<${Post} id=${id} place="below" />` : html`<p class="missing-post">${t("This post is not available.")}</p>`;
}

/** Where one answers, as long as there is something to answer, or an answer was begun. */
function Answer({ id }) {
  const isThere = useSignal(signalOf(id));
  return html`
    ${!isThere && html`<p class="empty">${GONE}</p><${LoginOffer} />`}
    ${isBarred(isThere) && html`<p class="empty" data-about="limited">${LIMITED}</p>`}
    ${me.value && ((isThere && !isBarred(isThere)) || isBegun(id)) && html`<${Compose} reply=${id} />`}
  `;
}

/** Leaves known posts alone: the response may be older than a like or a delete. */
const keepIfNew = (status) => (isKnownPost(status.id) ? status.id : keepPost(status));

const entry = (status, keep = keepPost) => (keep(status), { id: status.id, parent: status.in_reply_to_id });

export function Thread({ id }) {
  const [{ above, below, isRead, error }, setThread] = useAnswer("thread", { above: [], below: [], isRead: false });
  const add = (one) =>
    setThread((thread) => {
      const belongs = one.parent === id || thread.below.some((other) => other.id === one.parent);
      const isKnown = thread.below.some((other) => signalOf(other.id) === signalOf(one.id));
      return belongs && !isKnown ? { ...thread, below: [...thread.below, one] } : thread;
    });
  useEffect(() => {
    let isLeft = false;
    const arrived = [];
    const take = (status) => {
      // The post itself may come again, under another id.
      if (!status.in_reply_to_id) return keepIfNew(status);
      arrived.push(entry(status));
      add(arrived.at(-1));
    };
    const read = async (keep = keepPost) => {
      const { length } = arrived;
      try {
        const [context, post] = await Promise.all([get(`/api/v1/statuses/${id}/context`), get(`/api/v1/statuses/${id}`)]);
        if (isLeft) return;
        // A post that two hosts took has the earlier id of the two, once they know of each other.
        keep(post);
        if (post.id !== id && !isBegun(id)) return go(`/@${post.account.acct}/${post.id}`, { replace: true });
        const [above, below] = [context.ancestors.map(keep), context.descendants.map((one) => entry(one, keep))];
        setThread((before) => ({ above, below: withMissing(id, below.map((one) => (one.parent === post.id ? { ...one, parent: id } : one)), before.below), isRead: true }));
        // What was read may be older than what came meanwhile.
        arrived.slice(length).forEach(add);
      } catch (error) {
        if (isLeft) return;
        const isGone = error.status === 404;
        if (isGone) forgetPost(id);
        // That it is gone is said in its place.
        setThread({ above: [], below: [], isRead: true, error: isGone ? null : error.message });
      }
    };
    const first = read();
    const stopRereading = repeatWhileVisible(REREAD_EVERY, () => first.then(() => read(keepIfNew)));
    const unwatch = written.watch((status) => (status.replaces === id ? go(`/@${status.account.acct}/${status.id}`, { replace: true }) : take(status)));
    const leave = follow("public:replies", (event, payload) => {
      if (event === "open") read();
      else if (event === "update" && !payload.reblog) {
        take(payload);
        recount(payload.in_reply_to_id);
      } else if (event === "status.update") keepPost(payload);
      else if (event === "delete") forgetPost(payload);
    });
    // Replies that are not public arrive only on the account's own streams.
    const takeOwn = (event, payload) => {
      const status = { update: payload, notification: payload?.status, conversation: payload?.last_status }[event];
      if (status && status.visibility !== "public") take(status);
      else if (event === "status.update") keepPost(payload);
      else if (event === "delete") forgetPost(payload);
    };
    const leaveOwn = me.value ? ["user", "direct"].map((stream) => follow(stream, takeOwn)) : [];
    return () => {
      isLeft = true;
      stopRereading();
      unwatch();
      leave();
      for (const leave of leaveOwn) leave();
    };
  }, [id]);

  // What led to the post stands above it: the post itself is what was asked for.
  useLayoutEffect(() => {
    const post = document.querySelector(".post.main");
    if (!isReturn() && post?.getBoundingClientRect().top > innerHeight / 2) post.scrollIntoView();
  }, [above.length]);

  useMarkShownRead([...above, id, ...below.map((one) => one.id)]);

  const main = signalOf(id).value;
  return html`
    <${Top} title=${main ? rich("Post by {name}", { name: richNameOf(main.account) }) : t("Thread")} hasBack />
    ${main && chatOf(main) && html`<a class="view-link" href=${chatOf(main)}>${icon("mail")} ${t("Open conversation")}</a>`}
    ${error && html`<p class="empty" role="alert">${error}</p>`}
    <div class="feed thread" role="group" aria-label=${t("Thread")}>
      ${above.map((one) => html`<${Post} key=${one} id=${one} place="above" />`)}
      <${Post} key=${id} id=${id} place="main" />
      ${!isRead && html`<${Placeholders} key="loading" rows=${2} />`}
      ${isRead && !error && html`<${Answer} key=${`reply ${id}`} id=${id} />`}
      ${ordered(id, below).map(
        (one) => html`<div key=${one.id} class="item depth-${one.depth}"><${Reply} id=${one.id} hasReplies=${below.some(({ parent }) => parent === one.id)} /></div>`,
      )}
    </div>
  `;
}
