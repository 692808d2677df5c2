// The Privacy section of Settings: the default post visibility, the lock, search and follower lists.

import { html, useState } from "../vendor/preact-htm.js";
import { patch } from "../api.js";
import { defaultVisibility, visibilityOptions } from "../components/visibility.js";
import { useForm } from "../dialog.js";
import { rich, t } from "../lib/i18n.js";
import { me, setMe } from "../me.js";
import { keepPerson, notice } from "../posts.js";
import { policyOptions } from "../quotes/quotes.js";
import { useSignal } from "../signal.js";

export function PrivacySettings() {
  const account = useSignal(me);
  // Only what the user has changed is sent, so a stale tab cannot undo a setting made on another device.
  const [changes, setChanges] = useState({});
  const { onSubmit, isBusy, error } = useForm(async () => {
    const saved = await patch("/api/v1/accounts/update_credentials", changes, undefined);
    setMe(saved);
    keepPerson(saved);
    setChanges({});
    notice.set(t("Privacy settings saved."));
  });
  if (!account) return null;
  /** @param {{ target: HTMLSelectElement }} event */
  const onVisibility = ({ target }) => setChanges({ ...changes, source: { ...changes.source, privacy: target.value } });
  /** @param {{ target: HTMLSelectElement }} event */
  const onPolicy = ({ target }) => setChanges({ ...changes, source: { ...changes.source, quote_policy: target.value } });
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
      <label>
        ${t("Who can quote your posts")}
        <select name="quote_policy" value=${changes.source?.quote_policy ?? account.source?.quote_policy} onChange=${onPolicy}>
          ${policyOptions()}
        </select>
      </label>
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
        <input type="checkbox" name="hide_collections" checked=${changes.hide_collections ?? account.hide_collections} onChange=${onToggle} />
        ${t("Hide follows and followers")}
      </label>
      ${error && html`<p role="alert">${error}</p>`}
      <div class="choices"><button class="button" data-action="save-privacy" disabled=${isBusy}>${t("Save")}</button></div>
    </form>
  </section>`;
}
