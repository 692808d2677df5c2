// A copy of what one wrote, to keep.

import { html, useState } from "./vendor/preact-htm.js";
import { getPage } from "./api.js";
import { locale, t } from "./lib/i18n.js";
import { me } from "./me.js";
import { notice } from "./posts.js";

/** All items of a list. `tell` hears how many there are so far. */
async function readAll(path, tell) {
  const items = [];
  for (let next = path; next; ) {
    const page = await getPage(next);
    items.push(...page.answer);
    tell(items.length);
    ({ next } = page);
  }
  return items;
}

function download(name, content) {
  const file = new Blob([JSON.stringify(content, null, 2)], { type: "application/json" });
  Object.assign(document.createElement("a"), { href: URL.createObjectURL(file), download: name }).click();
}

export function Save() {
  const [progress, setProgress] = useState("");
  const { id, acct } = me.value;
  const about = `/api/v1/accounts/${id}`;
  const tell = (count) => setProgress(`${t("Exporting…")} ${count.toLocaleString(locale)}`);
  const save = async () => {
    setProgress(t("Exporting…"));
    try {
      const posts = await readAll(`${about}/statuses?exclude_reblogs=true&limit=40`, tell);
      const people = await readAll(`${about}/following?limit=80`, tell);
      download(`${acct}.json`, { name: acct, follows: people.map((one) => one.acct), posts });
    } catch (refusal) {
      notice.set(refusal.message);
    }
    setProgress("");
  };
  return html`<span role="status">
    <button class="quiet-button" data-action="save-posts" disabled=${progress !== ""} onClick=${save}>
      ${progress && html`<span class="busy" aria-hidden="true"></span>`} ${progress || t("Posts and follows as JSON")}
    </button>
  </span>`;
}
