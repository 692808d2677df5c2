#!/usr/bin/env python3
"""Measures federation: its cost to local requests, the inbox's rate, delivery to many servers, and the store's growth.

It needs wrk and OpenSSL, and uses free ports of 127.0.0.1 and a temporary folder. The other servers speak plain HTTP,
so the cost of TLS handshakes is not included.
"""

import argparse
import http.client
import os
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.parse
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, closing
from pathlib import Path

from api import CLIENTS, FOLLOWED, REQUESTS, Site, prepare_cluster
from federation_peers import Peers, actor_at
from servers import Cluster, environment, start_cluster, wait_until

DOMAIN = "bench.example"
REPLIES = 500
FEDERATING = """
[outbound]
allow_private = true
[federation]
enabled = true
allow_http = true
activities_per_minute = 100000000
"""
# The log keeps 100,000 entries by default, which would hide the expiry of posts in so short a run.
EXPIRING = 'post_max_age = "{seconds}s"\n[log]\nkept = 1000\n'
# Sends each request of a file once. A further one would be a duplicate, so it gets an error instead.
WRK_SCRIPT = """
local file = io.open("{path}", "rb")
request = function()
  local length = file:read("*l")
  return length and file:read(tonumber(length)) or wrk.format("POST", "/inbox")
end
"""
# Gaggle signs with ring, which has OpenSSL's code for RSA except that for AVX-512 IFMA.
WITHOUT_IFMA = {"OPENSSL_ia32cap": ":~0x200000"}


def spread(ours: Iterable[float], theirs: Iterable[float]) -> str:
    ratios = [one / other for one, other in zip(ours, theirs, strict=True)]
    return f"ratio {statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"


def deliver(cluster: Cluster, requests: Iterable[bytes], connections: int = 16) -> None:
    def send(request: bytes) -> None:
        with socket.create_connection(("127.0.0.1", cluster.port), timeout=120) as connection:
            connection.sendall(request)
            response = connection.recv(4096)
        # A relay's actor expires like any other, and only a few requests may fetch its key again.
        if response.startswith(b"HTTP/1.1 429"):
            time.sleep(0.2)
            send(request)
        elif not response.startswith(b"HTTP/1.1 202"):
            sys.exit(f"the inbox returned {response!r}")

    with ThreadPoolExecutor(connections) as pool:
        list(pool.map(send, requests))


def actor_of(cluster: Cluster, name: str) -> str:
    """The URI of a local account. It is published once every host knows it."""
    path = f"/.well-known/webfinger?resource=acct:{name}@{DOMAIN}"

    def is_published() -> bool:
        with closing(http.client.HTTPConnection("127.0.0.1", cluster.port, timeout=120)) as connection:
            connection.request("GET", path)
            return connection.getresponse().status != 503

    wait_until(f"the account {name}", is_published)
    links = cluster.request(path)["links"]
    return next(link["href"] for link in links if link["rel"] == "self")


def follow_peers(cluster: Cluster, peers: Peers, ports: list[int]) -> str:
    """Registers an account that follows these peers, so that their posts are stored. Returns its token."""
    token = cluster.register("reader")
    reader = actor_of(cluster, "reader")
    for port in ports:
        query = urllib.parse.urlencode({"q": actor_at(port), "resolve": "true"})
        cluster.follow(token, cluster.request(f"/api/v2/search?{query}", token=token)["accounts"][0]["id"])
        deliver(cluster, [peers.signed(port, "Accept", {"type": "Follow", "actor": reader, "object": actor_at(port)})])
    return token


def check_stored(cluster: Cluster, token: str) -> None:
    """The inbox also accepts posts that it ignores."""
    if not cluster.request("/api/v1/timelines/home", token=token):
        sys.exit("the remote posts are not stored")


def measure_local(on: Site, off: Site, options: argparse.Namespace) -> None:
    # Timelines come first, while both clusters hold the same posts.
    for workload in REQUESTS:
        rates: list[list[float]] = [[], []]
        for turn in range(options.times):
            for side in [turn % 2, 1 - turn % 2]:
                rates[side].append([on, off][side].wrk(workload, options.seconds)[1])
        print(f"{workload}: {statistics.median(rates[0]):.0f}/s with federation on,", end=" ")
        print(f"{statistics.median(rates[1]):.0f}/s with it off, {spread(*rates)}", flush=True)


def measure_inbox(cluster: Cluster, site: Site, peers: Peers, options: argparse.Namespace) -> None:
    ports, path = peers.ports[: options.users], cluster.folder / "requests"
    token = follow_peers(cluster, peers, ports)
    local, remote, unused = [], [], list[bytes]()
    for _ in range(options.times):
        count, rate = site.wrk("post", options.seconds)
        local.append(rate)
        missing = range(count * 3 // 2 + 4 * CLIENTS - len(unused))
        with ThreadPoolExecutor(os.cpu_count()) as pool:
            unused += pool.map(lambda number: peers.post(ports[number % len(ports)]), missing)
        path.write_bytes(b"".join(b"%d\n%s" % (len(request), request) for request in unused))
        count, rate = site.run_script(WRK_SCRIPT.format(path=path), options.seconds)
        remote.append(rate)
        # wrk abandons a request on each connection, and reads one more to check the script.
        del unused[: count + CLIENTS + 1]
    check_stored(cluster, token)
    print(f"inbox: {statistics.median(remote):.0f} activities/s,", end=" ")
    print(f"{statistics.median(local):.0f} local posts/s, {spread(remote, local)}", flush=True)


def signature_seconds() -> float:
    """The CPU time of one RSA-2048 signature."""
    command = ["openssl", "speed", "-mr", "-seconds", "1", "rsa2048"]
    output = subprocess.check_output(command, env=os.environ | WITHOUT_IFMA, stderr=subprocess.DEVNULL, text=True)
    return 1 / float(next(line for line in output.splitlines() if line.startswith("+F2:")).split(":")[3])


def broadcast(cluster: Cluster, peers: Peers, token: str, inboxes: int) -> tuple[float, float, float]:
    """Posts. Returns the time until the last inbox has it, the gateway's CPU time, and that of the other processes."""
    text = f"broadcast {time.time_ns()}"
    peers.awaited, peers.arrivals = text.encode(), {}
    before, start = cluster.cpu_seconds(), time.monotonic()
    cluster.request("/api/v1/statuses", {"status": text}, token)
    wait_until("the deliveries", lambda: len(peers.arrivals) == inboxes)
    # The gateway has yet to read the last responses and store its progress.
    time.sleep(0.5)
    gateway, rest = (now - then for now, then in zip(cluster.cpu_seconds(), before, strict=True))
    peers.release()
    time.sleep(0.5)
    return max(peers.arrivals.values()) - start, gateway, rest


def measure_delivery(cluster: Cluster, peers: Peers, options: argparse.Namespace) -> None:
    live, hanging = peers.ports[: options.inboxes], peers.ports[options.inboxes :][: options.hanging]
    audiences = {"prompt": live, "delayed": live + hanging}
    tokens = [cluster.register(name) for name in audiences]
    for name, ports in audiences.items():
        actor = actor_of(cluster, name)
        deliver(cluster, [peers.signed(port, "Follow", actor) for port in ports])
    wait_until("the follows", lambda: peers.accepts >= 2 * len(live) + len(hanging))
    peers.hanging = set(hanging)
    signatures, prompt, delayed = [], [], []
    for _ in range(options.times):
        signatures.append(signature_seconds() * len(live))
        prompt.append(broadcast(cluster, peers, tokens[0], len(live)))
        delayed.append(broadcast(cluster, peers, tokens[1], len(live))[0])
    times, gateway, rest = zip(*prompt, strict=True)
    print(f"a post to {len(live)} inboxes: {statistics.median(gateway):.2f} s of CPU in the gateway", end=" ")
    print(f"and {statistics.median(rest):.2f} s in the other processes")
    print(f"  its signatures {statistics.median(signatures):.2f} s, {spread(gateway, signatures)}")
    print(f"  the last inbox has it after {statistics.median(times):.2f} s,", end=" ")
    print(f"or {statistics.median(delayed):.2f} s when {len(hanging)} more hang, {spread(delayed, times)}", flush=True)


def measure_thread(cluster: Cluster, peers: Peers) -> None:
    """Opens a thread whose replies are each by another unknown account."""
    token, ports, replies = cluster.register("reader"), peers.ports[:FOLLOWED], list[str]()
    actor_of(cluster, "reader")
    root = peers.serve_post(ports[0], {"replies": {"type": "Collection", "items": replies}})
    replies += [peers.serve_post(ports[number % len(ports)], {"inReplyTo": root}) for number in range(REPLIES)]
    post = cluster.request(f"/api/v2/search?resolve=true&q={root}", token=token)["statuses"][0]
    path, start = f"/api/v1/statuses/{post['id']}", time.monotonic()
    shown = len(cluster.request(f"{path}/context", token=token)["descendants"])
    print(f"a thread of {REPLIES} replies: {shown} after {time.monotonic() - start:.2f} s", flush=True)
    wait_until("all replies", lambda: cluster.request(path, token=token)["replies_count"] == REPLIES)
    print(f"  all after {time.monotonic() - start:.1f} s", flush=True)


def measure_followed(cluster: Cluster, peers: Peers, options: argparse.Namespace) -> None:
    ports = peers.ports[:FOLLOWED]
    token = follow_peers(cluster, peers, ports)
    measure_growth(cluster, token, lambda number: peers.post(ports[number % len(ports)]), options)


def measure_relayed(cluster: Cluster, peers: Peers, options: argparse.Namespace) -> None:
    """Each post is by a new account, which must expire too."""
    token, relay = cluster.register("reader"), peers.ports[0]
    cluster.request("/api/v1/tags/bench/follow", {"name": "bench"}, token)
    command = [cluster.binary, "federation", "relay", "add", actor_at(relay), "--topology", "topology/lenss.toml"]
    subprocess.run(command, cwd=cluster.folder, env=environment(cluster.folder), stdout=subprocess.DEVNULL, check=True)
    wait_until("the subscription", lambda: bool(peers.subscription))
    deliver(cluster, [peers.signed(relay, "Accept", peers.subscription)])

    def announce(number: int) -> bytes:
        return peers.signed(relay, "Announce", peers.serve_post(peers.ports[number % len(peers.ports)], {}))

    measure_growth(cluster, token, announce, options)


def measure_growth(cluster: Cluster, token: str, post: Callable[[int], bytes], options: argparse.Namespace) -> None:
    def store_bytes() -> int:
        return max(file.stat().st_blocks * 512 for file in cluster.folder.glob("data/**/data.mdb"))

    sizes, start = [store_bytes()], time.monotonic()
    for second in range(1, options.ages * options.max_age + 1):
        deliver(cluster, [post(number) for number in range(options.rate)])
        time.sleep(max(0, start + second - time.monotonic()))
        if second % options.max_age == 0:
            sizes.append(store_bytes())
    rate = options.rate * options.ages * options.max_age / (time.monotonic() - start)
    check_stored(cluster, token)
    print(f"the store under {rate:.0f} remote posts/s that expire after {options.max_age} s, at that interval:")
    print(f"  {', '.join(f'{size / 1e6:.1f}' for size in sizes)} MB")
    half = options.ages // 2
    late = (sizes[-1] - sizes[-1 - half]) / (options.rate * options.max_age * half)
    print(f"  {late:.0f} bytes per post in the second half", flush=True)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("gaggle", type=Path, help="an optimised build")
    parser.add_argument("--only", choices=["rates", "delivery", "growth", "relay", "thread"], help="run one part")
    parser.add_argument("--users", type=int, default=CLIENTS, help=f"local and remote authors, more than {FOLLOWED}")
    parser.add_argument("--times", type=int, default=3, help="turns of each comparison")
    parser.add_argument("--seconds", type=int, default=2, help="the length of a turn")
    parser.add_argument("--inboxes", type=int, default=1000, help="servers that get a post")
    parser.add_argument("--hanging", type=int, default=100, help="further servers, which do not respond")
    parser.add_argument("--rate", type=int, default=200, help="remote posts a second, while the store is measured")
    parser.add_argument("--max-age", type=int, default=6, help="the seconds after which they expire")
    parser.add_argument("--ages", type=int, default=10, help="how many times as long the store is measured")
    options = parser.parse_args()
    sizes = [options.times, options.seconds, options.inboxes, options.hanging, options.rate, options.max_age]
    if options.users <= FOLLOWED or options.ages < 2 or min(sizes) < 1:
        parser.error(f"--users must be more than {FOLLOWED}, --ages at least 2, and the other sizes at least 1")
    if not options.gaggle.is_file():
        parser.error(f"{options.gaggle} is not a file")
    for program in ["wrk", "openssl"]:
        if not shutil.which(program):
            parser.error(f"{program} is not installed")
    return options


def main() -> None:
    options = parse_options()
    peers = Peers(max(options.users, options.inboxes + options.hanging), DOMAIN)
    with tempfile.TemporaryDirectory() as folder:

        def start(settings: str) -> AbstractContextManager[Cluster]:
            return start_cluster(options.gaggle.resolve(), Path(tempfile.mkdtemp(dir=folder)), settings)

        if options.only in [None, "rates"]:
            with start(FEDERATING) as cluster:
                site = prepare_cluster(cluster, options.users)
                with start("") as other:
                    measure_local(site, prepare_cluster(other, options.users), options)
                measure_inbox(cluster, site, peers, options)
        if options.only in [None, "delivery"]:
            with start(FEDERATING) as cluster:
                measure_delivery(cluster, peers, options)
        for part, measure in [("growth", measure_followed), ("relay", measure_relayed)]:
            if options.only in [None, part]:
                with start(FEDERATING + EXPIRING.format(seconds=options.max_age)) as cluster:
                    measure(cluster, peers, options)
        if options.only in [None, "thread"]:
            with start(FEDERATING) as cluster:
                measure_thread(cluster, peers)


if __name__ == "__main__":
    main()
