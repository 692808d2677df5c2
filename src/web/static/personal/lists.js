// The user's lists, and the timeline of one.

import { html } from "../vendor/preact-htm.js";
import { getAll, post, put, remove } from "../api.js";
import { Placeholders, ViewPlaceholder } from "../components/placeholders.js";
import { Menu, confirm, openAnswer, openDialog } from "../dialog.js";
import { t } from "../lib/i18n.js";
import { Feed, invalidateListsOf, useList } from "../lists.js";
import { me } from "../me.js";
import { bothNamesOf } from "../people.js";
import { Post } from "../post.js";
import { go } from "../router.js";
import { Top } from "../top.js";
import { Check, Form, Select, report, useItems } from "./forms.js";

/** @typedef {{ id?: string, title?: string, replies_policy?: string, exclusive?: boolean }} List */

const PATH = "/api/v1/lists";
const REPLIES = [
  ["list", t("Members of the list")],
  ["followed", t("Anyone you follow")],
  ["none", t("No one")],
];
/** The most accounts in one request. */
const BATCH = 100;

/** @type {(list: List, onSaved: () => unknown) => void} */
function edit(list, onSaved) {
  /** @param {FormData} data */
  const save = async (data) => {
    const body = { title: data.get("title"), replies_policy: data.get("replies_policy"), exclusive: data.has("exclusive") };
    await (list.id ? put(`${PATH}/${list.id}`, body) : post(PATH, body));
    invalidateListsOf(me.value.id);
    await onSaved();
  };
  openDialog(
    list.id ? t("Edit list") : t("New list"),
    () => html`<${Form} save=${save}>
      <label>${t("Title")} <input name="title" dir="auto" required maxlength="100" defaultValue=${list.title} /></label>
      <${Select} name="replies_policy" label=${t("Show replies to")} options=${REPLIES} value=${list.replies_policy} />
      <${Check} name="exclusive" label=${t("Hide members from Home")} checked=${list.exclusive} />
    <//>`,
  );
}

/** @type {(list: List, onSaved: () => unknown) => void} */
function editMembers(list, onSaved) {
  const path = `${PATH}/${list.id}/accounts`;
  const loading = Promise.all([getAll(`${path}?limit=0`), getAll(`/api/v1/accounts/${me.value.id}/following?limit=80`)]);
  openAnswer(t("Members of {name}", { name: list.title }), loading, (/** @type {{ id: string }[][]} */ [members, followed]) => {
    const before = members.map(({ id }) => id);
    /** @param {FormData} data */
    const save = async (data) => {
      const after = data.getAll("member").map(String);
      const [added, removed] = [after.filter((id) => !before.includes(id)), before.filter((id) => !after.includes(id))];
      while (added.length > 0) await post(path, { account_ids: added.splice(0, BATCH) });
      while (removed.length > 0) await remove(path, undefined, { account_ids: removed.splice(0, BATCH) });
      invalidateListsOf(me.value.id);
      await onSaved();
    };
    const accounts = [...members, ...followed.filter(({ id }) => !before.includes(id))];
    return html`<${Form} save=${save}>
      ${accounts.length === 0 && html`<p class="hint">${t("Follow people to add them to a list.")}</p>`}
      ${accounts.map((one) => html`<${Check} name="member" value=${one.id} label=${bothNamesOf(one)} checked=${before.includes(one.id)} />`)}
    <//>`;
  });
}

/** @param {{ list: List, reload: () => Promise<void> }} props */
function Timeline({ list, reload }) {
  const options = { stream: `list:${list.id}`, isKept: false };
  const posts = useList(`/api/v1/timelines/list/${list.id}`, options);
  const onSaved = () => {
    posts.reset();
    posts.more();
    return reload();
  };
  const drop = () => remove(`${PATH}/${list.id}`).then(() => (invalidateListsOf(me.value.id), go("/lists")), report);
  const items = [
    ["edit", t("Edit list"), () => edit(list, onSaved)],
    ["trash", t("Delete list"), () => confirm(t("Delete the list {name}?", { name: list.title }), t("Delete"), drop)],
  ];
  return html`<${Top} title=${list.title} hasBack>
      <button class="quiet-button" data-action="members" onClick=${() => editMembers(list, onSaved)}>${t("Members")}</button>
      <${Menu} label=${t("List options")} items=${items} />
    <//>
    <${Feed} list=${posts} label=${list.title} empty=${t("Posts by the members of this list appear here.")} render=${(/** @type {string} */ id) => html`<${Post} id=${id} />`} />`;
}

/** @param {{ query: URLSearchParams }} props */
export default function View({ query }) {
  const [lists, reload] = useItems(PATH);
  const open = lists?.find(({ id }) => id === query.get("id"));
  if (open) return html`<${Timeline} list=${open} reload=${reload} />`;
  if (!lists && query.has("id")) return html`<${ViewPlaceholder} />`;
  return html`<${Top} title=${t("Lists")} hasBack>
      <button class="button" data-action="new-list" onClick=${() => edit({}, reload)}>${t("New list")}</button>
    <//>
    ${!lists && html`<${Placeholders} rows=${2} />`}
    ${lists?.length === 0 && html`<p class="empty">${t("No lists yet. A list is a timeline of some of the people you follow.")}</p>`}
    ${lists?.map(({ id, title }) => html`<a class="entry" key=${id} dir="auto" href="/lists?id=${id}"><b>${title}</b></a>`)}`;
}
