// The search field of the sidebar and of the Search view.

import { html, useEffect, useRef } from "../vendor/preact-htm.js";
import { query } from "../api.js";
import { icon } from "../icons.js";
import { t } from "../lib/i18n.js";
import { go } from "../router.js";

const PAUSE = 200;

/**
 * Enter opens the results. A field that `isLive` updates them while the user types.
 * @param {{ text?: string, isLive?: boolean, onRepeat?: () => void, onEnter?: (text: string) => void }} props
 */
export function SearchField({ text = "", isLive = false, onRepeat, onEnter }) {
  const field = useRef();
  const timer = useRef();
  // The address may have changed, but never while somebody types.
  useEffect(() => {
    if (field.current !== document.activeElement) field.current.value = text;
  }, [text]);
  useEffect(() => () => clearTimeout(timer.current), []);
  const search = () => go(`/search?${query({ q: field.current.value.trim() })}`, { replace: isLive });
  /** @param {SubmitEvent} event */
  const submit = (event) => {
    event.preventDefault();
    clearTimeout(timer.current);
    onEnter?.(field.current.value.trim());
    if (onRepeat && field.current.value.trim() === text) onRepeat();
    else search();
  };
  const onInput = () => {
    if (!isLive) return;
    clearTimeout(timer.current);
    timer.current = setTimeout(search, PAUSE);
  };
  return html`<form class="search" role="search" onSubmit=${submit}>
    ${icon("search")}
    <input
      ref=${field}
      type="search"
      name="q"
      defaultValue=${text}
      placeholder=${t("Search")}
      aria-label=${t("Search people, hashtags and posts")}
      autocomplete="off"
      onInput=${onInput}
    />
  </form>`;
}
