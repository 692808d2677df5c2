// The settings for content warnings and sensitive media.

import { html } from "../vendor/preact-htm.js";
import { t } from "../lib/i18n.js";
import { expandsWarnings, mediaDisplay, saveReading } from "../lib/reading.js";
import { Check, Form, Select } from "../personal/forms.js";
import { notice } from "../posts.js";
import { useSignal } from "../signal.js";

const DISPLAYS = [
  ["default", t("Hide sensitive media")],
  ["show_all", t("Show all media")],
  ["hide_all", t("Hide all media")],
];

export function ReadingSettings() {
  const [media, expands] = [useSignal(mediaDisplay), useSignal(expandsWarnings)];
  /** @param {FormData} data */
  const save = (data) => saveReading(data.get("media-display"), data.has("expand-warnings")).then(() => notice.set(t("Preferences saved.")));
  return html`<section class="settings" data-section="reading">
    <h2>${t("Content warnings and media")}</h2>
    <${Form} save=${save}>
      <${Select} key=${media} name="media-display" label=${t("Pictures and videos")} options=${DISPLAYS} value=${media} />
      <${Check} key=${expands} name="expand-warnings" label=${t("Always open posts with a content warning")} checked=${Boolean(expands)} />
    <//>
  </section>`;
}
