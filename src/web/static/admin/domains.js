// The lists of blocked and of allowed domains.

import { html, useState } from "../vendor/preact-htm.js";
import { getAll, post, put, remove } from "../api.js";
import { closeDialog, confirm, openDialog, useForm } from "../dialog.js";
import { gateway } from "../lib/gateways.js";
import { t } from "../lib/i18n.js";
import { notice } from "../posts.js";
import { domainsIn, pieces } from "./domain-csv.js";
import { Action, Listing, ServerLink, attempt } from "./parts.js";

const BLOCKS = "/api/v1/admin/domain_blocks";
const ALLOWS = "/api/v1/admin/domain_allows";
const BLOCKS_CSV = "/api/gaggle/admin/domain_blocks.csv";
const DOMAIN = { name: "domain", dir: "ltr", required: true, autocomplete: "off", autocapitalize: "none", spellcheck: false, placeholder: "example.org" };

/** @typedef {{ id: string, domain: string, severity: string, reject_media: boolean, private_comment: string | null, public_comment: string | null, blocklists?: string[] }} Block */
/** @typedef {{ added: number, changed: number, skipped: number }} Counts */

/** @type {Record<string, string>} */
const SEVERITIES = {
  suspend: t("Suspend: exchange nothing with it"),
  silence: t("Silence: hide it from public timelines"),
  noop: t("No limit on posts"),
};

/** @param {{ block?: Partial<Block>, onChange: () => unknown }} props A block without an id is new. */
function BlockForm({ block = {}, onChange }) {
  const [severity, setSeverity] = useState(block.severity ?? "suspend");
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ form, /** @type {AbortSignal} */ until) => {
    const data = new FormData(form);
    const fields = { severity, reject_media: data.has("reject_media"), private_comment: data.get("comment"), public_comment: data.get("public_comment") };
    await (block.id ? put(`${BLOCKS}/${block.id}`, fields, until) : post(BLOCKS, { ...fields, domain: String(data.get("domain")).trim() }, {}, until));
    closeDialog();
    onChange();
  });
  return html`<form class="form" onSubmit=${onSubmit}>
    <label>${t("Domain")} <input ...${DOMAIN} defaultValue=${block.domain} readonly=${Boolean(block.id)} autofocus /></label>
    <label>
      ${t("Effect")}
      <select name="severity" value=${severity} onChange=${(/** @type {any} */ event) => setSeverity(event.target.value)}>
        ${Object.entries(SEVERITIES).map(([value, text]) => html`<option value=${value}>${text}</option>`)}
      </select>
    </label>
    <label class="check"><input type="checkbox" name="reject_media" defaultChecked=${block.reject_media} /> ${t("Reject its media")}</label>
    <label>${t("Comment (optional)")} <input name="comment" dir="auto" defaultValue=${block.private_comment ?? ""} /></label>
    <label>${t("Public comment, shown if the list is published")} <input name="public_comment" dir="auto" defaultValue=${block.public_comment ?? ""} /></label>
    ${error && html`<p role="alert">${error}</p>`}
    <button class="button" data-action="save-block" disabled=${isBusy}>${t("Save")}</button>
  </form>`;
}

/** @type {(block: Partial<Block>, onChange: () => unknown) => void} */
export const editBlock = (block, onChange) => openDialog(t("Block a domain"), () => html`<${BlockForm} block=${block} onChange=${onChange} />`);

/** @typedef {{ kept: string[], ignored_columns: string[], skipped_rows: { domain: string, reason: string }[] }} Remarks */

/** @type {Record<string, string>} Why a row was skipped. */
const REASONS = {
  obfuscated: t("The list hides a part of this domain."),
  invalid_domain: t("This is not a valid domain."),
  invalid_severity: t("Its severity is not suspend, silence or noop."),
  title: t("This looks like a title."),
  own_domain: t("This is your own domain."),
  allowed: t("It is among the allowed domains."),
  covered: t("A stricter block of its parent domain covers it."),
};

/** @type {(text: string) => Promise<string[]>} The pieces of a block list, once the site has checked that all its rules fit. */
async function checkedPieces(text) {
  const all = await Promise.resolve(text)
    .then(pieces)
    .catch(() => Promise.reject(new Error(t("This file is not valid JSON. Download it again, or use a CSV file."))));
  let added = 0;
  for (const csv of all) added += (await post(BLOCKS_CSV, { csv, check_after: added }, {}, undefined)).added;
  return all;
}

/**
 * Imports a file in parts. If one fails, the earlier ones stay, and importing the file again is harmless.
 * @param {{ split: (text: string) => string[] | Promise<string[]>, send: (part: string) => Promise<Partial<Counts & Remarks>>, onChange: () => unknown }} props
 */
function ImportForm({ split, send, onChange }) {
  const [counts, setCounts] = useState(null);
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ form) => {
    const text = await /** @type {File} */ (new FormData(form).get("file")).text();
    if (!text.trim()) throw new Error(t("The file is empty."));
    const parts = await split(text);
    /** @type {Counts & Remarks} */
    let sum = { added: 0, changed: 0, skipped: 0, kept: [], ignored_columns: [], skipped_rows: [] };
    setCounts(sum);
    try {
      for (const part of parts) {
        const { added = 0, changed = 0, skipped = 0, kept = [], ignored_columns = [], skipped_rows: rows = [] } = await send(part);
        setCounts((sum = { added: sum.added + added, changed: sum.changed + changed, skipped: sum.skipped + skipped, kept: [...sum.kept, ...kept], ignored_columns, skipped_rows: [...sum.skipped_rows, ...rows] }));
      }
    } finally {
      onChange();
    }
  });
  return html`<form class="form admin-form" onSubmit=${onSubmit}>
    <label>${t("CSV file in Mastodon's format")} <input type="file" name="file" required accept=".csv,.txt,.json" /></label>
    ${counts && html`<p role="status">${t("Added: {added}. Changed: {changed}. Skipped: {skipped}.", counts)}</p>`}
    ${
      counts?.skipped_rows.length > 0 &&
      html`<ul data-about="skipped">
        ${counts.skipped_rows.map((/** @type {Remarks["skipped_rows"][number]} */ { domain, reason }) => html`<li><bdi>${domain}</bdi>: ${REASONS[reason] ?? reason}</li>`)}
      </ul>`
    }
    ${counts?.kept.length > 0 && html`<p role="alert">${t("Still blocked more strictly than the list says: {names}", { names: counts.kept.join(", ") })}</p>`}
    ${counts?.ignored_columns.length > 0 && html`<p role="alert">${t("Ignored columns: {names}", { names: counts.ignored_columns.join(", ") })}</p>`}
    ${error && html`<p role="alert">${error}</p>`}
    <button class="quiet-button" data-action="import-domains" disabled=${isBusy}>${t("Import")}</button>
  </form>`;
}

/** @type {(block: Block, reload: () => unknown) => unknown} */
const blockRow = (block, reload) =>
  html`<h3 dir="ltr"><${ServerLink} domain=${block.domain} /></h3>
    <p class="hint">${SEVERITIES[block.severity]}${block.reject_media && ` · ${t("Reject its media")}`}</p>
    ${block.blocklists?.map((url) => html`<p class="hint" key=${url}>${t("From the list:")} <bdi>${url}</bdi></p>`)}
    ${block.private_comment && html`<p dir="auto">${block.private_comment}</p>`}
    ${block.public_comment && html`<p dir="auto">${t("Public comment: {text}", { text: block.public_comment })}</p>`}
    <div class="admin-actions">
      <button class="quiet-button" data-action="edit-block" onClick=${() => editBlock(block, reload)}>${t("Edit")}</button>
      ${
        block.blocklists?.length
          ? html`<${Action} name="allow-block" send=${() => post(ALLOWS, { domain: block.domain })} done=${t("Saved.")} onDone=${reload}>${t("Allow domain")}<//>`
          : html`<${Action} name="remove-block" send=${() => remove(`${BLOCKS}/${block.id}`)} done=${t("{domain} is no longer blocked.", { domain: block.domain })} onDone=${reload}>${t("Remove")}<//>`
      }
    </div>`;

/** @param {{ version: number, onChange: () => unknown }} props The list is read again when `version` changes. */
export const Blocks = ({ version, onChange }) =>
  html`<section class="settings" data-about="blocks">
    <h2>${t("Blocked domains")}</h2>
    <p class="choices">
      <a class="quiet-button" href=${gateway.value + BLOCKS_CSV} target="_self" download="domain_blocks.csv">${t("Export")}</a>
      <button class="button" data-action="add-block" onClick=${() => editBlock({}, onChange)}>${t("Block a domain")}</button>
    </p>
    <${ImportForm} split=${checkedPieces} send=${(/** @type {string} */ csv) => post(BLOCKS_CSV, { csv }, {}, undefined)} onChange=${onChange} />
    <${Listing} key=${version} path="${BLOCKS}?limit=40" empty=${t("No domains are blocked.")} render=${(/** @type {Block} */ block, /** @type {() => unknown} */ reload) => blockRow(block, block.blocklists?.length ? onChange : reload)} />
  </section>`;

/** @type {(allow: { id: string, domain: string }, reload: () => unknown) => unknown} */
function allowRow({ id, domain }, reload) {
  const drop = () => attempt(remove(`${ALLOWS}/${id}`), "").then(reload);
  return html`<h3 dir="ltr">${domain}</h3>
    <div class="admin-actions">
      <button class="quiet-button" data-action="remove-allow" onClick=${() => confirm(t("Remove {domain} from the allowed domains?", { domain }), t("Remove"), drop)}>${t("Remove")}</button>
    </div>`;
}

/** @type {() => Promise<string[]>} */
const readAllows = async () => (await getAll(`${ALLOWS}?limit=200`)).map((/** @type {{ domain: string }} */ { domain }) => domain);

async function exportAllows() {
  const file = new Blob([["#domain", ...(await readAllows()), ""].join("\n")], { type: "text/csv" });
  Object.assign(document.createElement("a"), { href: URL.createObjectURL(file), download: "domain_allows.csv" }).click();
}

/** @param {{ isEnforced: boolean, version: number, onChange: () => unknown }} props */
export function Allows({ isEnforced, version, onChange }) {
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ form) => {
    await post(ALLOWS, { domain: String(new FormData(form).get("domain")).trim() }, {}, undefined);
    form.reset();
    onChange();
  });
  /** @type {Promise<string[]> | undefined} */
  let known;
  /** @type {(domain: string) => Promise<Partial<Counts & Remarks>>} */
  const send = async (domain) => {
    if ((await (known ??= readAllows())).includes(domain)) return { skipped: 1, skipped_rows: [{ domain, reason: "allowed" }] };
    return post(ALLOWS, { domain }, {}, undefined).then(
      () => ({ added: 1 }),
      (refusal) => (refusal.status === 422 ? { skipped: 1, skipped_rows: [{ domain, reason: refusal.message }] } : Promise.reject(refusal)),
    );
  };
  return html`<section class="settings" data-about="allows">
    <h2>${t("Allowed domains")}</h2>
    <p>${isEnforced ? t("This site federates only with these domains.") : t("Subscribed blocklists never block these domains. To federate only with them, turn that on under Settings.")}</p>
    <form class="form admin-form" onSubmit=${onSubmit}>
      <label>${t("Domain")} <input ...${DOMAIN} /></label>
      ${error && html`<p role="alert">${error}</p>`}
      <div class="choices">
        <button type="button" class="quiet-button" data-action="export-allows" onClick=${() => exportAllows().catch(({ message }) => notice.set(message))}>${t("Export")}</button>
        <button class="button" data-action="add-allow" disabled=${isBusy}>${t("Allow domain")}</button>
      </div>
    </form>
    <${ImportForm} split=${domainsIn} send=${send} onChange=${onChange} />
    <${Listing} key=${version} path="${ALLOWS}?limit=40" empty=${t("No domains are listed.")} render=${allowRow} />
  </section>`;
}
