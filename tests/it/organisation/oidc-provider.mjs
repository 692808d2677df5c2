// An OpenID Connect provider for the browser tests: `node oidc-provider.mjs PORT REDIRECT_URI...`.
// `.ci/run` installs oidc-provider, and names its module in `GAGGLE_OIDC_PROVIDER`.
//
// It prints one line when it is ready, and exits when standard input closes. Any login works with any password.
// `PUT /accounts/LOGIN` with `{"groups": [...]}` or `{"disabled": true}` changes an account.

import { generateKeyPairSync, randomUUID } from "node:crypto";
import { createServer } from "node:http";
import process from "node:process";
import { json } from "node:stream/consumers";
import { pathToFileURL } from "node:url";

const [port, ...redirectUris] = process.argv.slice(2);
const library = process.env.GAGGLE_OIDC_PROVIDER;
if (!library || !redirectUris.length) {
  console.error("usage: GAGGLE_OIDC_PROVIDER=.ci/node_modules/oidc-provider/lib/index.js node oidc-provider.mjs PORT REDIRECT_URI...");
  process.exit(2);
}

// The package prints its notices with this, and standard output is only for the line that the test waits for.
console.info = console.error;
const { Provider } = await import(pathToFileURL(library).href);

const issuer = `http://127.0.0.1:${port}`;
const HOUR = 3600;
/** What the control route has changed, by login. */
const changes = new Map();

function findAccount(_context, login) {
  const { groups = ["members"], disabled = false } = changes.get(login) ?? {};
  const claims = { sub: login, preferred_username: login, name: login, email: `${login}@example.test`, email_verified: true, groups };
  return disabled ? undefined : { accountId: login, claims: () => claims };
}

const provider = new Provider(issuer, {
  clients: [
    {
      client_id: "gaggle",
      client_secret: "provider-secret",
      redirect_uris: redirectUris,
      grant_types: ["authorization_code", "refresh_token"],
    },
  ],
  responseTypes: ["code"],
  pkce: { required: () => true },
  rotateRefreshToken: true,
  scopes: ["openid", "offline_access"],
  // Each key is a scope too.
  claims: { openid: ["sub"], profile: ["name", "preferred_username"], email: ["email", "email_verified"], groups: ["groups"] },
  findAccount,
  cookies: { keys: [randomUUID()] },
  jwks: { keys: [generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" })] },
  ttl: { AccessToken: HOUR, IdToken: HOUR, Interaction: HOUR, Grant: 24 * HOUR, RefreshToken: 24 * HOUR, Session: 24 * HOUR },
});
provider.on("server_error", (_context, error) => console.error(error));

// The control route. A field that the request leaves out keeps its value.
provider.use(async (context, next) => {
  const path = /^\/accounts\/([^/]+)$/.exec(context.path);
  if (!path || context.method !== "PUT") return next();
  const change = await json(context.req).catch(() => null);
  const fields = Object.entries(change ?? {});
  const valid = ([key, value]) => (key === "groups" ? Array.isArray(value) : key === "disabled" && typeof value === "boolean");
  context.assert(fields.length && fields.every(valid), 400, 'expected {"groups": [...]} or {"disabled": BOOLEAN}');
  const login = decodeURIComponent(path[1]);
  changes.set(login, { ...changes.get(login), ...change });
  context.status = 204;
});

// The package's pages import a font from Google, and a test must reach no other host.
provider.use(async (context, next) => {
  await next();
  if (context.response.is("html") && typeof context.body === "string") {
    context.body = context.body.replaceAll(/@import url\([^)]*\);/g, "");
  }
});

process.stdin.on("end", () => process.exit()).resume();
createServer(provider.callback()).listen(Number(port), "127.0.0.1", () => console.log(`listening on ${issuer}`));
