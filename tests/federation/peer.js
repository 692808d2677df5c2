// A small ActivityPub server that can sign requests in several ways, including wrong ones.

import { createHash, generateKeyPairSync, randomUUID, sign } from "node:crypto";
import { once } from "node:events";
import { createServer, request } from "node:http";
import { json } from "node:stream/consumers";

export const PUBLIC = "https://www.w3.org/ns/activitystreams#Public";
const MEDIA_TYPE = "application/activity+json";

export const newKeys = () => generateKeyPairSync("rsa", { modulusLength: 2048 });
const sha256 = (body) => createHash("sha256").update(body).digest("base64");
const rsa = (text, keys) => sign("sha256", Buffer.from(text), keys.privateKey).toString("base64");

/** The headers of a draft-cavage signature. The options replace parts of a correct one. */
export function cavage(actor, url, body, options = {}) {
  const { algorithm = "rsa-sha256", date = new Date(), covered = "(request-target) host date digest" } = options;
  const headers = { host: url.host, date: date.toUTCString(), digest: `SHA-256=${sha256(body)}` };
  const values = { ...headers, "(request-target)": `post ${url.pathname}${url.search}` };
  const signature = rsa(
    covered
      .split(" ")
      .map((name) => `${name}: ${values[name]}`)
      .join("\n"),
    actor.keys,
  );
  return {
    ...headers,
    signature: `keyId="${actor.keyId}",algorithm="${algorithm}",headers="${covered}",signature="${signature}"`,
  };
}

/** The headers of an RFC 9421 signature. */
export function rfc9421(actor, url, body) {
  const digest = `sha-256=:${sha256(body)}:`;
  const input = `("@method" "@target-uri" "content-digest");created=${Math.floor(Date.now() / 1000)};keyid="${actor.keyId}"`;
  const text = `"@method": POST\n"@target-uri": ${url}\n"content-digest": ${digest}\n"@signature-params": ${input}`;
  return { "content-digest": digest, "signature-input": `sig=${input}`, signature: `sig=:${rsa(text, actor.keys)}:` };
}

/** POSTs to a URL, through a certain gateway if one is given, and returns the status. */
export async function post(url, body, headers, gateway) {
  const options = { method: "POST", agent: false, headers: { "content-type": MEDIA_TYPE, host: url.host, ...headers } };
  const address = gateway && { hostname: gateway.host, port: gateway.port };
  // A server may close the connection while it rejects a large body.
  const sent = request(url, { ...options, ...address }).on("error", () => {});
  const [response] = await once(sent.end(body), "response");
  return response.resume().statusCode;
}

export class Peer {
  /** The documents that it serves, by URL. A `URL` among them is a redirect. */
  documents = new Map();
  /** The URLs that were fetched, and the activities that were delivered. */
  fetched = [];
  received = [];
  /** Responds to a delivery. */
  respond = (response) => response.writeHead(202).end();
  #keys = newKeys();

  /** Starts a server that ends with the test `t`. */
  constructor(t, origin) {
    this.origin = origin;
    const { hostname, port } = new URL(origin);
    const server = createServer((request, response) => this.#handle(request, response).catch(() => response.destroy()));
    server.listen(port, hostname);
    t.after(() => server.close().closeAllConnections());
  }

  async #handle(request, response) {
    if (request.method === "POST") {
      this.received.push(await json(request));
      return this.respond(response);
    }
    const url = new URL(request.url, this.origin);
    const document = this.documents.get(url.searchParams.get("resource") ?? url.href);
    this.fetched.push(url.href);
    if (document instanceof URL) return response.writeHead(302, { location: document.href }).end();
    response.writeHead(document ? 200 : 404, { "content-type": MEDIA_TYPE }).end(JSON.stringify(document));
  }

  /** Serves an object at its id, and returns it. */
  publish(object) {
    this.documents.set(object.id, object);
    return object;
  }

  /** Serves an account, or replaces it. Its key's id ends with `keyPath`. */
  actor(name, { keys = this.#keys, keyPath = "#main-key", ...more } = {}) {
    const id = `${this.origin}/users/${name}`;
    const [keyId, handle] = [id + keyPath, `${name}@${new URL(id).host}`];
    const publicKey = { id: keyId, owner: id, publicKeyPem: keys.publicKey.export({ type: "spki", format: "pem" }) };
    const stub = { id, type: "Person", preferredUsername: name, publicKey };
    const document = this.publish({ ...stub, inbox: `${this.origin}/inbox`, followers: `${id}/followers`, ...more });
    // GoToSocial serves such a stub at the id of a key.
    this.documents.set(keyId, stub);
    this.documents.set(`acct:${handle}`, {
      subject: `acct:${handle}`,
      links: [{ rel: "self", type: MEDIA_TYPE, href: id }],
    });
    const newId = () => `${id}/objects/${randomUUID()}`;
    return {
      id,
      keyId,
      keys,
      handle,
      document,
      note: (content, more) => ({ id: newId(), type: "Note", attributedTo: id, to: [PUBLIC], content, ...more }),
      activity: (type, object, more) => ({ id: newId(), type, actor: id, to: [PUBLIC], object, ...more }),
    };
  }
}
