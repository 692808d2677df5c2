// What a reader has opened in the posts of each place of the history, so that it is still open after Back or a reload.

import { useState } from "../vendor/preact-htm.js";
import { place } from "../router.js";

const STORED = "opened";
const CHOICES_MAX = 500;

/** @type {Map<string, boolean>} The newest choice comes last. */
const choices = new Map(JSON.parse(sessionStorage.getItem(STORED) ?? "[]"));

/**
 * Whether a part of a post is open. It is undefined until the reader chooses.
 * @param {string} part
 * @param {string | undefined} id Without it, the choice ends with the component.
 * @returns {[boolean | undefined, (isOpen: boolean) => void]}
 */
export function useOpened(part, id) {
  const key = () => `${place.value.key} ${id} ${part}`;
  const [isOpen, setOpen] = useState(() => choices.get(key()));
  /** @param {boolean} chosen */
  const choose = (chosen) => {
    setOpen(chosen);
    if (!id) return;
    choices.delete(key());
    choices.set(key(), chosen);
    if (choices.size > CHOICES_MAX) choices.delete(choices.keys().next().value ?? "");
    sessionStorage.setItem(STORED, JSON.stringify([...choices]));
  };
  return [isOpen, choose];
}
