"""Turns on firewalls, and checks who holds the floating address, what Gaggle reports, and that its rules work."""

import json
import os
import re
import signal
import subprocess
import time
from typing import Any

from cluster import URL, Cluster
from network import FLOATING, MACHINES, Failure, inside, run, wait_for

# What ufw and most examples for nft admit by default.
DEFAULT = "iif lo accept; ct state established,related accept; tcp dport 22 accept;"
# All of Gaggle's ports, but not VRRP.
PORTS_ONLY = f"{DEFAULT} tcp dport {{ 80, 443 }} accept; udp dport 6101-6104 accept;"
ALL_PORTS = "TCP 80,443 and UDP 6101,6102,6103,6104"
REQUESTS = 25


def turn_on(machine: str, rules: str) -> None:
    chain = f"chain input {{ type filter hook input priority 0; policy drop; {rules} }}"
    run(machine, "nft", f"flush ruleset; table inet filter {{ {chain}; }}")


def request(seconds: float) -> str:
    return run(None, "curl", "-sSf", "--max-time", "5", "--connect-timeout", str(seconds), f"{URL}/readyz")


class Scenario:
    """Each public method starts and ends with a healthy cluster."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.network = cluster, cluster.network
        # Polling would miss a short takeover.
        for machine in MACHINES:
            self.network.start(machine, f"addresses-{machine}", "ip", "monitor", "address")

    def usual_mistakes(self) -> None:
        """Leaves every machine with a firewall that admits only what Gaggle needs."""
        holder, _, standby = self._healthy()
        moves = self._moves()
        turn_on(standby, DEFAULT)
        self._serves_without_a_move(moves, "a default firewall on a standby")
        self._alarm(holder, f"{standby} cannot be reached from {holder} on {ALL_PORTS}")
        for machine in MACHINES:
            turn_on(machine, PORTS_ONLY)
        self._serves_without_a_move(moves, "VRRP blocked everywhere")
        vrrp = self._alarm(holder, f"{standby} receives no VRRP")
        for machine in MACHINES:
            self._follow(machine, vrrp)
        self._healthy()

    def firewall_on_a_standby(self) -> None:
        holder, other, standby = self._healthy()
        moves = self._moves()
        turn_on(standby, DEFAULT)
        self._serves_without_a_move(moves, "a default firewall on a standby")
        ports = self._alarm(holder, f"{standby} cannot be reached from {holder} on {ALL_PORTS}")
        vrrp = self._alarm(holder, f"{standby} receives no VRRP")
        self._fail_over(holder, [other])
        self.network.cut(other)
        wait_for("the last survivor to take the address", lambda: standby in self.network.holders())
        for machine in (holder, other):
            self.network.reconnect(machine)
        wait_for("it to give the address back", lambda: self.network.holders() in ([holder], [other]) and request(1))
        self._follow(standby, ports)
        self._follow(standby, vrrp)
        self._healthy()

    def firewall_on_the_holder(self) -> None:
        holder, *others = self._healthy()
        turn_on(holder, DEFAULT)
        self._recover("a default firewall on the holder", others)
        wait_for("it to give up the address", lambda: holder not in self.network.holders())
        run(holder, "nft", "flush ruleset")
        self._healthy()

    def vrrp_blocked_everywhere(self) -> None:
        holder, *others = self._healthy()
        moves = self._moves()
        for machine in MACHINES:
            turn_on(machine, PORTS_ONLY)
        self._serves_without_a_move(moves, "VRRP blocked everywhere")
        vrrp = self._alarm(holder, f"{others[0]} receives no VRRP")
        self._fail_over(holder, others)
        self.network.reconnect(holder)
        wait_for("one holder", lambda: len(self.network.holders()) == 1 and request(1))
        [holder] = self.network.holders()
        turn_on(holder, DEFAULT)
        self._recover("closing the holder's ports too", [machine for machine in MACHINES if machine != holder])
        turn_on(holder, PORTS_ONLY)
        for machine in MACHINES:
            self._follow(machine, vrrp)
        self._healthy()

    def killed_guard(self) -> None:
        holder, other, standby = self._healthy()
        turn_on(standby, PORTS_ONLY)
        self._alarm(holder, f"{standby} receives no VRRP")
        [guard] = run(standby, "sh", "-c", "exec pgrep --ns $$ --nslist net -f 'keepalived guard'").split()
        os.kill(int(guard), signal.SIGKILL)
        self.network.cut(other)
        self._fail_over(holder, [standby])
        run(standby, "nft", "flush ruleset")
        for machine in (holder, other):
            self.network.reconnect(machine)
        self._healthy()

    def _output(self, machine: str, *arguments: str) -> str:
        """The output of a command that fails while the cluster is degraded."""
        command = inside(machine, self.cluster.command(machine, *arguments))
        return subprocess.run(command, capture_output=True, text=True).stdout

    def _status(self, machine: str) -> dict[str, Any]:
        return json.loads(self._output(machine, "status", "--json") or '{"alarms": ["no status"]}')

    def _healthy(self) -> list[str]:
        """Waits for health and full priorities, and returns the machines with the holder first."""

        def settled() -> list[str]:
            status, holders = self._status("a"), self.network.holders()
            if status["alarms"] or len(holders) != 1 or status["floating_holders"] != holders:
                raise Failure(f"{holders} hold the address, and the alarms are {status['alarms']}")
            for machine in MACHINES:
                log = (self.cluster.folder / f"keepalived-{machine}.log").read_text()
                if re.findall(r"effective priority from \d+ to (\d+)", log)[-1:] != ["240"]:
                    raise Failure(f"a check of keepalived fails on {machine}")
            return sorted(MACHINES, key=lambda machine: machine not in holders)

        return wait_for("a healthy cluster", settled)

    def _alarm(self, machine: str, start: str) -> str:
        """Waits until `status` and `doctor` show an alarm."""
        [alarm] = wait_for(start, lambda: [one for one in self._status(machine)["alarms"] if one.startswith(start)])
        wait_for(f"doctor to say: {alarm}", lambda: alarm in self._output(machine, "doctor"))
        print(f"  ! {alarm}", flush=True)
        return alarm

    def _follow(self, machine: str, alarm: str) -> None:
        [command] = re.findall(r"`(nft [^`]+)`", alarm)
        run(machine, "bash", "-c", command)

    def _moves(self) -> int:
        return sum(log.read_text().count(f" {FLOATING}/") for log in self.cluster.folder.glob("addresses-*.log"))

    def _serves_without_a_move(self, moves: int, situation: str) -> None:
        for _ in range(REQUESTS):
            request(3)
            time.sleep(0.3)
        if self._moves() != moves:
            raise Failure(f"the address moved with {situation}; now {self.network.holders()} hold it")
        print(f"With {situation}, all {REQUESTS} requests succeeded and the address did not move.", flush=True)

    def _fail_over(self, holder: str, successors: list[str]) -> None:
        self.network.cut(holder)
        self._recover("the holder's death", successors)

    def _recover(self, cause: str, successors: list[str]) -> None:
        began = time.monotonic()
        wait_for(f"the site after {cause}", lambda: set(successors) & set(self.network.holders()) and request(0.5))
        print(f"The site responded {time.monotonic() - began:.1f} s after {cause}.", flush=True)


def check_firewalls(cluster: Cluster) -> None:
    cluster.set_up()
    scenario = Scenario(cluster)
    scenario.firewall_on_a_standby()
    scenario.firewall_on_the_holder()
    scenario.vrrp_blocked_everywhere()
    scenario.killed_guard()
