// The password field.

import { html, useState } from "../vendor/preact-htm.js";
import { t } from "../lib/i18n.js";

const PASSWORD_CHARS_MIN = 8;

/**
 * A new password can be shown, because a typo in it would lock its owner out.
 * @param {{ label: string, isNew?: boolean, [attribute: string]: unknown }} props
 */
export function PasswordField({ label, isNew, ...rest }) {
  const [isShown, setShown] = useState(false);
  return html`<div class="password">
    <label>
      ${label}
      <input
        name="password"
        type=${isShown ? "text" : "password"}
        autocapitalize="none"
        autocorrect=${false}
        spellcheck=${false}
        minlength=${isNew ? PASSWORD_CHARS_MIN : undefined}
        autocomplete=${isNew ? "new-password" : "current-password"}
        ...${rest}
      />
    </label>
    ${
      isNew &&
      html`<button type="button" class="link" onClick=${() => setShown(!isShown)}>${isShown ? t("Hide password") : t("Show password")}</button>`
    }
  </div>`;
}
