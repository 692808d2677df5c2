// The view of the user's scheduled posts, where each can be edited, moved or cancelled.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { get, getAll, put, remove } from "../api.js";
import { Quote } from "../components/embeds.js";
import { Placeholders } from "../components/placeholders.js";
import { AudienceMarks } from "../components/visibility.js";
import { closeDialog, confirm, openDialog, useForm } from "../dialog.js";
import { icon } from "../icons.js";
import { t } from "../lib/i18n.js";
import { repeatWhileVisible } from "../lib/refresh.js";
import { useOutbox } from "../outbox.js";
import { notice } from "../posts.js";
import { shortTime } from "../time.js";
import { Top } from "../top.js";
import { groupsOf } from "../replies/policy.js";
import { mediaOfStatus } from "./attach.js";
import { MARKDOWN } from "./format.js";
import { reopen } from "./open.js";
import Preview from "./preview.js";
import { inAnHour, localTime } from "./schedule.js";

/**
 * @typedef {object} Scheduled
 * @property {string} id
 * @property {string} scheduled_at
 * @property {{ text: string, spoiler_text: string | null, visibility: import("../lib/entities.js").Visibility, poll: import("../polls/poll.js").PollDraft | null,
 *   in_reply_to_id: string | null, quoted_status_id: string | null, quote_approval_policy: string | null, language: string | null,
 *   local_only: boolean | null, sensitive: boolean, content_type: string, interaction_policy: import("../replies/policy.js").Policy | null }} params
 * @property {import("../lib/entities.js").Attachment[]} media_attachments
 * @property {string | null} error Why it could not be published.
 */

const PATH = "/api/v1/scheduled_statuses";
/** No stream tells that a post was published, or has failed. In milliseconds. */
const REREAD_EVERY = 5_000;

/** @param {Scheduled} item */
function edit({ id, scheduled_at: at, params, media_attachments, error }) {
  /** @type {import("./draft.js").Draft} */
  const draft = {
    text: params.text,
    warning: params.spoiler_text ?? "",
    visibility: params.visibility,
    localOnly: Boolean(params.local_only),
    media: mediaOfStatus({ media_attachments, sensitive: params.sensitive }),
    poll: params.poll,
    time: error ? inAnHour() : localTime(Date.parse(at)),
    language: params.language ?? "",
    format: params.content_type,
    reply: params.in_reply_to_id ?? undefined,
    quote: params.quoted_status_id ?? undefined,
    quotePolicy: params.quote_approval_policy ?? undefined,
    replies: groupsOf(params.interaction_policy, params.visibility),
    scheduled: id,
  };
  reopen(t("Edit post"), Promise.resolve({ purpose: `scheduled ${id} ${at}`, draft, isSaved: true }));
}

/** @type {(error: string) => string} */
const causeOf = (error) => (error.includes("replies to or quotes") ? t("The post that it replies to or quotes is no longer available. Edit it to send it without that.") : error);

/** @param {{ item: Scheduled, onDone: () => void }} props */
function MoveForm({ item, onDone }) {
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ form, /** @type {AbortSignal} */ until) => {
    await put(`${PATH}/${item.id}`, { scheduled_at: new Date(form.scheduled_at.value).toISOString() }, until);
    closeDialog();
    onDone();
  });
  const [value, min] = [Date.parse(item.scheduled_at), Date.now()].map(localTime);
  return html`<form class="form" onSubmit=${onSubmit}>
    <label>${t("Publish at")} <input type="datetime-local" name="scheduled_at" required autofocus min=${min} defaultValue=${value} /></label>
    ${error && html`<p role="alert">${error}</p>`}
    <div class="choices"><button class="button" data-action="save-time" disabled=${isBusy}>${t("Save")}</button></div>
  </form>`;
}

/** @param {{ id: string }} props The post that a scheduled one replies to or quotes. */
function Referenced({ id }) {
  const [status, setStatus] = useState(undefined);
  useEffect(() => void get(`/api/v1/statuses/${id}`).then(setStatus, () => setStatus(null)), [id]);
  return status !== undefined && html`<${Quote} quote=${{ state: "accepted", quoted_status: status }} />`;
}

/** @param {{ item: Scheduled, onChange: () => void }} props */
function Item({ item, onChange }) {
  const { id, scheduled_at: at, params, media_attachments: media, error } = item;
  const move = () => openDialog(t("Change the time"), () => html`<${MoveForm} item=${item} onDone=${onChange} />`);
  const discard = async () => {
    const response = await remove(`${PATH}/${id}`, {}, undefined, undefined).catch((rejection) => notice.set(rejection.message));
    if (response?.wasUnknown) notice.set(t("This post is no longer scheduled. It may have been published."));
    onChange();
  };
  /** @param {Scheduled["media_attachments"][number]} one */
  const preview = (one) => (one.preview_url ? html`<img key=${one.id} src=${one.preview_url} alt=${one.description ?? t("Attachment")} />` : t("Audio"));
  return html`<section class="settings scheduled" data-scheduled=${id}>
    <h2><time datetime=${at}>${shortTime(at)}</time> <${AudienceMarks} of=${params} /></h2>
    ${error && html`<p role="alert">${t("This post could not be published: {error}", { error: causeOf(error) })}</p>`}
    ${params.in_reply_to_id && html`<p class="reply-to">${icon("reply")} ${t("Replying to")}</p><${Referenced} id=${params.in_reply_to_id} />`}
    ${params.spoiler_text && html`<p dir="auto"><b>${params.spoiler_text}</b></p>`}
    ${params.content_type === MARKDOWN && params.text ? html`<${Preview} text=${params.text} isPlain />` : html`<div class="text" dir="auto">${params.text}</div>`}
    ${media.length > 0 && html`<p>${media.map(preview)}</p>`}
    ${params.poll?.options.map((option) => html`<p class="embed" dir="auto">${option}</p>`)}
    ${params.quoted_status_id && html`<${Referenced} id=${params.quoted_status_id} />`}
    <div class="choices">
      <button class="quiet-button" data-action="edit" onClick=${() => edit(item)}>${t("Edit")}</button>
      <button class="quiet-button" data-action="move" onClick=${move}>${t("Change time")}</button>
      <button class="quiet-button" data-action="discard" onClick=${() => confirm(t("Delete this scheduled post?"), t("Delete"), discard)}>${t("Delete")}</button>
    </div>
  </section>`;
}

export default function View() {
  const [items, setItems] = useState(/** @type {Scheduled[] | null} */ (null));
  /** @type {(found: Scheduled[]) => void} */
  const show = (found) => setItems(found.sort((one, other) => one.scheduled_at.localeCompare(other.scheduled_at)));
  const read = () => void getAll(`${PATH}?limit=40`).then(show, (/** @type {Error} */ error) => notice.set(error.message));
  useEffect(read, [useOutbox().length]);
  const isAnyDue = () => items?.some((/** @type {Scheduled} */ one) => !one.error && Date.parse(one.scheduled_at) <= Date.now());
  useEffect(() => repeatWhileVisible(REREAD_EVERY, async () => isAnyDue() && read()), [items]);
  return html`
    <${Top} title=${t("Scheduled posts")} hasBack />
    ${!items && html`<${Placeholders} rows=${2} />`}
    ${items?.length === 0 && html`<p class="empty">${t("No scheduled posts. Use the clock button when you write one.")}</p>`}
    ${items?.map((/** @type {Scheduled} */ item) => html`<${Item} key=${item.id} item=${item} onChange=${read} />`)}
  `;
}
