// The site's settings, its icon and its custom emoji.

import { html, useState } from "../vendor/preact-htm.js";
import { patch, put, remove } from "../api.js";
import { FileButton, PICTURE_TYPES } from "../composer/attach.js";
import { useForm } from "../dialog.js";
import { t } from "../lib/i18n.js";
import { sendFile } from "../lib/uploads.js";
import { notice } from "../posts.js";
import { useSignal } from "../signal.js";
import { loadSite, site } from "../site/site.js";
import { PostLength } from "./config.js";
import { Action, attempt, useLoaded } from "./parts.js";

const SETTINGS = "/api/gaggle/admin/site";
const PICTURES = "/api/gaggle/admin/pictures";

/** @type {[string, string, { rows?: number, maxlength?: number, type?: string }][]} The name, the label and the attributes of each field. */
const FIELDS = [
  ["name", t("Name"), { maxlength: 60 }],
  ["description", t("Short description"), { maxlength: 300 }],
  ["about", t("About this site (Markdown)"), { rows: 4 }],
  ["rules", t("Rules, one per line"), { rows: 4 }],
  ["contact_email", t("Contact e-mail"), { type: "email" }],
  ["contact_account", t("Contact account"), {}],
  ["privacy_policy", t("Privacy policy (replaces the built-in one)"), { rows: 3 }],
  ["terms_of_service", t("Terms of service"), { rows: 3 }],
];

/** @param {{ saved: Record<string, string> }} props */
function Texts({ saved }) {
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ form) => {
    // Only the changes are sent, because another admin may be editing other fields.
    const changes = [...new FormData(form)].filter(([name, text]) => text !== saved[name]);
    Object.assign(saved, await patch(SETTINGS, Object.fromEntries(changes)), Object.fromEntries(changes));
    await loadSite();
    notice.set(t("Settings saved."));
  });
  return html`<form class="form admin-form" onSubmit=${onSubmit}>
    ${FIELDS.map(
      ([name, label, attributes]) =>
        html`<label>${label} <${attributes.rows ? "textarea" : "input"} name=${name} dir="auto" defaultValue=${saved[name]} ...${attributes} /></label>`,
    )}
    <label>
      ${t("Public timeline")}
      <select name="hide_timelines">
        <option value="">${t("Visible to everyone.")}</option>
        <option value="true" defaultSelected=${Boolean(saved.hide_timelines)}>${t("Visible only to people who are logged in to this site.")}</option>
      </select>
    </label>
    <label>
      ${t("The list of blocked servers")}
      <select name="publish_blocks">
        <option value="">${t("Only admins see it")}</option>
        <option value="true" defaultSelected=${Boolean(saved.publish_blocks)}>${t("Public, with full domains and public comments")}</option>
      </select>
    </label>
    ${error && html`<p role="alert">${error}</p>`}
    <button class="button" data-action="save-site" disabled=${isBusy}>${t("Save")}</button>
  </form>`;
}

function Icon() {
  const { icon } = useSignal(site);
  const path = `${PICTURES}/icon`;
  /** @type {(files: File[]) => Promise<void>} */
  const upload = ([file]) => attempt(sendFile("PUT", path, ["file", file]), t("Icon saved.")).then(loadSite);
  return html`<div class="admin-actions admin-icon">
    ${icon && html`<img src=${icon} alt=${t("The current icon")} width="56" height="56" />`}
    <${FileButton} class="quiet-button" accept=${PICTURE_TYPES} onFiles=${upload}>${t("Upload icon")}<//>
    ${icon && html`<${Action} name="remove-icon" send=${() => remove(path)} done=${t("Icon removed.")} onDone=${loadSite}>${t("Use the built-in icon")}<//>`}
  </div>`;
}

/** @type {(file: File) => string} The name of an emoji for which none was typed. */
const nameOf = (file) => file.name.replace(/\.\w+$/, "").replace(/\W+/g, "_").slice(0, 32);

/** @type {(shortcodes: string[], category: string) => Promise<unknown>} An empty category is none. */
const sort = (shortcodes, category) => put("/api/gaggle/admin/emoji_categories", { shortcodes, category }, undefined);

const CATEGORY = { list: "emoji-categories", maxlength: 40, dir: "auto", autocomplete: "off" };

function Emoji() {
  const [suggested, setSuggested] = useState("");
  /** @param {{ target: HTMLInputElement }} event */
  const suggest = ({ target }) => setSuggested([...(target.files ?? [])].map(nameOf).join(", "));
  const [all = [], reload] = useLoaded("/api/v1/custom_emojis");
  /** @type {(name: string) => string} */
  const pathOf = (name) => `${PICTURES}/emoji/${encodeURIComponent(name)}`;
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ form) => {
    const data = new FormData(form);
    const files = /** @type {File[]} */ (data.getAll("file"));
    const taken = new Set(all.map((/** @type {import("../lib/entities.js").Emoji} */ emoji) => emoji.shortcode));
    /** @type {string[]} */
    const failures = [];
    /** @type {string[]} */
    const added = [];
    try {
      for (const file of files) {
        const typed = files.length === 1 && String(data.get("shortcode")).trim();
        // Only a typed name replaces an emoji.
        let name = typed || nameOf(file);
        for (let number = 2; !typed && taken.has(name.toLowerCase()); number++) name = `${nameOf(file).slice(0, 28)}_${number}`;
        taken.add(name.toLowerCase());
        await sendFile("PUT", pathOf(name), ["file", file]).then(() => added.push(name), ({ message }) => failures.push(`${file.name}: ${message}`));
      }
      const category = String(data.get("category")).trim();
      if (category && added.length > 0) await sort(added, category);
      if (failures.length > 0) throw new Error([t("Added: {added}. Not added:", { added: added.length }), ...failures].join("\n"));
      form.reset();
      setSuggested("");
    } finally {
      await reload();
    }
  });
  /** @param {import("../lib/entities.js").Emoji} emoji */
  const render = ({ shortcode, static_url: url, category = "" }) => html`<li key=${shortcode}>
    <span><img class="emoji" src=${url} alt="" loading="lazy" /> :${shortcode}:</span>
    <input
      ...${CATEGORY}
      class="admin-category"
      aria-label="${t("Category")} ${shortcode}"
      placeholder=${t("Category")}
      defaultValue=${category}
      onChange=${(/** @type {{ target: HTMLInputElement }} */ { target }) => attempt(sort([shortcode], target.value), t("Saved.")).then(reload)}
    />
    <${Action} name="remove-emoji" send=${() => remove(pathOf(shortcode))} done=${t("Emoji removed.")} onDone=${reload}>
      ${t("Remove")}<span class="spoken"> ${shortcode}</span>
    <//>
  </li>`;
  const categories = new Set(all.flatMap((/** @type {import("../lib/entities.js").Emoji} */ emoji) => emoji.category ?? []));
  return html`${all.length > 0 && html`<ul class="devices">${all.map(render)}</ul>`}
    <form class="form admin-form" onSubmit=${onSubmit}>
      <label>${t("Name (a-z, 0-9 and _)")} <input name="shortcode" placeholder=${suggested} autocapitalize="none" spellcheck=${false} /></label>
      <label>${t("Category")} <input name="category" ...${CATEGORY} /></label>
      <datalist id=${CATEGORY.list}>${[...categories].map((name) => html`<option value=${name} />`)}</datalist>
      <label>${t("Picture")} <input name="file" type="file" required multiple onChange=${suggest} accept=${PICTURE_TYPES} /></label>
      ${error && html`<p role="alert" class="lines-kept">${error}</p>`}
      <button class="button" data-action="add-emoji" disabled=${isBusy}>${t("Add emoji")}</button>
    </form>`;
}

export default function Site() {
  const [saved, , error] = useLoaded(SETTINGS);
  if (!saved) return error && html`<p class="empty" role="alert">${error}</p>`;
  return html`<section class="settings">
      <h2>${t("Name, rules and contact")}</h2>
      <p>${t("Everybody can read these on the About page and in apps, even without an account.")}</p>
      <${Texts} saved=${saved} />
    </section>
    <section class="settings"><h2>${t("Posts")}</h2><${PostLength} /></section>
    <section class="settings"><h2>${t("Icon")}</h2><p>${t("It is cropped to a square.")}</p><${Icon} /></section>
    <section class="settings"><h2>${t("Custom emoji")}</h2><p>${t("Users write them as :name: in posts and profiles.")}</p><${Emoji} /></section>`;
}
