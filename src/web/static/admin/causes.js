// Says in plain words why a delivery failed.

import { t } from "../lib/i18n.js";

/** @type {[RegExp, string][]} The first pattern that matches the server's error wins. */
const CAUSES = [
  [/responds with 40[13]/, t("The server does not accept this site. It may have blocked it.")],
  [/responds with 4(04|10)/, t("The server has no inbox at this address. It may have shut down.")],
  [/responds with 429/, t("The server asks this site to send less often.")],
  [/responds with 5/, t("The server has a problem of its own.")],
  [/responds with/, t("The server rejected the activity.")],
  [/is not a public address/, t("The domain leads to a private address, which this site does not contact.")],
  [/lookup address|no address/i, t("The domain name does not resolve. It may have expired.")],
  [/certificate/i, t("The server's TLS certificate is not valid.")],
  [/connection refused/i, t("The server refuses connections. It is probably down.")],
  [/respond in time|timed out|unreachable|no route/i, t("The server does not respond.")],
];

/** @type {(error: string) => string} */
export const causeOf = (error) => CAUSES.find(([pattern]) => pattern.test(error))?.[1] ?? t("The connection to the server failed.");
