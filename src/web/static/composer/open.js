// The ways into the editor's dialog: a new post, a reply, a quote, an edit, a redraft, a scheduled post and one that was rejected.

import { html, useState } from "../vendor/preact-htm.js";
import { get } from "../api.js";
import { ownContent } from "../components/embeds.js";
import { withEmoji } from "../components/emoji.js";
import { AudienceMarks, defaultVisibility, isWider } from "../components/visibility.js";
import { Compose } from "../compose.js";
import { content } from "../content.js";
import { closeDialog, openAnswer, openDialog } from "../dialog.js";
import { t } from "../lib/i18n.js";
import { loadModule } from "../lib/on-demand.js";
import { sweep } from "../lib/uploads.js";
import { discardRefused } from "../outbox.js";
import { Avatar, richNameOf } from "../people.js";
import { keepPost, signalOf } from "../posts.js";
import { useSignal } from "../signal.js";
import { draftOf, hasContent, isSame, startWith } from "./draft.js";

/** @typedef {import("./draft.js").Draft} Draft */
/** @typedef {import("../lib/entities.js").Status} Status */

/** @param {{ id: string }} props The post that is replied to or quoted. */
function Referenced({ id }) {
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

/** @param {{ purpose: string, reply?: string, quote?: string, edit?: Status, posted?: string, onDone?: () => void }} props */
const Editor = (props) =>
  html`${[props.reply, props.quote].map((id) => id && html`<${Referenced} id=${id} />`)}<${Compose} isFocused onDone=${closeDialog} ...${props} />`;

/** @param {{ purpose: string, saved: Draft }} props The editor for what the server has. It says so if it begins with a change that was left earlier. */
function Changes({ saved, ...props }) {
  const draft = draftOf(props.purpose);
  const [isChanged, setChanged] = useState(() => !isSame(draft.value, saved));
  const undo = () => {
    draft.set({ ...saved, isStarted: true });
    setChanged(false);
  };
  const button = html`<button class="link" data-action="discard-edit" onClick=${undo}>${t("Discard changes")}</button>`;
  return html`${isChanged && html`<p class="hint">${t("You have unsaved changes.")} ${button}</p>`}<${Editor} key=${String(isChanged)} ...${props} />`;
}

/** @param {string} text Is added to the new post, unless it stands there. A mention alone was begun from a profile, and left. */
function add(text) {
  const draft = draftOf("post");
  const before = draft.value.text ?? "";
  /** @type {(words: string) => string} */
  const apart = (words) => ` ${words.trim().replaceAll("\n", " ")} `;
  if (!text || apart(before).includes(apart(text))) return;
  const begun = before.replace(/^@\S+ $/, "").trimEnd();
  draft.set({ ...draft.value, text: begun ? `${begun} ${text}` : text });
}

/** Opens the new post, and adds a text to it. */
export function write(text = "") {
  add(text);
  openDialog(t("New post"), () => html`<${Editor} purpose="post" />`);
}

/** @param {string} text A text that another site has sent. An unsent post stays apart from it. */
export function share(text) {
  if (!hasContent(draftOf("post").value)) return write(text);
  // Sharing the same text again returns to what was added to it.
  const purpose = `share ${text}`;
  startWith(purpose, { text });
  return openDialog(t("New post"), () => html`<${Editor} purpose=${purpose} />`);
}

/** @param {string} id */
export const reply = (id) => openDialog(t("Reply"), () => html`<${Editor} purpose="reply ${id}" reply=${id} />`);

/** @param {Status} status The quote starts no wider than that post. */
export function quote({ id, visibility }) {
  const purpose = `quote ${id}`;
  if (isWider(defaultVisibility(), visibility)) startWith(purpose, { visibility });
  openDialog(t("Quote"), () => html`<${Editor} purpose=${purpose} quote=${id} />`);
}

/** @type {(id?: string) => Promise<string | undefined>} Loads a post. Returns its id, unless it is gone. */
const load = async (id) => id && get(`/api/v1/statuses/${id}`).then(keepPost, () => undefined);

/**
 * Opens a draft that was sent or stored before, without its references to posts that are gone.
 * @param {string} title
 * @param {Promise<{ purpose: string, draft: Draft, isSaved?: boolean, onDone?: () => void }>} loading `isSaved` if the server has this draft.
 */
export function reopen(title, loading) {
  const read = async () => {
    const { purpose, draft, isSaved, onDone } = await loading;
    const [parent, quoted, edited] = await Promise.all([draft.reply, draft.quote, draft.edit].map(load));
    const isUnscheduled = draft.scheduled && (await get(`/api/v1/scheduled_statuses/${draft.scheduled}`).then(() => false, () => true));
    startWith(purpose, draft);
    if (isUnscheduled) draftOf(purpose).set({ ...draftOf(purpose).value, scheduled: undefined });
    const done = () => (onDone?.(), closeDialog());
    const gone = [
      draft.reply && !parent && t("The post you replied to is no longer available."),
      draft.quote && !quoted && t("The quoted post is not available."),
      draft.edit && !edited && t("The post that you edited is no longer available."),
    ].find(Boolean);
    return html`${isUnscheduled && html`<p class="hint" role="status">${t("This post is no longer scheduled. It may have been published.")}</p>`}
      ${gone && html`<p class="hint" role="status">${gone} ${t("You can still send your text without it.")}</p>`}
      <${isSaved ? Changes : Editor} saved=${draft} purpose=${purpose} reply=${parent} quote=${quoted} edit=${signalOf(edited).value ?? undefined} posted=${edited && draft.text} onDone=${done} />`;
  };
  openAnswer(title, read(), (/** @type {unknown} */ editor) => editor);
}

/** @typedef {Draft & { key: string, isRedraft?: boolean }} Refused */

/** @param {Refused} item Forgets what was rejected, and how it was changed. */
export function dropRefused({ key }) {
  draftOf(`refused ${key}`).set({});
  discardRefused(key);
  sweep();
}

/** @param {Refused} item It stays in the outbox until it is sent again. */
const ofRefused = (item) => ({ purpose: `refused ${item.key}`, draft: item, onDone: () => dropRefused(item) });

/** @param {Refused} item */
export const writeAgain = (item) => reopen(item.isRedraft ? t("New post") : t("Edit and retry"), Promise.resolve(ofRefused(item)));

/** @param {string} id */
export function redraft(id) {
  const deleting = loadModule(() => import("./redraft.js")).then((/** @type {typeof import("./redraft.js")} */ { deleteForRedraft }) => deleteForRedraft(id));
  reopen(t("New post"), deleting.then(ofRefused));
}

/** @param {string} id Opens a post as it is now: it may have been changed elsewhere since it was read. */
export function edit(id) {
  const reading = loadModule(() => import("./posted.js")).then((/** @type {typeof import("./posted.js")} */ { readForEditing }) => readForEditing(id));
  openAnswer(t("Edit post"), reading, (/** @type {Awaited<typeof reading>} */ { status, draft }) => {
    // A change that was begun belongs to the version that it changes.
    const purpose = `edit ${status.id} ${status.edited_at ?? ""}`;
    startWith(purpose, draft);
    return html`<${Changes} saved=${draft} purpose=${purpose} edit=${status} posted=${draft.text} />`;
  });
}
