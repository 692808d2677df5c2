// Keeps the posts on the screen current. No stream reports others' likes, boosts and votes, or edits outside one's timelines.

import { get } from "../api.js";
import { forgetPost, keepPost, originalOf, readPosts, signalOf } from "../posts.js";

const REFRESH_EVERY = 4_000;

/**
 * Repeats a task while the tab is visible, one run at a time, and at once when the tab becomes visible.
 * @param {number} interval In milliseconds.
 * @param {() => Promise<unknown>} task
 * @returns {() => void} Stops it.
 */
export function repeatWhileVisible(interval, task) {
  let isBusy = false;
  const run = async () => {
    if (isBusy || document.hidden) return;
    isBusy = true;
    await task().catch(() => {});
    isBusy = false;
  };
  const timer = setInterval(run, interval);
  document.addEventListener("visibilitychange", run);
  return () => {
    clearInterval(timer);
    document.removeEventListener("visibilitychange", run);
  };
}

/** @param {Element} element */
function isNearScreen(element) {
  const { top, bottom } = element.getBoundingClientRect();
  return bottom > 0 && top < 1.5 * innerHeight;
}

async function refreshShown() {
  const elements = [...document.querySelectorAll("main [data-post]")].filter(isNearScreen);
  const ids = [...new Set(elements.map((element) => element.getAttribute("data-post")))];
  const before = new Map(ids.map((id) => [id, signalOf(originalOf(id)).value]));
  for (const status of await readPosts(ids)) {
    const known = signalOf(originalOf(status.id)).value;
    // A change that arrived meanwhile, such as the user's own like, may be newer than this response.
    if (known && known === before.get(status.id) && JSON.stringify(known) !== JSON.stringify(status.reblog ?? status)) keepPost(status);
    before.delete(status.id);
  }
  // A post that is missing from the response may only have another id since a merge.
  for (const id of before.keys()) await get(`/api/v1/statuses/${id}`).catch((error) => error.status === 404 && forgetPost(id));
}

export const keepPostsCurrent = () => repeatWhileVisible(REFRESH_EVERY, refreshShown);
