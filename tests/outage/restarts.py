"""Restarts hosts and changes settings while clients that never retry use the floating address."""

import http.client
import json
import ssl
import threading
import time
from collections.abc import Callable, Iterator

from cluster import NAME, Cluster
from network import MACHINES, Failure, wait_for

# The pause between two requests of a client.
PAUSE = 0.2
# An upload takes this long, and one is always in progress.
UPLOAD_SECONDS = 4


def slow_body() -> Iterator[bytes]:
    for _ in range(UPLOAD_SECONDS):
        yield b" "
        time.sleep(1)
    yield json.dumps({"client_name": "slow", "redirect_uris": "urn:x"}).encode()


class Load:
    """Four clients that connect for each request, one that keeps its connection, and one that uploads slowly."""

    def __init__(self, cluster: Cluster) -> None:
        self.tls = ssl.create_default_context(cafile=cluster.root)
        self.errors: list[str] = []
        self.seconds: list[float] = []
        self.stopping = threading.Event()
        kinds = ["new"] * 4 + ["persistent", "upload"]
        self.threads = [threading.Thread(target=self._send, args=[kind]) for kind in kinds]

    def __enter__(self) -> "Load":
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def _send(self, kind: str) -> None:
        connection = http.client.HTTPSConnection(NAME, context=self.tls, timeout=60)
        while not self.stopping.wait(PAUSE):
            began = time.monotonic()
            try:
                if kind == "upload":
                    connection.request("POST", "/api/v1/apps", slow_body(), {"content-type": "application/json"})
                else:
                    connection.request("GET", "/api/v2/instance")
                response = connection.getresponse()
                response.read()
                if response.status != 200:
                    self.errors.append(f"{kind}: status {response.status}")
            except (OSError, http.client.HTTPException) as error:
                self.errors.append(f"{kind}: {error!r}")
                connection.close()
            self.seconds.append(time.monotonic() - began - UPLOAD_SECONDS * (kind == "upload"))
            if kind != "persistent":
                connection.close()


def under_load(cluster: Cluster, what: str, operate: Callable[[], object]) -> list[str]:
    """Prints a row of the report, and returns the errors."""
    before = wait_for("a holder", cluster.network.holders)
    with Load(cluster) as load:
        time.sleep(1)
        operate()
        cluster.wait_until_healthy()
        # keepalived's slowest check needs five seconds, and may then move the address.
        time.sleep(7)
    holders = f"{before} to {cluster.network.holders()}"
    print(f"| {what} | {holders} | {len(load.errors)} of {len(load.seconds)} | {max(load.seconds):.1f} |", flush=True)
    return load.errors


def check_restarts(cluster: Cluster) -> None:
    cluster.set_up()
    print("| command | address | failed requests | longest wait, in seconds |\n|---|---|---|---|")
    operations: dict[str, Callable[[], object]] = {
        "restart, on the holder": lambda: cluster.operate(cluster.network.holders()[0], "restart"),
        "restart, on each machine": lambda: [cluster.operate(machine, "restart") for machine in MACHINES],
        "config set people.registration": lambda: cluster.operate("a", "config", "set", "people.registration", "open"),
        "config set alerts.after": lambda: cluster.operate("a", "config", "set", "alerts.after", "9m"),
    }
    if errors := [error for what, operate in operations.items() for error in under_load(cluster, what, operate)]:
        raise Failure(f"{len(errors)} requests failed: {sorted(set(errors))}")
