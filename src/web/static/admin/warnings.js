// An account's warnings, which staff can withdraw.

import { html } from "../vendor/preact-htm.js";
import { remove } from "../api.js";
import { openDialog } from "../dialog.js";
import { t } from "../lib/i18n.js";
import { StrikeSummary } from "../standing/strike.js";
import { Action, Listing } from "./parts.js";

/** @type {(id: string, name: string) => void} */
export function showWarnings(id, name) {
  const path = `/api/gaggle/admin/accounts/${id}/warnings`;
  /** @type {(warning: import("../standing/strike.js").Strike, reload: () => unknown) => unknown} */
  const render = (warning, reload) =>
    html`<${StrikeSummary} of=${warning} />
      ${
        warning.in_force &&
        html`<div class="admin-actions"><${Action} name="withdraw" send=${() => remove(`${path}/${warning.id}`)} done=${t("Warning withdrawn.")} onDone=${reload}>${t("Withdraw")}<//></div>`
      }`;
  openDialog(t("Warnings of @{name}", { name }), () => html`<${Listing} path=${path} empty=${t("This account has no warnings.")} render=${render} />`);
}
