// The dialogs for the user's settings about another account.

import { html } from "../vendor/preact-htm.js";
import { get, post, remove } from "../api.js";
import { openAnswer, openDialog } from "../dialog.js";
import { serverOf } from "../lib/federation.js";
import { t } from "../lib/i18n.js";
import { invalidateListsOf } from "../lists.js";
import { act } from "../outbox.js";
import { changed, readRelations } from "../people.js";
import { forgetPostsOf, notice } from "../posts.js";
import { blockDomain, unblockDomain } from "./domain-blocks.js";
import { Check, DURATIONS, Form, Select, report } from "./forms.js";

/**
 * @typedef {{ id: string, acct: string }} Account
 * @typedef {{ following: boolean, showing_reblogs: boolean, notifying: boolean, endorsed: boolean, domain_blocking?: boolean, languages: string[] | null, note: string }} Relation
 */

/** @type {(account: Account, action: string, body?: any) => Promise<void>} It uses the outbox, where an unfollow or an unmute may still wait. */
async function change({ id }, action, body) {
  const relation = await act(`/api/v1/accounts/${id}/${action}`, "POST", body);
  // The outbox has put the reason into the notice.
  if (!relation) throw new Error(notice.value);
  changed.set(relation);
}

/** @param {Account} account */
export function editLists(account) {
  const loading = Promise.all([get("/api/v1/lists"), get(`/api/v1/accounts/${account.id}/lists`)]);
  openAnswer(t("Lists with @{name}", { name: account.acct }), loading, (/** @type {{ id: string, title: string }[][]} */ [lists, joined]) => {
    /** @param {string} id */
    const isIn = (id) => joined.some((list) => list.id === id);
    /** @param {FormData} data */
    const save = async (data) => {
      for (const { id } of lists) {
        const [path, body] = [`/api/v1/lists/${id}/accounts`, { account_ids: [account.id] }];
        if (data.has(id) !== isIn(id)) await (data.has(id) ? post(path, body) : remove(path, undefined, body));
      }
      invalidateListsOf(account.id);
    };
    return html`<${Form} save=${save}>
      ${lists.length === 0 && html`<p class="hint">${t("You have no lists.")} <a href="/lists">${t("New list")}</a></p>`}
      ${lists.map(({ id, title }) => html`<${Check} name=${id} label=${title} checked=${isIn(id)} />`)}
    <//>`;
  });
}

/** @type {(account: Account, relation: Relation) => void} */
export function editFollow(account, relation) {
  /** @param {FormData} data */
  const save = async (data) => {
    const languages = String(data.get("languages")).split(/[\s,]+/).filter(Boolean);
    await change(account, "follow", { reblogs: data.has("reblogs"), notify: data.has("notify"), languages });
    invalidateListsOf(account.id);
  };
  openDialog(
    t("Following @{name}", { name: account.acct }),
    () => html`<${Form} save=${save}>
      <${Check} name="reblogs" label=${t("Show their boosts")} checked=${relation.showing_reblogs} />
      <${Check} name="notify" label=${t("Notify me when they post")} checked=${relation.notifying} />
      <label>${t("Only posts in these languages")} <input name="languages" placeholder="en, de" defaultValue=${relation.languages?.join(", ")} /></label>
    <//>`,
  );
}

/** @type {(account: Account, relation: Relation) => void} */
export function toggleFeatured(account, { endorsed }) {
  const done = () => notice.set(endorsed ? t("@{name} is no longer featured on your profile.", { name: account.acct }) : t("@{name} is now featured on your profile.", { name: account.acct }));
  change(account, endorsed ? "unendorse" : "endorse").then(done, report);
}

/** @type {(account: Account, relation: Relation) => void} */
export const editNote = (account, relation) =>
  openDialog(
    t("Note on @{name}", { name: account.acct }),
    () => html`<${Form} save=${(/** @type {FormData} */ data) => change(account, "note", { comment: data.get("comment") })}>
      <label>${t("Only you can see this note")} <textarea name="comment" dir="auto" rows="4" maxlength="1000" defaultValue=${relation.note}></textarea></label>
    <//>`,
  );

/** @param {Account} account */
export function editMute(account) {
  /** @param {FormData} data */
  const save = async (data) => {
    await change(account, "mute", { duration: data.get("duration"), notifications: data.has("notifications") });
    forgetPostsOf(account);
  };
  openDialog(
    t("Mute @{name}", { name: account.acct }),
    () => html`<${Form} save=${save} action=${t("Mute")}>
      <${Select} name="duration" label=${t("Ends")} options=${DURATIONS} value="86400" />
      <${Check} name="notifications" label=${t("Mute their notifications too")} checked />
    <//>`,
  );
}

/** @type {(account: Account, relation: Relation) => void} */
export function toggleDomainBlock(account, relation) {
  const reread = () => readRelations([account.id]).then(([now]) => now && changed.set(now), () => {});
  (relation.domain_blocking ? unblockDomain : blockDomain)(serverOf(account), reread);
}
