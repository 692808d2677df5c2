"""The servers that the HTTP benchmarks measure, each on free ports of 127.0.0.1 and in a temporary folder."""

import http.client
import json
import os
import random
import re
import socket
import subprocess
import sys
import time
import urllib.parse
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from itertools import cycle, islice
from pathlib import Path
from typing import Any

APP = {"client_name": "bench", "redirect_uris": "urn:ietf:wg:oauth:2.0:oob", "scopes": "read write"}
# A post of 70 bytes. Digits would look like a telephone number to the detector of spam waves.
POST = "The geese are back on the lake, and louder than they were a month ago."
# snac2 delivers to itself over HTTP, and stalls when all of its threads wait for that. This is the most that it allows.
SNAC_THREADS = 256
# Below the kernel's ephemeral range, where a client socket could take the port of a process that has yet to start.
PORTS = cycle(random.sample(range(20_000, 30_000), 10_000))
SETTINGS = """
[web]
behind_proxy = true
url = "https://bench.example"
[people]
registration = "open"
registrations_per_hour = 100000
"""


def sign_up(post: Callable[[str, dict[str, Any], str], Any], names: list[str]) -> list[str]:
    """Registers accounts as an app does, and returns their tokens. `post` takes a path, a form and a token."""
    app = post("/api/v1/apps", APP, "")
    grant = {key: app[key] for key in ["client_id", "client_secret"]}
    grant |= {"grant_type": "client_credentials", "scope": "read write"}
    app_token = post("/oauth/token", grant, "")["access_token"]
    account = {"password": "correct horse", "agreement": "true"}
    return [post("/api/v1/accounts", account | {"username": name}, app_token)["access_token"] for name in names]


@dataclass
class Server:
    """A running server with the Mastodon API."""

    folder: Path
    port: int
    binary: Path

    def send(self, path: str, form: dict[str, Any] | None = None, token: str = "") -> bytes:
        """GETs a path, or POSTs a form to it. Exits unless the request succeeds."""
        # Sign-ups are rate limited per address.
        headers = {"X-Forwarded-For": f"10.0.0.{random.randrange(256)}"}
        headers |= {"Authorization": f"Bearer {token}"} if token else {}
        headers |= {} if form is None else {"Content-Type": "application/x-www-form-urlencoded"}
        body = None if form is None else urllib.parse.urlencode(form).encode()
        with closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=120)) as connection:
            connection.request("GET" if form is None else "POST", path, body, headers)
            response = connection.getresponse()
            content = response.read()
        if response.status != 200:
            sys.exit(f"{path} returned {response.status}: {content[:200]!r}")
        return content

    def request(self, path: str, form: dict[str, Any] | None = None, token: str = "") -> dict[str, Any]:
        return json.loads(self.send(path, form, token))


@dataclass
class Cluster(Server):
    """The reference cluster. One gateway gets all requests."""

    gateway_pid: int
    pids: list[int]

    def register(self, name: str) -> str:
        """Returns the token of a new account."""
        return sign_up(self.request, [name])[0]

    def follow(self, token: str, account_id: str) -> None:
        self.request(f"/api/v1/accounts/{account_id}/follow", {}, token)

    def account_id(self, token: str) -> str:
        return self.request("/api/v1/accounts/verify_credentials", token=token)["id"]

    def gaggle(self, *arguments: str) -> str:
        """Runs a command as an operator, and returns its output."""
        command = [self.binary, "--topology", "topology/lenss.toml", *arguments]
        return subprocess.check_output(command, cwd=self.folder, env=environment(self.folder), text=True)

    def cpu_seconds(self) -> tuple[float, float]:
        """The CPU time that the gateway's process has used, and that of the other processes."""
        gateway = cpu_seconds(self.gateway_pid)
        return gateway, sum(cpu_seconds(pid) for pid in self.pids if pid != self.gateway_pid)


@dataclass
class Snac(Server):
    """snac2, which delivers follows and posts to itself, in the background."""

    pid: int

    def register(self, name: str) -> str:
        """Returns the token of a new account."""
        password = re.findall(r"password is (\S+)", run(self.binary, "adduser", self.folder, name))[0]
        app, redirect = self.request("/api/v1/apps", APP), APP["redirect_uris"]
        login = {"login": name, "passwd": password, "redir": redirect, "cid": app["client_id"]}
        grant = {key: app[key] for key in ["client_id", "client_secret"]}
        grant |= {"grant_type": "authorization_code", "redirect_uri": redirect}
        grant |= {"code": self.send("/oauth/x-snac-login", login).decode()}
        return self.request("/oauth/token", grant)["access_token"]

    def follow(self, name: str, other: str) -> None:
        """Its API can only follow accounts that it has already fetched."""
        run(self.binary, "follow", self.folder, name, f"http://127.0.0.1:{self.port}/{other}")

    def count_follows(self) -> int:
        return len(list(self.folder.glob("user/*/followers/*.json")))

    def wait_for_deliveries(self) -> None:
        """A message is in no queue while it is sent, so the queues must be empty twice."""
        for _ in range(2):
            time.sleep(0.5)
            wait_until("snac2's queues", lambda: not any(self.folder.glob("queue/*")))
            wait_until("snac2's queues", lambda: not any(self.folder.glob("user/*/queue/*")))


def run(*command: str | Path) -> str:
    return subprocess.check_output(command, text=True)


def environment(folder: Path) -> dict[str, str]:
    return os.environ | {"GAGGLE_HOME": str(folder / "home")}


def read_words(path: Path) -> list[str]:
    return path.read_text().replace("\0", " ").split()


def cpu_seconds(pid: int) -> float:
    user, system = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13]
    return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")


def is_free(port: int) -> bool:
    with socket.socket() as tcp, socket.socket(type=socket.SOCK_DGRAM) as udp:
        try:
            tcp.bind(("127.0.0.1", port))
            udp.bind(("127.0.0.1", port))
        except OSError:
            return False
        return True


def cgroup_parent(controller: str) -> Path | None:
    """A folder in which this process may create cgroups with a limit on `cpu` or `memory`."""
    root, lines = Path("/sys/fs/cgroup"), [line.split(":", 2) for line in read_words(Path("/proc/self/cgroup"))]
    own = next((path for _, names, path in lines if controller in names.split(",")), None)
    candidates = [root / controller / own[1:], root / controller] if own else []
    # In v2, only the root may have both processes and children with limits.
    if (root / "cgroup.subtree_control").exists() and controller in read_words(root / "cgroup.subtree_control"):
        candidates.append(root)
    return next((folder for folder in candidates if os.access(folder, os.W_OK)), None)


def free_ports(count: int) -> list[int]:
    """Ports that are free for TCP and UDP. Calls take them in turn, so they need not be bound at once."""
    ports = list(islice(filter(is_free, islice(PORTS, 10_000)), count))
    if len(ports) < count:
        sys.exit(f"127.0.0.1 does not have {count} free ports")
    return ports


def wait_until(what: str, is_done: Callable[[], bool], seconds: float = 120) -> None:
    deadline = time.monotonic() + seconds
    while not is_done():
        if time.monotonic() > deadline:
            sys.exit(f"timed out waiting for {what}")
        time.sleep(0.1)


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextmanager
def start_cluster(binary: Path, folder: Path, more_settings: str = "") -> Iterator[Cluster]:
    text = (Path(__file__).parent.parent / "topology/lenss.toml").read_text()
    old = re.findall(r"127\.0\.0\.1:(\d+)", text)
    ports = dict(zip(old, free_ports(len(old)), strict=True))
    text = re.sub(r"(?<=127\.0\.0\.1:)\d+", lambda port: str(ports[port[0]]), text)
    (folder / "topology").mkdir()
    (folder / "topology/lenss.toml").write_text(text + SETTINGS + more_settings)
    with run_cluster(binary, folder, ports["6080"]) as cluster:
        yield cluster


@contextmanager
def run_cluster(binary: Path, folder: Path, port: int) -> Iterator[Cluster]:
    """Runs the topology in a folder. `port` is that of its first gateway."""
    command, env = [binary, "up", "--topology", "topology/lenss.toml"], environment(folder)
    log = folder / "up.log"
    with log.open("w") as err, subprocess.Popen(command, cwd=folder, env=env, stdout=subprocess.PIPE, stderr=err) as up:
        try:
            if not any(line.startswith(b"open") for line in up.stdout or []):
                sys.exit(f"the cluster did not start:\n{log.read_text()}")
            tasks = Path(f"/proc/{up.pid}/task").iterdir()
            pids = [int(pid) for task in tasks for pid in read_words(task / "children")]
            gateway = next(pid for pid in pids if "M1" in read_words(Path(f"/proc/{pid}/cmdline")))
            yield Cluster(folder, port, binary, gateway, pids)
        finally:
            up.terminate()


@contextmanager
def start_snac(binary: Path, folder: Path) -> Iterator[Snac]:
    """The folder must not exist yet."""
    [port] = free_ports(1)
    replies = f"127.0.0.1\n{port}\n127.0.0.1:{port}\n\n\n"
    subprocess.run([binary, "init", folder], input=replies, text=True, stdout=subprocess.DEVNULL, check=True)
    settings = folder / "server.json"
    changes = {"protocol": "http", "num_threads": SNAC_THREADS}
    settings.write_text(json.dumps(json.loads(settings.read_text()) | changes))
    with subprocess.Popen([binary, "httpd", folder], stderr=subprocess.DEVNULL) as snac:
        try:
            wait_until("snac", lambda: is_listening(port))
            yield Snac(folder, port, binary, snac.pid)
        finally:
            # It may be stopped, and it would finish its queue before it exits.
            snac.kill()
            snac.wait()
            Path(f"/dev/shm/127.0.0.1:{port}_snac_state").unlink(missing_ok=True)
