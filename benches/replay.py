"""Replays a real chat through the API, among users who follow each other as in a real social graph."""

import itertools
import re
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from servers import Cluster

CLIENTS = 16


def read_pairs(path: Path, pattern: str, shape: str) -> list[tuple[str, str]]:
    """The two groups of a pattern in each line."""
    pairs = []
    for number, line in enumerate(path.read_text(errors="replace").rstrip("\n").split("\n"), 1):
        found = re.fullmatch(pattern, line)
        if not found:
            sys.exit(f"{path}:{number}: expected {shape}")
        pairs.append((found[1], found[2]))
    return pairs


def numbered(keys: list[str]) -> dict[str, int]:
    """Numbers keys in the order of their first appearance."""
    return {key: number for number, key in enumerate(dict.fromkeys(keys))}


def with_mention(text: str, speakers: dict[str, int]) -> str:
    """A chat line that starts with `name:` or `name,` addresses that speaker."""
    found = re.match(r"([^\s:,]+)[:,] ", text)
    return f"@u{speakers[found[1]]} {text[found.end() :]}" if found and found[1] in speakers else text


def replay(cluster: Cluster, chat: Path, graph: Path) -> None:
    """The nth speaker is the nth node of the graph. A speaker posts each line, and then reads the home timeline."""
    lines = read_pairs(chat, r"([^\t]+)\t(.*)", "a name, a tab and a text")
    lines = [(name, text) for name, text in lines if text.strip()]
    edges = read_pairs(graph, r"\s*(\d+)\s+(\d+)\s*", "two numbers")
    speakers, nodes = numbered([name for name, _ in lines]), numbered(list(itertools.chain(*edges)))
    follows = sorted({(nodes[a], nodes[b]) for edge in edges for a, b in [edge, edge[::-1]] if a != b})
    if len(lines) < 2:
        sys.exit(f"{chat} has fewer than two texts")

    def speak(line: tuple[str, str]) -> tuple[float, float, int]:
        token, start = tokens[speakers[line[0]]], time.perf_counter()
        cluster.send("/api/v1/statuses", {"status": with_mention(line[1], speakers)}, token)
        posted = time.perf_counter()
        page = cluster.send("/api/v1/timelines/home", token=token)
        return posted - start, time.perf_counter() - posted, len(page)

    with ThreadPoolExecutor(CLIENTS) as pool:
        tokens = list(pool.map(cluster.register, (f"u{number}" for number in range(max(len(speakers), len(nodes))))))
        ids = list(pool.map(cluster.account_id, tokens))
        list(pool.map(lambda pair: cluster.follow(tokens[pair[0]], ids[pair[1]]), follows))
        before, start = cluster.cpu_seconds(), time.perf_counter()
        posting, reading, sizes = zip(*pool.map(speak, lines), strict=True)
        elapsed = time.perf_counter() - start
    gateway, rest = ((now - then) / len(lines) * 1e6 for now, then in zip(cluster.cpu_seconds(), before, strict=True))

    stored = cluster.request("/api/v1/instance", token=tokens[0])["stats"]["status_count"]
    print(f"{len(tokens)} users with {len(follows)} follows: {len(lines)} posts acknowledged, {stored} stored")
    print(f"a post and a timeline of {statistics.mean(sizes) / 1000:.0f} kB: {len(lines) / elapsed:.0f}/s,", end=" ")
    print(f"each with {gateway:.0f} µs of CPU in the gateway and {rest:.0f} µs in the other processes")
    for name, latencies in [("post", posting), ("timeline", reading)]:
        percentiles = statistics.quantiles(latencies, n=100)
        print(f"  {name}: p50 {percentiles[49] * 1000:.1f} ms, p99 {percentiles[98] * 1000:.1f} ms")
    if stored != len(lines):
        sys.exit("the cluster does not hold exactly the acknowledged posts")
