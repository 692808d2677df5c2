// The queue of appeals.

import { html, useState } from "../vendor/preact-htm.js";
import { post } from "../api.js";
import { t } from "../lib/i18n.js";
import { StrikeSummary } from "../standing/strike.js";
import { Choice } from "../top.js";
import { Action, Handle, Listing } from "./parts.js";

const PATH = "/api/gaggle/admin/appeals";

/** @type {(strike: import("../standing/strike.js").Strike, reload: () => unknown) => unknown} */
function render(strike, reload) {
  /** @type {(name: string, label: string, done: string) => unknown} */
  const action = (name, label, done) => html`<${Action} name=${name} send=${() => post(`${PATH}/${strike.id}/${name}`)} done=${done} onDone=${reload}>${label}<//>`;
  return html`<${StrikeSummary} of=${strike}><${Handle} name=${strike.acct} />${" · "}<//>
    ${
      strike.in_force &&
      html`<div class="admin-actions">
        ${action("approve", t("Approve and lift"), t("Appeal approved"))}${strike.appeal?.state === "pending" && action("reject", t("Reject"), t("Appeal rejected"))}
      </div>`
    }`;
}

export default function Appeals() {
  const [isResolved, setResolved] = useState(false);
  return html`<${Choice} options=${{ [t("Open")]: false, [t("Resolved")]: true }} chosen=${isResolved} onChoose=${setResolved} />
    <${Listing} path="${PATH}?limit=20&resolved=${isResolved}" empty=${t("There are no appeals here.")} render=${render} />`;
}
