#!/usr/bin/env python3
"""Measures what one HTTP request costs the whole cluster: calls to the primary, packets, bytes written and CPU time.

A returning user was last seen some seconds ago, so the gateway's caches lack the token and an author. A busy user has
just sent another request. Several builds take turns. The cluster's background work is subtracted.
Packets are those of the whole network namespace, so run it on an idle machine, or under `unshare --net`.
"""

import argparse
import http.client
import os
import statistics
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from servers import POST, Cluster, read_words, sign_up, start_cluster

REQUESTS = {
    "status": "GET statuses/{post}",
    "thread": "GET statuses/{post}/context",
    "home": "GET timelines/home?limit=20",
    "notifications": "GET notifications",
    "like": "POST statuses/{post}/favourite",
    "post": "POST statuses?status=hello",
}
# The users who send one kind of request in a round, and the accounts that everybody follows.
GROUP = 16
POPULAR = 10
USERS = GROUP * len(REQUESTS)
CLIENTS = 32
# In seconds: longer than a gateway keeps an account, and than the last acknowledgement of a request is delayed.
ABSENCE = 5.2
GAP = 0.06
# What a gateway logs for each call of a user, now and in earlier releases.
CALL_MARKS = ["call key=Some", "call for_user=true"]
COLUMNS = ["calls", "packets", "kB", "CPU ms"]
Costs = list[float]


@dataclass
class Site:
    """A cluster in which each user has a post, and a reply by the next user."""

    cluster: Cluster
    tokens: list[str]
    posts: list[str]

    def counters(self) -> Costs:
        udp = [line.split() for line in Path("/proc/net/snmp").read_text().splitlines() if line.startswith("Udp:")]
        processes = [Path(f"/proc/{pid}") for pid in self.cluster.pids]
        return [
            sum(map((self.cluster.folder / "up.log").read_text().count, CALL_MARKS)),
            int(udp[1][udp[0].index("OutDatagrams")]),
            sum(int(read_words(process / "io")[3]) for process in processes) / 1_000,
            # This is the kernel's id of the CPU clock of a process.
            sum(time.clock_gettime(~pid << 3 | 2) for pid in self.cluster.pids) * 1_000,
        ]

    def measure(self, work: Callable[[], object], count: float, background: Costs) -> Costs:
        before = self.counters()
        start = time.monotonic()
        work()
        seconds = time.monotonic() - start
        used = zip(self.counters(), before, background, strict=True)
        return [(now - then - rate * seconds) / count for now, then, rate in used]

    def send(self, kind: str, pairs: list[tuple[int, int]], gap: float) -> None:
        """Sends a request for each pair of a user and a post."""
        with closing(http.client.HTTPConnection("127.0.0.1", self.cluster.port)) as connection:
            for user, post in pairs:
                method, path = REQUESTS[kind].format(post=self.posts[post % USERS]).split()
                headers = {"Authorization": f"Bearer {self.tokens[user]}", "Accept-Encoding": "gzip"}
                connection.request(method, f"/api/v1/{path}", None, headers)
                response = connection.getresponse()
                response.read()
                if response.status != 200:
                    sys.exit(f"{path} returned {response.status}")
                time.sleep(gap)

    def like_together(self) -> None:
        users = [[(user, user + 2 + post) for post in range(CLIENTS)] for user in range(USERS)]
        with ThreadPoolExecutor(CLIENTS) as pool:
            list(pool.map(lambda pairs: self.send("like", pairs, 0), users))


def populate(cluster: Cluster) -> Site:
    def write(user: int, form: dict[str, str]) -> str:
        return cluster.request("/api/v1/statuses", {"status": POST} | form, tokens[user % USERS])["id"]

    def befriend(user: int) -> None:
        for other in {*range(POPULAR), (user + 1) % USERS} - {user}:
            cluster.follow(tokens[user], ids[other])
        write(user + 1, {"in_reply_to_id": posts[user]})

    tokens = sign_up(cluster.request, [f"u{number}" for number in range(USERS)])
    ids = [cluster.account_id(token) for token in tokens]
    posts = [write(user, {}) for user in range(USERS)]
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(befriend, range(USERS)))
    return Site(cluster, tokens, posts)


def run_turn(build: Path, rounds: int, log: str) -> Iterator[tuple[str, Costs]]:
    os.environ["GAGGLE_LOG"] = log
    with tempfile.TemporaryDirectory() as folder, start_cluster(build.resolve(), Path(folder)) as cluster:
        site = populate(cluster)
        background = [0.0] * len(COLUMNS)
        for number in range(rounds):
            # The first second may still have work of the last round. A host with no recent request does less.
            time.sleep(1)
            background = site.measure(partial(time.sleep, 2), 2, [0.0] * len(COLUMNS))
            time.sleep(ABSENCE - 3)
            for who in ["returning", "busy"]:
                for index, kind in enumerate(REQUESTS):
                    first = (index + number) % len(REQUESTS) * GROUP
                    gap = GAP if kind in ("like", "post") else 0.002
                    pairs = [(user, user + 1) for user in range(first, first + GROUP)]
                    if who == "busy":
                        pairs = [(first, user - GROUP) for user, _ in pairs]
                        site.send("thread", pairs, 0)
                    yield f"{kind}, {who}", site.measure(partial(site.send, kind, pairs, gap), GROUP, background)
        yield f"like, {CLIENTS} clients", site.measure(site.like_together, USERS * CLIENTS, background)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("builds", type=Path, nargs="+", metavar="GAGGLE", help="an optimised build")
    parser.add_argument("--times", type=int, default=2, help="turns")
    options = parser.parse_args()
    if options.times < 1 or not all(build.is_file() for build in options.builds):
        parser.error("each build must be a file, and --times at least 1")
    found: dict[tuple[Path, str], list[Costs]] = defaultdict(list)
    for build in options.builds * options.times:
        for name, costs in run_turn(build, 4, "warn"):
            found[build, name].append(costs)
    for build in options.builds:
        print(f"\n{build}\n{'':26}" + "".join(f"{column:>9}" for column in COLUMNS))
        # Calls are counted in a turn of their own, because logging them takes time.
        for name, (calls, *_) in run_turn(build, 1, "warn,gaggle_client::handle=trace"):
            medians = [statistics.median(column) for column in zip(*found[build, name], strict=True)]
            print(f"{name:26}" + "".join(f"{cost:9.2f}" for cost in [calls, *medians[1:]]))


if __name__ == "__main__":
    main()
