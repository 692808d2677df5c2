#!/usr/bin/env python3
"""Compares the HTTP rates of two builds.

A virtual machine's speed varies more between turns than two builds do. So both clusters are loaded at the same time,
and share the cores and that noise. Each turn starts new clusters, which place their duties and their memory anew.
It needs wrk. With TMPDIR on a tmpfs, the disk does not hide a difference in CPU time.
"""

import argparse
import shutil
import statistics
import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

from api import CLIENTS, REQUESTS, Site, prepare_cluster
from servers import start_cluster


def run_turn(builds: list[Path], seconds: int) -> dict[str, list[float]]:
    """The rate of each build, by workload."""
    with ExitStack() as stack, ThreadPoolExecutor(len(builds)) as pool:
        sites: list[Site] = []
        for build in builds:
            folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
            sites.append(prepare_cluster(stack.enter_context(start_cluster(build.resolve(), folder)), CLIENTS))
        rates = {}
        for workload in REQUESTS:
            runs = [pool.submit(site.wrk, workload, seconds) for site in sites]
            rates[workload] = [run.result()[1] for run in runs]
        return rates


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("builds", type=Path, nargs=2, metavar="GAGGLE", help="the build to measure, then the baseline")
    parser.add_argument("--times", type=int, default=10, help="turns")
    parser.add_argument("--seconds", type=int, default=4, help="the length of each workload in a turn")
    options = parser.parse_args()
    if min(options.times, options.seconds) < 1 or not all(build.is_file() for build in options.builds):
        parser.error("both builds must be files, and the sizes at least 1")
    if not shutil.which("wrk"):
        parser.error("wrk is not installed")
    ratios: dict[str, list[float]] = {workload: [] for workload in REQUESTS}
    for turn in range(options.times):
        order = 1 if turn % 2 == 0 else -1
        for workload, rates in run_turn(options.builds[::order], options.seconds).items():
            ours, theirs = rates[::order]
            ratios[workload].append(ours / theirs)
    for workload, found in ratios.items():
        print(f"{workload}: ratio {statistics.median(found):.3f} ({min(found):.2f} to {max(found):.2f})")


main()
