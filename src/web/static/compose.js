// Writing: a new post, a reply, or a change of a post.
//
// What one writes is kept in the browser from the first letter on, for each purpose apart.

import { html, useEffect, useLayoutEffect, useMemo, useRef, useState } from "./vendor/preact-htm.js";
import { get, put } from "./api.js";
import { Options, useCompletion } from "./completion.js";
import { ownContent } from "./components/embeds.js";
import { withEmoji } from "./components/emoji.js";
import { AudienceHint, AudienceMarks, MembersSwitch, VisibilitySelect, defaultVisibility, isWider, replyMentions, replyVisibility } from "./components/visibility.js";
import { AttachButton, DraftAttachments, fileHandlers, mediaOf, mediaOfStatus, mediaText } from "./composer/attach.js";
import { FormatSwitch, MARKDOWN, MarkdownHint, defaultFormat, withoutCode } from "./composer/format.js";
import { LanguageSelect, defaultLanguage } from "./composer/language.js";
import { ScheduleButton, ScheduleField, schedule } from "./composer/schedule.js";
import { content } from "./content.js";
import { closeDialog, openAnswer, openDialog, untilClosed } from "./dialog.js";
import { icon } from "./icons.js";
import { federates, serverIn } from "./lib/federation.js";
import { directionOf, locale, t } from "./lib/i18n.js";
import { HIGHEST_LIMIT, LOWEST_LIMIT, postLength } from "./lib/length.js";
import { mentionsIn, noSuchAccount, unknownRecipient, useUnknownNames, withoutMentions } from "./lib/mentions.js";
import { loadModule, onDemand } from "./lib/on-demand.js";
import { mediaParams, sweep } from "./lib/uploads.js";
import { draftKey, me } from "./me.js";
import { discardRefused, send } from "./outbox.js";
import { Avatar, richNameOf } from "./people.js";
import { PollButton, PollFields, isSendable, pollText } from "./polls/poll.js";
import { keepPost, notice, signalOf } from "./posts.js";
import { Signal, useSignal } from "./signal.js";
import { loadSite, site } from "./site/site.js";

/** The field counts an emoji twice, so it takes more: the service says what is too long. */
const WARNING_CHARS_MAX = 200;
/** Below each of these, what is left is read out. At each letter it would be in the way. */
const CHARS_FEW = [0, 20, 100];

const EmojiPicker = onDemand(() => import("./composer/emoji-picker.js"));
const Outsiders = onDemand(() => import("./composer/outsiders.js"));

const drafts = new Map();

/** The draft for a purpose, which two open editors may share. */
function draftOf(purpose) {
  const key = draftKey(me.value.id, purpose);
  if (!drafts.has(key)) {
    const stored = () => localStorage.getItem(key) ?? "";
    const draft = new Signal(stored());
    // What is stored may come from another tab. Written once more, it would undo what is typed there meanwhile.
    draft.watch((text) => text !== stored() && (text ? localStorage.setItem(key, text) : localStorage.removeItem(key)));
    // Another tab goes on with it, or has sent it.
    addEventListener("storage", (event) => event.key === key && draft.set(stored()));
    drafts.set(key, draft);
  }
  return drafts.get(key);
}

/** A change that was begun belongs to the text that it changes. */
const editOf = ({ id, edited_at: at }) => `edit ${id} ${at ?? ""}`;

/** @type {(purpose: string) => boolean} */
const hasContent = (purpose) => ["", " media", " poll"].some((part) => draftOf(purpose + part).value !== "");

/** Whether an answer to a post was begun. */
export const isBegun = (id) => Boolean(me.value) && hasContent(`reply ${id}`);

/** Adds a text to a new post that was begun, unless it stands there. A mention alone was begun from a profile, and left. */
function begin(text) {
  const draft = draftOf("post");
  const apart = (words) => ` ${words.trim().replaceAll("\n", " ")} `;
  if (!text || apart(draft.value).includes(apart(text))) return;
  const begun = draft.value.replace(/^@\S+ $/, "").trimEnd();
  draft.set(begun ? `${begun} ${text}` : text);
}

/** Begins with a text behind its warning, if nothing was begun for this purpose. */
function beginWith(purpose, text, warning = "", visibility = "", media = undefined, poll = "") {
  const draft = draftOf(purpose);
  if (hasContent(purpose)) return;
  if (poll) draftOf(`${purpose} poll`).set(poll);
  if (media) draftOf(`${purpose} media`).set(mediaText(media));
  if (visibility) draftOf(`${purpose} visibility`).set(visibility);
  draft.set(text);
  draftOf(`${purpose} warning`).set(warning);
}

/** What a dialog shows to write a post in, as a reply if there is a question. */
const editorFor = (question, purpose, onDone = closeDialog, quoted = undefined, quotePolicy = undefined) =>
  html`${(question || quoted) && html`<${Quoted} id=${question || quoted} />`}
    <${Compose} reply=${question} quote=${quoted} quotePolicy=${quotePolicy} purpose=${purpose} isFocused onDone=${onDone} />`;

/** Opens a dialog to write a post in. `text` is what it begins with if nothing was begun. */
export function write(text = "") {
  begin(text);
  openDialog(t("New post"), () => editorFor());
}

/**
 * Opens a dialog with a text that another site has sent. An unsent post stays apart from it.
 * @param {string} text
 */
export function share(text) {
  if (["post", "post media", "post poll"].every((purpose) => !draftOf(purpose).value)) return write(text);
  // Sharing the same text again returns to what was added to it.
  const purpose = `share ${text}`;
  beginWith(purpose, text);
  openDialog(t("New post"), () => editorFor(undefined, purpose));
}

export const reply = (id) => openDialog(t("Reply"), () => editorFor(id));

/**
 * Opens a dialog to quote a post. The quote starts no wider than that post.
 * @param {{ id: string, visibility: string }} status
 */
export function quote({ id, visibility }) {
  const purpose = `quote ${id}`;
  beginWith(purpose, "", "", isWider(defaultVisibility(), visibility) ? visibility : "");
  openDialog(t("Quote"), () => editorFor(undefined, purpose, closeDialog, id));
}

const changeOf = ({ key }) => `refused ${key}`;

/** Forgets what was refused, and how it was changed. */
export function dropRefused(item) {
  for (const part of ["", " warning", " visibility", " media", " poll", " time", " language", " local", " format"]) draftOf(changeOf(item) + part).set("");
  discardRefused(item.key);
  sweep();
}

/**
 * Opens what was refused, as it was: behind its warning, and as a reply if what it answered is still there. It stands apart from what else was
 * begun, and is kept until it is sent. `loading` is the item, or a promise of it.
 */
export function writeAgain(loading) {
  const readPost = (id) => id && get(`/api/v1/statuses/${id}`).then(keepPost, () => null);
  const reading = Promise.resolve(loading).then(async (item) => [item, await readPost(item.reply)]);
  openAnswer(loading.isRedraft || loading instanceof Promise ? t("New post") : t("Edit and retry"), reading, ([item, question]) => {
    const { text, warning, visibility } = item;
    if (!hasContent(changeOf(item))) {
      draftOf(`${changeOf(item)} language`).set(item.language ?? "");
      draftOf(`${changeOf(item)} local`).set(item.localOnly ? "yes" : "");
      draftOf(`${changeOf(item)} format`).set(item.format ?? "");
    }
    beginWith(changeOf(item), text, warning, visibility, item.media, JSON.stringify(item.poll));
    const onDone = () => {
      dropRefused(item);
      closeDialog();
    };
    return editorFor(question, changeOf(item), onDone, item.quote, item.quotePolicy);
  });
}

export const redraft = (id) => writeAgain(loadModule(() => import("./composer/redraft.js")).then(({ deleteForRedraft }) => deleteForRedraft(id)));

/** Opens a post as it is now: it may have been changed elsewhere since it was read. */
export function edit(id) {
  const reading = Promise.all(["", "/source"].map((part) => get(`/api/v1/statuses/${id}${part}`)));
  openAnswer(t("Edit post"), reading, ([status, { text, content_type: format }]) => {
    beginWith(editOf(status), text, status.spoiler_text, "", mediaOfStatus(status), pollText(status));
    return html`<${Edit} status=${status} text=${text} format=${format} />`;
  });
}

/** The editor for a post. It says so if it begins with a change that was left earlier. */
function Edit({ status, text, format }) {
  const parts = [
    [draftOf(editOf(status)), text],
    [draftOf(`${editOf(status)} warning`), status.spoiler_text],
    [draftOf(`${editOf(status)} media`), mediaText(mediaOfStatus(status))],
    [draftOf(`${editOf(status)} poll`), pollText(status)],
    [draftOf(`${editOf(status)} language`), ""],
    [draftOf(`${editOf(status)} format`), ""],
  ];
  const [isChanged, setChanged] = useState(() => parts.some(([draft, posted]) => draft.value !== posted));
  const undo = () => {
    for (const [draft, posted] of parts) draft.set(posted);
    setChanged(false);
  };
  const button = html`<button class="link" data-action="discard-edit" onClick=${undo}>${t("Discard changes")}</button>`;
  return html`${isChanged && html`<p class="hint">${t("You have unsaved changes.")} ${button}</p>`}
    <${Compose} key=${String(isChanged)} edit=${status} posted=${text} usualFormat=${format} isFocused onDone=${closeDialog} />`;
}

/** The post that is answered. */
function Quoted({ id }) {
  const status = useSignal(signalOf(id));
  if (!status) return null;
  const shown = status.reblog ?? status;
  const { account, spoiler_text: warning, emojis } = shown;
  return html`<blockquote>
    <${Avatar} of=${account} size=${28} />
    <div>
      <b>${richNameOf(account)}</b> <span class="acct">@${account.acct}</span> <${AudienceMarks} of=${shown} />
      <div class="text" dir="auto">${warning ? withEmoji(warning, emojis) : content(ownContent(shown), emojis, shown)}</div>
    </div>
  </blockquote>`;
}

function Count({ length, max }) {
  const left = max - length;
  const few = CHARS_FEW.find((few) => left < few);
  return html`<span class="count ${left < 0 ? "over" : few ? "" : "far"}" data-count=${left}>
    <svg viewBox="0 0 20 20" aria-hidden="true">
      <circle cx="10" cy="10" r="8" />
      <circle cx="10" cy="10" r="8" pathLength="100" stroke-dasharray=${`${Math.min(100, (100 * length) / max)} 100`} />
    </svg>
    <span aria-hidden="true">${left.toLocaleString(locale)}</span>
    <span class="spoken" role="status">${few === 0 ? t("Too long") : few && t("Fewer than {count} characters left", { count: few })}</span>
  </span>`;
}

const purposeOf = (changed, parent) => (changed ? editOf(changed) : parent ? `reply ${parent}` : "post");

/**
 * An editor. Without `reply` or `edit` it writes a new post. `purpose` names the draft. `to` lists the recipients in a chat, and `only`
 * is a visibility that cannot be changed.
 */
export function Compose({
  reply: parent,
  edit: changed,
  posted = "",
  usualFormat = defaultFormat(),
  quote: quoted,
  quotePolicy,
  purpose = purposeOf(changed, parent),
  to,
  only = changed?.visibility,
  isFocused = false,
  onDone,
}) {
  const [draft, warningDraft] = [draftOf(purpose), draftOf(`${purpose} warning`)];
  const [typed, warning] = [useSignal(draft), useSignal(warningDraft)];
  const repliedTo = useSignal(signalOf(parent));
  // Prefilled mentions become a draft only once the user types.
  const start = parent && !to ? replyMentions(repliedTo) : "";
  const [isEmptied, setEmptied] = useState(false);
  const text = typed || (isEmptied ? "" : start);
  const visibilityDraft = draftOf(`${purpose} visibility`);
  const localDraft = draftOf(`${purpose} local`);
  // Release 0.1.17 has stored a fifth visibility.
  if (visibilityDraft.value === "members") {
    localDraft.set("yes");
    visibilityDraft.set("public");
  }
  const chosen = useSignal(visibilityDraft);
  const usual = parent ? replyVisibility(repliedTo) : defaultVisibility();
  const visibility = only ?? (chosen || usual);
  const formatDraft = draftOf(`${purpose} format`);
  const format = useSignal(formatDraft) || usualFormat;
  const mediaDraft = draftOf(`${purpose} media`);
  const media = useSignal(mediaDraft) ? mediaOf(mediaDraft.value) : undefined;
  const hasMedia = Boolean(media);
  const pollDraft = draftOf(`${purpose} poll`);
  const poll = useSignal(pollDraft) ? JSON.parse(pollDraft.value) : undefined;
  useEffect(() => void (hasMedia && !only && visibilityDraft.set(visibility)), [hasMedia]);
  const setText = (now) => {
    // A draft stores its visibility, so that a later change of the account's default cannot widen it.
    if (!only) visibilityDraft.set(now || hasMedia || visibility !== usual ? visibility : "");
    draft.set(now);
    setEmptied(!now);
  };
  const timeDraft = draftOf(`${purpose} time`);
  const time = useSignal(timeDraft);
  const languageDraft = draftOf(`${purpose} language`);
  const language = useSignal(languageDraft) || (changed ? changed.language : repliedTo?.language || defaultLanguage());
  // An edit, a reply and a quote stay where their post does.
  const sources = [changed ?? repliedTo, useSignal(signalOf(quoted))];
  const isInherited = sources.some((source) => source?.members_only);
  // The draft stores that, because the post may be deleted while the reply is written.
  const isBegun = Boolean(text) || hasMedia;
  useEffect(() => void (isInherited && isBegun && !only && localDraft.set("yes")), [isInherited, isBegun]);
  const isForMembers = Boolean(useSignal(localDraft)) || isInherited;
  // The post says so itself, in case the one that it replies to is deleted before it is sent.
  const localOnly = isForMembers || undefined;
  const stays = useSignal(federates) && (isForMembers || sources.some((source) => source?.local_only));
  const [isPicking, setPicking] = useState(false);
  const [wasFocused, setFocused] = useState(false);
  const [isWarning, setWarning] = useState(Boolean(warning));
  const area = useRef();
  const about = useRef();
  // Another editor or tab may have begun the warning, or sent it. The field stays while somebody writes in it, even if it is emptied.
  useEffect(() => void (document.activeElement !== about.current && setWarning(Boolean(warning))), [warning]);
  const [cursor, setCursor] = useState(0);
  const [isBusy, setBusy] = useState(false);
  const list = `options ${purpose} ${isFocused}`.replaceAll(" ", "-");
  const replaceText = (now, at) => {
    setText(now);
    area.current.value = now;
    area.current.setSelectionRange(at, at);
    setCursor(at);
  };
  const completion = useCompletion(text, cursor, replaceText);
  const closePicker = () => {
    setPicking(false);
    area.current.focus();
  };
  const insertEmoji = (emoji) => {
    const [before, after] = [text.slice(0, area.current.selectionStart), text.slice(area.current.selectionEnd)];
    // Apps show a custom emoji only if it is a word of its own.
    const inserted = emoji.startsWith(":") ? `${/\S$/.test(before) ? " " : ""}${emoji} ` : emoji;
    closePicker();
    replaceText(before + inserted + after, before.length + inserted.length);
  };
  const { options, active } = completion;

  useLayoutEffect(() => {
    // While the field is measured, its parent keeps the height. A long text would otherwise lose its scroll position at each key.
    const { style, parentElement: around } = area.current;
    around.style.minHeight = `${around.offsetHeight}px`;
    style.height = "auto";
    style.height = `${area.current.scrollHeight}px`;
    around.style.minHeight = "";
  }, [text]);
  // At once: what is typed before would go elsewhere, and a space would close the dialog.
  useLayoutEffect(() => {
    if (!isFocused) return;
    area.current.focus();
    area.current.setSelectionRange(text.length, text.length);
  }, []);

  useLayoutEffect(() => {
    if (isWarning && !warning) about.current.focus();
  }, [isWarning]);

  // The service makes spaces of a tab, and counts them, and the warning, too.
  const body = text.trim().replaceAll("\t", "    ");
  const addressed = (words) => [...(to ?? []).map(({ acct }) => `@${acct}`), words].join(" ").trim();
  const written = addressed(body);
  const unknown = useUnknownNames(text === start ? "" : withoutCode(text, format));
  const unreached = stays ? mentionsIn(withoutCode(written, format)).filter(serverIn) : [];
  const isMisaddressed = visibility === "direct" && !changed && (unreached.length > 0 || (!parent && unknownRecipient(written, unknown)));
  const shown = isWarning ? warning.trim() : "";
  const members = to ?? (repliedTo?.visibility === "direct" && [repliedTo.account, ...repliedTo.mentions]);
  const outsiders = members ? mentionsIn(withoutCode(body, format)).filter((name) => !unknown.includes(name) && ![...members, me.value].some(({ acct }) => acct.toLowerCase() === name)) : [];
  const [isAsking, setAsking] = useState(false);
  useLayoutEffect(() => setAsking(false), [text]);
  const stopAsking = () => {
    setAsking(false);
    area.current.focus();
  };
  const ofSite = useSignal(site).post_limit ?? LOWEST_LIMIT;
  const limit = useMemo(() => (postLength(posted, changed?.spoiler_text ?? "", ofSite) > ofSite.chars ? HIGHEST_LIMIT : ofSite), [posted, ofSite]);
  const length = useMemo(() => postLength(written, shown, limit), [written, shown, limit]);
  // An admin may have raised the limit since the page was loaded.
  useEffect(() => void (length > limit.chars && loadSite()), [length > limit.chars]);
  const canSend = (hasMedia || (body ? body !== start.trim() : shown && !parent)) && length <= limit.chars && isSendable(poll) && !isBusy && !isMisaddressed;
  const submit = (event) => {
    event.preventDefault();
    if (canSend && outsiders.length > 0) setAsking(true);
    else publish(written, event.submitter);
  };
  const publish = async (written, submitter) => {
    if (!canSend) return;
    setAsking(false);
    if (changed) {
      const { id } = changed;
      const until = untilClosed();
      until.onabort = () => notice.set(t("Your edit may not have been saved. Edit the post again to recover your draft."));
      setBusy(true);
      try {
        const now = { status: written, content_type: format, spoiler_text: shown, visibility: changed.visibility, language, poll, ...(await mediaParams(media)) };
        keepPost(await put(`/api/v1/statuses/${id}`, now, until));
      } catch (error) {
        setBusy(false);
        return notice.set(error.message);
      } finally {
        until.onabort = null;
      }
    } else if (time) {
      setBusy(true);
      try {
        await schedule(time, { status: written, content_type: format, spoiler_text: shown, in_reply_to_id: parent, visibility, language, poll, quoted_status_id: quoted, quote_approval_policy: quotePolicy, local_only: localOnly, ...(await mediaParams(media)) });
      } catch (error) {
        return notice.set(error.message);
      } finally {
        setBusy(false);
      }
      timeDraft.set("");
    } else {
      send({ text: written, warning: shown, reply: parent, visibility, media, poll, quote: quoted, quotePolicy, language, localOnly, format });
    }
    mediaDraft.set("");
    pollDraft.set("");
    languageDraft.set("");
    formatDraft.set("");
    draft.set("");
    setEmptied(false);
    // The editor in a thread keeps a visibility that was narrowed for its next reply.
    visibilityDraft.set(parent && !onDone && isWider(usual, visibility) ? visibility : "");
    if (!parent || onDone) localDraft.set("");
    // The editor in a thread stays, and so does its warning.
    const kept = parent && !onDone && !to ? shown : "";
    warningDraft.set(kept);
    setWarning(Boolean(kept));
    setCursor(0);
    // The button cannot be pressed again before there is a text.
    if (to || submitter?.matches(":focus-visible")) area.current.focus();
    onDone?.();
  };
  const onKeyDown = (event) => {
    // The key belongs to the input method, as Enter does that ends a Japanese word. Safari tells so only by the number.
    if (event.isComposing || event.keyCode === 229) return;
    if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) {
      // Else the key also presses what has the focus once the dialog is closed.
      event.preventDefault();
      area.current.form.requestSubmit();
    } else if (completion.onKeyDown(event)) return;
    else if (event.key === "Escape" && !isFocused) area.current.blur();
    // A phone's keyboard has no Shift+Enter for a new line.
    else if (to && event.key === "Enter" && !event.shiftKey && !matchMedia("(pointer: coarse)").matches) {
      event.preventDefault();
      area.current.form.requestSubmit();
    }
  };
  const onInput = ({ target }) => {
    setText(target.value);
    setCursor(target.selectionStart);
  };
  // A reply begins behind the warning of what it answers.
  const onFocus = () => {
    if (parent && !to && !warning && !wasFocused) beginWith(purpose, "", signalOf(parent).value?.spoiler_text);
    setFocused(true);
  };
  // The browser would send the form.
  const leaveWarning = (event) => {
    if (event.key !== "Enter" || event.isComposing || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    area.current.focus();
  };
  const question = changed ? t("Post text") : to ? t("Write a message") : parent ? t("Your reply") : visibility === "direct" ? t("@mention people and write your message") : t("What's on your mind?");

  return html`<form class="compose ${wasFocused || typed || media || poll || time || isWarning ? "" : "idle"}" onSubmit=${submit} ...${fileHandlers(mediaDraft)}>
    <${Avatar} of=${me.value} />
    <div class="writing">
      ${
        isWarning &&
        html`<input
          ref=${about}
          class="about"
          required
          readonly=${isBusy}
          dir="auto"
          value=${warning}
          maxlength=${2 * WARNING_CHARS_MAX}
          placeholder=${t("Write your warning here")}
          aria-label=${t("Content warning text")}
          enterkeyhint="next"
          onKeyDown=${leaveWarning}
          onInput=${({ target }) => warningDraft.set(target.value.trimStart())}
        />`
      }
      <textarea
        ref=${area}
        rows="1"
        readonly=${isBusy}
        dir=${directionOf(text)}
        value=${text}
        placeholder=${question}
        aria-label=${question}
        aria-autocomplete="list"
        aria-controls=${options.length > 0 ? list : undefined}
        aria-activedescendant=${options[active] ? `${list}-${active}` : undefined}
        onInput=${onInput}
        onFocus=${onFocus}
        onKeyDown=${onKeyDown}
        onSelect=${({ target }) => setCursor(target.selectionStart)}
        onClick=${({ target }) => setCursor(target.selectionStart)}
        onKeyUp=${({ target }) => setCursor(target.selectionStart)}
      ></textarea>
      <${Options} id=${list} completion=${completion} />
      ${format === MARKDOWN && html`<${MarkdownHint} text=${written} />`}
      <${DraftAttachments} draft=${mediaDraft} />
      ${poll && html`<${PollFields} draft=${pollDraft} poll=${poll} isEdit=${Boolean(changed?.poll)} />`}
      ${time && html`<${ScheduleField} draft=${timeDraft} />`}
      ${isPicking && html`<${EmojiPicker} onPick=${insertEmoji} onClose=${closePicker} />`}
      ${unknown.length > 0 && html`<p class="audience-hint widened" role="status" data-about="unknown">${unknown.map(noSuchAccount).join(" ")}</p>`}
      ${isAsking && outsiders.length > 0 && html`<${Outsiders} names=${outsiders} onAdd=${() => publish(written)} onOmit=${() => publish(addressed(withoutMentions(body, outsiders)))} onCancel=${stopAsking} />`}
      ${unreached.map((name) => html`<p class="audience-hint widened" role="status">${t("@{name} is on another server, and will not get this post.", { name })}</p>`)}
      ${!to && html`<${AudienceHint} id=${`${list}-audience`} value=${visibility} isForMembers=${isForMembers} stays=${stays} parent=${repliedTo} />`}
    </div>
    <footer>
      <${AttachButton} draft=${mediaDraft} />
      <button type="button" class="icon-button attach" data-action="emoji" aria-label=${t("Emoji")} title=${t("Emoji")} aria-pressed=${String(isPicking)} onClick=${() => setPicking(!isPicking)}>
        ${icon("smile")}
      </button>
      <${PollButton} draft=${pollDraft} />
      <button
        type="button"
        class="icon-button attach"
        data-action="warn"
        aria-label=${t("Content warning")}
        aria-pressed=${String(isWarning)}
        title=${t("Hide the post behind a content warning")}
        onClick=${() => setWarning(!isWarning)}
      >
        ${icon("warning")}
      </button>
      <${FormatSwitch} format=${format} onChange=${(now) => formatDraft.set(now)} />
      ${!only && html`<${ScheduleButton} draft=${timeDraft} />`}
      ${(!only || isForMembers) && html`<${MembersSwitch} isOn=${isForMembers} onToggle=${only || isInherited ? undefined : () => localDraft.set(localOnly ? "" : "yes")} />`}
      ${!to && html`<${VisibilitySelect} value=${visibility} hintId=${`${list}-audience`} onChange=${only ? undefined : (now) => visibilityDraft.set(now)} />`}
      <${LanguageSelect} value=${language ?? ""} onChange=${(now) => languageDraft.set(now)} />
      <${Count} length=${length} max=${limit.chars} />
      <button class="button" data-action="send" disabled=${!canSend}>
        ${changed ? t("Save") : time ? t("Schedule") : parent && !to ? t("Reply") : visibility === "direct" ? t("Send") : t("Post")}
      </button>
    </footer>
  </form>`;
}
