// The Privacy section of Settings: the defaults for posts, what visitors see, the lock, search and follower lists.

import { html, useState } from "../vendor/preact-htm.js";
import { get, patch } from "../api.js";
import { defaultVisibility, visibilityOptions } from "../components/visibility.js";
import { MARKDOWN, PLAIN, defaultFormat } from "../composer/format.js";
import { confirm, useForm } from "../dialog.js";
import { hasNarrowAudiences } from "../lib/audiences.js";
import { rich, t } from "../lib/i18n.js";
import { useAnswer } from "../lists.js";
import { me, setMe } from "../me.js";
import { keepPerson, notice } from "../posts.js";
import { policyOptions } from "../quotes/quotes.js";
import { ReplySelect, saveDefaults, useDefaults } from "../replies/fields.js";
import { groupsOf } from "../replies/policy.js";
import { useSignal } from "../signal.js";

/** @type {Record<string, { label: string, hint: string }>} */
const FOR_VISITORS = {
  unlisted: { label: t("Public and unlisted posts"), hint: t("People who are not logged in can read your public and unlisted posts.") },
  public: { label: t("Only public posts"), hint: t("People who are not logged in here cannot read your unlisted posts. Other servers still get them, and may show them to anyone.") },
  none: { label: t("No posts"), hint: t("People who are not logged in here see your profile, but none of your posts. Other servers still get them, and may show them to anyone.") },
};

export function PrivacySettings() {
  const account = useSignal(me);
  const canHide = useSignal(hasNarrowAudiences);
  // Only what the user has changed is sent, so a stale tab cannot undo a setting made on another device.
  const [changes, setChanges] = useAnswer("privacy", {});
  const defaults = useDefaults();
  const [savedReplies, setSavedReplies] = useState(null);
  const save = async () => {
    const { replies, ...others } = changes;
    if (replies) await saveDefaults(replies).then(() => setSavedReplies(replies));
    const saved = await patch("/api/v1/accounts/update_credentials", others, undefined);
    setMe(saved);
    keepPerson(saved);
    setChanges({});
    notice.set(t("Privacy settings saved."));
  };
  const { onSubmit, isBusy, error } = useForm(async () => {
    const count = changes.locked === false ? (await get("/api/v1/accounts/verify_credentials")).source.follow_requests_count : 0;
    if (!count) return save();
    const question = t("Unlocking accepts {count} pending request. That account can then read your followers-only posts.|Unlocking accepts {count} pending requests. Those accounts can then read your followers-only posts.", { count });
    return confirm(question, t("Unlock and accept"), () => save().catch(({ message }) => notice.set(message)));
  });
  if (!account) return null;
  /** @param {{ target: HTMLSelectElement }} event */
  const onVisibility = ({ target }) => setChanges({ ...changes, source: { ...changes.source, privacy: target.value } });
  /** @param {{ target: HTMLSelectElement }} event */
  const onPolicy = ({ target }) => setChanges({ ...changes, source: { ...changes.source, quote_policy: target.value } });
  /** @param {{ target: HTMLSelectElement }} event */
  const onFormat = ({ target }) => setChanges({ ...changes, source: { ...changes.source, status_content_type: target.value } });
  /** @param {{ target: HTMLSelectElement }} event */
  const onVisitors = ({ target }) => setChanges({ ...changes, web_visibility: target.value });
  /** @param {{ target: HTMLInputElement }} event */
  const onMembers = ({ target }) => setChanges({ ...changes, source: { ...changes.source, members_only: target.checked } });
  const forVisitors = changes.web_visibility ?? account.source?.web_visibility ?? "unlisted";
  /** @param {{ target: HTMLInputElement }} event */
  const onToggle = ({ target }) => setChanges({ ...changes, [target.name]: target.checked });
  return html`<section class="settings" data-about="privacy">
    <h2>${t("Privacy")}</h2>
    <form class="form" onSubmit=${onSubmit}>
      <label>
        ${t("Default post visibility")}
        <select name="privacy" value=${changes.source?.privacy ?? defaultVisibility()} onChange=${onVisibility}>
          ${visibilityOptions(["public", "unlisted", "private"])}
        </select>
      </label>
      <label class="check">
        <input type="checkbox" name="members_only" checked=${changes.source?.members_only ?? account.source?.members_only} onChange=${onMembers} />
        ${t("Start new posts as members only")}
      </label>
      <${ReplySelect}
        label=${t("Who can reply to your new posts")}
        value=${changes.replies ?? savedReplies ?? groupsOf(defaults?.public, "public")}
        onChange=${(/** @type {string} */ replies) => setChanges({ ...changes, replies })}
      />
      <label>
        ${t("Who can quote your posts")}
        <select name="quote_policy" value=${changes.source?.quote_policy ?? account.source?.quote_policy} onChange=${onPolicy}>
          ${policyOptions()}
        </select>
      </label>
      <label>
        ${t("Default post format")}
        <select name="status_content_type" value=${changes.source?.status_content_type ?? defaultFormat()} onChange=${onFormat}>
          <option value=${PLAIN}>${t("Plain text")}</option>
          <option value=${MARKDOWN}>${t("Format with Markdown")}</option>
        </select>
      </label>
      <div hidden=${!canHide}>
        <label>
          ${t("What visitors see")}
          <select name="web_visibility" aria-describedby="visitors-hint" value=${forVisitors} onChange=${onVisitors}>
            ${Object.entries(FOR_VISITORS).map(([value, { label }]) => html`<option key=${value} value=${value}>${label}</option>`)}
          </select>
        </label>
        <p class="hint" id="visitors-hint" aria-live="polite">${FOR_VISITORS[forVisitors].hint}</p>
      </div>
      <div hidden=${!canHide}>
        <label class="check">
          <input type="checkbox" name="noindex" aria-describedby="noindex-hint" checked=${changes.noindex ?? account.source?.noindex} onChange=${onToggle} />
          ${t("Keep search engines out")}
        </label>
        <p class="hint" id="noindex-hint">${t("Search engines are asked to leave out your profile and posts. People can still open them.")}</p>
      </div>
      <div>
        <label class="check">
          <input type="checkbox" name="locked" aria-describedby="locked-hint" checked=${changes.locked ?? account.locked} onChange=${onToggle} />
          ${t("Lock account")}
        </label>
        <p class="hint" id="locked-hint">
          ${rich("New followers need your approval in {link}. Your public posts stay public.", { link: html`<a href="/follow_requests">${t("Follow requests")}</a>` })}
        </p>
      </div>
      <label class="check">
        <input type="checkbox" name="indexable" checked=${changes.indexable ?? account.indexable} onChange=${onToggle} />
        ${t("Include public posts in search results")}
      </label>
      <label class="check">
        <input type="checkbox" name="enable_rss" checked=${changes.enable_rss ?? account.source?.enable_rss ?? true} onChange=${onToggle} />
        ${t("Offer public posts as an RSS feed")}
      </label>
      <label class="check">
        <input type="checkbox" name="hide_collections" checked=${changes.hide_collections ?? account.hide_collections} onChange=${onToggle} />
        ${t("Hide follows and followers")}
      </label>
      ${error && html`<p role="alert">${error}</p>`}
      <div class="choices"><button class="button" data-action="save-privacy" disabled=${isBusy}>${t("Save")}</button></div>
    </form>
  </section>`;
}
