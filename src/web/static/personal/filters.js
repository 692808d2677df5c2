// The user's filters.

import { html } from "../vendor/preact-htm.js";
import { post, put, remove } from "../api.js";
import { Placeholders } from "../components/placeholders.js";
import { Menu, confirm, openDialog } from "../dialog.js";
import { t } from "../lib/i18n.js";
import { readPostsAnew } from "../posts.js";
import { shortTime } from "../time.js";
import { Top } from "../top.js";
import { Check, DURATIONS, Form, Select, report, useItems } from "./forms.js";

/**
 * @typedef {{ id: string, keyword: string, whole_word: boolean }} Keyword
 * @typedef {{ id?: string, title?: string, context: string[], filter_action?: string, expires_at?: string, keywords: Keyword[] }} Filter
 */

const PATH = "/api/v2/filters";
const CONTEXTS = { home: t("Home and lists"), notifications: t("Notifications"), public: t("Public timelines"), thread: t("Threads"), account: t("Profiles") };
const ACTIONS = [
  ["warn", t("Hide behind a warning")],
  ["hide", t("Hide completely")],
];

/** @type {(filter: Filter, onSaved: () => unknown) => void} */
function edit(filter, onSaved) {
  const old = filter.keywords;
  const isWhole = old.every((one) => one.whole_word);
  /** @param {FormData} data */
  const save = async (data) => {
    const words = [...new Set(String(data.get("keywords")).split("\n").map((line) => line.trim()))].filter(Boolean);
    const whole_word = data.has("whole_word");
    const keywords_attributes = [
      ...old.filter((one) => !words.includes(one.keyword)).map(({ id }) => ({ id, _destroy: true })),
      ...old.filter((one) => words.includes(one.keyword) && whole_word !== isWhole).map(({ id }) => ({ id, whole_word })),
      ...words.filter((word) => !old.some((one) => one.keyword === word)).map((keyword) => ({ keyword, whole_word })),
    ];
    if (!data.has("context")) throw new Error(t("Choose where the filter applies."));
    const body = {
      title: data.get("title"),
      context: data.getAll("context"),
      filter_action: data.get("filter_action"),
      expires_in: data.get("expires_in") || undefined,
      keywords_attributes,
    };
    await (filter.id ? put(`${PATH}/${filter.id}`, body) : post(PATH, body));
    await onSaved();
  };
  const ends = filter.expires_at ? [["", shortTime(filter.expires_at)], ...DURATIONS] : DURATIONS;
  const actions = filter.filter_action === "blur" ? [...ACTIONS, ["blur", t("Blur media in apps")]] : ACTIONS;
  openDialog(
    filter.id ? t("Edit filter") : t("New filter"),
    () => html`<${Form} save=${save}>
      <label>${t("Title")} <input name="title" dir="auto" required maxlength="100" defaultValue=${filter.title} /></label>
      <label>
        ${t("Words or phrases, one per line")}
        <textarea name="keywords" dir="auto" rows="3" defaultValue=${old.map((one) => one.keyword).join("\n")}></textarea>
      </label>
      <${Check} name="whole_word" label=${t("Match whole words only")} checked=${isWhole} />
      <fieldset>
        <legend>${t("Apply in")}</legend>
        ${Object.entries(CONTEXTS).map(([value, label]) => html`<${Check} name="context" value=${value} label=${label} checked=${filter.context.includes(value)} />`)}
      </fieldset>
      <${Select} name="filter_action" label=${t("Matching posts")} options=${actions} value=${filter.filter_action} />
      <${Select} name="expires_in" label=${t("Expires")} options=${ends} />
    <//>`,
  );
}

export default function View() {
  const [filters, reload] = useItems(PATH);
  const onSaved = () => Promise.all([reload(), readPostsAnew()]);
  /** @param {Filter} filter */
  const row = (filter) => {
    const drop = () => remove(`${PATH}/${filter.id}`).then(onSaved).catch(report);
    const items = [
      ["edit", t("Edit"), () => edit(filter, onSaved)],
      ["trash", t("Delete"), () => confirm(t("Delete the filter {name}?", { name: filter.title }), t("Delete"), drop)],
    ];
    const end = filter.expires_at && (new Date(filter.expires_at) < new Date() ? t("Expired {date}", { date: shortTime(filter.expires_at) }) : t("Expires {date}", { date: shortTime(filter.expires_at) }));
    return html`<div class="entry" key=${filter.id}>
      <div dir="auto">
        <b>${filter.title}</b>
        <p class="hint">${filter.keywords.map((one) => one.keyword).join(", ")}</p>
        ${end && html`<p class="hint">${end}</p>`}
      </div>
      <${Menu} label=${t("Options for {name}", { name: filter.title })} items=${items} />
    </div>`;
  };
  const create = () => edit({ context: Object.keys(CONTEXTS), keywords: [] }, onSaved);
  return html`<${Top} title=${t("Filters")} hasBack><button class="button" data-action="new-filter" onClick=${create}>${t("New filter")}</button><//>
    ${filters?.length === 0 && html`<p class="empty">${t("No filters yet. A filter hides posts that contain certain words.")}</p>`}
    ${filters?.map(row) ?? html`<${Placeholders} rows=${2} />`}`;
}
