// The card of an account, beside a link to its profile.

import { html, useEffect, useLayoutEffect, useRef, useState } from "../vendor/preact-htm.js";
import { get, query } from "../api.js";
import { locale, rich } from "../lib/i18n.js";
import { People, bothNamesOf, changed } from "../people.js";
import { useSignal } from "../signal.js";

const MARGIN = 8;

/** @param {{ link: HTMLAnchorElement }} props */
export default function HoverCard({ link }) {
  const [account, setAccount] = useState(null);
  const card = useRef();
  useEffect(() => void get(`/api/v1/accounts/lookup?${query({ acct: decodeURIComponent(link.pathname.slice(2)) })}`).then(setAccount, () => {}), [useSignal(changed)]);
  useLayoutEffect(() => {
    if (!card.current) return;
    const [{ left, top, bottom }, { width, height }] = [link, card.current].map((one) => one.getBoundingClientRect());
    const x = Math.max(MARGIN, Math.min(left, document.documentElement.clientWidth - width - MARGIN));
    const y = bottom + height + 2 * MARGIN > innerHeight ? Math.max(0, top - height - MARGIN) : bottom + MARGIN;
    Object.assign(card.current.style, { left: `${x}px`, top: `${y}px` });
  });
  if (!account || !link.isConnected) return null;
  /** @param {number} count */
  const values = (count) => ({ count, number: html`<b>${count.toLocaleString(locale)}</b>` });
  return html`<div class="hover-card" role="dialog" aria-label=${bothNamesOf(account)} ref=${card}>
    <${People} accounts=${[account]} />
    <p class="acct">${rich("{number} following", values(account.following_count))} · ${rich("{number} follower|{number} followers", values(account.followers_count))}</p>
  </div>`;
}
