// Who has liked or boosted a post.

import { html, useState } from "../vendor/preact-htm.js";
import { getPage } from "../api.js";
import { openAnswer } from "../dialog.js";
import { t } from "../lib/i18n.js";
import { People } from "../people.js";
import { notice } from "../posts.js";

/** @typedef {{ answer: unknown[], next?: string | null }} Page */

const PAGE = 40;

/** @param {{ first: Page, label: string }} props */
function Accounts({ first, label }) {
  const [{ answer, next }, setFound] = useState(first);
  /** @param {Page} page */
  const append = (page) => setFound({ ...page, answer: [...answer, ...page.answer] });
  const more = () => getPage(next).then(append, (error) => notice.set(error.message));
  return html`<${People} accounts=${answer} label=${label} />
    ${answer.length === 0 && !next && html`<p class="empty">${t("There is nobody to show.")}</p>`}
    ${next && html`<p class="empty"><button class="quiet-button" data-action="more" onClick=${more}>${t("Load more")}</button></p>`}`;
}

/**
 * The menu items that list who has boosted and liked a post, if anybody has.
 * @param {{ id: string, reblogs_count: number, favourites_count: number }} status
 */
export function reactionItems({ id, reblogs_count: boosts, favourites_count: likes }) {
  /** @type {(label: string, list: string) => () => void} */
  const show = (label, list) => () =>
    openAnswer(label, getPage(`/api/v1/statuses/${id}/${list}?limit=${PAGE}`), (/** @type {Page} */ first) => html`<${Accounts} first=${first} label=${label} />`);
  return [
    boosts > 0 && ["boost", t("{count} boost|{count} boosts", { count: boosts }), show(t("Boosted by"), "reblogged_by")],
    likes > 0 && ["like", t("{count} like|{count} likes", { count: likes }), show(t("Liked by"), "favourited_by")],
  ].filter(Boolean);
}
