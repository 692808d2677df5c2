// Asks before a message reaches somebody who is not part of its conversation.

import { html, useLayoutEffect, useRef } from "../vendor/preact-htm.js";
import { t } from "../lib/i18n.js";

/** @param {{ names: string[], onAdd: () => void, onOmit: () => void, onCancel: () => void }} props */
export default function Outsiders({ names, onAdd, onOmit, onCancel }) {
  const box = useRef();
  // No button has the focus, so a second Enter confirms nothing.
  useLayoutEffect(() => box.current.focus(), []);
  const values = { names: names.map((name) => `@${name}`).join(", ") };
  const question = t("Send this message to {names} too? That starts a separate conversation. Without the @, a name is only text.", values);
  /** @param {KeyboardEvent} event */
  const onKeyDown = (event) => {
    if (event.key !== "Escape") return;
    // Otherwise it also closes the dialog around the editor.
    event.preventDefault();
    onCancel();
  };
  return html`<div class="outsiders" role="alertdialog" aria-label=${question} tabindex="-1" ref=${box} onKeyDown=${onKeyDown}>
    <p>${question}</p>
    <div class="choices">
      <button type="button" class="quiet-button" data-action="keep-writing" onClick=${onCancel}>${t("Cancel")}</button>
      <button type="button" class="quiet-button" data-action="add-recipients" onClick=${onAdd}>${t("Add {names}", values)}</button>
      <button type="button" class="button" data-action="omit-recipients" onClick=${onOmit}>${t("Send without the @")}</button>
    </div>
  </div>`;
}
