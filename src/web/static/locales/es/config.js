// Spanish messages of the cluster's settings. Translated by a language model, and not reviewed by a native speaker.

/** @type {import("../../lib/i18n.js").Catalogue} */
export default {
};
