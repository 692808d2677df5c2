"""Rented machines: each has a /32 and hears no neighbour, and a mock of the provider's API routes the floating address.

    sudo python3 -B tests/outage/provider.py target/debug/gaggle SCENARIO

scripts       the failover scripts and their errors, without Gaggle
hetzner       machines die, and the address follows; digitalocean is the same with NAT to an anchor address
join          hosts join while the provider's polls fail, and the address stays
nat           no machine has its public address, or can reach it
balancer      the manual's commands behind a load balancer (needs haproxy)
ipv6          an IPv6 client finds and reaches a site that was set up with IPv4 addresses
slow          a backup of two videos of 5 MB over 1 Mbit/s (needs ffmpeg, garage and tc)

It prints pauses, but never fails because of a time. No route leads out of its namespaces.
"""

import http.client
import json
import os
import re
import shlex
import socket
import ssl
import sys
import threading
import time
from collections import Counter
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from machine import manual
from network import CLIENT, MACHINES, ROUTER, Failure, Network, run, run_scenario, wait_for
from services import S3, start_garage

SCRIPTS = Path(__file__).resolve().parents[2] / "packaging/failover"
NAME, FLOATING, TOKEN = "social.example", "10.46.9.9", "sesame"
SERVERS = {101: "a", 102: "b", 103: "c"}
DELAY = 1.0


def expect(condition, what):
    if not condition:
        raise Failure(f"expected {what}")


def route_separately(network):
    for machine, address in MACHINES.items():
        network.cut(machine)
        network.ip("router", f"route add {address}/32 dev to-{machine}")
        route = f"route add 10.46.0.0/16 via {ROUTER} dev eth0 onlink"
        network.ip(machine, "addr flush dev eth0 scope global", f"addr add {address}/32 dev eth0", route)


def cut(machine):
    rules = f"iifname to-{machine} drop; oifname to-{machine} drop;"
    run("router", "nft", f"table inet cut_{machine} {{ chain f {{ type filter hook forward priority 0; {rules} }}; }}")


def reconnect(machine):
    run("router", "nft", f"delete table inet cut_{machine}")


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"] or 0)) or "{}")
        if self.headers["Authorization"] == f"Bearer {TOKEN}":
            status, response = getattr(self.server, self.server.name)(f"{self.command} {self.path}", body)
        else:
            status, response = self.server.error(401, "unauthorized")
        for pattern, fault in self.server.faults.items():
            if re.match(pattern, f"{self.command} {self.path}"):
                if fault is None:
                    return
                status, response = self.server.error(fault, "unavailable")
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(response).encode())

    do_POST = do_GET

    def log_message(self, *_):
        pass


class Provider(ThreadingHTTPServer):
    """An action takes DELAY, and locks the address meanwhile."""

    def __init__(self, network, name):
        super().__init__((CLIENT, 0), Handler)
        self.network, self.name, self.server, self.actions = network, name, None, []
        self.fails = self.needs_unassign = False
        # Requests that take effect, but get this status, or with None no response.
        self.faults = {}
        self.states = ("running", "success", "error") if name == "hetzner" else ("in-progress", "completed", "errored")
        os.environ["GAGGLE_FAILOVER_API"] = f"http://{CLIENT}:{self.server_port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def server_bind(self):
        # The inherited one looks its name up.
        self.socket.bind(self.server_address)
        self.server_port = self.socket.getsockname()[1]

    def error(self, status, code):
        hetzner = {"error": {"code": code, "message": code}}
        return status, hetzner if self.name == "hetzner" else {"id": code, "message": code}

    def is_locked(self):
        return any(action["status"] == self.states[0] for action in self.actions)

    def begin(self, server):
        if self.is_locked():
            return self.error(423, "locked")
        action = {"id": len(self.actions), "status": self.states[0]}
        self.actions.append(action)
        threading.Timer(DELAY, self.finish, [action, server]).start()
        return 201, {"action": action}

    def finish(self, action, server):
        if not self.fails:
            if server:
                self.route(SERVERS[server])
            self.server = server
        action["status"] = self.states[1 + self.fails]

    def route(self, machine):
        self.network.ip("router", f"route replace {FLOATING}/32 via {MACHINES[machine]} dev to-{machine} onlink")

    def hetzner(self, request, body):
        if page := re.fullmatch(r"GET /floating_ips\?per_page=50&page=([12])", request):
            others = [{"id": 6, "ip": FLOATING + "9", "server": 1}, {"id": 8, "ip": "2001:db8::/64", "server": 101}]
            own = [{"id": 7, "ip": FLOATING, "server": self.server}]
            found, following = (others, 2) if page[1] == "1" else (own, None)
            return 200, {"floating_ips": found, "meta": {"pagination": {"next_page": following}}}
        if request == "GET /floating_ips/7":
            return 200, {"floating_ip": {"id": 7, "ip": FLOATING, "server": self.server}}
        if request == "POST /floating_ips/7/actions/assign":
            is_taken = self.needs_unassign and self.server
            return self.error(422, "floating_ip_assigned") if is_taken else self.begin(body["server"])
        if request == "POST /floating_ips/7/actions/unassign":
            return self.begin(None)
        return self.action(request.removeprefix("GET /actions/"))

    def digitalocean(self, request, body):
        path = f"/reserved_ips/{FLOATING}"
        if request == f"GET {path}":
            return 200, {"reserved_ip": {"droplet": self.server and {"id": self.server}, "locked": self.is_locked()}}
        if request == f"POST {path}/actions" and body["type"] == "assign":
            return self.begin(body["droplet_id"])
        return self.action(request.removeprefix(f"GET {path}/actions/"))

    def action(self, number):
        return (200, {"action": self.actions[int(number)]}) if number.isdigit() else self.error(404, "not_found")


def script(provider, machine, token=TOKEN, address=FLOATING):
    """Returns the error, if any."""
    variables = [f"GAGGLE_HOST={machine}", f"GAGGLE_FLOATING_ADDRESS={address}", f"GAGGLE_FAILOVER_TOKEN={token}"]
    try:
        return run(machine, "env", *variables, str(SCRIPTS / provider.name), "a=101", "b=102")
    except Failure as failure:
        return str(failure).splitlines()[-1]


def check_scripts(site):
    for machine in "ab":
        site.network.ip(machine, f"addr add {FLOATING}/32 dev eth0", "addr add 2001:db8::1/64 dev eth0")
    for name in ("digitalocean", "hetzner"):
        provider = Provider(site.network, name)
        provider.needs_unassign = True
        expect(script(provider, "a") == "" and provider.server == 101, "an assignment")
        expect(script(provider, "a") == "" and len(provider.actions) == 1, "no second action")
        expect(script(provider, "b") == "" and provider.server == 102, "a move")
        expect("401 unauthorized" in script(provider, "a", token="wrong"), "a rejected token")
        expect("failover.token" in script(provider, "a", token=""), "a missing token")
        expect("c=SERVER-ID" in script(provider, "c"), "a missing id")
        expect(re.search("404|no Floating IP", script(provider, "a", address=MACHINES["a"])), "an unknown address")
        provider.needs_unassign = False
        for server, faults in ((101, {"GET .*/actions/": 503}), (102, {"POST": None})):
            provider.faults, before = faults, len(provider.actions)
            expect(script(provider, SERVERS[server]) == "" and provider.server == server, f"a move despite {faults}")
            expect(len(provider.actions) == before + 1, "one action")
        provider.fails, provider.faults = True, {}
        expect("action failed" in script(provider, "a"), "a failed action")
    expect(script(provider, "a", address="2001:db8::1") == "", "an address in an IPv6 network")
    expect("interfaces" in script(provider, "a", address=FLOATING + "9"), "an address that the machine lacks")


class Site:
    def __init__(self, network, binary):
        self.network, self.binary, self.cookie, self.posted = network, binary, "", []
        self.cert, self.key = str(network.folder / "site.pem"), str(network.folder / "site.pem.key")
        new = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
        names = ["-subj", f"/CN={NAME}", "-addext", f"subjectAltName=DNS:{NAME}"]
        run(None, *new, *names, "-out", self.cert, "-keyout", self.key)
        self.tls = ssl.create_default_context(cafile=self.cert)
        route_separately(network)

    def command(self, machine, *arguments):
        return [self.binary, *arguments, "--topology", str(self.network.folder / machine / "topology.toml")]

    def gaggle(self, machine, *arguments):
        return run(machine, *self.command(machine, *arguments))

    def status(self, machine):
        also_degraded = ["sh", "-c", '"$@" || [ $? = 8 ]', "-"]
        return json.loads(run(machine, *also_degraded, *self.command(machine, "status", "--json")))

    def set_up(self, first, join=lambda machine: ["--address", MACHINES[machine]], others="bc"):
        self.invite = json.loads(self.gaggle("a", "init", *first, "--json"))["invite"]
        self.network.start("a", "gaggle-a", *self.command("a", "up"))
        for machine in others:
            self.add(machine, *join(machine))
        wait_for("the gateways", lambda: sum(one["ready"] for one in self.status("a")["gateways"]) > len(others))

    def add(self, machine, *flags):
        token = json.loads(wait_for("a token", lambda: self.gaggle("a", "host", "add", "--json")))["token"]
        self.gaggle(machine, "init", "--token", token, *flags)
        self.network.start(machine, f"gaggle-{machine}", *self.command(machine, "up"))

    def with_tls(self, *more):
        files = ["--cert", self.cert, "--key", self.key]
        return ["club", "--url", f"https://{NAME}", "--address", MACHINES["a"], *files, *more]

    def settle(self):
        for machine in MACHINES:
            wait_for("a healthy cluster", lambda machine=machine: self.gaggle(machine, "status"))

    def request(self, address, path, body=None, key=""):
        connection = http.client.HTTPConnection(NAME)
        plain = socket.create_connection((address, 443), timeout=0.5)
        plain.settimeout(10)
        connection.sock = self.tls.wrap_socket(plain, server_hostname=NAME)
        headers = {"Origin": f"https://{NAME}", "Cookie": self.cookie, "Content-Type": "application/json"}
        headers |= {"Idempotency-Key": key} if key else {}
        connection.request("POST" if body else "GET", path, body and json.dumps(body), headers)
        response = connection.getresponse()
        if response.status != 200:
            raise Failure(f"{path} returned {response.status} {response.read()}")
        return response

    def register(self, address):
        form = {"username": "ann", "password": "correct horse", "invite_code": self.invite}
        response = wait_for("a user", lambda: self.request(address, "/signup", form))
        self.cookie = response.headers["Set-Cookie"].split(";")[0]

    def post(self, address):
        """Posts as an app that tries a new connection every second, and returns the seconds that it took."""
        began, text = time.monotonic(), f"post-{len(self.posted)}"
        wait_for(text, lambda: self.request(address, "/api/v1/statuses", {"status": text}, text))
        self.posted.append(text)
        return time.monotonic() - began

    def check_posts(self):
        self.settle()
        for host in MACHINES:
            lines = map(json.loads, self.gaggle(host, "export", "--via", host).splitlines())
            texts = Counter(line["text"] for line in lines if line["kind"] == "post")
            expect(texts == Counter(self.posted), f"each post on {host}")


def has_ended(stream):
    try:
        stream.read()
    except (OSError, http.client.HTTPException) as error:
        return not isinstance(error, TimeoutError)
    return True


def check_failover(site, name):
    provider = Provider(site.network, name)
    for machine, address in MACHINES.items():
        if name == "hetzner":
            site.network.ip(machine, f"addr add {FLOATING}/32 dev eth0")
        else:
            rule = f"type nat hook prerouting priority 0; ip daddr {FLOATING} dnat to {address};"
            run(machine, "nft", f"table ip anchor {{ chain p {{ {rule} }}; }}")
    command = f"{shlex.quote(str(SCRIPTS / name))} a=101 b=102 c=103"
    site.set_up(site.with_tls("--floating-address", f"{FLOATING}/32", "--failover-command", command))
    wait_for("the alarm", lambda: "failover.token is not set" in str(site.status("b")["alarms"]))
    site.gaggle("a", "config", "set", "failover.token", TOKEN)
    site.register(FLOATING)

    def holder():
        site.settle()
        wait_for("one holder", lambda: site.status("a")["floating_holders"] == [SERVERS[provider.server]])
        return SERVERS[provider.server]

    for _ in range(3):
        dead = holder()
        stream = site.request(FLOATING, "/api/v1/streaming/user")
        # The others leave the address to a holder that has just restarted.
        time.sleep(5)
        site.post(FLOATING)
        cut(dead)
        print(f"{dead} died; posted after {site.post(FLOATING):.1f} s, with the provider's {DELAY:g} s", flush=True)
        expect(name != "hetzner" or has_ended(stream), "the new holder to reset a stream")
        reconnect(dead)
    before, moves = holder(), len(provider.actions)
    site.gaggle(before, "restart")
    print(f"{before} restarted; {holder()} holds the address after {len(provider.actions) - moves} moves", flush=True)
    dead = sorted(MACHINES, key=holder().__ne__)[:2]
    for machine in dead:
        cut(machine)
    print(f"{dead} died; posted at the survivor after {site.post(FLOATING):.1f} s", flush=True)
    for machine in dead:
        reconnect(machine)
    holder()
    site.check_posts()
    shown = site.gaggle("a", "events") + site.gaggle("a", "config", "get")
    shown += "".join(log.read_text() for log in site.network.folder.glob("*.log"))
    expect("moved it to" in shown and TOKEN not in shown, "events, and no token in any output")


def check_join(site):
    provider = Provider(site.network, "hetzner")
    provider.faults = {"GET /actions/": 503}
    for machine in MACHINES:
        site.network.ip(machine, f"addr add {FLOATING}/32 dev eth0")
    command = f"GAGGLE_FAILOVER_TOKEN={TOKEN} {shlex.quote(str(SCRIPTS / 'hetzner'))} a=101 b=102 c=103"
    site.set_up(site.with_tls("--floating-address", FLOATING, "--failover-command", command), others="")
    site.register(FLOATING)
    site.add("b", "--address", MACHINES["b"])
    # The firewall of c lets it enrol and reach the provider, but keeps its processes from the other hosts.
    rule = "type filter hook input priority 0; iifname eth0 udp dport 6101-6104 drop;"
    run("c", "nft", f"table ip closed {{ chain i {{ {rule} }}; }}")
    site.add("c", "--address", MACHINES["c"])
    time.sleep(15)
    run("c", "nft", "delete table ip closed")
    site.settle()
    expect(len(provider.actions) == 1, f"one move, not {len(provider.actions)}")
    wait_for("both to have joined", lambda: not list(site.network.folder.glob("*/certs/joining")))
    cut("a")
    print(f"a died; posted after {site.post(FLOATING):.1f} s", flush=True)


def check_nat(site):
    public = {machine: address.replace("10.46.1.", "10.46.8.") for machine, address in MACHINES.items()}
    for machine, own in MACHINES.items():
        inward = f"type nat hook prerouting priority 0; ip saddr != {own} ip daddr {public[machine]} dnat to {own};"
        outward = f"type nat hook postrouting priority 0; ip saddr {own} snat to {public[machine]};"
        run("router", "nft", f"table ip nat_{machine} {{ chain i {{ {inward} }}; chain o {{ {outward} }}; }}")
    first = [public["a"] if word == MACHINES["a"] else word for word in site.with_tls("--listen", "0.0.0.0")]
    site.set_up(first, lambda machine: ["--address", public[machine], "--listen", MACHINES[machine]])
    site.register(public["a"])
    site.gaggle("a", "restart")
    for address in public.values():
        site.post(address)
    site.check_posts()


def check_balancer(site):
    lines = [(at, line) for at, line in manual("load-balancer.md", "Set up the machines") if "init" in line]
    inits = {at: line.replace("10.9.0.", "10.46.1.").split(" && ")[0].split()[2:] for at, line in lines}
    site.set_up(inits["a"], lambda machine: inits[machine][2:])
    page = (SCRIPTS.parents[1] / "docs/how-to/load-balancer.md").read_text()
    config, text = site.network.folder / "haproxy.cfg", re.search(r"```haproxy\n(.*?)```", page, re.DOTALL)[1]
    config.write_text(text.replace("10.9.0.", "10.46.1.").replace("/etc/ssl/private/social.example.pem", site.cert))
    site.network.start(None, "haproxy", "haproxy", "-db", "-f", str(config))
    site.register(CLIENT)
    for machine in MACHINES:
        site.settle()
        cut(machine)
        print(f"{machine} died; posted after {site.post(CLIENT):.1f} s", flush=True)
        reconnect(machine)
    site.check_posts()


def check_ipv6(site):
    run("router", "sh", "-c", "echo 1 > /proc/sys/net/ipv6/conf/all/forwarding")
    for machine, net in ((None, "2001:db8:f"), ("a", "2001:db8:a"), ("b", "2001:db8:b")):
        site.network.ip("router", f"addr add {net}::1/64 dev to-{machine or 'client'} nodad")
        site.network.ip(machine, f"addr add {net}::2/64 dev eth0 nodad", f"route add 2001:db8::/32 via {net}::1")
    run("c", "sh", "-c", "echo 1 > /proc/sys/net/ipv6/conf/all/disable_ipv6")
    site.set_up(site.with_tls("--dns"))
    (site.network.folder / "resolv.conf").write_text(f"nameserver {MACHINES['a']}\n")

    def resolved():
        return {found[4][0] for found in socket.getaddrinfo(NAME, 443)}

    addresses = {"2001:db8:a::2", "2001:db8:b::2", *MACHINES.values()}
    wait_for("A and AAAA records", lambda: resolved() == addresses)
    site.register("2001:db8:a::2")
    for address in addresses:
        site.post(address)
    for value, wanted in (("false", set(MACHINES.values())), ("true", addresses)):
        site.gaggle("a", "config", "set", "web.ipv6", value)
        wait_for(f"web.ipv6 = {value}", lambda wanted=wanted: resolved() == wanted)
    site.post("2001:db8:b::2")
    site.check_posts()
    cut("b")
    wait_for("both records of b to go", lambda: resolved() == addresses - {"2001:db8:b::2", MACHINES["b"]})


def check_slow_backup(site):
    folder = site.network.folder
    start_garage(site.network, ["backups"])
    site.set_up(site.with_tls(), others="")
    site.register(MACHINES["a"])
    # One is below the size of an upload's part, and one above.
    for seconds in (2, 2.4):
        source = ["-f", "lavfi", "-i", f"testsrc=d={seconds}", "-pix_fmt", "yuv420p", "-x264-params", "filler=1"]
        run(None, "ffmpeg", "-y", *source, "-b:v", "20M", "-maxrate", "20M", "-bufsize", "1M", f"{folder}/v.mp4")
        curl = ["curl", "-sSf", "--cacert", site.cert, "--resolve", f"{NAME}:443:{MACHINES['a']}", "-b", site.cookie]
        form = ["-H", f"Origin: https://{NAME}", "-F", f"file=@{folder}/v.mp4"]
        media = json.loads(run(None, *curl, *form, f"https://{NAME}/api/v1/media"))
        site.request(MACHINES["a"], "/api/v1/statuses", {"media_ids": [media["id"]]})
    run("a", *"tc qdisc add dev eth0 root tbf rate 1mbit burst 16kb latency 200ms".split())
    bucket = ["backup.to", f"{S3}/backups", "backup.s3_credentials", f"{folder}/s3.env"]
    site.gaggle("a", "config", "set", *bucket, "--yes")
    began = time.monotonic()
    # The link cannot be done sooner.
    time.sleep(80)
    listed = wait_for("the backup", lambda: site.gaggle("a", "backup", "list", "--json"))
    expect("failed" not in site.gaggle("a", "events"), "no failed attempt")
    print(f"after {time.monotonic() - began:.0f} s: {listed}")


SCENARIOS = {
    "scripts": check_scripts,
    "hetzner": lambda site: check_failover(site, "hetzner"),
    "digitalocean": lambda site: check_failover(site, "digitalocean"),
    "join": check_join,
    "nat": check_nat,
    "balancer": check_balancer,
    "ipv6": check_ipv6,
    "slow": check_slow_backup,
}


def play(network: Network) -> None:
    SCENARIOS[sys.argv[2]](Site(network, os.path.abspath(sys.argv[1])))
    print("passed")


if __name__ == "__main__":
    if len(sys.argv) != 3 or sys.argv[2] not in SCENARIOS:
        sys.exit(__doc__)
    sys.exit(run_scenario(sys.argv[2], play))
