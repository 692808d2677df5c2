// A person: who it is, what was written, who follows whom. One's own profile can be changed here.

import { html, useEffect, useRef, useState } from "./vendor/preact-htm.js";
import { AccountMenu } from "./account.js";
import { get, patch, query } from "./api.js";
import { withEmoji } from "./components/emoji.js";
import { Placeholders } from "./components/placeholders.js";
import { write } from "./composer/open.js";
import { content } from "./content.js";
import { Menu, closeDialog, confirm, openAnswer, useForm } from "./dialog.js";
import { findAccount } from "./federation/remote.js";
import { FullHandle, VisitorFollow } from "./federation/visitors.js";
import { icon } from "./icons.js";
import { federates, isRemote, serverOf } from "./lib/federation.js";
import { locale, rich, t } from "./lib/i18n.js";
import { Feed, useAnswer, useList, useOwnPosts } from "./lists.js";
import { LoginOffer } from "./login.js";
import { me, setMe } from "./me.js";
import { chatWith } from "./messages/conversations.js";
import { pins } from "./outbox.js";
import { Avatar, BotMark, FollowButton, LockMark, PersonOf, confirmBlock, nameOf, relate, richNameOf, useRelations } from "./people.js";
import { Featured, accountItems, domainItems, timedMuteItem } from "./personal/actions.js";
import { RequestButtons } from "./personal/requests.js";
import { Post } from "./post.js";
import { forgetPostsOf, isAnswer, keepPerson, keepPost, personOf, signalOf } from "./posts.js";
import { go } from "./router.js";
import { ProfilePictures, isUploaded, saveCropped } from "./settings/profile-pictures.js";
import { useSignal } from "./signal.js";
import { moderationItems } from "./site/moderation.js";
import { monthOf } from "./time.js";
import { Top } from "./top.js";

// Fields count an emoji twice, so they take more; the service says what is too long.
const NAME_MAX = 100;
const FIELD_MAX = 255;
const FIELDS_MAX = 10;

/** What was written in the form and not saved, and by whom: it is closed by a key or by "Back", too. */
let begun = null;

function keepBegun({ currentTarget }) {
  const changed = [...currentTarget.elements].filter((one) => one.name && one.value !== one.defaultValue);
  begun = { id: me.value.id, fields: changed.map((one) => [one.name, one.value]) };
}

function restoreBegun(form) {
  if (form && begun?.id === me.value?.id) for (const [name, value] of begun.fields) form.elements[name].value = value;
}

/** The form for one's own profile. */
function Edit({ account, onChange }) {
  const { source } = account;
  const [isRestored, setRestored] = useState(begun?.fields.length > 0 && begun.id === me.value?.id);
  const discard = () => {
    begun = null;
    setRestored(false);
  };
  const button = html`<button type="reset" class="link" data-action="discard-edit">${t("Discard changes")}</button>`;
  const lastBegun = Math.max(-1, ...(isRestored ? begun.fields.map(([name]) => Number(name.split(" ")[1] ?? -1)) : []));
  const [count, setCount] = useState(Math.max(4, source.fields.length, lastBegun + 1));
  const rows = [...Array(count).keys()];
  const { onSubmit, isBusy, error } = useForm(async (form, until) => {
    const written = new FormData(form);
    const fields = rows.map((at) => ({ name: written.get(`name ${at}`), value: written.get(`value ${at}`) }));
    const now = {
      display_name: written.get("display_name"),
      note: written.get("note"),
      fields_attributes: Object.fromEntries(fields.entries()),
    };
    await saveCropped(form);
    const changed = await patch("/api/v1/accounts/update_credentials", now, until);
    setMe(changed);
    keepPerson(changed);
    onChange(changed);
    begun = null;
    closeDialog();
  });
  return html`<form class="form" ref=${restoreBegun} onInput=${keepBegun} onReset=${discard} onSubmit=${onSubmit}>
    ${isRestored && html`<p class="hint">${t("You have unsaved changes.")} ${button}</p>`}
    <${ProfilePictures} onChange=${onChange} />
    <label>
      ${t("Display name")}
      <input name="display_name" dir="auto" maxlength=${2 * NAME_MAX} defaultValue=${account.display_name} placeholder=${account.username} />
    </label>
    <label>${t("Bio")} <textarea name="note" dir="auto" rows="4" defaultValue=${source.note}></textarea></label>
    <fieldset>
      <legend>${t("Extra fields, such as your website")}</legend>
      ${rows.map((at) => {
        const { name = "", value = "" } = source.fields[at] ?? {};
        return html`<div class="pair">
          <input
            name=${`name ${at}`}
            maxlength=${2 * FIELD_MAX}
            aria-label=${t("Field {number} label", { number: at + 1 })}
            placeholder=${t("Label")}
            defaultValue=${name}
          />
          <input
            name=${`value ${at}`}
            maxlength=${2 * FIELD_MAX}
            aria-label=${t("Field {number} content", { number: at + 1 })}
            dir="auto"
            placeholder=${"\u200ehttps://\u200e"}
            defaultValue=${value}
          />
        </div>`;
      })}
      ${count < FIELDS_MAX && html`<button type="button" class="link" data-action="add-field" onClick=${() => setCount(count + 1)}>${t("Add field")}</button>`}
    </fieldset>
    ${error && html`<p role="alert">${error}</p>`}
    <div class="choices"><button class="button" data-action="save" disabled=${isBusy}>${t("Save")}</button></div>
  </form>`;
}

export const editProfile = (onChange) =>
  openAnswer(
    t("Edit profile"),
    get("/api/v1/accounts/verify_credentials"),
    (account) => html`<${Edit} account=${account} onChange=${onChange} />`,
  );

function menuOf(account, relation) {
  const change = async (action) => {
    if ((await relate(account, action)) && (action === "mute" || action === "block")) forgetPostsOf(account);
  };
  const block = () => confirmBlock(account, () => change("block"));
  const removeFollower = () =>
    confirm(t("Remove @{name} from your followers? They will no longer see your followers-only posts.", { name: account.acct }), t("Remove"), () =>
      change("remove_from_followers"),
    );
  return [
    ["edit", t("Mention @{name}", { name: account.acct }), () => write(`@${account.acct} `)],
    ...accountItems(account, relation),
    null,
    ...(relation.followed_by ? [["user", t("Remove follower"), removeFollower]] : []),
    ...(relation.muting ? [["mute", t("Unmute"), () => change("unmute")]] : [["mute", t("Mute"), () => change("mute")], timedMuteItem(account, relation)]),
    relation.blocking ? ["block", t("Unblock"), () => change("unblock")] : ["block", t("Block"), block],
    ...domainItems(account, relation),
    ...moderationItems(account),
  ];
}

function Head({ account, setAccount, relation, setRelation }) {
  const isMe = account.id === me.value?.id;
  // Any button about this person may change it.
  const counted = useRef();
  useEffect(() => {
    const change = relation?.following - counted.current;
    if (change) setAccount((known) => ({ ...known, followers_count: Math.max(0, known.followers_count + change) }));
    counted.current = relation?.following;
  }, [relation?.following]);
  return html`<section class="profile" aria-label=${t("Profile")}>
    ${
      relation?.requested_by &&
      html`<div class="request-banner"><p>${t("@{name} has requested to follow you.", { name: account.acct })}</p><${RequestButtons} account=${account} /></div>`
    }
    ${
      account.moved &&
      html`<p class="request-banner" data-about="moved">
        <span>${rich("This account has moved to {link}.", { link: html`<a href="/@${account.moved.acct}"><bdi>@${account.moved.acct}</bdi></a>` })}</span>
      </p>`
    }
    <div class="banner">${isUploaded(account.header) && html`<img src=${account.header_static} alt="" />`}</div>
    <div class="row">
      <${Avatar} of=${account} size=${88} />
      <span class="space"></span>
      ${
        isMe &&
        html`<${AccountMenu} />
          <button class="quiet-button" data-action="edit-profile" onClick=${() => editProfile(setAccount)}>${t("Edit profile")}</button>`
      }
      ${!isMe && relation && html`<${Menu} label=${t("More")} items=${menuOf(account, relation)} />`}
      ${
        !isMe &&
        relation &&
        !relation.blocking &&
        !relation.blocked_by &&
        html`<button class="quiet-button" data-action="message" aria-label=${t("Message @{name}", { name: account.acct })} onClick=${() => go(chatWith([account]))}>
          ${icon("mail")} <span class="long">${t("Message")}</span>
        </button>`
      }
      <${FollowButton} account=${account} relation=${relation} onChange=${setRelation} />
      <${VisitorFollow} account=${account} />
    </div>
    <h2>${richNameOf(account)}<${LockMark} of=${account} /></h2>
    <p class="acct">
      <${FullHandle} account=${account} /> ${relation?.followed_by && html`<span class="tag">${t("Follows you")}</span>`}
      ${relation?.requested && isRemote(account) && html`<span class="tag" data-about="requested">${t("Follow requested")}</span>`}
      ${relation?.muting && html`<span class="tag">${t("Muted")}</span>`}
      <${BotMark} of=${account} />
      ${account.roles?.map((role) => html`<span class="tag">${role.name}</span>`)}
    </p>
    ${relation?.note && html`<p class="hint" dir="auto">${t("Your note: {note}", { note: relation.note })}</p>`}
    <div class="text" dir="auto">${content(account.note, account.emojis)}</div>
    ${
      account.fields.length > 0 &&
      html`<dl>
        ${account.fields.map(
          ({ name, value, verified_at }) =>
            html`<div>
              <dt>${withEmoji(name, account.emojis)}</dt>
              <dd dir="auto">${content(value, account.emojis)}${verified_at && html` <span class="tag" data-about="verified">${t("Verified link")}</span>`}</dd>
            </div>`,
        )}
      </dl>`
    }
    <p class="counts">
      <a href="/@${account.acct}/following">${rich("{number} following", { number: html`<b>${account.following_count.toLocaleString(locale)}</b>` })}</a>
      <a href="/@${account.acct}/followers">
        ${rich("{number} follower|{number} followers", { count: account.followers_count, number: html`<b>${account.followers_count.toLocaleString(locale)}</b>` })}
      </a>
      <span>${t("Joined {date}", { date: monthOf(account.created_at) })}</span>
    </p>
    ${
      isRemote(account) &&
      html`<p class="hint remote">
        ${t("This account is on another server, so some posts and followers may be missing here.")}${" "}
        <a class="original" href=${account.url} target="_blank" rel="nofollow noopener noreferrer">${t("View on {server}", { server: serverOf(account) })}</a>
      </p>`
    }
    <${Featured} account=${account} />
  </section>`;
}

/** Direct messages appear under Messages. */
const isPost = (id) => signalOf(id).value?.visibility !== "direct";

function Posts({ account, withReplies, onlyMedia, tagged }) {
  const path = `/api/v1/accounts/${account.id}/statuses`;
  const list = useList(`${path}?${query({ exclude_replies: withReplies ? undefined : true, only_media: onlyMedia || undefined, tagged, limit: 20 })}`, { isKept: true });
  const isWanted = (status) => (onlyMedia ? status.media_attachments.length > 0 : withReplies || !isAnswer(status));
  useOwnPosts(list, (status) => !tagged && account.id === me.value?.id && isWanted(status));
  const [pinned, setPinned] = useAnswer("pinned", []);
  const changes = useSignal(pins);
  useEffect(() => {
    get(`${path}?${query({ pinned: true, tagged, only_media: onlyMedia || undefined })}`).then(
      (found) => setPinned(found.map(keepPost)),
      () => {},
    );
  }, [path, changes]);
  const render = (id) => (pinned.includes(id) ? null : html`<${Post} id=${id} />`);
  return html`
    ${
      pinned.length > 0 &&
      html`<div class="feed" role="feed" aria-label=${t("Pinned posts")}>
        ${pinned.map((id) => html`<div key=${id} class="item"><${Post} id=${id} isPinned /></div>`)}
      </div>`
    }
    <${Feed} key=${list.path} list=${list} label=${t("Posts by {name}", { name: nameOf(account) })} render=${render} isWanted=${isPost} empty=${me.value ? t("No posts yet.") : html`<p>${t("There are no posts here that visitors can see.")}</p><${LoginOffer} />`} />
  `;
}

/** @param {{ acct: string }} props It has no profile, so its row leads to the page where it can be removed. */
const SuspendedFollower = ({ acct }) =>
  html`<article tabindex="-1" aria-label="@${acct}"><a class="view-link" href="/settings/severed"><b dir="ltr">@${acct}</b> ${t("Account suspended")}</a></article>`;

function Related({ account, kind }) {
  const list = useList(`/api/v1/accounts/${account.id}/${kind}`, { keep: keepPerson });
  const isHidden = account.hide_collections && account.id !== me.value?.id;
  const empty = isHidden ? t("@{name} does not show this list.", { name: account.acct }) : kind === "followers" ? t("No followers yet.") : t("Not following anyone yet.");
  return html`<${Feed}
    key=${list.path}
    list=${list}
    label=${kind === "followers" ? t("Followers") : t("Follows")}
    noun="account"
    render=${(acct) => html`<${personOf(acct).suspended ? SuspendedFollower : PersonOf} acct=${acct} />`}
    empty=${empty}
  />`;
}

export function Profile({ name, part }) {
  const [account, setAccount] = useState(personOf(name) ?? null);
  const [error, setError] = useState("");
  const [relations, setRelation] = useRelations(account ? [account] : []);
  useEffect(() => {
    let isLate = false;
    findAccount(name).then(
      (found) => (keepPerson(found), setAccount(found), setError("")),
      (refusal) => isLate || setError(refusal.status === 404 ? t("Account @{name} was not found.", { name }) : refusal.message),
    );
    return () => (isLate = true);
  }, [useSignal(federates)]);
  const top = html`<${Top} title=${account ? richNameOf(account) : `@${name}`} hasBack />`;
  if (error)
    return html`${top}
      <p class="empty" role="alert">${error}</p>`;
  if (!account) return html`${top}<${Placeholders} />`;
  const tab = (text, address, isOpen) =>
    html`<a href=${`/@${account.acct}${address}`} aria-current=${isOpen ? "page" : undefined}>${text}</a>`;
  const relation = relations[account.id];
  const tagged = /^tagged\/(.+)/.exec(part)?.[1];
  const isList = part === "followers" || part === "following";
  return html`
    ${top}
    <${Head} account=${account} setAccount=${setAccount} relation=${relation} setRelation=${setRelation} />
    <nav class="tabs" aria-label=${t("Profile")}>
      ${tab(t("Posts"), "", !part)} ${tab(t("Posts and replies"), "/with_replies", part === "with_replies")}
      ${tab(t("Media"), "/media", part === "media")}
      ${tagged && tab(`#${tagged}`, `/${part}`, true)}
      ${isList && tab(part === "followers" ? t("Followers") : t("Follows"), `/${part}`, true)}
    </nav>
    ${
      isList
        ? html`<${Related} key=${account.id + part} account=${account} kind=${part} />`
        : relation?.blocking || relation?.muting
          ? html`<p class="empty">${relation.blocking ? t("You have blocked @{name}, so their posts are hidden.", { name: account.acct }) : t("You have muted @{name}, so their posts are hidden.", { name: account.acct })}</p>`
          : html`<${Posts} key=${account.id + part} account=${account} withReplies=${part === "with_replies" || part === "media"} onlyMedia=${part === "media"} tagged=${tagged} />`
    }
  `;
}
