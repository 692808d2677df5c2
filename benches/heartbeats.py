#!/usr/bin/env python3
"""Measures the bytes that a host of topology/spread.toml sends to the other hosts while nobody writes.

Usage: benches/heartbeats.py BINARY [BINARY...]

The binaries run in turns; debug builds send the same bytes. Packets are counted with their IP and UDP headers, on the
loopback interface of a private network namespace. That needs `ip`, `unshare`, and root or user namespaces.
"""

import json
import os
import shutil
import socket
import statistics
import struct
import subprocess
import sys
import tempfile
import time
import tomllib
from collections import Counter, defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

TOPOLOGY = Path(__file__).resolve().parent.parent / "topology/spread.toml"
ROUNDS = 2
SECONDS = 8
# New connections probe the path's MTU, and a change of sessions takes a moment to spread.
SETTLE_SECONDS = 3
MONTH_SECONDS = 30 * 24 * 3600
# Each case adds a client at these hosts.
CASES = {"no client": [], "a client at one host": ["a"], "a client at every host": ["b", "c"]}
HEADER_BYTES = 28
ETH_P_IP = 0x0800
# The process at each port.
PROCESSES = {
    int(process["addr"].rpartition(":")[2]): process | {"host": host["name"]}
    for host in tomllib.loads(TOPOLOGY.read_text())["host"]
    for process in host["process"]
}
HOSTS = sorted({process["host"] for process in PROCESSES.values()})


@dataclass(frozen=True)
class Packet:
    """An IP packet from one host to another."""

    sender: str
    kind: str
    size: int


def kind_of(payload: int) -> str:
    """Packets are encrypted, so only their size tells what they carry. QUIC adds 26 bytes to its frames."""
    return "pulses" if payload < 21 else "acknowledgements" if payload < 40 else "messages"


def capture() -> list[Packet]:
    packets, end = [], time.monotonic() + SECONDS
    with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(ETH_P_IP)) as tap:
        tap.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 << 20)
        while time.monotonic() < end:
            size, protocol, source, target = struct.unpack("!2xH5xB10xHH", tap.recv(24))
            if protocol == socket.IPPROTO_UDP and source in PROCESSES and target in PROCESSES:
                sender, receiver = PROCESSES[source], PROCESSES[target]
                if sender["host"] != receiver["host"]:
                    kind = f"{sender['role']} to {receiver['role']}, {kind_of(size - HEADER_BYTES)}"
                    packets.append(Packet(sender["host"], kind, size))
    return packets


@contextmanager
def running(*command: str | Path) -> Iterator[None]:
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            yield
        finally:
            process.terminate()


def await_clients(binary: Path, hosts: list[str]) -> None:
    """Waits until the cluster is healthy, and exactly these hosts have clients."""
    deadline = time.monotonic() + 30
    while True:
        status = subprocess.run([binary, "status", "--json"], capture_output=True, text=True, check=False)
        if status.returncode == 0:
            if [host["name"] for host in json.loads(status.stdout)["hosts"] if host["sessions"]] == hosts:
                return
        if time.monotonic() > deadline:
            sys.exit(f"{binary}: no healthy cluster with clients at {hosts}: {status.stdout}{status.stderr}")
        time.sleep(0.3)


def measure(binary: Path) -> dict[str, list[Packet]]:
    """Starts a cluster, and captures its packets in each case."""
    with tempfile.TemporaryDirectory() as folder, ExitStack() as processes:
        Path(folder, "topology").mkdir()
        os.environ["GAGGLE_TOPOLOGY"] = shutil.copy(TOPOLOGY, f"{folder}/topology")
        os.environ["GAGGLE_HOME"] = f"{folder}/home"
        # `gaggle up` watches the cluster through a connection of its own, which may count as a client.
        for process in PROCESSES.values():
            processes.enter_context(running(binary, "node", process["id"]))
        await_clients(binary, [])
        # With this profile, `status` would count as a client too.
        client = ["env", f"GAGGLE_HOME={folder}/client", binary]
        subprocess.run([*client, "login", "reader"], capture_output=True, check=True)
        captured, connected = {}, []
        for case, hosts in CASES.items():
            for host in hosts:
                processes.enter_context(running(*client, "--via", host, "timeline", "--follow"))
            connected += hosts
            await_clients(binary, connected)
            time.sleep(SETTLE_SECONDS)
            captured[case] = capture()
        return captured


def busiest_bytes_per_second(packets: list[Packet]) -> float:
    return max(sum(packet.size for packet in packets if packet.sender == host) for host in HOSTS) / SECONDS


def report(binary: Path, rounds: list[dict[str, list[Packet]]]) -> None:
    print(f"{binary}, the host that sends most:")
    for case in CASES:
        rate = statistics.mean(busiest_bytes_per_second(captured[case]) for captured in rounds)
        print(f"  {case}: {rate * 8 / 1000:.1f} kbit/s, {rate * MONTH_SECONDS / 1e9:.1f} GB in 30 days")
    print("  the last case, for an average host:")
    packets = [packet for captured in rounds for packet in captured[list(CASES)[-1]]]
    counts, sizes, seconds = Counter(packet.kind for packet in packets), Counter(), SECONDS * len(rounds) * len(HOSTS)
    for packet in packets:
        sizes[packet.kind] += packet.size
    for kind, size in sizes.most_common():
        print(f"    {kind}: {counts[kind] / seconds:.1f}/s of {size / counts[kind]:.0f} B, {size / seconds:.0f} B/s")


def main() -> None:
    binaries = [Path(name).resolve() for name in sys.argv[1:]]
    if not binaries or not all(map(shutil.which, ["ip", "unshare", *binaries])):
        sys.exit(__doc__)
    if not os.environ.get("GAGGLE_BENCH_INSIDE"):
        unshare = ["unshare", "--net", *(["--map-root-user"] if os.geteuid() else [])]
        os.execvpe("unshare", [*unshare, sys.executable, *sys.argv], os.environ | {"GAGGLE_BENCH_INSIDE": "1"})
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    rounds = defaultdict(list)
    for binary in binaries * ROUNDS:
        rounds[binary].append(measure(binary))
    for binary, captured in rounds.items():
        report(binary, captured)


main()
