// The sections of Settings that move followers between this account and one on another server.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { get, remove } from "../api.js";
import { closeDialog, openDialog, useForm } from "../dialog.js";
import { rich, t } from "../lib/i18n.js";
import { notice } from "../posts.js";
import { Current, Whose } from "../settings/password.js";
import { requestOnce } from "./remote.js";

const PLACEHOLDER = "@name@example.org";
const ADDRESS = { dir: "ltr", required: true, autocomplete: "off", autocapitalize: "none", spellcheck: false, placeholder: PLACEHOLDER };

/** @type {(form: HTMLFormElement, name: string) => string} */
const valueOf = (form, name) => String(new FormData(form).get(name) ?? "");

/** @param {{ aliases: string[], onChange: () => Promise<void> }} props */
function Aliases({ aliases, onChange }) {
  /** @type {(change: (now: string[]) => string[]) => Promise<void>} The request replaces the list, which another device may have changed. */
  const save = async (change) => {
    await requestOnce("/api/v1/accounts/alias", { also_known_as_uris: change((await get("/api/gaggle/migration")).aliases) });
    await onChange();
  };
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ form) => {
    await save((now) => [...now, valueOf(form, "alias").trim()]);
    form.reset();
  });
  /** @param {string} uri */
  const row = (uri) => {
    const drop = () => save((now) => now.filter((other) => other !== uri)).catch(({ message }) => notice.set(message));
    return html`<li key=${uri}>
      <b dir="ltr">${uri}</b>
      <button class="quiet-button" data-action="remove-alias" aria-label="${t("Remove")} ${uri}" onClick=${drop}>${t("Remove")}</button>
    </li>`;
  };
  return html`<section class="settings" data-about="aliases">
    <h2>${t("Move here from another server")}</h2>
    <p>${t("Add your old account as an alias. Then start the move on the old server, and your followers will follow you here.")}</p>
    ${aliases.length > 0 && html`<ul class="devices">${aliases.map(row)}</ul>`}
    <form class="form" onSubmit=${onSubmit}>
      <label>${t("Old account")} <input name="alias" ...${ADDRESS} /></label>
      ${error && html`<p role="alert">${error}</p>`}
      <button class="button" data-action="add-alias" disabled=${isBusy}>${t("Add alias")}</button>
    </form>
  </section>`;
}

/** @param {{ hasPassword: boolean, onChange: () => Promise<void> }} props */
function MoveForm({ hasPassword, onChange }) {
  const { onSubmit, isBusy, error } = useForm(async (/** @type {HTMLFormElement} */ form) => {
    await requestOnce("/api/v1/accounts/move", { moved_to_uri: valueOf(form, "target").trim(), password: valueOf(form, "current_password") });
    closeDialog();
    await onChange();
  });
  return html`<form class="form" onSubmit=${onSubmit}>
    <p>${t("Your followers will follow the new account instead. Your posts stay here.")}</p>
    <label>${t("New account")} <input name="target" autofocus ...${ADDRESS} /></label>
    <${Whose} />
    <${Current} hasPassword=${hasPassword} />
    ${error && html`<p role="alert">${error}</p>`}
    <button class="button danger" data-action="confirm" disabled=${isBusy}>${t("Move followers")}</button>
  </form>`;
}

/** @param {{ hasPassword: boolean }} props */
export default function Migration({ hasPassword }) {
  const [state, setState] = useState(null);
  const read = () => get("/api/gaggle/migration").then(setState, ({ message }) => notice.set(message));
  useEffect(() => void read(), []);
  if (!state) return null;
  const ask = () => openDialog(t("Move to another server"), () => html`<${MoveForm} hasPassword=${hasPassword} onChange=${read} />`);
  // Followers who have moved stay with the new account.
  const cancel = () => remove("/api/gaggle/migration", {}, undefined, undefined).then(read, ({ message }) => notice.set(message));
  const link = html`<a class="original" href=${state.moved_to} dir="ltr" target="_blank" rel="noopener noreferrer">${state.moved_to}</a>`;
  return html`<${Aliases} aliases=${state.aliases} onChange=${read} />
    <section class="settings" data-about="move">
      <h2>${t("Move to another server")}</h2>
      <p role="status">${state.moved_to ? rich("This account has moved to {link}.", { link }) : t("First add this account as an alias of the new one, on its server.")}</p>
      <p class="choices">
        ${state.moved_to && html`<button class="quiet-button" data-action="cancel-move" onClick=${cancel}>${t("Remove the notice")}</button>`}
        <button class="quiet-button" data-action="move-account" onClick=${ask}>${t("Move followers")}</button>
      </p>
    </section>`;
}
