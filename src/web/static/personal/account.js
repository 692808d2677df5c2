// The dialogs for the user's settings about another account.

import { html } from "../vendor/preact-htm.js";
import { get, post, remove } from "../api.js";
import { openAnswer, openDialog } from "../dialog.js";
import { invalidateListsOf } from "../lists.js";
import { changed } from "../people.js";
import { forgetPostsOf, notice } from "../posts.js";
import { Check, DURATIONS, Form, Select, report } from "./forms.js";

/**
 * @typedef {{ id: string, acct: string }} Account
 * @typedef {{ following: boolean, showing_reblogs: boolean, notifying: boolean, endorsed: boolean, languages: string[] | null, note: string }} Relation
 */

/** @type {(account: Account, action: string, body?: object) => Promise<void>} */
const change = async ({ id }, action, body) => changed.set(await post(`/api/v1/accounts/${id}/${action}`, body));

/** @param {Account} account */
export function editLists(account) {
  const loading = Promise.all([get("/api/v1/lists"), get(`/api/v1/accounts/${account.id}/lists`)]);
  openAnswer(`Lists with @${account.acct}`, loading, (/** @type {{ id: string, title: string }[][]} */ [lists, joined]) => {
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
      ${lists.length === 0 && html`<p class="hint">You have no lists. <a href="/lists">Create one</a> first.</p>`}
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
    `Following @${account.acct}`,
    () => html`<${Form} save=${save}>
      <${Check} name="reblogs" label="Show their boosts" checked=${relation.showing_reblogs} />
      <${Check} name="notify" label="Notify me when they post" checked=${relation.notifying} />
      <label>Only posts in these languages <input name="languages" placeholder="en, de" defaultValue=${relation.languages?.join(", ")} /></label>
    <//>`,
  );
}

/** @type {(account: Account, relation: Relation) => void} */
export function toggleFeatured(account, { endorsed }) {
  const done = () => notice.set(`@${account.acct} is ${endorsed ? "no longer" : "now"} featured on your profile.`);
  change(account, endorsed ? "unendorse" : "endorse").then(done, report);
}

/** @type {(account: Account, relation: Relation) => void} */
export const editNote = (account, relation) =>
  openDialog(
    `Note on @${account.acct}`,
    () => html`<${Form} save=${(/** @type {FormData} */ data) => change(account, "note", { comment: data.get("comment") })}>
      <label>Only you can see this note <textarea name="comment" dir="auto" rows="4" maxlength="1000" defaultValue=${relation.note}></textarea></label>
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
    `Mute @${account.acct}`,
    () => html`<${Form} save=${save} action="Mute">
      <${Select} name="duration" label="Ends" options=${DURATIONS} value="86400" />
      <${Check} name="notifications" label="Mute their notifications too" checked />
    <//>`,
  );
}
