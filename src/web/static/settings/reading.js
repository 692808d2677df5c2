// The settings for content warnings, sensitive media and the languages of the public timelines.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { get, patch } from "../api.js";
import { languagesWith } from "../composer/language.js";
import { t } from "../lib/i18n.js";
import { LANGUAGES_PATH, expandsWarnings, mediaDisplay, saveReading } from "../lib/reading.js";
import { Check, Form, Select } from "../personal/forms.js";
import { notice } from "../posts.js";
import { useSignal } from "../signal.js";

const DISPLAYS = [
  ["default", t("Hide sensitive media")],
  ["show_all", t("Show all media")],
  ["hide_all", t("Hide all media")],
];

function Languages() {
  const [chosen, setChosen] = useState(null);
  useEffect(() => void get(LANGUAGES_PATH).then((found) => setChosen(found.chosen_languages), () => {}), []);
  /** @param {FormData} data */
  const save = (data) => patch(LANGUAGES_PATH, { chosen_languages: ["", ...data.getAll("chosen")] }).then(() => notice.set(t("Preferences saved.")));
  return html`<section class="settings" data-section="languages">
    <h2>${t("Languages of the public timelines")}</h2>
    <details>
      <summary>${t("Only posts in these languages")}</summary>
      <p class="hint">${t("If you choose none, all are shown. Posts without a language are always shown.")}</p>
      ${
        chosen &&
        html`<${Form} save=${save}>
          <div class="languages">${languagesWith(chosen).map(([code, name]) => html`<${Check} name="chosen" value=${code} label=${name} checked=${chosen.includes(code)} />`)}</div>
        <//>`
      }
    </details>
  </section>`;
}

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
  </section>
  <${Languages} />`;
}
