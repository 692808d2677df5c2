// People: their pictures, names, and rows in lists.

import { html, useEffect, useState } from "./vendor/preact-htm.js";
import { get, sleep } from "./api.js";
import { withEmoji } from "./components/emoji.js";
import { plain } from "./content.js";
import { confirm } from "./dialog.js";
import { icon } from "./icons.js";
import { isRemote } from "./lib/federation.js";
import { t } from "./lib/i18n.js";
import { invalidateListsOf, readListsAnew } from "./lists.js";
import { me } from "./me.js";
import { act } from "./outbox.js";
import { personOf, shunned } from "./posts.js";
import { Signal, useSignal } from "./signal.js";

export const nameOf = (account) => account.display_name || account.username;

/** The name with its custom emoji, as elements. Its direction does not affect the text around it. */
export const richNameOf = (account) => html`<bdi>${withEmoji(nameOf(account), account.emojis)}</bdi>`;

/** What a person is called where only one line is read out: anybody may take the display name of somebody else. */
export const bothNamesOf = (account) => `${nameOf(account)} @${account.acct}`;

export const LockMark = ({ of }) =>
  of.locked && html`<span class="lock-mark" role="img" aria-label=${t("Locked account")} title=${t("Locked account: followers need approval")}>${icon("lock")}</span>`;

export const BotMark = ({ of }) => of.bot && html`<span class="tag">${t("Bot")}</span>`;

export const Avatar = ({ of, size = 44 }) =>
  html`<img class="avatar" src=${of.avatar_static} alt="" width=${size} height=${size} loading="lazy" />`;

/** A picture that leads to the profile. The name beside it does so, too, so that only this one is left out for the keyboard. */
export const AvatarLink = ({ of, size }) =>
  html`<a class="avatar-link" href="/@${of.acct}" tabindex="-1" aria-hidden="true"><${Avatar} of=${of} size=${size} /></a>`;

export const confirmBlock = ({ acct }, block) =>
  confirm(t("Block @{name}? You will unfollow them. They cannot follow you, reply to you or see your posts while logged in.", { name: acct }), t("Block"), block);

/** What there is between oneself and a person, as the last change has left it. */
export const changed = new Signal(null);

/** The pauses between reads of a follow that another server has yet to accept. */
const ACCEPTANCE_PAUSES = [500, 1_000, 2_000, 4_000, 8_000, 16_000];

async function awaitAcceptance(id) {
  const by = me.value?.id;
  for (const pause of ACCEPTANCE_PAUSES) {
    await sleep(pause);
    const [now] = await readRelations([id]);
    if (by !== me.value?.id) return;
    if (now.requested) continue;
    invalidateListsOf(id);
    return changed.set(now);
  }
}

/** Follows, mutes or blocks a person, or takes that back. Returns what there is between the two then; null if it was refused. */
export async function relate({ id, acct = "" }, action) {
  const resource = action === "authorize" || action === "reject" ? "follow_requests" : "accounts";
  const relation = await act(`/api/v1/${resource}/${id}/${action}`);
  // The request may have been cancelled, or answered on another device.
  if (!relation && resource === "follow_requests") refreshRelation(id);
  if (!relation) return null;
  if (action === "follow" || action === "unfollow") invalidateListsOf(id);
  if (action === "follow" && relation.requested && isRemote({ acct })) awaitAcceptance(id).catch(() => {});
  if (action === "unmute" || action === "unblock") {
    readListsAnew();
    shunned.set(shunned.value.filter((other) => other !== id));
  }
  changed.set(relation);
  return relation;
}

/** Joins a person, or leaves. */
export function FollowButton({ account, relation, onChange }) {
  if (!relation || account.id === me.value?.id) return null;
  const { following, requested, blocking } = relation;
  const change = async () => {
    const action = blocking ? "unblock" : following || requested ? "unfollow" : "follow";
    // The posts of somebody blocked can be read only after the answer.
    const isFollow = action === "follow";
    const mustWait = account.locked || isRemote(account);
    if (!blocking) onChange({ ...relation, following: isFollow && !mustWait, requested: isFollow && mustWait });
    onChange((await relate(account, action)) ?? relation);
  };
  const text = blocking ? t("Unblock") : following ? t("Following") : requested ? t("Cancel request") : account.locked ? t("Request to follow") : t("Follow");
  return html`<button
    class=${following || requested || blocking ? "quiet-button" : "button"}
    data-action="follow"
    aria-pressed=${String(following)}
    aria-label=${`${text} ${account.acct}`}
    onClick=${change}
  >
    ${text}
  </button>`;
}

export const readRelations = (ids) => get(`/api/v1/accounts/relationships?${ids.map((id) => `id[]=${id}`).join("&")}`);

/** Reads again what there is between oneself and a person, for all that show it. */
export const refreshRelation = (id) => readRelations([id]).then(([now]) => now && changed.set(now), () => {});

/** What there is between oneself and these people, by their ids. */
export function useRelations(accounts) {
  const [relations, setRelations] = useState({});
  // So many are answered at once. The rest is asked for next.
  const missing = me.value ? accounts.filter(({ id }) => !relations[id]).map(({ id }) => id).slice(0, 100) : [];
  useEffect(() => {
    if (missing.length === 0) return;
    readRelations(missing).then(
      (found) => setRelations((known) => ({ ...known, ...Object.fromEntries(found.map((one) => [one.id, one])) })),
      () => {},
    );
  }, [missing.join()]);
  const setRelation = (relation) => setRelations((known) => ({ ...known, [relation.id]: relation }));
  useEffect(() => changed.watch(setRelation), []);
  return [relations, setRelation];
}

/** A person in a list. */
export function PersonRow({ account, relation, onChange, children }) {
  return html`<article class="person" tabindex="-1" aria-label=${bothNamesOf(account)}>
    <${AvatarLink} of=${account} />
    <div class="who">
      <a class="name" href="/@${account.acct}">${richNameOf(account)}</a> <span class="acct">@${account.acct} <${LockMark} of=${account} /><${BotMark} of=${account} /></span>
      ${account.note && html`<p class="excerpt" dir="auto">${withEmoji(plain(account.note), account.emojis)}</p>`}
    </div>
    <${FollowButton} account=${account} relation=${relation} onChange=${onChange} />${children}
  </article>`;
}

/** People, each with a button. */
export function People({ accounts, label }) {
  const [relations, setRelation] = useRelations(accounts);
  return html`<div class="people" role="group" aria-label=${label}>
    ${accounts.map(
      (account) =>
        html`<${PersonRow} key=${account.id} account=${account} relation=${relations[account.id]} onChange=${setRelation} />`,
    )}
  </div>`;
}

/** A person of a list of names. Each row asks for what it needs itself. */
export function PersonOf({ acct }) {
  const account = personOf(acct);
  const [relations, setRelation] = useRelations([account]);
  return html`<${PersonRow} account=${account} relation=${relations[account.id]} onChange=${setRelation} />`;
}

const SUGGESTED_MAX = 5;

/** Whether the page has no room beside the lists, as in page.css. */
const narrow = matchMedia("(max-width: 60em)");
const isNarrow = new Signal(narrow.matches);
narrow.addEventListener("change", () => isNarrow.set(narrow.matches));

/** People whom one does not follow yet: beside the lists where there is room, else where a list is empty. */
export const Suggestions = ({ isBeside = false }) => useSignal(isNarrow) !== isBeside && html`<${Strangers} />`;

function Strangers() {
  const [found, setFound] = useState([]);
  useEffect(() => void get(`/api/v1/suggestions?limit=${SUGGESTED_MAX}`).then(setFound, () => {}), []);
  const gone = useSignal(shunned);
  const accounts = found.filter(({ id }) => !gone.includes(id));
  if (accounts.length === 0) return null;
  return html`<section class="panel" aria-labelledby="suggestions">
    <h2 id="suggestions">${t("Who to follow")}</h2>
    <${People} accounts=${accounts} label=${t("People to follow")} />
    <p><a href="/search">${t("Profile directory")}</a></p>
  </section>`;
}
