// The editor: it shows one draft, changes it, and hands it to the outbox.

import { html, useEffect, useLayoutEffect, useMemo, useRef, useState } from "./vendor/preact-htm.js";
import { Options, useCompletion } from "./completion.js";
import { AudienceHint, MembersSwitch, VisibilitySelect, defaultVisibility, isWider, replyMentions, replyVisibility } from "./components/visibility.js";
import { AttachButton, fileHandlers } from "./composer/attach.js";
import { draftOf, hasContent, warningOf } from "./composer/draft.js";
import { FormatSwitch, MARKDOWN, MarkdownHint, defaultFormat, withoutCode } from "./composer/format.js";
import { LanguageSelect, defaultLanguage } from "./composer/language.js";
import { ScheduleButton, ScheduleField } from "./composer/schedule.js";
import { icon } from "./icons.js";
import { federates, serverIn } from "./lib/federation.js";
import { directionOf, locale, t } from "./lib/i18n.js";
import { HIGHEST_LIMIT, LOWEST_LIMIT, postLength } from "./lib/length.js";
import { mentionsIn, noSuchAccount, unknownRecipient, useUnknownNames, withoutMentions } from "./lib/mentions.js";
import { onDemand } from "./lib/on-demand.js";
import { me } from "./me.js";
import { send } from "./outbox.js";
import { Avatar } from "./people.js";
import { PollButton, isSendable } from "./polls/poll.js";
import { signalOf } from "./posts.js";
import { useSignal } from "./signal.js";
import { loadSite, site } from "./site/site.js";

/** The field counts an emoji twice, so it takes more: the service says what is too long. */
const WARNING_CHARS_MAX = 200;
/** Below each of these, what is left is read out. At each letter it would be in the way. */
const CHARS_FEW = [0, 20, 100];

const DraftAttachments = onDemand(() => import("./composer/attachments.js"));
const EmojiPicker = onDemand(() => import("./composer/emoji-picker.js"));
const Outsiders = onDemand(() => import("./composer/outsiders.js"));
const PollFields = onDemand(() => import("./polls/fields.js"));
const DraftReplies = onDemand(() => import("./replies/fields.js"), "DraftReplies");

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

/** The first line of Markdown may begin a list, a quotation or a code block, so it gets a line of its own. */
const withRecipients = (to, text, format) => [to.map(({ acct }) => `@${acct}`).join(" "), text].join(format === MARKDOWN ? "\n\n" : " ").trim();

/**
 * An editor. Without `reply`, `quote` or `edit` it writes a new post. `purpose` names the draft. `to` lists the recipients in a chat, and
 * `only` is a visibility that cannot be changed.
 */
export function Compose({ reply: parent, quote: quoted, edit: changed, posted = "", purpose = parent ? `reply ${parent}` : "post", to, only = changed?.visibility, isFocused = false, onDone }) {
  const stored = draftOf(purpose);
  const draft = useSignal(stored);
  const { text: typed = "", warning = "", media, poll, time } = draft;
  const repliedTo = useSignal(signalOf(parent));
  const quotedPost = useSignal(signalOf(quoted));
  // Prefilled mentions become a draft only once the user types.
  const start = parent && !to ? replyMentions(repliedTo) : "";
  const [isEmptied, setEmptied] = useState(false);
  const text = typed || (isEmptied ? "" : start);
  const usual = { visibility: parent ? replyVisibility(repliedTo) : defaultVisibility(), format: defaultFormat(), language: repliedTo?.language || defaultLanguage() };
  const widest = quotedPost?.visibility === "private" ? "private" : "public";
  const chosen = draft.visibility ?? usual.visibility;
  const visibility = only ?? (isWider(chosen, widest) ? widest : chosen);
  const { format = usual.format, language = usual.language } = draft;
  // An edit, a reply and a quote stay where their post does.
  const sources = [changed ?? repliedTo, quotedPost];
  const isInherited = sources.some((source) => source?.members_only);
  const isUsuallyForMembers = Boolean(me.value.source?.members_only) && !parent && !only && visibility !== "direct";
  const isForMembers = (draft.localOnly ?? isUsuallyForMembers) || isInherited;
  const stays = useSignal(federates) && (isForMembers || sources.some((source) => source?.local_only));
  const isWarning = draft.hasWarning ?? Boolean(warning);
  const update = (change) => {
    const next = { ...stored.value, ...change };
    // A draft with content keeps its defaults. The account's may change, and the post that it replies to may be deleted.
    for (const [name, value] of Object.entries(usual)) {
      if (hasContent(next)) next[name] ??= value;
      else if (next[name] === value) delete next[name];
    }
    stored.set(hasContent(next) && isInherited && !only ? { ...next, localOnly: true } : next);
  };
  const field = (name) => ({
    get value() {
      return stored.value[name];
    },
    set: (value) => update({ [name]: value }),
  });
  const setText = (now) => {
    update({ text: now });
    setEmptied(!now);
  };
  const [isPicking, setPicking] = useState(false);
  const [isLimiting, setLimiting] = useState(false);
  const canLimit = !only && visibility !== "direct";
  // A choice is never out of sight.
  const showsReplies = canLimit && (isLimiting || draft.replies !== undefined);
  const [wasFocused, setFocused] = useState(false);
  const area = useRef();
  const about = useRef();
  // Only the editor in which the warning was switched on takes the focus.
  const wasSwitched = useRef(false);
  const [cursor, setCursor] = useState(0);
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
    if (isWarning && !warning && wasSwitched.current) about.current.focus();
    wasSwitched.current = false;
  }, [isWarning]);

  // The service makes spaces of a tab, and counts them, and the warning, too.
  const body = text.trim().replaceAll("\t", "    ");
  const addressed = (words) => withRecipients(to ?? [], words, format);
  const written = addressed(body);
  const unknown = useUnknownNames(text === start ? "" : withoutCode(text, format));
  const unreached = stays ? mentionsIn(withoutCode(written, format)).filter(serverIn) : [];
  const isMisaddressed = visibility === "direct" && !changed && (unreached.length > 0 || (!parent && unknownRecipient(written, unknown)));
  const shown = warningOf(draft);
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
  const isUnaddressed = visibility === "direct" && !changed && !to && !parent && mentionsIn(withoutCode(written, format)).length === 0;
  const isFilled = media || (body ? body !== start.trim() : shown && !parent);
  const obstacle = [
    poll && !isFilled && t("Write the question of your poll."),
    poll && poll.options.filter((option) => option.trim()).length < 2 && t("A poll needs at least two options."),
    isFilled && isUnaddressed && t("Mention who is to get this message, such as @name."),
  ].find(Boolean);
  const canSend = isFilled && !obstacle && length <= limit.chars && isSendable(poll) && !isMisaddressed;
  const submit = (event) => {
    event.preventDefault();
    if (canSend && outsiders.length > 0) setAsking(true);
    else publish(written, event.submitter);
  };
  const publish = (written, submitter) => {
    if (!canSend) return;
    setAsking(false);
    // An edit keeps it too, in case its post is deleted and it is sent as a new one.
    const localOnly = isForMembers || changed?.local_only || (isUsuallyForMembers ? false : undefined);
    send({ ...draft, text: written, warning: shown, hasWarning: undefined, isStarted: undefined, visibility, format, language, localOnly, reply: parent, quote: quoted, edit: changed?.id });
    // The editor in a thread stays. It keeps its warning and a narrower audience for the next reply.
    const kept = { visibility: isWider(usual.visibility, visibility) ? visibility : undefined, localOnly: draft.localOnly, replies: draft.replies === "public" ? undefined : draft.replies, warning: to ? "" : shown };
    stored.set(parent && !onDone ? kept : {});
    setEmptied(false);
    setLimiting(false);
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
    const isUntouched = !hasContent(draft) && !warning && draft.hasWarning === undefined;
    if (!to && !wasFocused && isUntouched && repliedTo?.spoiler_text) update({ warning: repliedTo.spoiler_text });
    setFocused(true);
  };
  // The browser would send the form.
  const leaveWarning = (event) => {
    if (event.key !== "Enter" || event.isComposing || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    area.current.focus();
  };
  const question = changed ? t("Post text") : to ? t("Write a message") : parent ? t("Your reply") : visibility === "direct" ? t("@mention people and write your message") : t("What's on your mind?");

  return html`<form class="compose ${wasFocused || typed || media || poll || time || isWarning ? "" : "idle"}" onSubmit=${submit} ...${fileHandlers(field("media"))}>
    <${Avatar} of=${me.value} />
    <div class="writing">
      ${
        isWarning &&
        html`<input
          ref=${about}
          class="about"
          required
          dir="auto"
          value=${warning}
          maxlength=${2 * WARNING_CHARS_MAX}
          placeholder=${t("Write your warning here")}
          aria-label=${t("Content warning text")}
          enterkeyhint="next"
          onKeyDown=${leaveWarning}
          onInput=${({ target }) => update({ warning: target.value.trimStart(), hasWarning: true })}
        />`
      }
      <textarea
        ref=${area}
        rows="1"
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
      ${field("media").value && html`<${DraftAttachments} draft=${field("media")} />`}
      ${poll && html`<${PollFields} draft=${field("poll")} poll=${poll} isEdit=${Boolean(changed?.poll)} />`}
      ${time && html`<${ScheduleField} draft=${field("time")} />`}
      ${showsReplies && html`<${DraftReplies} value=${draft.replies} visibility=${visibility} onChange=${(replies) => update({ replies })} />`}
      ${isPicking && html`<${EmojiPicker} onPick=${insertEmoji} onClose=${closePicker} />`}
      ${obstacle && html`<p class="audience-hint" role="status" data-about="obstacle">${obstacle}</p>`}
      ${unknown.length > 0 && html`<p class="audience-hint widened" role="status" data-about="unknown">${unknown.map(noSuchAccount).join(" ")}</p>`}
      ${isAsking && outsiders.length > 0 && html`<${Outsiders} names=${outsiders} onAdd=${() => publish(written)} onOmit=${() => publish(addressed(withoutMentions(body, outsiders)))} onCancel=${stopAsking} />`}
      ${unreached.map((name) => html`<p class="audience-hint widened" role="status">${t("@{name} is on another server, and will not get this post.", { name })}</p>`)}
      ${!to && html`<${AudienceHint} id=${`${list}-audience`} value=${visibility} isForMembers=${isForMembers} stays=${stays} parent=${repliedTo} />`}
    </div>
    <footer>
      <${AttachButton} draft=${field("media")} />
      <button type="button" class="icon-button attach" data-action="emoji" aria-label=${t("Emoji")} title=${t("Emoji")} aria-pressed=${String(isPicking)} onClick=${() => setPicking(!isPicking)}>
        ${icon("smile")}
      </button>
      <${PollButton} draft=${field("poll")} />
      <button
        type="button"
        class="icon-button attach"
        data-action="warn"
        aria-label=${t("Content warning")}
        aria-pressed=${String(isWarning)}
        title=${t("Hide the post behind a content warning")}
        onClick=${() => ((wasSwitched.current = true), update({ hasWarning: !isWarning }))}
      >
        ${icon("warning")}
      </button>
      <${FormatSwitch} format=${format} onChange=${(now) => update({ format: now })} />
      ${!only && !draft.scheduled && html`<${ScheduleButton} draft=${field("time")} />`}
      ${
        canLimit &&
        html`<button type="button" class="icon-button attach" data-action="limit-replies" aria-label=${t("Who can reply")} title=${t("Who can reply")} aria-pressed=${String(showsReplies)} onClick=${() => (setLimiting(!showsReplies), update({ replies: undefined }))}>
          ${icon("reply")}
        </button>`
      }
      ${(!only || isForMembers) && html`<${MembersSwitch} isOn=${isForMembers} onToggle=${only || isInherited ? undefined : () => update({ localOnly: !isForMembers })} />`}
      ${!to && html`<${VisibilitySelect} value=${visibility} widest=${widest} hintId=${`${list}-audience`} onChange=${only ? undefined : (now) => update({ visibility: now })} />`}
      <${LanguageSelect} value=${language ?? ""} onChange=${(now) => update({ language: now })} />
      <${Count} length=${length} max=${limit.chars} />
      <button class="button" data-action="send" disabled=${!canSend}>
        ${changed || draft.scheduled ? t("Save") : time ? t("Schedule") : parent && !to ? t("Reply") : visibility === "direct" ? t("Send") : t("Post")}
      </button>
    </footer>
  </form>`;
}
