// The menu items about quotes: listing them, revoking one, and choosing who may quote.

import { html, useState } from "../vendor/preact-htm.js";
import { get, put } from "../api.js";
import { Quote } from "../components/embeds.js";
import { closeDialog, confirm, openAnswer, openDialog, useForm } from "../dialog.js";
import { t } from "../lib/i18n.js";
import { me } from "../me.js";
import { act } from "../outbox.js";
import { keepPost } from "../posts.js";

/**
 * @typedef {{ id: string, visibility: string, account: { id: string }, quotes_count: number, quote: { quoted_status: Status | null } | null,
 *   quote_approval: { automatic: string[], current_user: string } }} Status
 */

/** The most that the dialog lists. */
const QUOTES_MAX = 40;

/** The options of a `select` for a quote policy. */
export const policyOptions = () =>
  Object.entries({ public: t("Anyone"), followers: t("Followers only"), nobody: t("Only me") }).map(([value, text]) => html`<option value=${value}>${text}</option>`);

/** @param {{ status: Status }} props */
function Policy({ status }) {
  const [policy, setPolicy] = useState(status.quote_approval.automatic[0] ?? "nobody");
  const { onSubmit, isBusy, error } = useForm(async () => {
    keepPost(await put(`/api/v1/statuses/${status.id}/interaction_policy`, { quote_approval_policy: policy }));
    closeDialog();
  });
  return html`<form class="form" onSubmit=${onSubmit}>
    <label>${t("Who can quote this post")} <select value=${policy} onChange=${(/** @type {{ target: HTMLSelectElement }} */ { target }) => setPolicy(target.value)}>${policyOptions()}</select></label>
    <p class="hint">${t("Existing quotes stay. You can remove your post from each in its menu.")}</p>
    ${error && html`<p role="alert">${error}</p>`}
    <div class="choices"><button class="button" disabled=${isBusy}>${t("Save")}</button></div>
  </form>`;
}

/** @param {Status} status */
const showQuotes = ({ id }) =>
  openAnswer(
    t("Recent quotes"),
    get(`/api/v1/statuses/${id}/quotes?limit=${QUOTES_MAX}`),
    (/** @type {Status[]} */ quotes) => html`<div onClick=${closeDialog}>${quotes.map((one) => html`<${Quote} quote=${{ state: "accepted", quoted_status: one }} />`)}</div>`,
  );

/** @param {Status} status */
export function quoteItems(status) {
  const quoted = status.quote?.quoted_status;
  /** @param {Status} post */
  const isOwn = (post) => post.account.id === me.value?.id;
  const revoke = () => act(`/api/v1/statuses/${quoted?.id}/quotes/${status.id}/revoke`);
  return [
    status.quotes_count > 0 && ["search", t("View quotes ({count})", { count: status.quotes_count }), () => showQuotes(status)],
    isOwn(status) && ["public", "unlisted"].includes(status.visibility) && ["lock", t("Who can quote"), () => openDialog(t("Quote settings"), () => html`<${Policy} status=${status} />`)],
    quoted && isOwn(quoted) && !isOwn(status) && ["undo", t("Remove my post from this quote"), () => confirm(t("Remove your post from this quote?"), t("Remove"), revoke)],
  ].filter(Boolean);
}
