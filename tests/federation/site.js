// A Gaggle cluster with one process per host, behind a load balancer that has the site's name.

import { spawn } from "node:child_process";
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { mkdirSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { resolve } from "node:path";
import { APP, User, eventually, until } from "./user.js";

const GATEWAY_PORT = 8080;

export class Site {
  #processes = new Map();
  #turn = 0;

  /** Starts a site that ends with the test `t`. One with an HTTPS URL has the settings of a real site. */
  static async start(t, url, hosts = ["a", "b", "c"], handleDomain = undefined) {
    const site = new Site();
    const { hostname, protocol } = new URL(url);
    const { address } = await lookup(hostname);
    Object.assign(site, { url, hosts, handleDomain, address, folder: resolve(hostname), isSecure: protocol === "https:" });
    const balancer = createServer((client) => site.#forward(client)).listen(site.isSecure ? 443 : 80, address);
    t.after(async () => {
      balancer.close();
      await Promise.all([...site.#processes.keys()].map((host) => site.kill(host)));
    });
    await site.boot(...hosts);
    return site;
  }

  #address(host) {
    return `${this.address}${this.hosts.indexOf(host) + 1}`;
  }

  /** The address of a host's gateway, past the load balancer. */
  gateway(host) {
    return { host: this.#address(host), port: GATEWAY_PORT };
  }

  #topology() {
    const host = (name) => `
      [[host]]
      name = "${name}"
      [[host.process]]
      id = "${name}1"
      role = "worker"
      addr = "${this.#address(name)}:6000"
      http = "${this.#address(name)}:${GATEWAY_PORT}"`;
    return `
      cluster = "site"
      certs = "../certs"
      data = "../data"
      [web]
      url = "${this.url}"
      ${this.isSecure ? `cert = "${resolve("cert.pem")}"\nkey = "${resolve("key.pem")}"` : ""}
      [people]
      registration = "open"
      public = true
      [outbound]
      allow_private = true
      link_previews = false
      [federation]
      enabled = true
      allow_http = ${!this.isSecure}
      ${this.handleDomain ? `handle_domain = "${this.handleDomain}"` : ""}
      ${this.hosts.map(host).join("")}\n`;
  }

  /** Gives connections to the running hosts in turn. */
  #forward(client) {
    const running = [...this.#processes.keys()];
    if (!running.length) return client.destroy();
    const gateway = connect(this.gateway(running[this.#turn++ % running.length]));
    for (const [from, to] of [
      [client, gateway],
      [gateway, client],
    ])
      from.on("error", () => to.destroy()).pipe(to);
  }

  /** Starts hosts, and waits until they federate. */
  async boot(...hosts) {
    const started = hosts.map((host) => {
      const topology = `${this.folder}/${host}/site.toml`;
      mkdirSync(`${this.folder}/${host}`, { recursive: true });
      writeFileSync(topology, this.#topology());
      const stdio = ["ignore", "ignore", openSync(`${this.folder}/${host}.log`, "a")];
      return [host, spawn(process.env.GAGGLE, ["node", `${host}1`, "--topology", topology], { stdio })];
    });
    try {
      for (const host of hosts) await eventually(() => once(connect(this.gateway(host)).end(), "connect"));
    } catch (cause) {
      const logs = hosts.map((host) => readFileSync(`${this.folder}/${host}.log`, "utf8").slice(-2000));
      throw new Error(`${this.url} does not start:\n${logs.join("\n")}`, { cause });
    } finally {
      for (const [host, child] of started) this.#processes.set(host, child);
    }
    await until(async () => (await fetch(`${this.url}/actor`)).status, 200);
  }

  /** Kills a host with SIGKILL. */
  async kill(host) {
    const child = this.#processes.get(host);
    this.#processes.delete(host);
    if (child.kill("SIGKILL")) await once(child, "exit");
  }

  /** Registers an account, and waits until other servers can find it. Its `uri` is that of its actor. */
  async register(name) {
    const user = new User(this.url, name);
    if (this.handleDomain) user.handle = `${name}@${this.handleDomain}`;
    const { client_id, client_secret } = await user.send("apps", APP);
    const grant = { client_id, client_secret, grant_type: "client_credentials", scope: APP.scopes };
    user.token = (await user.send("/oauth/token", grant)).access_token;
    const account = { username: name, password: "correct horse", agreement: true };
    user.token = (await user.send("accounts", account)).access_token;
    const { links } = await user.get(`/.well-known/webfinger?resource=acct:${user.handle}`);
    return Object.assign(user, { uri: links.find((link) => link.rel === "self").href });
  }

  /** Posts a series, kills the first host, which delivers, halfway through, and returns the acknowledged texts. */
  async postAcrossKill(user) {
    const texts = Array.from({ length: 12 }, (_, number) => `series ${number + 10}`);
    for (const [number, text] of texts.entries()) {
      await user.post(text);
      if (number === texts.length / 2) await this.kill(this.hosts[0]);
    }
    return texts;
  }
}
