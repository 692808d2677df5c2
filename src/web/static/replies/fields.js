// The controls that choose who may reply: to a draft, to a post, and to new posts by default.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { get, patch, put } from "../api.js";
import { closeDialog, useForm } from "../dialog.js";
import { t } from "../lib/i18n.js";
import { keepPost } from "../posts.js";
import { groupsOf, policyFor } from "./policy.js";

/** @typedef {import("./policy.js").Policy} Policy */

const DEFAULTS = "/api/v1/interaction_policies/defaults";

/** @type {Record<string, string>} */
const GROUPS = {
  public: t("Anyone"),
  followers: t("Your followers"),
  following: t("People you follow"),
  "followers following": t("Your followers and people you follow"),
  mentioned: t("Only people you mention"),
};

const HINT = t("People you mention can always reply. Other servers may still show replies that this site rejects.");

/** @returns {Record<string, Policy> | null} The account's default for each visibility, once it is read. */
export function useDefaults() {
  const [defaults, setDefaults] = useState(null);
  useEffect(() => void get(DEFAULTS).then(setDefaults, () => {}), []);
  return defaults;
}

/** @type {(groups: string) => Promise<unknown>} Sets the default of all visibilities. */
export function saveDefaults(groups) {
  const policy = policyFor(groups);
  return patch(DEFAULTS, { public: policy, unlisted: policy, private: policy }, undefined);
}

/** @param {{ label: string, value?: string, onChange: (groups: string) => void }} props It is disabled until its value is known. */
export const ReplySelect = ({ label, value, onChange }) =>
  html`<label>
      ${label}
      <select name="replies" value=${value} disabled=${!value} onChange=${(/** @type {{ target: HTMLSelectElement }} */ { target }) => onChange(target.value)}>
        ${Object.entries(GROUPS).map(([groups, text]) => html`<option key=${groups} value=${groups}>${text}</option>`)}
      </select>
    </label>
    ${value && value !== "public" && html`<p class="hint">${HINT}</p>`}`;

/** @param {{ value?: string, visibility: string, onChange: (groups: string) => void }} props The editor's field. */
export function DraftReplies({ value, visibility, onChange }) {
  const usual = groupsOf(useDefaults()?.[visibility], visibility);
  return html`<div class="form reply-choice"><${ReplySelect} label=${t("Who can reply")} value=${value ?? usual} onChange=${onChange} /></div>`;
}

/** @param {{ status: { id: string, visibility: string, interaction_policy?: Policy } }} props */
export function ReplyForm({ status }) {
  const [groups, setGroups] = useState(groupsOf(status.interaction_policy, status.visibility) ?? "public");
  const { onSubmit, isBusy, error } = useForm(async () => {
    keepPost(await put(`/api/v1/statuses/${status.id}/interaction_policy`, { interaction_policy: policyFor(groups) }, undefined));
    closeDialog();
  });
  return html`<form class="form" onSubmit=${onSubmit}>
    <${ReplySelect} label=${t("Who can reply")} value=${groups} onChange=${setGroups} />
    <p class="hint">${t("Existing replies stay.")}</p>
    ${error && html`<p role="alert">${error}</p>`}
    <div class="choices"><button class="button" data-action="confirm" disabled=${isBusy}>${t("Save")}</button></div>
  </form>`;
}
