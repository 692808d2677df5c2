#!/usr/bin/env python3
"""Checks that a site fits machines with 1 GB: under load, with three large uploads at once, a backup and a catch-up.

It samples the memory that the kernel could not reclaim, over all processes of each host, including decoders and
backups. It fails above the 80% that the package's service allows. As root, it also enforces that limit with a cgroup
for each host, which includes the page cache. It needs curl and ffmpeg.
"""

import argparse
import json
import random
import re
import select
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

from servers import SETTINGS, Server, cgroup_parent, environment, free_ports, read_words, run, sign_up, wait_until

LIMIT_MB = 800
PATIENCE = 900
CLIENTS, STREAMS_PER_CLIENT = 8, 60
# ffmpeg's arguments for files near the default limits: 96 MB, 4K HEVC as from a phone, and 64 megapixels.
UPLOADS = {
    "long.mp4": "testsrc2=640x360:d=8 -preset ultrafast -b:v 96M -maxrate 96M -bufsize 9M -x264-params filler=1",
    "phone.mp4": "testsrc2=3840x2160:d=0.6 -c:v libx265 -preset ultrafast -x265-params log-level=0",
    "large.png": "color=teal:9200x6900 -frames:v 1",
}


def megabytes(pid: int) -> float:
    """The anonymous and shared memory, and the page tables, of a process and its descendants."""
    total = 0.0
    with suppress(OSError):
        status = Path(f"/proc/{pid}/status").read_text()
        total += sum(map(int, re.findall(r"(?:RssAnon|RssShmem|VmPTE|VmSwap):\s*(\d+)", status))) * 1_024 / 1e6
        for task in Path(f"/proc/{pid}/task").iterdir():
            with suppress(OSError):
                total += sum(megabytes(int(child)) for child in read_words(task / "children"))
    return total


class Site:
    """Three equal hosts. The first takes all requests, as the holder of a floating address does."""

    def __init__(self, binary: Path, folder: Path, stack: ExitStack) -> None:
        self.folder, self.stack = folder, stack
        self.command = [binary, "--topology", folder / "topology.toml", "--timeout", str(PATIENCE)]
        self.hosts: dict[str, subprocess.Popen[bytes]] = {}
        self.peaks: Counter[str] = Counter()
        self.events: list[Path] = []
        self.is_over = threading.Event()
        ports, text = free_ports(15), f'cluster = "memory"\n{SETTINGS}'
        self.gateway = Server(folder, ports[1], binary)
        for host in "abc":
            text += f'[[host]]\nname = "{host}"\n'
            for number, role in enumerate(["master", "worker", "worker", "connector"]):
                text += f'[[host.process]]\nid = "{host}{number}"\nrole = "{role}"\naddr = "127.0.0.1:{ports.pop(0)}"\n'
                text += f'http = "127.0.0.1:{ports.pop(0)}"\n' if role == "master" else ""
        (folder / "topology.toml").write_text(text)

    def limited(self) -> list[str]:
        """The prefix that runs a command in a new cgroup with the limit."""
        if not (parent := cgroup_parent("memory")):
            print("the limit is not enforced, because no cgroup can be created")
            return []
        group = Path(tempfile.mkdtemp(prefix="gaggle-memory-", dir=parent))
        self.stack.callback(group.rmdir)
        is_v2 = (group / "memory.max").exists()
        (group / ("memory.max" if is_v2 else "memory.limit_in_bytes")).write_text(str(LIMIT_MB * 1_000_000))
        self.events.append(group / ("memory.events" if is_v2 else "memory.oom_control"))
        return ["sh", "-c", 'echo $$ >"$0" && exec "$@"', str(group / "cgroup.procs")]

    def start(self, host: str) -> None:
        variables = environment(self.folder) | {"GAGGLE_LOG": "error", "GAGGLE_MEMORY_MB": "1000"}
        command = [*self.limited(), *self.command, "up", "--host", host]
        up = subprocess.Popen(command, env=variables, stdout=subprocess.DEVNULL)
        self.hosts[host] = self.stack.enter_context(up)
        self.stack.callback(up.terminate)

    def gaggle(self, *arguments: str, check: bool = True) -> str:
        command, variables = [*self.command, "--json", *arguments], environment(self.folder)
        return subprocess.run(command, env=variables, check=check, stdout=subprocess.PIPE, text=True).stdout

    def wait_until_healthy(self) -> None:
        def is_healthy() -> bool:
            time.sleep(2)
            return '"degraded":false' in self.gaggle("status", check=False)

        wait_until("a healthy cluster", is_healthy, PATIENCE)

    def sample(self) -> None:
        while not self.is_over.wait(0.25):
            self.peaks |= Counter({host: round(megabytes(up.pid)) for host, up in list(self.hosts.items())})

    def end_phase(self, name: str) -> int:
        peaks, self.peaks = self.peaks, Counter()
        print(f"{name}: peak MB per host {dict(peaks)}", flush=True)
        if any("oom_kill 0" not in path.read_text() for path in self.events):
            sys.exit("the kernel has killed a process")
        return max(peaks.values())

    def import_lines(self, lines: list[dict[str, Any]]) -> None:
        path = self.folder / "import.jsonl"
        path.write_text("".join(json.dumps({"v": 1, "id": random.randbytes(16).hex()} | line) + "\n" for line in lines))
        if (summary := json.loads(self.gaggle("import", str(path))))["imported"] != len(lines):
            sys.exit(f"of {len(lines)} lines: {summary}")

    def seed(self, accounts: int, each: int) -> None:
        keys = [{"key": random.randbytes(32).hex()} for _ in range(accounts)]
        self.import_lines([{"by": by, "kind": "person", "registered": f"u{n}"} for n, by in enumerate(keys)])
        users = [line["by"] for line in map(json.loads, self.gaggle("export").splitlines()) if line["kind"] == "person"]
        for n in range(each):
            post = {"kind": "post", "id": f"p{n}", "text": "The geese are back on the lake, and louder than last year."}
            self.import_lines([post | {"by": by, "post": f"{by['user']}/p{n}"} for by in users])
            follow = {"kind": "set", "setting": "join", "value": True, "person": users[n]["user"]}
            self.import_lines([follow | {"by": by} for by in users[each:]])

    def load(self, token: str, accounts: int, pause: float) -> int:
        """Reads and writes with streams open until the end, and returns the number of requests."""
        count, address = 0, ("127.0.0.1", self.gateway.port)
        head = f"GET /api/v1/streaming/user?access_token={token} HTTP/1.1\r\nHost: bench.example\r\n\r\n"
        with ExitStack() as stack:
            streams = [stack.enter_context(socket.create_connection(address)) for _ in range(STREAMS_PER_CLIENT)]
            for stream in streams:
                stream.sendall(head.encode())
                if not stream.recv(4_096).startswith(b"HTTP/1.1 200"):
                    sys.exit("a stream was rejected")
            while not self.is_over.wait(pause):
                if not all(stream.recv(1 << 20) for stream in select.select(streams, [], [], 0)[0]):
                    sys.exit("a stream has ended")
                other = self.gateway.request(f"/api/v1/accounts/lookup?acct=u{random.randrange(accounts)}", None, token)
                self.gateway.send(f"/api/v1/accounts/{other['id']}/follow", {}, token)
                self.gateway.send("/api/v1/timelines/home", None, token)
                self.gateway.send("/api/v1/timelines/public", None, token)
                self.gateway.send("/api/v1/statuses", {"status": f"post {count}"}, token)
                count += 5
        return count

    def upload(self, name: str, token: str) -> None:
        form = ["-H", f"Authorization: Bearer {token}", "-F", f"file=@{self.folder / name}"]
        media = json.loads(run("curl", "-sS", *form, f"http://127.0.0.1:{self.gateway.port}/api/v1/media"))
        self.gateway.send("/api/v1/statuses", {"media_ids[]": media.get("id") or sys.exit(f"{name}: {media}")}, token)


def measure(site: Site, pool: ThreadPoolExecutor, accounts: int, each: int, pause: float) -> int:
    """Returns the highest peak."""
    for host in "abc":
        site.start(host)
    pool.submit(site.sample)
    site.wait_until_healthy()
    tokens = sign_up(site.gateway.request, [f"client{n}" for n in range(CLIENTS)])
    site.hosts["c"].terminate()
    site.hosts.pop("c").wait()
    site.seed(accounts, each)
    peaks = [site.end_phase("import")]
    clients = [pool.submit(site.load, token, accounts, pause) for token in tokens]
    time.sleep(15)
    peaks.append(site.end_phase("load"))
    list(pool.map(site.upload, UPLOADS, tokens))
    peaks.append(site.end_phase("load and three uploads"))
    site.gaggle("config", "set", "backup.to", str(site.folder / "backups"))
    site.start("c")
    wait_until("a backup", lambda: any(site.folder.glob("backups/backups/*/*.manifest")), PATIENCE)
    site.wait_until_healthy()
    peaks.append(site.end_phase("load, backup and catch-up"))
    site.is_over.set()
    store = json.loads(site.gaggle("status", check=False))["hosts"][0]["disk_bytes"]
    print(f"{sum(client.result() for client in clients)} requests succeeded; the store has {store / 1e6:.0f} MB")
    return max(peaks)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--accounts", type=int, default=10_000)
    parser.add_argument("--each", type=int, default=10, help="posts and follows of each account")
    parser.add_argument("--pause", type=float, default=0.5, help="seconds between the rounds of each client")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, ThreadPoolExecutor(2 * CLIENTS) as pool, ExitStack() as stack:
        for name, arguments in UPLOADS.items():
            run("ffmpeg", "-v", "error", "-f", "lavfi", "-i", *arguments.split(), Path(folder, name))
            print(f"{name} has {Path(folder, name).stat().st_size / 1e6:.1f} MB", flush=True)
        site = Site(options.binary.resolve(), Path(folder), stack)
        stack.callback(site.is_over.set)
        if (peak := measure(site, pool, options.accounts, options.each, options.pause)) > LIMIT_MB:
            sys.exit(f"a host needed {peak} MB, which is over {LIMIT_MB}")


if __name__ == "__main__":
    main()
