// Several accounts in one browser. It uses one at a time, in all its tabs.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { get, post } from "../api.js";
import { useForm } from "../dialog.js";
import { t } from "../lib/i18n.js";
import { OTHERS, me, startAgain } from "../me.js";
import { deliver } from "../outbox.js";
import { Avatar, richNameOf } from "../people.js";

/** @typedef {import("../lib/entities.js").Account} Account */

/**
 * @param {string} [id] Without one, the browser keeps its accounts and shows the login page.
 * @param {AbortSignal} [until]
 */
async function switchTo(id, until) {
  // What was written is posted first.
  await deliver();
  localStorage.setItem(OTHERS, "true");
  await post("/login/switch", { account: id }, { "X-Account": "" }, until);
  startAgain("/");
}

/** @returns {Account[] | null} The accounts that are logged in here, besides the one in use. */
function useOthers() {
  const [others, setOthers] = useState(null);
  /** @param {Account[]} all */
  const take = (all) => {
    if (all.length === 0) localStorage.removeItem(OTHERS);
    setOthers(all.filter(({ id }) => id !== me.value?.id));
  };
  useEffect(() => void get("/login/accounts", { "X-Account": "" }).then(take, () => setOthers([])), []);
  return others;
}

/** @param {{ id?: string, children: unknown }} props A button that switches to an account. */
function Switch({ id, children }) {
  const { onSubmit, isBusy, error } = useForm((/** @type {HTMLFormElement} */ _, /** @type {AbortSignal} */ until) => switchTo(id, until));
  return html`<form onSubmit=${onSubmit}>
    <button class="quiet-button account-choice" data-action=${id ? "use-account" : "add-account"} disabled=${isBusy}>${children}</button>
    ${error && html`<p role="alert">${error}</p>`}
  </form>`;
}

/** @type {(account: Account) => unknown} */
const choice = (account) => html`<${Switch} key=${account.id} id=${account.id}><${Avatar} of=${account} /> ${richNameOf(account)} <bdi class="acct">@${account.acct}</bdi><//>`;

/** The content of the account menu's dialog. */
export default function Accounts() {
  return html`<div class="form">
    ${useOthers()?.map(choice)}
    <${Switch}>${t("Add an account")}<//>
    <p class="hint">${t("Each account stays logged in here until you log out of it.")}</p>
  </div>`;
}

/** Lists the accounts on the login page. */
export function StillLoggedIn() {
  const others = useOthers();
  return others && others.length > 0 && html`<div class="form" data-about="accounts"><p>${t("These accounts are still logged in here:")}</p>${others.map(choice)}</div>`;
}
