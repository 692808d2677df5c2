#!/usr/bin/env python3
"""Measures `gaggle import` of follows and likes into the reference cluster, for each binary in turn."""

import argparse
import json
import random
import resource
import tempfile
import time
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

from servers import Cluster, start_cluster

Line = dict[str, Any]


def import_lines(cluster: Cluster, name: str, lines: list[Line], year: int) -> str:
    """Imports lines with times in this year, and returns the rate and the CPU time of a line."""
    path, dice = cluster.folder / f"{name}.jsonl", random.Random(year)
    with path.open("w") as file:
        for line in lines:
            at = datetime(year, 1, 1, tzinfo=UTC) + timedelta(days=365 * dice.random())
            fields = {"v": 1, "id": dice.randbytes(16).hex(), "at": at.strftime("%Y-%m-%dT%H:%M:%S.%fZ")}
            print(json.dumps(fields | line), file=file)

    def clocks() -> list[float]:
        return [time.monotonic(), sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]), sum(cluster.cpu_seconds())]

    before = clocks()
    summary = json.loads(cluster.gaggle("import", str(path), "--json"))
    wall, client, hosts = ((end - start) / len(lines) for start, end in zip(before, clocks(), strict=True))
    if summary["imported"] != len(lines):
        raise SystemExit(f"of {len(lines)} {name}: {summary}")
    return f"{name}: {1 / wall:,.0f} lines/s, CPU/line {client * 1e6:.0f} us (client) + {hosts * 1e6:.0f} us (hosts)"


def measure(cluster: Cluster, accounts: int, each: int) -> None:
    dice = random.Random(0)
    keys = [dice.randbytes(32).hex() for _ in range(accounts)]
    people = [{"by": {"key": key}, "kind": "person", "registered": f"u{n}"} for n, key in enumerate(keys)]
    import_lines(cluster, "accounts", people, 2020)
    users = [line["by"] for line in map(json.loads, cluster.gaggle("export").splitlines()) if line["kind"] == "person"]
    posts = [{"by": by, "kind": "post", "id": "p", "post": f"{by['user']}/p", "text": "hello"} for by in users]
    import_lines(cluster, "posts", posts, 2021)
    pairs = [(by, other["user"]) for by in users for other in dice.sample(users, each) if other != by]
    dice.shuffle(pairs)
    toggle = {"kind": "set", "value": True}
    follows = [toggle | {"by": by, "setting": "join", "person": other} for by, other in pairs]
    likes = [toggle | {"by": by, "setting": "like", "post": f"{other}/p"} for by, other in pairs]
    print(cluster.binary, import_lines(cluster, "follows", follows, 2022), flush=True)
    print(cluster.binary, import_lines(cluster, "likes", likes, 2023), flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binaries", nargs="+", type=Path)
    parser.add_argument("--accounts", type=int, default=500)
    parser.add_argument("--each", type=int, default=50, help="follows and likes of each account")
    arguments = parser.parse_args()
    for binary in arguments.binaries:
        with tempfile.TemporaryDirectory() as folder, start_cluster(binary.resolve(), Path(folder)) as cluster:
            measure(cluster, arguments.accounts, arguments.each)


if __name__ == "__main__":
    main()
