// The cluster's everyday settings, and the tests of e-mail and alerts.

import { html, useState } from "../vendor/preact-htm.js";
import { HoldOffer } from "./hold-offer.js";
import { useLoaded } from "./parts.js";
import { patch } from "../api.js";
import { useForm } from "../dialog.js";
import { requestOnce } from "../federation/remote.js";
import { federates } from "../lib/federation.js";
import { t } from "../lib/i18n.js";
import { notice } from "../posts.js";
import { useSignal } from "../signal.js";

const CONFIG = "/api/gaggle/admin/config";

/** @typedef {{ value: string | null, source: "default" | "file" | "cluster", secret: boolean, needs: string[] }} Setting */
/** @typedef {{ name: string, label: string, choices?: Record<string, string>, placeholder?: string, type?: string, range?: number[] }} Field */

const YES_OR_NO = { true: t("Yes"), false: t("No") };

/** @type {{ id: string, title: string, fields: Field[] }[]} */
const GROUPS = [
  {
    id: "access",
    title: t("Access"),
    fields: [
      {
        name: "people.registration",
        label: t("Who can sign up"),
        choices: { open: t("Anyone"), invite: t("People with an invite"), closed: t("No one") },
      },
      { name: "people.confirm_email", label: t("New accounts confirm an address before they post (needs outgoing e-mail)"), choices: YES_OR_NO },
      { name: "people.public", label: t("Visitors can read public posts"), choices: YES_OR_NO },
      { name: "moderation.hold_waves", label: t("Hold spam waves"), choices: YES_OR_NO },
      { name: "outbound.link_previews", label: t("Fetch previews of links"), choices: YES_OR_NO },
    ],
  },
  {
    id: "federation",
    title: t("Federation"),
    fields: [
      { name: "federation.allow_list", label: t("Federate only with allowed domains"), choices: YES_OR_NO },
      { name: "federation.signed_fetches", label: t("Require signatures, so that blocked servers cannot fetch posts (visitors can still read them)"), choices: YES_OR_NO },
      { name: "federation.reject_words", label: t("Reject remote posts with these words (separated by commas)") },
      { name: "federation.post_max_age", label: t("Delete untouched remote posts after (such as 30d)") },
    ],
  },
  {
    id: "email",
    title: t("Outgoing e-mail"),
    fields: [
      { name: "email.from", label: t("Sender"), placeholder: "social@example.org" },
      { name: "email.smtp", label: t("SMTP server"), placeholder: "smtp://mail.example.org:587" },
      { name: "email.username", label: t("SMTP user name") },
      { name: "email.password", label: t("SMTP password"), type: "password" },
    ],
  },
  {
    id: "alerts",
    title: t("Alerts for admins"),
    fields: [
      { name: "alerts.after", label: t("Send after (such as 30s, 5m or 1h)") },
      { name: "alerts.webhook", label: t("Webhook URL"), type: "url" },
      { name: "alerts.ping", label: t("URL of an outside monitor"), type: "url" },
    ],
  },
  {
    id: "uploads",
    title: t("Upload limits"),
    fields: [
      { name: "media.picture_megabytes", label: t("Largest picture (MB)"), type: "number" },
      { name: "media.video_megabytes", label: t("Largest video (MB)"), type: "number" },
      { name: "media.quota_megabytes", label: t("Storage per account (MB)"), type: "number" },
    ],
  },
];

/**
 * One setting. `draft` is what the admin has entered, if anything; an empty one removes the setting.
 * @param {{ field: Field, setting: Setting, draft?: string, onDraft: (text?: string) => void }} props
 */
function Input({ field: { name, label, choices, placeholder, type, range = [] }, setting, draft, onDraft }) {
  const value = draft ?? setting.value ?? "";
  /** @param {{ target: HTMLInputElement }} event */
  const onInput = ({ target }) => onDraft(target.value === (setting.value ?? "") ? undefined : target.value);
  if (choices) {
    const options = Object.entries(choices).map(([choice, text]) => html`<option value=${choice}>${text}</option>`);
    return html`<label>${label} <select name=${name} value=${value} onChange=${onInput}>${options}</select></label>`;
  }
  const hint = setting.secret && setting.source !== "default" ? t("Saved, and not shown") : placeholder;
  const attributes = { name, type, value, min: range[0], max: range[1], placeholder: hint, autocomplete: type === "password" ? "new-password" : "off" };
  const toggle = () => onDraft(draft === "" ? undefined : "");
  const removal = html`<label class="check">
    <input type="checkbox" checked=${draft === ""} onChange=${toggle} /> ${t("Remove: {setting}", { setting: label })}
  </label>`;
  return html`<label>${label} <input dir="ltr" autocapitalize="none" spellcheck=${false} onInput=${onInput} ...${attributes} /></label>
    ${setting.secret && setting.source === "cluster" && removal}`;
}

/** @param {{ id: string, fields: Field[], loaded: Record<string, Setting> }} props */
function Group({ id, fields, loaded }) {
  const [saved, setSaved] = useState(loaded);
  // Only the changes are sent, because another admin may be editing other fields.
  const [drafts, setDrafts] = useState({});
  const { onSubmit, isBusy, error } = useForm(async () => {
    setSaved(await patch(CONFIG, drafts));
    // What was typed during the request stays.
    setDrafts((/** @type {object} */ now) => (now === drafts ? {} : now));
    notice.set(t("Saved. Every host applies it within seconds."));
  });
  /** @param {Field} field */
  const render = (field) => {
    /** @param {string} [text] */
    const onDraft = (text) => setDrafts((/** @type {object} */ now) => ({ ...now, [field.name]: text }));
    return html`<${Input} field=${field} setting=${saved[field.name]} draft=${drafts[field.name]} onDraft=${onDraft} />`;
  };
  const missing = fields.filter(({ name }) => fields.some((other) => saved[other.name].needs.includes(name)));
  return html`<form class="form admin-form" onSubmit=${onSubmit}>
    ${fields.map(render)}
    ${missing.map(({ label }) => html`<p role="status">${t("Still missing: {setting}", { setting: label })}</p>`)}
    ${error && html`<p role="alert">${error}</p>`}
    <button class="button" data-action=${`save-${id}`} disabled=${isBusy}>${t("Save")}</button>
    ${id === "access" && html`<${HoldOffer} settings=${saved} onChange=${setSaved} />`}
  </form>`;
}

/** Sends a message with the saved settings. */
function TestEmail() {
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ form) => {
    // The usual client repeats a slow request, and each repeat would send another message.
    await requestOnce(`${CONFIG}/test_email`, Object.fromEntries(new FormData(form)));
    notice.set(t("The SMTP server has accepted the e-mail."));
  });
  return html`<form class="form admin-form" onSubmit=${onSubmit}>
    <label>${t("Recipient of a test with the saved settings")} <input name="to" type="email" dir="ltr" required /></label>
    ${error && html`<p role="alert">${error}</p>`}
    <button class="quiet-button" data-action="test-email" disabled=${isBusy}>${t("Send a test e-mail")}</button>
  </form>`;
}

/** Tries each saved channel, and lists the results. */
function TestAlerts() {
  const [results, setResults] = useState(null);
  const { onSubmit, isBusy, error } = useForm(async () => {
    setResults(null);
    setResults(await requestOnce(`${CONFIG}/test_alerts`, {}));
  });
  /** @param {{ channel: string, error: string | null }} result */
  const row = ({ channel, error: reason }) =>
    html`<p><b><bdi lang="en">${channel}</bdi></b>: ${reason ? t("not delivered ({reason})", { reason }) : t("delivered")}</p>`;
  return html`<form class="form admin-form" onSubmit=${onSubmit}>
    <button class="quiet-button" data-action="test-alerts" disabled=${isBusy}>${t("Send a test alert")}</button>
    ${error && html`<p role="alert">${error}</p>`}
    <div role="status">${results?.length === 0 ? t("Save a webhook, a monitor or an SMTP server first.") : results?.map(row)}</div>
  </form>`;
}

/** The length of posts, which admins look for among the settings of the site. */
export function PostLength() {
  const [loaded] = useLoaded(CONFIG);
  const fields = [
    { name: "posts.max_characters", label: t("Most characters in a post (1,000 to 10,000)"), type: "number", range: [1_000, 10_000] },
    { name: "posts.max_attachments", label: t("Most pictures in a post (4 to 16)"), type: "number", range: [4, 16] },
  ];
  return loaded && html`<${Group} id="posts" fields=${fields} loaded=${loaded} />`;
}

/** The page. */
export default function Config() {
  const [loaded, , error] = useLoaded(CONFIG);
  const isFederating = useSignal(federates);
  if (!loaded) return error && html`<p class="empty" role="alert">${error}</p>`;
  return GROUPS.filter(({ id }) => id !== "federation" || isFederating).map(
    ({ id, title, fields }) => html`<section class="settings" key=${id}>
      <h2>${title}</h2>
      <${Group} id=${id} fields=${fields} loaded=${loaded} />
      ${id === "email" && html`<${TestEmail} />`}
      ${id === "alerts" && html`<${TestAlerts} />`}
    </section>`,
  );
}
