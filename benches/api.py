#!/usr/bin/env python3
"""Measures home timelines and posts through the HTTP API, in turns with the same requests over QUIC and with snac2.

The data has the shape that `gaggle bench timeline` creates: each user follows 20 others and has posted once. It needs
wrk, and uses free ports and a temporary folder. snac2 is in Debian's bookworm-backports.
"""

import argparse
import json
import os
import random
import re
import shutil
import signal
import statistics
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from replay import replay
from servers import POST, Cluster, Server, Snac, run, start_cluster, start_snac, wait_until

CLIENTS = 64
FOLLOWED = 20
ZIPF_EXPONENT = 0.75
# Deliveries that are given to snac2 at once, well below its number of threads.
SNAC_BATCH = 150
HOME = "/api/v1/timelines/home?limit=20"
# The arguments of wrk.format for each workload. Like an app's, every post has its own Idempotency-Key.
REQUESTS = {
    "timeline": f'"GET", "{HOME}", {{Authorization = token}}',
    "post": """"POST", "/api/v1/statuses", {
    Authorization = token, ["Content-Type"] = "application/x-www-form-urlencoded", ["Idempotency-Key"] = run .. n
  }, text""",
}
WRK_SCRIPT = """
tokens, run, n = {{{tokens}}}, "{run:020}", 0
text = "status={text}"
request = function()
  n = n + 1
  local token = tokens[n % #tokens + 1]
  return wrk.format({request})
end
"""
# The systems to compare with, by name. Each returns its requests per second in one turn of a workload.
Others = dict[str, Callable[[str], float]]


@dataclass
class Site:
    """A server with the tokens of its users."""

    server: Server
    tokens: list[str]

    def post_as(self, user: int) -> None:
        self.server.request("/api/v1/statuses", {"status": POST}, self.tokens[user])

    def wait_for_timelines(self) -> None:
        for token in self.tokens:
            wait_until("full timelines", lambda token=token: len(json.loads(self.server.send(HOME, token=token))) == 20)

    def wrk(self, workload: str, seconds: int) -> tuple[int, float]:
        """Returns the number of responses, and their rate."""
        tokens = ", ".join(f'"Bearer {token}"' for token in self.tokens)
        text = POST.replace(" ", "+")
        lua = WRK_SCRIPT.format(tokens=tokens, run=time.time_ns(), text=text, request=REQUESTS[workload])
        return self.run_script(lua, seconds)

    def run_script(self, lua: str, seconds: int) -> tuple[int, float]:
        script = self.server.folder / "wrk.lua"
        script.write_text(lua)
        url = f"http://127.0.0.1:{self.server.port}"
        output = run("wrk", "-t1", f"-c{CLIENTS}", f"-d{seconds}s", "--timeout", "60s", "-s", script, url)
        found = re.search(r"(\d+) requests in.*Requests/sec:\s+([\d.]+)", output, re.DOTALL)
        # snac2 closes each connection without notice, which wrk counts as a socket error.
        has_errors = "Non-2xx" in output or ("Socket errors" in output and isinstance(self.server, Cluster))
        if not found or has_errors or found[1] == "0":
            sys.exit(f"some requests failed:\n{output}")
        return int(found[1]), float(found[2])


def follows(users: int) -> list[tuple[int, int]]:
    """Pairs of a follower and a followee, who is drawn from a Zipf distribution."""
    chance, pairs = random.Random(1), []
    weights = [rank**-ZIPF_EXPONENT for rank in range(1, users + 1)]
    for user in range(users):
        followed: set[int] = set()
        while len(followed) < FOLLOWED:
            followed |= set(chance.choices(range(users), weights)) - {user}
        pairs += [(user, other) for other in sorted(followed)]
    return pairs


def prepare_cluster(cluster: Cluster, users: int) -> Site:
    with ThreadPoolExecutor(8) as pool:
        tokens = list(pool.map(cluster.register, (f"u{number}" for number in range(users))))
        ids = list(pool.map(cluster.account_id, tokens))
        list(pool.map(lambda pair: cluster.follow(tokens[pair[0]], ids[pair[1]]), follows(users)))
    site = Site(cluster, tokens)
    for user in range(users):
        site.post_as(user)
    site.wait_for_timelines()
    return site


def prepare_snac(snac: Snac, users: int) -> Site:
    # snac2 ignores a follow if the follower's name is a prefix of the other.
    names, pairs = [f"u{number:06}" for number in range(users)], follows(users)
    site = Site(snac, [snac.register(name) for name in names])
    for start in range(0, len(pairs), SNAC_BATCH):
        for user, other in pairs[start : start + SNAC_BATCH]:
            snac.follow(names[user], names[other])
        snac.wait_for_deliveries()
    wait_until("snac2's follows", lambda: snac.count_follows() == len(pairs))
    pending = 0
    for user in range(users):
        site.post_as(user)
        pending += sum(other == user for _, other in pairs)
        if pending >= SNAC_BATCH:
            snac.wait_for_deliveries()
            pending = 0
    site.wait_for_timelines()
    os.kill(snac.pid, signal.SIGSTOP)
    return site


def over_quic(cluster: Cluster, workload: str, options: argparse.Namespace) -> float:
    size = ["--clients", str(CLIENTS), "--people", str(options.users), "--seconds", str(options.seconds)]
    report = json.loads(cluster.gaggle("--json", "bench", workload, "--here", *size).splitlines()[0])
    if report["errors"]:
        sys.exit(f"some requests failed: {report}")
    return report["ops_per_s"]


def at_snac(snac: Snac, site: Site, workload: str, seconds: int) -> float:
    """snac2 runs only in its own turns, because it delivers posts long after it has acknowledged them."""
    os.kill(snac.pid, signal.SIGCONT)
    _, rate = site.wrk(workload, seconds)
    # This waits behind the requests that wrk has abandoned.
    snac.send("/api/v1/instance")
    os.kill(snac.pid, signal.SIGSTOP)
    return rate


def compare(cluster: Cluster, site: Site, workload: str, others: Others, options: argparse.Namespace) -> None:
    rates: dict[str, list[float]] = {name: [] for name in ["HTTP", *others]}
    costs = []
    for _ in range(options.times):
        before = cluster.cpu_seconds()
        count, rate = site.wrk(workload, options.seconds)
        costs.append([(now - then) / count * 1e6 for now, then in zip(cluster.cpu_seconds(), before, strict=True)])
        rates["HTTP"].append(rate)
        for name, measure in others.items():
            rates[name].append(measure(workload))
    gateway, rest = (statistics.median(cost) for cost in zip(*costs, strict=True))
    print(f"{workload}: HTTP {statistics.median(rates['HTTP']):.0f}/s,", end=" ")
    print(f"each with {gateway:.0f} µs of CPU in the gateway and {rest:.0f} µs in the other processes")
    for name in others:
        ratios = [ours / theirs for ours, theirs in zip(rates["HTTP"], rates[name], strict=True)]
        print(f"  {name} {statistics.median(rates[name]):.0f}/s,", end=" ")
        print(f"ratio {statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})", flush=True)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("gaggle", type=Path, help="an optimised build")
    parser.add_argument("--snac", type=Path, default=shutil.which("snac"), help="snac2's program (default: in PATH)")
    parser.add_argument("--users", type=int, default=CLIENTS, help=f"at least {CLIENTS}")
    parser.add_argument("--times", type=int, default=3, help="turns of each system")
    parser.add_argument("--seconds", type=int, default=3, help="the length of a turn")
    parser.add_argument(
        "--replay",
        type=Path,
        nargs=2,
        metavar=("CHAT", "EDGES"),
        help="replay a chat instead. CHAT has lines of a name, a tab and a text; EDGES, pairs of friends' numbers",
    )
    options = parser.parse_args()
    if options.users < CLIENTS or min(options.times, options.seconds) < 1:
        parser.error(f"--users must be at least {CLIENTS}, and --times and --seconds at least 1")
    for path in [options.gaggle, options.snac, *(options.replay or [])]:
        if path and not path.is_file():
            parser.error(f"{path} is not a file")
    if not options.replay and not shutil.which("wrk"):
        parser.error("wrk is not installed")
    return options


def main() -> None:
    options = parse_options()
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        cluster = stack.enter_context(start_cluster(options.gaggle.resolve(), folder))
        if options.replay:
            return replay(cluster, *options.replay)
        site = prepare_cluster(cluster, options.users)
        others: Others = {"QUIC": lambda workload: over_quic(cluster, workload, options)}
        if options.snac:
            snac = stack.enter_context(start_snac(options.snac.resolve(), folder / "snac"))
            theirs = prepare_snac(snac, options.users)
            others["snac2"] = lambda workload: at_snac(snac, theirs, workload, options.seconds)
        else:
            print("snac2 is not compared: install it, or pass --snac", file=sys.stderr)
        # Timelines come first, while all systems hold the same posts.
        for workload in REQUESTS:
            compare(cluster, site, workload, others, options)


if __name__ == "__main__":
    main()
