"""Drops all packets of each of three machines in turn, while real clients post once a second under one name.

Prints the longest time without a post for each client. Fails if a post is lost or doubled, but never because of a time.
Needs root, the programs in TOOLS, and a Python with tests/clients/requirements.txt:

    python3 -m venv /tmp/venv && /tmp/venv/bin/pip install -r tests/clients/requirements.txt
    sudo /tmp/venv/bin/python -B tests/outage target/debug/gaggle floating dns firewall restarts

`firewall` instead puts a cluster with a floating address behind firewalls: see firewall.py. `restarts` restarts its
hosts and changes its settings: see restarts.py.
"""

import argparse
import itertools
import os
import random
import shutil
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path

from clients import Attempt, Browser, first_post, listen, posters
from cluster import Cluster
from firewall import check_firewalls
from network import MACHINES, Failure, Network, run_scenario, wait_for
from restarts import check_restarts

TOOLS = "chromedriver curl ip keepalived nft node nsenter openssl pebble ss unbound unshare".split()
# Seconds for a machine to stay away, and to settle after its return. With DNS, both must exceed the TTL.
SECONDS = {"floating": 12, "dns": 25}
# The scenarios that cut no machine off. They use a floating address.
CHECKS = {"firewall": check_firewalls, "restarts": check_restarts}


@dataclass
class Outage:
    """When a machine was cut off, when it returned, and when the cluster had settled."""

    machine: str
    cut: float
    returned: float
    settled: float


def cut_each_machine(network: Network, seconds: float, settle: float) -> list[Outage]:
    outages, remaining = [], list(MACHINES)
    while remaining:
        # Losing the holder of the floating address is the hard case.
        before = network.holders()
        machine = min(remaining, key=lambda machine: machine not in before)
        remaining.remove(machine)
        time.sleep(random.random())
        cut = time.time()
        network.cut(machine)
        time.sleep(seconds)
        during = [holder for holder in network.holders() if holder != machine]
        returned = time.time()
        network.reconnect(machine)
        time.sleep(settle)
        outages.append(Outage(machine, cut, returned, time.time()))
        moves = f"; the address was on {before}, then {during}, then {network.holders()}" if before else ""
        print(f"{machine} was cut off for {seconds:g} s{moves}", flush=True)
    return outages


def longest_gap(times: list[float], start: float, end: float) -> float:
    """The longest gap between `times` that begins before `end` and ends after `start`."""
    pairs = itertools.pairwise([*sorted(times), max([end, *times])])
    return max((later - earlier for earlier, later in pairs if earlier < end and later > start), default=end - start)


def row(name: str, times: list[float], outages: list[Outage], rest: str) -> str:
    cells = []
    for outage in outages:
        # A client that needed the machine back would have waited longer in a longer outage.
        waited = not any(outage.cut + 1 < at < outage.returned for at in times)
        cells.append(f"{'>' * waited}{longest_gap(times, outage.cut, outage.returned):.1f}")
    # A gap that spans the return is counted with the outage.
    after = max(longest_gap([at for at in times if at > o.returned], o.returned, o.settled) for o in outages)
    return f"| {name} | {' | '.join(cells)} | {after:.1f} | {rest} |"


def report(attempts: dict[str, list[Attempt]], streams: dict[str, list[float]], outages: list[Outage]) -> None:
    machines = " | ".join(f"{outage.machine} cut" for outage in outages)
    print("\nLongest time without a post, in seconds (1.0 is no pause; > lasted until the machine returned):\n")
    print(f"| client | {machines} | after a return | slowest post | errors |\n{'|---' * 7}|")
    for name, made in attempts.items():
        times = [attempt.ended for attempt in made if attempt.acknowledged and attempt.ended]
        slowest = max((attempt.ended or time.time()) - attempt.began for attempt in made)
        pending = ">" * any(attempt.ended is None for attempt in made)
        errors = sum(not attempt.acknowledged for attempt in made)
        print(row(name, times, outages, f"{pending}{slowest:.1f} | {errors} of {len(made)}"))
    for name, events in streams.items():
        print(row(name, events, outages, " | "), flush=True)


def check(cluster: Cluster, attempts: dict[str, list[Attempt]]) -> None:
    """Every host must have each acknowledged post once, and no post twice. The web UI owes all that was typed."""
    owed = {attempt.text for made in attempts.values() for attempt in made if attempt.acknowledged}
    owed |= {attempt.text for attempt in attempts.get("Chromium", [])} | {"first post"}
    if silent := [name for name, made in attempts.items() if not any(attempt.acknowledged for attempt in made)]:
        raise Failure(f"these clients never posted: {silent}")
    for host in MACHINES:

        def has_all(host: str = host) -> bool:
            if lost := owed - cluster.posts(host).keys():
                raise Failure(f"{len(lost)} posts are lost, such as {sorted(lost)[:5]}")
            return True

        wait_for(f"all posts on {host}", has_all)
        if doubled := [text for text, count in cluster.posts(host).items() if count > 1]:
            raise Failure(f"{host} has these posts twice: {doubled}")
    print(f"\nAll three hosts have each of {len(owed)} acknowledged posts once.", flush=True)


def measure(cluster: Cluster, seconds: float, without: list[str]) -> None:
    began = time.monotonic()
    cluster.register(cluster.set_up())
    token = first_post()
    print(f"First post by toot over HTTPS after {time.monotonic() - began:.0f} s, `gaggle up` on each machine and")
    print(f"{len(cluster.commands)} commands: {', '.join(cluster.commands)}", flush=True)
    clients = [client for client in posters(cluster, token) if not client.name.startswith(tuple(without))]
    browser, events = None if "Chromium" in without else Browser(cluster), listen(token)
    if browser:
        browser.call("start")
    for index, client in enumerate(clients):
        client.start(index / len(clients))
    time.sleep(10)
    outages = cut_each_machine(cluster.network, seconds, SECONDS[cluster.way])
    if browser:
        browser.call("stop")
    for client in clients:
        client.stopping.set()
    time.sleep(5)
    attempts, streams = {client.name: client.attempts for client in clients}, {"Mastodon.py's stream": events}
    if browser:
        attempts["Chromium"], streams["Chromium's stream"] = browser.attempts(), browser.call("events")
    report(attempts, streams, outages)
    check(cluster, attempts)
    cluster.wait_until_healthy()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", type=Path, help="the gaggle program")
    parser.add_argument("ways", nargs="+", choices=[*SECONDS, *CHECKS], help="the scenarios to run")
    parser.add_argument("--seconds", type=int, help="how long each machine stays away (default: 12, with DNS 25)")
    parser.add_argument("--without", action="append", default=[], metavar="CLIENT", help="leave a client out")
    options = parser.parse_args()
    path = os.environ["PATH"] + ":/usr/sbin:/sbin"
    if missing := [tool for tool in [*TOOLS, str(options.binary)] if not shutil.which(tool, path=path)]:
        parser.error(f"not found: {', '.join(missing)}")
    if os.geteuid() != 0:
        parser.error("network namespaces need root")
    if len(options.ways) > 1:
        seconds = [f"--seconds={options.seconds}"] if options.seconds else []
        without = [f"--without={client}" for client in options.without]
        again = [sys.executable, "-B", sys.argv[0], str(options.binary), *seconds, *without]
        return int(any([subprocess.run([*again, way]).returncode for way in options.ways]))
    [way], binary = options.ways, options.binary.absolute()
    if way in CHECKS:
        return run_scenario(way, lambda network: CHECKS[way](Cluster(network, binary, "floating")))
    seconds = options.seconds or SECONDS[way]
    return run_scenario(way, lambda network: measure(Cluster(network, binary, way), seconds, options.without))


if __name__ == "__main__":
    sys.exit(main())
