// Names after `@`, hashtags after `#` and emoji after `:`, while one writes.

import { html, useEffect, useState } from "./vendor/preact-htm.js";
import { get, query } from "./api.js";
import { federates } from "./lib/federation.js";
import { t } from "./lib/i18n.js";
import { completeName } from "./lib/mentions.js";
import { loadModule } from "./lib/on-demand.js";
import { Avatar, richNameOf } from "./people.js";

const OPTIONS_MAX = 6;
const PAUSE = 80;

/** The word at the cursor, if it begins a name or a hashtag. */
function wordAt(text, cursor) {
  // Two letters after a space, so that neither `:D` nor `12:30` opens the list.
  const emoji = /(?:^|[^!-~]):(\w{2,})$/.exec(text.slice(0, cursor));
  if (emoji) return { mark: ":", word: emoji[1], start: cursor - emoji[1].length - 1 };
  const handle = federates.value && /(?:^|[^\w@/])@([\w.~-]+@[\w.:-]*|[\p{Alpha}\p{M}\p{N}_.~-]+@[\w-]+[.:][\w.:-]*)$/u.exec(text.slice(0, cursor));
  if (handle) return { mark: "@", word: handle[1], start: cursor - handle[1].length - 1 };
  // Words of some scripts stand side by side, as in `social/model/text`.
  const found = /(?:^|[^\p{L}\p{M}\p{N}_@#/]|[\p{Script=Thai}\p{Script=Lao}\p{Script=Myanmar}\p{Script=Khmer}\p{Script=Han}\p{Script=Hiragana}\p{Script=Katakana}])([@#＃])([\p{L}\p{M}\p{N}_.~·・-]+)$/u.exec(text.slice(0, cursor));
  return found && { mark: found[1] === "@" ? "@" : "#", word: found[2], start: cursor - found[2].length - 1 };
}

async function find({ mark, word }) {
  if (mark === ":") {
    const { findEmoji } = await loadModule(() => import("./composer/emoji-picker.js"));
    return (await findEmoji(word)).slice(0, OPTIONS_MAX).map((emoji) => ({ ...emoji, label: `:${emoji.name}:` }));
  }
  if (mark === "@") {
    const people = await completeName(word, OPTIONS_MAX);
    return people.slice(0, OPTIONS_MAX).map((account) => ({ insert: `@${account.acct}`, account }));
  }
  const { hashtags } = await get(`/api/v2/search?${query({ q: `#${word}`, type: "hashtags", limit: OPTIONS_MAX })}`);
  return hashtags.map(({ name }) => ({ insert: `#${name}` }));
}

/** What may stand at the cursor of a text area, and the keys that choose it. `change(text, cursor)` puts it there. */
export function useCompletion(text, cursor, change) {
  // Not in the middle of a word.
  const at = /\w/.test(text[cursor] ?? "") ? null : wordAt(text, cursor);
  const wanted = at ? at.mark + at.word : "";
  const [{ options, of }, setFound] = useState({ options: [], of: "" });
  const [marked, mark] = useState("");
  useEffect(() => {
    if (!wanted) return mark("");
    let isLate = false;
    const timer = setTimeout(async () => {
      const options = await find(at).catch(() => []);
      if (isLate) return;
      setFound({ options, of: wanted });
    }, PAUSE);
    return () => {
      isLate = true;
      clearTimeout(timer);
    };
  }, [wanted]);

  // Of what was found for the letters before, that stays which fits, until there is something better. Whoever has typed all needs no list.
  const typed = wanted.toLowerCase();
  const fitting = of === wanted ? options : options.filter(({ insert, label = insert }) => label.toLowerCase().startsWith(typed));
  const isComplete = fitting.length === 1 && fitting[0].insert.toLowerCase() === typed;
  const shown = wanted && !isComplete ? fitting : [];
  // A hashtag may be a new one: none of the list is active before an arrow key, and Enter begins a line.
  const active = Math.max(at?.mark === "#" ? -1 : 0, shown.findIndex(({ insert }) => insert === marked));
  const choose = ({ insert }) => {
    const before = `${text.slice(0, at.start)}${insert} `;
    change(before + text.slice(cursor).replace(/^ /, ""), before.length);
  };
  const onKeyDown = (event) => {
    if (shown.length === 0 || (event.key === "Enter" && active < 0)) return false;
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step) mark(shown.at(Math.max(-1, active + step) % shown.length).insert);
    else if (event.key === "Enter" || event.key === "Tab") choose(shown[active] ?? shown[0]);
    else if (event.key === "Escape") setFound({ options: [], of: "" });
    else return false;
    event.preventDefault();
    event.stopPropagation();
    return true;
  };
  return { options: shown, active, choose, onKeyDown };
}

/** The list under the text area. */
export function Options({ id, completion: { options, active, choose } }) {
  useEffect(() => document.getElementById(`${id}-${active}`)?.scrollIntoView({ block: "nearest" }), [active]);
  if (options.length === 0) return null;
  return html`<ul class="options" id=${id} role="listbox" aria-label=${t("Suggestions")}>
    ${options.map(
      (option, at) =>
        html`<li
          key=${option.insert}
          id=${`${id}-${at}`}
          role="option"
          aria-selected=${String(at === active)}
          onMouseDown=${(event) => {
            event.preventDefault();
            choose(option);
          }}
        >
          ${option.account && html`<${Avatar} of=${option.account} size=${28} /> <b>${richNameOf(option.account)}</b>`}
          ${option.label && (option.url ? html`<img class="emoji" src=${option.url} alt="" />` : html`<span>${option.insert}</span>`)}
          <span class="acct">${option.label ?? option.insert}</span>
        </li>`,
    )}
  </ul>`;
}
