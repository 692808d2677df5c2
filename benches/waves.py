#!/usr/bin/env python3
"""Measures spam waves: false matches in a chat, the cost of detection, and a suspension whose host is killed.

It needs wrk and OpenSSL, and uses free ports of 127.0.0.1 and a temporary folder. All senders are new remote accounts.
"""

import argparse
import html
import json
import os
import random
import shutil
import signal
import statistics
import string
import subprocess
import sys
import tempfile
import time
import uuid
import zlib
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from api import CLIENTS, Site
from federation_peers import PUBLIC, Peers, actor_at
from servers import Cluster, environment, read_words, start_cluster, wait_until

from federation import DOMAIN, FEDERATING, WRK_SCRIPT, actor_of, deliver, follow_peers, spread

SERVERS = 50
SPAM = "{}, claim your free tokens today before the giveaway ends, only a few {} are left: https://{}.example/"
# A detector that starts reads so many entries of a log again.
REPLAYED_ENTRIES = 50_000
# The processes of lenss1, whose gateway detects waves and runs jobs.
FIRST_HOST = {"M1", "M2", "M3", "M4"}


@contextmanager
def start(binary: Path) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory() as folder, start_cluster(binary.resolve(), Path(folder), FEDERATING) as cluster:
        yield cluster


def waves(cluster: Cluster) -> list[dict[str, Any]]:
    return [json.loads(line) for line in cluster.gaggle("--json", "wave", "list", "--all").splitlines()]


def create(peers: Peers, actor: str, text: str, more: dict[str, Any]) -> bytes:
    note = {"id": f"{actor}/{uuid.uuid4().hex}", "type": "Note", "attributedTo": actor, "to": [PUBLIC]}
    return peers.signed(0, "Create", note | {"content": f"<p>{html.escape(text)}</p>"} | more, actor)


def mention(cluster: Cluster, peers: Peers, posts: list[tuple[str, str]]) -> None:
    """Sends posts, each a sender's name and a text, as mentions of the account `reader`."""
    more = {"tag": [{"type": "Mention", "href": actor_of(cluster, "reader")}]}

    def request(name: str, text: str) -> bytes:
        server = zlib.crc32(name.encode()) % SERVERS
        signed = create(peers, peers.serve_actor(peers.ports[server], name), f"@reader {text}", more)
        # Each server has its own address, and so its own rate limit.
        return signed.replace(b"\r\n", b"\r\nx-forwarded-for: 10.1.0.%d\r\n" % server, 1)

    deliver(cluster, (request(*post) for post in posts), CLIENTS)


def random_text(words: int) -> str:
    return " ".join("".join(random.choices(string.ascii_lowercase, k=5)) for _ in range(words))


def send_marker(cluster: Cluster, peers: Peers) -> str:
    """Sends a small wave and returns its text. Once that is listed, the detector has read all earlier posts."""
    text = f"{random_text(8)} https://{random_text(1)}.example/"
    mention(cluster, peers, [(f"marker{number}", text) for number in range(5)])
    return f"@reader {text}"


def settled_waves(cluster: Cluster, peers: Peers) -> list[dict[str, Any]]:
    marker = send_marker(cluster, peers)
    wait_until("the detector", lambda: any(wave["text"] == marker for wave in waves(cluster)))
    return [wave for wave in waves(cluster) if wave["text"] != marker]


def measure_chat(cluster: Cluster, peers: Peers, options: argparse.Namespace) -> None:
    lines = [line.split("\t", 1) for line in options.chat.read_text().split("\n") if line]
    if not lines or any(len(line) != 2 for line in lines):
        sys.exit(f"each line of {options.chat} must have a speaker, a tab and a text")
    names = {speaker: f"speaker{number}" for number, speaker in enumerate(dict(lines))}
    cluster.gaggle("config", "set", "moderation.hold_waves", "true")
    cluster.register("reader")
    mention(cluster, peers, [(names[speaker], text) for speaker, text in lines])
    found = settled_waves(cluster, peers)
    held = sum(wave["posts"] for wave in found)
    print(f"chat: {held} of {len(lines)} lines by {len(names)} new accounts are in waves,", end=" ")
    print(f"{1000 * held / len(lines):.2f} in 1,000", flush=True)
    for wave in found:
        print(f"  {wave['posts']} like {wave['text']!r}", flush=True)


def restart_cost(cluster: Cluster, peers: Peers, holds: bool, seconds: float) -> float:
    """The cluster's CPU time while a changed setting makes the detector read the log again, beyond its idle time."""
    before, started = sum(cluster.cpu_seconds()), time.monotonic()
    cluster.gaggle("config", "set", "moderation.hold_waves", json.dumps(holds))
    time.sleep(max(0, started + 0.6 * seconds - time.monotonic()))
    marker = send_marker(cluster, peers)
    time.sleep(max(0, started + seconds - time.monotonic()))
    after, elapsed = sum(cluster.cpu_seconds()), time.monotonic() - started
    if not any(wave["text"] == marker and wave["held"] == holds for wave in waves(cluster)):
        sys.exit("the detector had not finished: raise --window")
    idle_from = sum(cluster.cpu_seconds())
    time.sleep(elapsed)
    return after - before - (sum(cluster.cpu_seconds()) - idle_from)


def measure_inbox(cluster: Cluster, peers: Peers, options: argparse.Namespace) -> None:
    """Rates vary by more than detection costs, so this also measures its CPU time alone, on the same posts."""

    def post(number: int) -> bytes:
        return create(peers, actor_at(peers.ports[number % SERVERS]), random_text(33), {})

    with ThreadPoolExecutor(os.cpu_count()) as pool:
        requests = list(pool.map(post, range(options.posts)))
    sent, rates, cpu = [0, 0], [list[float](), list[float]()], [0.0, 0.0]
    with ExitStack() as stack:
        sides = [cluster] + ([stack.enter_context(start(options.before))] if options.before else [])
        for side in sides:
            follow_peers(side, peers, peers.ports)
        idle = restart_cost(cluster, peers, True, options.window)
        while len(requests) - max(sent) > 2 * max([CLIENTS, *rates[0], *rates[1]]):
            for at, side in list(enumerate(sides))[:: -1 if len(rates[0]) % 2 else 1]:
                path, before = side.folder / "requests", sum(side.cpu_seconds())
                path.write_bytes(b"".join(b"%d\n%s" % (len(request), request) for request in requests[sent[at] :]))
                count, rate = Site(side, []).run_script(WRK_SCRIPT.format(path=path), 1)
                # wrk abandons a request on each connection, and reads one more to check the script.
                sent[at] += count + CLIENTS + 1
                rates[at].append(rate)
                time.sleep(0.3)
                cpu[at] += sum(side.cpu_seconds()) - before
        # Indexes are still being extended.
        time.sleep(2)
        replays = [restart_cost(cluster, peers, holds, options.window) - idle for holds in [False, True]]
    print(f"inbox: {sent[0]} posts of 200 characters, {statistics.median(rates[0]):.0f}/s, {cpu[0]:.1f} s of CPU")
    print(f"  detection alone, twice: {', '.join(f'{one:.2f} s ({one / cpu[0]:.1%})' for one in replays)},", end=" ")
    print(f"after subtracting {idle:.2f} s for an empty log", flush=True)
    if options.before:
        print(f"  the other build {statistics.median(rates[1]):.0f}/s, {spread(*rates)}", flush=True)


def measure_suspension(cluster: Cluster, peers: Peers, options: argparse.Namespace) -> None:
    cluster.register("reader")
    names = [f"junk{number}" for number in range(options.accounts)]
    mention(cluster, peers, [(name, SPAM.format(random_text(1), random_text(1), name)) for name in names])
    found = settled_waves(cluster, peers)
    if [wave["accounts"] for wave in found] != [len(names)]:
        sys.exit(f"expected one wave of all accounts: {found}")

    def remaining() -> int:
        [wave] = [wave for wave in waves(cluster) if wave["id"] == found[0]["id"]]
        return wave["remaining"] if wave["state"] == "suspended" else len(names)

    victims = [pid for pid in cluster.pids if FIRST_HOST & set(read_words(Path(f"/proc/{pid}/cmdline")))]
    supervisor = int(read_words(Path(f"/proc/{victims[0]}/stat"))[3])
    command = [cluster.binary, "--topology=topology/lenss.toml", "--via=lenss1", "wave", "suspend", found[0]["id"]]
    # A stopped supervisor restarts nothing.
    os.kill(supervisor, signal.SIGSTOP)
    try:
        started = time.monotonic()
        with subprocess.Popen(command, cwd=cluster.folder, env=environment(cluster.folder)) as order:
            while remaining() == len(names) and order.poll() is None:
                pass
            order.kill()
            for pid in victims:
                os.kill(pid, signal.SIGKILL)
        killed, left = time.monotonic(), remaining()
        if not 0 < left < len(names):
            sys.exit(f"the host was not killed midway, but with {left} accounts left: raise --accounts")
        wait_until("the suspension", lambda: remaining() == 0)
        print(f"a wave of {len(names)} accounts: the command and its host were killed after", end=" ")
        print(f"{killed - started:.1f} s, with {left} left; finished {time.monotonic() - killed:.1f} s later")
        suspended = cluster.gaggle("--json", "suspend").count("junk")
        print(f"  {suspended} are suspended", flush=True)
        if suspended != len(names):
            sys.exit("some senders are not suspended")
    finally:
        os.kill(supervisor, signal.SIGCONT)


def main() -> None:
    parts = {"chat": measure_chat, "inbox": measure_inbox, "suspension": measure_suspension}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("gaggle", type=Path, help="an optimised build")
    parser.add_argument("part", choices=parts)
    parser.add_argument("--chat", type=Path, help="a file with a speaker, a tab and a text on each line")
    parser.add_argument("--before", type=Path, help="a build without detection, to compare the inbox's rate with")
    parser.add_argument("--posts", type=int, default=20_000, help="the most posts for the inbox")
    parser.add_argument("--window", type=float, default=12, help="the seconds for reading those posts again")
    parser.add_argument("--accounts", type=int, default=5000, help="the senders of the wave that is suspended")
    options = parser.parse_args()
    if not 1000 <= options.posts <= REPLAYED_ENTRIES // 2 or options.accounts < 5:
        parser.error(f"--posts must be from 1000 to {REPLAYED_ENTRIES // 2}, and --accounts at least 5")
    if options.part == "chat" and not options.chat:
        parser.error("chat needs --chat")
    for path in filter(None, [options.gaggle, options.chat, options.before]):
        if not path.is_file():
            parser.error(f"{path} is not a file")
    for program in ["wrk", "openssl"]:
        if not shutil.which(program):
            parser.error(f"{program} is not installed")
    with start(options.gaggle) as cluster:
        parts[options.part](cluster, Peers(SERVERS, DOMAIN), options)


main()
