// The follows that a suspension would cut, shown before staff decide.

import { html, useRef } from "../vendor/preact-htm.js";
import { t } from "../lib/i18n.js";
import { useLoaded } from "./parts.js";

/** @param {{ path: string }} props A resource that has `follows`. */
export function FollowCounts({ path }) {
  // The line keeps its place while it loads, so that no button moves under the pointer.
  const last = useRef({ following: "…", followers: "…" });
  const follows = (last.current = useLoaded(path)[0]?.follows ?? last.current);
  const count = follows.remote_following;
  return html`<p class="hint" data-follows>
    ${t("Follows by these accounts: {following}. Follows of them: {followers}.", follows)}${" "}
    ${count > 0 && t("Follows from other servers ({count}) end for good a day after a suspension, or with the next followers-only post to that server.", { count })}
  </p>`;
}
