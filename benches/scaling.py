#!/usr/bin/env python3
"""Measures how reads, live streams and media downloads grow with 1, 3 and 5 hosts that each have a fixed CPU share.

The three clusters run on this machine, on free ports, and take load in turns, at all of their gateways. It needs wrk.
The share is a cgroup quota (v1 or v2), which needs root. Without one, only the estimate from CPU time is printed.
"""

import argparse
import json
import os
import random
import re
import resource
import selectors
import shutil
import signal
import socket
import statistics
import struct
import subprocess
import sys
import tempfile
import threading
import time
import urllib.error
import urllib.request
import zlib
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, TypeVar

from servers import APP, cgroup_parent, free_ports, sign_up

SIZES = [1, 3, 5]
ROLES = ["master", "worker", "worker", "connector"]
ACCOUNTS = 32
FOLLOWS = 10
STREAMS_PER_HOST = 256
# Concurrent posts, and the posts by which the slowest host's streams may lag before posting pauses.
WRITERS = 8
LAG_POSTS = 16
# A host that has used its quota stops until the period ends, and must not seem dead.
PERIOD_US = 20_000
# A host that uses less of its share than this was limited by something else, such as a busy machine.
SATURATED = 0.9
PUBLIC_URL = "https://bench.example"
SETTINGS = f"""
cluster = "scaling"
[web]
behind_proxy = true
url = "{PUBLIC_URL}"
[people]
registration = "open"
"""
# Requests are rate limited per account or address, so the load rotates through many values of one header.
WRK_SCRIPT = """
requests, n = {}, 0
init = function()
  for i, value in ipairs({%s}) do requests[i] = wrk.format(nil, nil, {["%s"] = value}) end
end
request = function()
  n = n + 1
  return requests[n %% #requests + 1]
end
"""
EVENT = b"event: update"

Json = dict[str, Any]
T = TypeVar("T")


@dataclass
class Host:
    """A host's gateway, its processes, and their cgroup if there is one."""

    port: int
    pids: list[int] = field(default_factory=list)
    cgroup: Path | None = None

    def limit(self, share: float | None) -> None:
        if not self.cgroup:
            return
        quota = round(share * PERIOD_US) if share else None
        if (self.cgroup / "cpu.max").exists():
            (self.cgroup / "cpu.max").write_text(f"{quota or 'max'} {PERIOD_US}")
        else:
            (self.cgroup / "cpu.cfs_period_us").write_text(str(PERIOD_US))
            (self.cgroup / "cpu.cfs_quota_us").write_text(str(quota or -1))

    def cpu_seconds(self) -> float:
        """Fails if a process has ended: its successor would run outside the cgroup."""
        # The id that clock_getcpuclockid(3) returns, which Python does not wrap.
        return sum(time.clock_gettime((~pid << 3) | 2) for pid in self.pids)

    def request(self, path: str, token: str, body: Json | bytes | None = None, kind: str = "application/json") -> Json:
        headers = {"Content-Type": kind} | ({"Authorization": f"Bearer {token}"} if token else {})
        data = json.dumps(body).encode() if isinstance(body, dict) else body
        request = urllib.request.Request(f"http://127.0.0.1:{self.port}{path}", data, headers)
        with urllib.request.urlopen(request, timeout=60) as response:
            return json.load(response)

    def post(self, token: str) -> None:
        self.request("/api/v1/statuses", token, {"status": f"a post of some sixty bytes, written at {time.time_ns()}"})


@dataclass
class Cluster:
    folder: Path
    hosts: list[Host]
    tokens: list[str] = field(default_factory=list)
    picture_path: str = ""


@dataclass
class Sample:
    """The operations of one measurement, its duration, and the CPU time of each host."""

    operations: int
    seconds: float
    cpu_seconds: list[float]


def wait_for(what: str, attempt: Callable[[], T]) -> T:
    deadline, problem = time.monotonic() + 60, ""
    while time.monotonic() < deadline:
        try:
            return attempt()
        except (subprocess.CalledProcessError, urllib.error.URLError) as error:
            problem = str(error)
        time.sleep(0.3)
    sys.exit(f"timed out waiting for {what}: {problem}")


def topology(hosts: list[Host]) -> str:
    """Hosts like those of topology/spread.toml, each with a gateway."""
    text, ports = SETTINGS, iter(free_ports(len(hosts) * len(ROLES)))
    for number, host in enumerate(hosts):
        text += f'[[host]]\nname = "h{number}"\n'
        for place, role in enumerate(ROLES):
            text += f'[[host.process]]\nid = "h{number}-{place}"\nrole = "{role}"\naddr = "127.0.0.1:{next(ports)}"\n'
            text += f'http = "127.0.0.1:{host.port}"\n' if role == "master" else ""
    return text


@contextmanager
def start_cluster(binary: Path, size: int) -> Iterator[Cluster]:
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        hosts = [Host(port) for port in free_ports(size)]
        if parent := cgroup_parent("cpu"):
            for host in hosts:
                host.cgroup = Path(tempfile.mkdtemp(prefix="gaggle-scaling-", dir=parent))
                stack.callback(host.cgroup.rmdir)
        (folder / "cluster.toml").write_text(topology(hosts))
        env = os.environ | {"GAGGLE_HOME": f"{folder}/home", "GAGGLE_TOPOLOGY": f"{folder}/cluster.toml"}
        up = subprocess.Popen([binary, "up"], env=env, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        stack.callback(up.wait)
        stack.callback(up.terminate)
        ask = [binary, "status", "--json"]
        status = wait_for("a healthy cluster", lambda: subprocess.run(ask, env=env, capture_output=True, check=True))
        for host, found in zip(hosts, json.loads(status.stdout)["hosts"], strict=True):
            host.pids = [process["pid"] for process in found["processes"]]
            for pid in host.pids if host.cgroup else []:
                Path(f"{host.cgroup}/cgroup.procs").write_text(str(pid))
        yield Cluster(folder, hosts)


def noise_png(side: int) -> bytes:
    def chunk(content: bytes) -> bytes:
        return struct.pack("!I", len(content) - 4) + content + struct.pack("!I", zlib.crc32(content))

    rows = b"".join(b"\0" + random.Random(row).randbytes(side * 3) for row in range(side))
    header = b"IHDR" + struct.pack("!IIBBBBB", side, side, 8, 2, 0, 0, 0)
    return b"\x89PNG\r\n\x1a\n" + chunk(header) + chunk(b"IDAT" + zlib.compress(rows)) + chunk(b"IEND")


def populate(cluster: Cluster) -> None:
    """Registers the accounts, fills their home timelines with 20 posts each, and posts a picture."""
    first, tokens = cluster.hosts[0], cluster.tokens
    wait_for("the gateway", lambda: first.request("/api/v1/apps", "", APP))
    names = [f"user{number}" for number in range(ACCOUNTS)]
    tokens += sign_up(lambda path, form, token: first.request(path, token, form), names)
    ids = [first.request("/api/v1/accounts/verify_credentials", token)["id"] for token in tokens]

    def follow_others(number: int) -> None:
        for other in range(number + 1, number + 1 + FOLLOWS):
            first.request(f"/api/v1/accounts/{ids[other % ACCOUNTS]}/follow", tokens[number], {})

    with ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(follow_others, range(ACCOUNTS)))
        list(pool.map(first.post, tokens * 2))
    head = b'--part\r\nContent-Disposition: form-data; name="file"; filename="a.png"\r\n\r\n'
    form = head + noise_png(192) + b"\r\n--part--\r\n"
    kind = "multipart/form-data; boundary=part"
    media = wait_for("an upload", lambda: first.request("/api/v1/media", tokens[0], form, kind))
    first.request("/api/v1/statuses", tokens[0], {"media_ids": [media["id"]]})
    cluster.picture_path = media["url"].removeprefix(PUBLIC_URL)
    for host in cluster.hosts:
        url = f"http://127.0.0.1:{host.port}{cluster.picture_path}"
        wait_for("the picture at every host", lambda url=url: urllib.request.urlopen(url, timeout=60).read())


def limited(cluster: Cluster, share: float, load: Callable[[], int]) -> Sample:
    """Runs a load, which returns its number of operations, while each host has only its share."""
    try:
        for host in cluster.hosts:
            host.limit(share)
        start, before = time.monotonic(), [host.cpu_seconds() for host in cluster.hosts]
        operations = load()
        used = [host.cpu_seconds() - earlier for host, earlier in zip(cluster.hosts, before, strict=True)]
        return Sample(operations, time.monotonic() - start, used)
    finally:
        for host in cluster.hosts:
            host.limit(None)


def wrk(cluster: Cluster, path: str, header: tuple[str, list[str]], seconds: int) -> int:
    """Requests a path from all gateways at once. Returns the number of responses."""
    script, (name, values) = cluster.folder / "wrk.lua", header
    script.write_text(WRK_SCRIPT % (", ".join(map(json.dumps, values)), name))
    command = ["wrk", "-t1", "-c32", f"-d{seconds}s", "--timeout", "60s", "-s", str(script)]
    commands = [[*command, f"http://127.0.0.1:{host.port}{path}"] for host in cluster.hosts]
    with ThreadPoolExecutor(len(commands)) as pool:
        output = b"".join(pool.map(subprocess.check_output, commands)).decode()
    if "Non-2xx" in output or "Socket errors" in output:
        sys.exit(f"some requests failed:\n{output}")
    return sum(map(int, re.findall(r"(\d+) requests in", output)))


def reads(cluster: Cluster, share: float, seconds: int) -> Sample:
    header = ("Authorization", [f"Bearer {token}" for token in cluster.tokens])
    return limited(cluster, share, lambda: wrk(cluster, "/api/v1/timelines/home?limit=20", header, seconds))


def downloads(cluster: Cluster, share: float, seconds: int) -> Sample:
    header = ("X-Forwarded-For", [f"10.0.{number // 256}.{number % 256}" for number in range(1024)])
    return limited(cluster, share, lambda: wrk(cluster, cluster.picture_path, header, seconds))


class Streams:
    """Public streams at every gateway, and the number of posts that they have delivered at each."""

    def __init__(self, cluster: Cluster, stack: ExitStack) -> None:
        self.delivered = [0] * len(cluster.hosts)
        self.selector = stack.enter_context(selectors.DefaultSelector())
        for place, host in enumerate(cluster.hosts):
            for number in range(STREAMS_PER_HOST):
                stream = stack.enter_context(socket.create_connection(("127.0.0.1", host.port), timeout=60))
                headers = f"Host: 127.0.0.1:{host.port}\r\nAuthorization: Bearer {cluster.tokens[number % ACCOUNTS]}"
                stream.sendall(f"GET /api/v1/streaming/public HTTP/1.1\r\n{headers}\r\n\r\n".encode())
                if not (response := stream.recv(4096)).startswith(b"HTTP/1.1 200"):
                    sys.exit(f"a stream was rejected: {response!r}")
                self.selector.register(stream, selectors.EVENT_READ, (place, stream, bytearray()))

    def read(self, seconds: float) -> int:
        """Returns the number of events that arrive in this time."""
        before, end = sum(self.delivered), time.monotonic() + seconds
        while time.monotonic() < end:
            for key, _ in self.selector.select(0.01):
                place, stream, unread = key.data
                if not (received := stream.recv(1 << 16)):
                    sys.exit("a stream has ended")
                unread += received
                self.delivered[place] += unread.count(EVENT)
                del unread[: 1 - len(EVENT)]
        return sum(self.delivered) - before


def events(cluster: Cluster, share: float, seconds: int) -> Sample:
    """Posts at all hosts, as fast as every host's streams keep up. Each host also stores every post."""
    done, posts = threading.Event(), [0] * WRITERS

    def write(writer: int) -> None:
        while not done.wait(0.002):
            if sum(posts) - min(streams.delivered) / STREAMS_PER_HOST < LAG_POSTS:
                posts[writer] += 1
                turn = sum(posts)
                cluster.hosts[turn % len(cluster.hosts)].post(cluster.tokens[turn % ACCOUNTS])

    with ExitStack() as stack, ThreadPoolExecutor(WRITERS) as pool:
        streams = Streams(cluster, stack)
        writers = pool.map(write, range(WRITERS))
        try:
            sample = limited(cluster, share, lambda: streams.read(seconds))
        finally:
            done.set()
        list(writers)
        return sample


WORKLOADS = {
    "home timelines (target: a gain of 0.8)": reads,
    f"events on {STREAMS_PER_HOST} public streams per host": events,
    "downloads of a picture": downloads,
}


def columns(rates: dict[int, list[float]], size: int) -> str:
    """The median rate, and the median gain per added host: 1 if each adds what one host alone does."""
    gains = [(rate / alone - 1) / (size - 1) for rate, alone in zip(rates[size], rates[1], strict=True) if size > 1]
    gain = f"{statistics.median(gains):.2f} ({min(gains):.2f} to {max(gains):.2f})" if gains else ""
    return f"{statistics.median(rates[size]):9.0f}  {gain:22}"


def report(name: str, samples: dict[int, list[Sample]], share: float) -> None:
    measured = {size: [one.operations / one.seconds for one in samples[size]] for size in SIZES}
    by_cpu = {size: [one.operations / sum(one.cpu_seconds) * share * size for one in samples[size]] for size in SIZES}
    print(f"\n{name}\nhosts  by CPU/s  {'gain per added host':22}", end="")
    print(f"{'measured/s':>10} {'gain per added host':22} share used" if cgroup_parent("cpu") else "")
    for size in SIZES:
        print(f"{size:5} {columns(by_cpu, size)}", end="")
        used = statistics.median(statistics.mean(one.cpu_seconds) / one.seconds / share for one in samples[size])
        warning = "" if used >= SATURATED else ", so the hosts were not the limit"
        print(f"{columns(measured, size)} {used:.0%}{warning}" if cgroup_parent("cpu") else "")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path, help="an optimised build of gaggle")
    parser.add_argument("--share", type=float, default=0.15, help="cores per host (default: 0.15, for two cores)")
    parser.add_argument("--seconds", type=int, default=3, help="of each measurement (default: 3)")
    parser.add_argument("--rounds", type=int, default=3, help="measurements of each kind (default: 3)")
    options = parser.parse_args()
    if not shutil.which("wrk") or not shutil.which(options.binary.resolve()):
        parser.error("wrk or the binary is missing")
    if options.share < 0.05 or min(options.seconds, options.rounds) < 1:
        parser.error("the share must be at least 0.05, and seconds and rounds at least 1")
    # Leaves through the context managers, which stop the clusters and remove the cgroups.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    os.environ["no_proxy"] = "127.0.0.1"
    with ExitStack() as stack:
        clusters = {size: stack.enter_context(start_cluster(options.binary.resolve(), size)) for size in SIZES}
        for cluster in clusters.values():
            populate(cluster)
        print(f"Each host has {options.share} cores. 'By CPU' is the rate that the CPU time per operation allows.")
        for name, workload in WORKLOADS.items():
            samples: dict[int, list[Sample]] = {size: [] for size in SIZES}
            for size in SIZES * options.rounds:
                samples[size].append(workload(clusters[size], options.share, options.seconds))
            report(name, samples, options.share)


main()
