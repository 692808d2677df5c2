// The dialog that chooses who a new message goes to.

import { html, useEffect, useRef, useState } from "../vendor/preact-htm.js";
import { get } from "../api.js";
import { useForm } from "../dialog.js";
import { findAccount } from "../federation/remote.js";
import { icon } from "../icons.js";
import { serverIn } from "../lib/federation.js";
import { t } from "../lib/i18n.js";
import { completeName, noSuchAccount } from "../lib/mentions.js";
import { me } from "../me.js";
import { Avatar, richNameOf } from "../people.js";
import { go } from "../router.js";
import { chatWith } from "./conversations.js";

/** @typedef {import("../lib/entities.js").Account} Account */

const SHOWN_MAX = 6;
const PAUSE = 120;

/** @type {(name: string) => Account[]} The accounts that match a name; without one, those that the user follows. */
function useMatches(name) {
  const [found, setFound] = useState([]);
  useEffect(() => {
    let isLate = false;
    const read = () => (name ? completeName(name, SHOWN_MAX) : get(`/api/v1/accounts/${me.value.id}/following?limit=${SHOWN_MAX}`));
    const timer = setTimeout(() => read().then((accounts) => isLate || setFound(accounts), () => {}), PAUSE);
    return () => {
      isLate = true;
      clearTimeout(timer);
    };
  }, [name]);
  return found;
}

export function RecipientPicker() {
  const [text, setText] = useState("");
  /** @type {[Account[], (accounts: Account[]) => void]} */
  const [chosen, setChosen] = useState([]);
  const field = useRef();
  const name = text.trim().replace(/^@/, "");
  const matches = useMatches(name).filter(({ id }) => !chosen.some((one) => one.id === id));
  const [checked, setChecked] = useState("");
  // A typed name must be exact: guessing would send a private message to somebody else.
  const { onSubmit, isBusy, error } = useForm(async () => {
    setChecked(name);
    const missing = serverIn(name) ? t("Account @{name} was not found.", { name }) : noSuchAccount(name);
    const typed = name && (await findAccount(name).catch((failure) => Promise.reject(failure.status === 404 ? new Error(missing) : failure)));
    go(chatWith(typed ? [...chosen, typed] : chosen));
  });
  /** @param {Account[]} accounts */
  const choose = (accounts) => {
    setChosen(accounts);
    setText("");
    field.current.focus();
  };
  /** @param {Account} account */
  const chip = (account) =>
    html`<button type="button" key=${account.id} aria-label=${t("Remove @{name}", { name: account.acct })} onClick=${() => choose(chosen.filter((one) => one !== account))}>
      <bdi>@${account.acct}</bdi> ${icon("close")}
    </button>`;
  /** @param {Account} account */
  const row = (account) =>
    html`<button type="button" class="step" key=${account.id} data-recipient=${account.acct} onClick=${() => choose([...chosen, account])}>
      <${Avatar} of=${account} size=${32} /> <span class="name">${richNameOf(account)}</span> <span class="acct">@${account.acct}</span>
    </button>`;
  return html`<form class="form recipients" onSubmit=${onSubmit}>
    <label>
      ${t("Recipients")}
      <input ref=${field} name="recipient" value=${text} autofocus autocomplete="off" autocapitalize="none" placeholder=${t("Search")} onInput=${() => setText(field.current.value)} />
    </label>
    ${chosen.length > 0 && html`<div class="switches">${chosen.map(chip)}</div>`}
    ${error && !isBusy && checked === name && html`<p role="alert">${error}</p>`}
    <div class="matches" role="group" aria-label=${t("Suggestions")}>${matches.map(row)}</div>
    <button class="button" data-action="start-chat" disabled=${isBusy || (!name && chosen.length === 0)}>${t("Open conversation")}</button>
  </form>`;
}
