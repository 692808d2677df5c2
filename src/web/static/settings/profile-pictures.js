// Changing the avatar and the header. Each change is saved at once.

import { html, useState } from "../vendor/preact-htm.js";
import { remove } from "../api.js";
import { FileButton, PICTURE_TYPES } from "../composer/attach.js";
import { t } from "../lib/i18n.js";
import { sendFile } from "../lib/uploads.js";
import { me, setMe } from "../me.js";
import { keepPerson } from "../posts.js";
import { useSignal } from "../signal.js";
import { Crop, cropped, decode } from "./crop.js";

/** @typedef {import("../lib/entities.js").Account} Account */

/** @type {(url: string) => boolean} Whether a picture is the user's own, and not the generated one. */
export const isUploaded = (url) => /\/(remote-)?media\//.test(url);

/** @type {(name: string, file: Blob) => Promise<Account>} */
const sendPicture = (name, file) => sendFile("PATCH", "/api/v1/accounts/update_credentials", [name, file]);

/** @param {HTMLFormElement} form Saves the avatar that is still in the form's cropper, if there is one. */
export async function saveCropped(form) {
  const canvas = form.querySelector("canvas");
  if (canvas) await sendPicture("avatar", await cropped(canvas));
}

/** @param {{ name: "avatar" | "header", onChange?: (account: Account) => void }} props */
function Choice({ name, onChange }) {
  const url = useSignal(me)?.[name] ?? "";
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState("");
  const [picked, setPicked] = useState(null);
  /** @type {(request: Promise<Account>) => Promise<void>} */
  const save = async (request) => {
    setBusy(true);
    setError("");
    try {
      const account = await request;
      setMe(account);
      keepPerson(account);
      onChange?.(account);
    } catch (refusal) {
      setError(/** @type {Error} */ (refusal).message);
    }
    setBusy(false);
  };
  /** @param {Blob} file */
  const upload = (file) => {
    setPicked(null);
    save(sendPicture(name, file));
  };
  /** @param {File[]} files */
  const choose = async ([file]) => {
    const picture = name === "avatar" && (await decode(file));
    if (picture) setPicked(picture);
    else upload(file);
  };
  return html`<div class="picture-choice" data-picture=${name}>
    <img class=${name} src=${url} alt="" />
    <${FileButton} class="quiet-button" accept=${PICTURE_TYPES} disabled=${isBusy} onFiles=${choose}>
      ${isBusy && html`<span class="busy" aria-hidden="true"></span>`} ${name === "avatar" ? t("Change avatar") : t("Change header")}
    <//>
    ${
      isUploaded(url) &&
      html`<button type="button" class="link" aria-label=${name === "avatar" ? t("Remove avatar") : t("Remove header")} disabled=${isBusy} onClick=${() => save(remove(`/api/v1/profile/${name}`))}>
        ${t("Remove")}
      </button>`
    }
    ${picked && html`<${Crop} picture=${picked} onDone=${upload} onCancel=${() => setPicked(null)} />`}
    ${error && html`<p role="alert">${error}</p>`}
  </div>`;
}

/** @param {{ onChange?: (account: Account) => void }} props */
export const ProfilePictures = ({ onChange }) =>
  html`<${Choice} name="avatar" onChange=${onChange} /><${Choice} name="header" onChange=${onChange} />`;
