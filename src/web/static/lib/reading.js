// The account's preferences for content warnings and media. The browser keeps a copy, so that nothing shows before they have loaded.

import { get, patch } from "../api.js";
import { language } from "./i18n.js";
import { preference } from "./preferences.js";

export const LANGUAGES_PATH = "/api/gaggle/languages";

/** `default`, `show_all` or `hide_all`. */
export const mediaDisplay = preference("reading-media", "default");
/** Not empty if posts with a content warning start open. */
export const expandsWarnings = preference("reading-warnings");

/** @param {Record<string, unknown>} preferences */
function adopt(preferences) {
  mediaDisplay.set(preferences["reading:expand:media"] ?? "default");
  expandsWarnings.set(preferences["reading:expand:spoilers"] ? "yes" : "");
}

/** @param {unknown} account A visitor has the defaults. */
export function loadReading(account) {
  if (!account) return adopt({});
  get("/api/v1/preferences").then(adopt, () => {});
  // E-mails are in the language in which the account was last used.
  get(LANGUAGES_PATH)
    .then(({ locale }) => locale !== language && patch(LANGUAGES_PATH, { locale: language }))
    .catch(() => {});
}

/** @type {(media: unknown, expands: boolean) => Promise<void>} */
export const saveReading = (media, expands) => patch("/api/gaggle/preferences", { "reading:expand:media": media, "reading:expand:spoilers": expands }).then(adopt);
