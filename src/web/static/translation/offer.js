// Offers to translate a post, on a site that has a translation server.

import { html } from "../vendor/preact-htm.js";
import { isWider } from "../components/visibility.js";
import { languageOf, locale, t } from "../lib/i18n.js";
import { onDemand } from "../lib/on-demand.js";
import { me } from "../me.js";
import { Signal, useSignal } from "../signal.js";
import { site } from "../site/site.js";

/** @typedef {import("../lib/entities.js").Status} Status */

const Translation = onDemand(() => import("./view.js"));

/** The ids of the posts whose translation is shown. */
const shown = new Signal([]);

/** @type {(status: Status) => boolean} */
const canTranslate = ({ visibility, members_only: isForMembers }) =>
  Boolean(me.value && site.value.translation && isWider(visibility, "private") && (!isForMembers || site.value.translation.members_only));

/** @type {(status: Status) => unknown[]} A post may state the wrong language, so its menu always has the item. */
export const translateItems = (status) => (canTranslate(status) ? [["note", t("Translate"), () => shown.set([...shown.value, status.id])]] : []);

/** @param {{ status: Status, Text: Function }} props `Text` draws the text of a post. */
export function TranslationOffer({ status, Text }) {
  /** @type {string[]} */
  const ids = useSignal(shown);
  const isShown = ids.includes(status.id);
  const isForeign = Boolean(status.language) && languageOf(status.language ?? "") !== languageOf(locale);
  const toggle = () => shown.set(isShown ? ids.filter((id) => id !== status.id) : [...ids, status.id]);
  return (
    canTranslate(status) &&
    (isForeign || isShown) &&
    html`<button class="link" data-action="translate" aria-expanded=${String(isShown)} onClick=${toggle}>${isShown ? t("Show less") : t("Translate")}</button>
      ${isShown && html`<${Translation} key=${status.edited_at} status=${status} isForeign=${isForeign} Text=${Text} />`}`
  );
}
