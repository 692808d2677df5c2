// Follow requests to a locked account: their view, and the buttons that accept or reject one.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { icon } from "../icons.js";
import { rich, t } from "../lib/i18n.js";
import { Feed, useList } from "../lists.js";
import { follow } from "../live.js";
import { me } from "../me.js";
import { PersonRow, relate, useRelations } from "../people.js";
import { keepPerson, notice, personOf } from "../posts.js";
import { Top } from "../top.js";

/** @typedef {import("../lib/entities.js").Account} Account */

/** @param {{ account: Account }} props */
export function RequestButtons({ account }) {
  const [isBusy, setBusy] = useState(false);
  /** @type {(action: "authorize" | "reject", outcome: string) => (event: { currentTarget: HTMLElement }) => Promise<void>} */
  const decide = (action, outcome) => async ({ currentTarget }) => {
    // The buttons are about to disappear, so the focus moves to what contains them.
    /** @type {HTMLElement | null} */ (currentTarget.closest("article") ?? document.querySelector("main h1"))?.focus({ preventScroll: true });
    setBusy(true);
    if (await relate(account, action)) notice.set(outcome);
    setBusy(false);
  };
  return html`<span class="request-buttons">
    <button class="button" data-action="accept" aria-label=${t("Accept follow request from @{name}", { name: account.acct })} disabled=${isBusy} onClick=${decide("authorize", t("Follow request from @{name} accepted.", { name: account.acct }))}>
      ${t("Accept")}
    </button>
    <button class="quiet-button" data-action="reject" aria-label=${t("Reject follow request from @{name}", { name: account.acct })} disabled=${isBusy} onClick=${decide("reject", t("Follow request from @{name} rejected.", { name: account.acct }))}>
      ${t("Reject")}
    </button>
  </span>`;
}

/**
 * The buttons while an account's request is pending, and the outcome afterwards.
 * @param {{ account: Account }} props
 */
export function RequestState({ account }) {
  const [relations] = useRelations([account]);
  const relation = relations[account.id];
  if (!relation) return null;
  if (relation.requested_by) return html`<${RequestButtons} account=${account} />`;
  return html`<span class="tag">${relation.followed_by ? t("Follows you") : t("Not following you")}</span>`;
}

/** Links to the view from Notifications, for accounts that can have requests. */
export function RequestsLink() {
  /** @type {Account} */
  const account = me.value;
  if (!account.locked && !account.source?.follow_requests_count) return null;
  return html`<a class="view-link" href="/follow_requests">${icon("user")} ${t("Follow requests")}</a>`;
}

export default function FollowRequests() {
  const options = { keep: keepPerson, isKept: false };
  const list = useList("/api/v1/follow_requests", options);
  useEffect(() => {
    /** @type {(event: string, payload: any) => void} */
    const onEvent = (event, payload) => {
      if (event === "notification" && payload.type === "follow_request") list.add(keepPerson(payload.account));
    };
    return follow("user", onEvent);
  }, [list]);
  /** @param {string} acct */
  const render = (acct) => html`<${PersonRow} account=${personOf(acct)}><${RequestState} account=${personOf(acct)} /><//>`;
  const empty = me.value.locked
    ? t("No pending follow requests.")
    : rich("Anyone can follow you. To approve followers yourself, lock your account in {link}.", { link: html`<a href="/settings">${t("Settings")}</a>` });
  return html`
    <${Top} title=${t("Follow requests")} hasBack />
    <${Feed} list=${list} label=${t("Follow requests")} noun="request" render=${render} empty=${empty} />
  `;
}
