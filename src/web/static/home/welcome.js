// A new member's first steps. They stay on Home until the member closes them.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { get } from "../api.js";
import { closeDialog, openAnswer, openDialog } from "../dialog.js";
import { icon } from "../icons.js";
import { rich, t } from "../lib/i18n.js";
import { NOT_LOADED, loadModule, onDemand } from "../lib/on-demand.js";
import { preference } from "../lib/preferences.js";
import { me } from "../me.js";
import { People, relate, richNameOf } from "../people.js";
import { notice } from "../posts.js";
import { useSignal } from "../signal.js";
import { focusTitle } from "../site/site.js";

/** @typedef {import("../lib/entities.js").Account} Account */

/** How long an account counts as new, in milliseconds. */
const NEW_FOR = 7 * 86_400_000;
const SHOWN_MAX = 3;
/** The most suggestions that the API returns. */
const EVERYONE_MAX = 80;

/** The ids of the accounts that have closed it in this browser, separated by spaces. */
const closed = preference("welcomed");

const Push = onDemand(() => import("../settings/push.js"), "PushControls");

/** @returns {boolean} Whether the logged-in account is to see the welcome. */
export const useWelcome = () => !useSignal(closed).split(" ").includes(me.value?.id) && Date.now() - Date.parse(me.value?.created_at) < NEW_FOR;

/** @param {Account[]} accounts */
function confirmFollows(accounts) {
  if (accounts.length === 0) return html`<p class="empty">${t("There is nobody new to follow.")}</p>`;
  const follow = () => {
    closeDialog();
    for (const account of accounts) relate(account, "follow");
  };
  return html`<p class="hint" dir="ltr">${accounts.map(({ acct }) => `@${acct}`).join(", ")}</p>
    <div class="choices">
      <button class="button" data-action="confirm" onClick=${follow}>${t("Follow {count} account|Follow {count} accounts", { count: accounts.length })}</button>
    </div>`;
}

const followEveryone = () => openAnswer(t("Follow everyone"), get(`/api/v1/suggestions?limit=${EVERYONE_MAX}`), confirmFollows);
const editProfile = () => loadModule(() => import("../profile.js")).then((profile) => profile.editProfile(() => {}), () => notice.set(NOT_LOADED));
const turnOnPush = () => openDialog(t("Push notifications"), () => html`<${Push} />`);

export function Welcome() {
  const account = useSignal(me);
  const [[inviter, suggested], setFound] = useState([null, []]);
  useEffect(() => {
    const invitedBy = get("/api/gaggle/inviter").then((found) => found.account, () => null);
    Promise.all([invitedBy, get(`/api/v1/suggestions?limit=${SHOWN_MAX}`)]).then(setFound, () => {});
  }, []);
  if (!account) return null;
  const others = suggested.filter((/** @type {Account} */ { id }) => id !== inviter?.id);
  const close = () => (focusTitle(), closed.set(`${closed.value} ${account.id}`));
  return html`<section class="panel first-steps" aria-labelledby="first-steps">
    <header>
      <h2 id="first-steps">${rich("Welcome, {name}!", { name: richNameOf(account) })}</h2>
      <button class="icon-button" data-action="close-welcome" aria-label=${t("Close")} onClick=${close}>${icon("close")}</button>
    </header>
    <button class="step" data-action="set-up-profile" onClick=${editProfile}>
      ${icon(account.display_name || account.note ? "check" : "user")} ${t("Add your name and a picture")}
    </button>
    <button class="step" data-action="set-up-push" onClick=${turnOnPush}>${icon("bell")} ${t("Turn on notifications")}</button>
    ${inviter && html`<h3>${t("You were invited by")}</h3><${People} accounts=${[inviter]} label=${t("You were invited by")} />`}
    ${
      others.length > 0 &&
      html`<h3>${t("Who to follow")}</h3>
        <${People} accounts=${others} label=${t("Who to follow")} />
        <p class="admin-actions">
          <button class="button" data-action="follow-everyone" onClick=${followEveryone}>${t("Follow everyone")}</button>
          <a href="/search">${t("Profile directory")}</a>
        </p>`
    }
  </section>`;
}
