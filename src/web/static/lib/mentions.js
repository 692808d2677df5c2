// Finds mentions of accounts that do not exist. The API accepts them as plain text, so a message to a misspelt name reaches nobody.

import { useEffect, useState } from "../vendor/preact-htm.js";
import { get, query } from "../api.js";
import { serverIn } from "./federation.js";
import { t } from "./i18n.js";

const MENTION = /(?:^|[^\w/=@])@((?![\w.-]+[\p{sc=Han}\p{sc=Hira}\p{sc=Kana}\p{sc=Hang}\p{sc=Thai}])[\p{Alpha}\p{N}_][\p{Alpha}\p{M}\p{N}_.~-]*@[\w-]+(?:\.[\w-]*\w|:\d+)+|\w+(?:[-.~@]\w+)*(?:-(?=\s|$))?)/gu;
/** The most names of one text that are looked up. */
const NAMES_MAX = 20;
const PAUSE = 400;

/** @type {(text: string) => string[]} In lowercase, without the `@`. */
export const mentionsIn = (text) => [...new Set([...text.replace(/https?:\/\/\S+/gi, " ").matchAll(MENTION)].map((found) => found[1].toLowerCase()))];

/** @type {(text: string, names: string[]) => string} Removes the `@` before these names, which makes them plain words. */
export const withoutMentions = (text, names) =>
  text.replace(new RegExp(`https?://\\S+|${MENTION.source}`, "giu"), (all, name) => (names.includes(name?.toLowerCase()) ? all.replace("@", "") : all));

/** @type {(name: string) => Promise<boolean>} A final hyphen may be punctuation. The server checks a remote account when the post is sent. */
const exists = async (name) =>
  serverIn(name) !== "" ||
  get(`/api/v1/accounts/lookup?${query({ acct: name })}`).then(
    () => true,
    (error) => error.status !== 404 || (name.endsWith("-") && exists(name.slice(0, -1))),
  );

/** @type {(names: string[]) => Promise<string[]>} */
export async function unknownAmong(names) {
  const found = await Promise.all(names.slice(0, NAMES_MAX).map(exists));
  return names.filter((_, index) => found[index] === false);
}

/**
 * The unknown name to which a direct message is addressed, if any. Further into a message that has a recipient, `@noon` is just text.
 * @param {string} text
 * @param {string[]} unknown
 * @returns {string | undefined}
 */
export function unknownRecipient(text, unknown) {
  const all = mentionsIn(text);
  const addressed = all.every((name) => unknown.includes(name)) ? all : mentionsIn(/^(\s*@\S+)*/.exec(text)?.[0] ?? "");
  return addressed.find((name) => unknown.includes(name));
}

/** @type {(text: string, limit: number) => Promise<any[]>} The known accounts that match the start of a name or a handle. */
export const completeName = (text, limit) => get(`/api/v1/accounts/search?${query({ q: text, limit })}`);

/** @type {(name: string) => string} */
export const noSuchAccount = (name) => t("There is no account @{name} on this site.", { name });

/** @type {(text: string) => string[]} The unknown names in a draft, except one at its end, which may be unfinished. */
export function useUnknownNames(text) {
  const names = mentionsIn(text.replace(/@\S*$/, ""));
  const [unknown, setUnknown] = useState([]);
  useEffect(() => {
    if (names.length === 0) return;
    let isLate = false;
    const timer = setTimeout(() => unknownAmong(names).then((found) => isLate || setUnknown(found)), PAUSE);
    return () => {
      isLate = true;
      clearTimeout(timer);
    };
  }, [names.join()]);
  return names.filter((name) => unknown.includes(name));
}
