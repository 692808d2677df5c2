"""A network of namespaces with no route out: this process is the client, behind a router to three machines."""

import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

MACHINES = {"a": "10.46.1.1", "b": "10.46.1.2", "c": "10.46.1.3"}
FLOATING = "10.46.1.100"
# The router also runs the resolver and the certificate authority.
ROUTER = "10.46.0.1"
CLIENT = "10.46.0.2"
PATIENCE = 120

T = TypeVar("T")


class Failure(Exception):
    """The test has failed, for the reason given."""


def wait_for(what: str, attempt: Callable[[], T | None]) -> T:
    """Repeats `attempt` until it returns something true."""
    deadline, last = time.monotonic() + PATIENCE, ""
    while time.monotonic() < deadline:
        try:
            if result := attempt():
                return result
        except (Failure, OSError) as error:
            last = f": {error}"
        time.sleep(0.5)
    raise Failure(f"timed out waiting for {what}{last}")


def enter_sandbox() -> None:
    """Runs this program again in new network, mount and PID namespaces. The kernel ends all it starts when it exits."""
    links = [line.split(":")[0].strip() for line in Path("/proc/self/net/dev").read_text().splitlines()[2:]]
    if os.getpid() == 1 and links == ["lo"] and os.environ.get("GAGGLE_OUTAGE_INSIDE"):
        return
    # No proxy setting or topology of the caller may reach the clients.
    environment = {"PATH": os.environ["PATH"] + ":/usr/sbin:/sbin", "LANG": "C.UTF-8", "GAGGLE_OUTAGE_INSIDE": "1"}
    environment["TMPDIR"] = tempfile.gettempdir()
    unshare = ["unshare", "--net", "--pid", "--kill-child", "--mount-proc"]
    os.execvpe("unshare", [*unshare, sys.executable, "-B", *sys.argv], environment)


def inside(namespace: str | None, command: list[str]) -> list[str]:
    return ["nsenter", f"--net=/run/netns/{namespace}", *command] if namespace else command


def run(namespace: str | None, *command: str, stdin: str = "") -> str:
    """Runs a command to its end, and returns its output."""
    done = subprocess.run(inside(namespace, list(command)), input=stdin, capture_output=True, text=True)
    if done.returncode:
        raise Failure(f"`{' '.join(command)}` exited with {done.returncode}: {done.stdout}{done.stderr}")
    return done.stdout


class Network:
    """The namespaces, and the servers that run in them."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.servers: list[subprocess.Popen[bytes]] = []
        (folder / "resolv.conf").write_text(f"nameserver {ROUTER}\n")
        resolv_conf = Path("/etc/resolv.conf").resolve()
        run(None, "mount", "-t", "tmpfs", "-o", "mode=755", "none", "/run")
        if resolv_conf.is_relative_to("/run"):
            resolv_conf.parent.mkdir(parents=True, exist_ok=True)
            resolv_conf.touch()
        run(None, "mount", "--bind", str(folder / "resolv.conf"), str(resolv_conf))
        run(None, "ip", "netns", "add", "router")
        self.ip("router", "link set lo up", "link add lan type bridge", "addr add 10.46.1.254/24 dev lan")
        self.ip("router", "link set lan up")
        run("router", "sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward")
        # A dead machine must be silent. Otherwise the router would report it unreachable, and spare clients the wait.
        rule = "type filter hook output priority 0; icmp type destination-unreachable drop;"
        run("router", "nft", f"table ip silence {{ chain output {{ {rule} }}; }}")
        self.plug(None, "client", CLIENT, ROUTER)
        self.ip("router", f"addr add {ROUTER}/24 dev to-client")
        for machine, address in MACHINES.items():
            run(None, "ip", "netns", "add", machine)
            self.plug(machine, machine, address, "10.46.1.254")
            self.reconnect(machine)

    def ip(self, namespace: str | None, *commands: str) -> None:
        run(namespace, "ip", "-batch", "-", stdin="\n".join(commands))

    def plug(self, namespace: str | None, name: str, address: str, router: str) -> None:
        self.ip(namespace, "link set lo up", f"link add eth0 type veth peer name to-{name} netns router")
        self.ip("router", f"link set to-{name} up")
        self.ip(namespace, f"addr add {address}/24 dev eth0", "link set eth0 up")
        self.ip(namespace, f"route add 10.46.0.0/16 via {router}")

    def cut(self, machine: str) -> None:
        """Drops all packets from and to a machine. Its link stays up and its processes keep running."""
        self.ip("router", f"link set to-{machine} nomaster")

    def reconnect(self, machine: str) -> None:
        self.ip("router", f"link set to-{machine} master lan")

    def holders(self) -> list[str]:
        """The machines that have the floating address."""
        return [machine for machine in MACHINES if f" {FLOATING}/" in run(machine, "ip", "-brief", "addr")]

    def start(self, namespace: str | None, log: str, *command: str) -> subprocess.Popen[bytes]:
        """Starts a server, with its output in the file `log`.log."""
        with (self.folder / f"{log}.log").open("ab") as output:
            server = subprocess.Popen(
                inside(namespace, list(command)), stdin=subprocess.DEVNULL, stdout=output, stderr=output
            )
        self.servers.append(server)
        return server

    def stop(self) -> None:
        for server in self.servers:
            server.terminate()
        for server in self.servers:
            try:
                server.wait(10)
            except subprocess.TimeoutExpired:
                server.kill()


def run_scenario(name: str, scenario: Callable[[Network], None]) -> int:
    """Runs a scenario in the sandbox, and returns the exit status. The logs of a failure are kept."""
    enter_sandbox()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    folder = Path(tempfile.mkdtemp(prefix="gaggle-outage-"))
    os.environ.update(HOME=str(folder), TMPDIR=str(folder))
    print(f"\n== {name} (logs in {folder})", flush=True)
    network = Network(folder)
    try:
        scenario(network)
    except Failure as failure:
        print(f"FAILED: {failure}")
        return 1
    finally:
        network.stop()
    shutil.rmtree(folder, ignore_errors=True)
    return 0
