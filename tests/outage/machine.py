"""Machines with their own processes and system folders, on which an operator types the manual's commands.

apt and systemd do not run there. The scripts in bin/ run the package's real postinst and its units' commands instead.
"""

import os
import re
import subprocess
from pathlib import Path

from cluster import Cluster
from network import FLOATING, MACHINES, ROUTER, Failure, Network, inside, run, wait_for

HERE = Path(__file__).resolve().parent
# The first process of a machine. All that the machine writes is in memory, and ends with it.
BOOT = f"""
mkdir -p /run/disk
mount -t tmpfs none /run/disk
for name in etc usr; do
    mkdir -m 755 /run/disk/$name /run/disk/$name.work
    mount -t overlay -o lowerdir=/$name,upperdir=/run/disk/$name,workdir=/run/disk/$name.work none /$name
done
touch /usr/bin/gaggle
mount --bind /run/gaggle /usr/bin/gaggle
mkdir -p /etc/gaggle
for folder in /etc/gaggle /var/lib /var/backups /run; do mount -t tmpfs -o mode=755 none $folder; done
rm /etc/resolv.conf
echo nameserver {ROUTER} >/etc/resolv.conf
cat "$HOME/ca.pem" >/etc/ssl/certs/ca-certificates.crt
echo booted
sleep infinity & wait
"""


def manual(page: str, heading: str) -> list[tuple[str, str]]:
    """The commands below a heading of a how-to page, each with the machine in its prompt, if any."""
    text = (HERE.parent.parent / "docs/how-to" / page).read_text()
    section = text.partition(f"\n## {heading}\n")[2].partition("\n## ")[0].replace("\\\n", "")
    lines = "".join(re.findall(r"```console\n(.*?)```", section, re.DOTALL))
    if commands := re.findall(r"^(\w?)[#$] (.*?)(?:\s+# .*)?$", lines, re.MULTILINE):
        return commands
    raise Failure(f"{page} has no commands below {heading}")


class PackagedCluster(Cluster):
    """A cluster with a floating address, whose commands find their files where the package puts them."""

    def __init__(self, network: Network, binary: Path) -> None:
        super().__init__(network, binary, "floating")
        self.running: dict[str, subprocess.Popen[bytes]] = {}
        # What replaces the manual's examples.
        self.examples = {"10.9.0.": FLOATING.removesuffix("100")}

    def boot(self, machine: str) -> None:
        """Starts a machine with an empty disk."""
        unshare = ["unshare", "--pid", "--kill-child", "--mount-proc", "bash", "-ec", BOOT]
        first = subprocess.Popen(inside(machine, unshare), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
        if first.stdout.readline() != b"booted\n":
            raise Failure(f"{machine} does not boot")
        self.running[machine] = first

    def destroy(self, machine: str) -> None:
        """Kills a machine's processes, and loses its disk."""
        self.running.pop(machine).kill()
        wait_for(f"the end of {machine}", lambda: not run(machine, "ss", "-Hlntuw"))
        self.readdress(machine, MACHINES[machine])

    def readdress(self, machine: str, address: str) -> None:
        MACHINES[machine] = address
        route = "route replace 10.46.0.0/16 via 10.46.1.254"
        self.network.ip(machine, "addr flush dev eth0", f"addr add {address}/24 dev eth0", route)

    def command(self, machine: str, *arguments: str) -> list[str]:
        return [*self._enter(machine), "gaggle", *arguments]

    def type(self, machine: str, line: str) -> str:
        """Runs a line of the manual as root on a machine, or else on the operator's computer. Counts its commands."""
        for example, value in self.examples.items():
            line = line.replace(example, value)
        print(f"  {machine}# {re.sub(r'--token [^ ]+', '--token TOKEN', line)}", flush=True)
        self.commands += line.split("&&")
        if machine:
            return run(machine, *self._enter(machine), "bash", "-c", line)
        return run(None, "env", "-C", str(self.folder), f"PATH=/run:{os.environ['PATH']}", "bash", "-c", line)

    def _enter(self, machine: str) -> list[str]:
        namespaces = f"/proc/{self.running[machine].pid}/ns"
        enter = ["nsenter", f"--mount={namespaces}/mnt", f"--pid={namespaces}/pid_for_children"]
        variables = [f"PATH={HERE}/bin:/usr/bin:/usr/sbin", f"GAGGLE_OUTAGE_MACHINE={machine}"]
        return [*enter, "env", "-C", str(self.folder), *variables]
