"""Follows the manual through a cluster's life, in network namespaces with keepalived, Pebble, Garage and SMTP.

It sets three machines up, turns on firewalls, changes settings, loses a machine and gets the mail, changes an address,
loses all machines and restores. The commands are read from docs/how-to. Without root, aiosmtpd or TOOLS, it is skipped.

    sudo /usr/bin/python3 -B tests/outage/story.py target/debug/gaggle
"""

import argparse
import importlib.util
import json
import os
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

from cluster import PASSWORD, URL, USER
from firewall import Scenario, request
from machine import HERE, PackagedCluster, manual
from network import CLIENT, MACHINES, ROUTER, Failure, Network, run, run_scenario, wait_for
from services import S3, Mailbox, start_garage

TOOLS = "age-keygen curl garage ip keepalived nft nsenter openssl pebble setpriv ss unbound unshare useradd".split()
STEPS_MAX = 11
PICTURE = HERE.parent.parent / "docs/tutorial/web-ui.webp"


def expect(what: str, found, wanted) -> None:
    if found != wanted:
        raise Failure(f"{what}: expected {wanted!r}, found {found!r}")


class Story:
    """The public methods are its chapters, in order."""

    def __init__(self, network: Network, binary: Path) -> None:
        self.network, self.cluster = network, PackagedCluster(network, binary)
        acme = f"--acme-directory https://{ROUTER}:14000/dir --acme-ca {self.cluster.start_authority()}"
        self.cluster.resolve("")
        start_garage(network, ["backups", "media"])
        self.mailbox = Mailbox(network.folder)
        self.cluster.examples |= {
            "https://social.example": f"{URL} {acme}",
            "https://s3.example": S3,
            "smtp://mail.example.org:587": f"smtp://{CLIENT}",
            "email.password -": f"email.password - <<<{self.mailbox.password}",
        }
        self.printed, self.tokens = "", []

    def set_up(self) -> None:
        for machine in MACHINES:
            self._install(machine)
        self._follow(manual("three-machines.md", "Start the processes"))
        if len(self.cluster.commands) > STEPS_MAX:
            raise Failure(f"the setup took {len(self.cluster.commands)} steps")
        print(f"The setup took {len(self.cluster.commands)} steps.")

    def turn_on_firewalls(self) -> None:
        Scenario(self.cluster).usual_mistakes()

    def change_settings(self) -> None:
        self._follow(manual("users.md", "Set up e-mail"))
        more = f"people.registration open alerts.after 10s media.s3_credentials s3.env media.s3 {S3}/media"
        self.cluster.type("c", f"gaggle config set {more}")
        self._follow(manual("back-up.md", "Turn on daily backups"))
        wait_for("the first backup", lambda: self._gaggle("b", "backup", "list", "--json"))
        self._settle()
        [invite] = re.findall(r"invite=(\S+)", self.printed)
        self._api("/signup", username=USER, password=PASSWORD, invite_code=invite, email="ann@example.org")
        [code] = re.findall(r"confirm=([\w-]+)", self.mailbox.wait_for("confirm="))
        self._api("/api/gaggle/email/confirm", code=code)
        self.cluster.type("b", f"gaggle admin grant {USER}")
        media = self._api("/api/v2/media", "--form", f"file=@{PICTURE}")
        self._api("/api/v1/statuses", status="with a picture", media_ids=[media["id"]], visibility="private")

    def lose_a_machine(self) -> None:
        self.mailbox.messages.clear()
        self.network.cut("b")
        print("  mail:", self.mailbox.wait_for("Alert: b is down").splitlines()[0])
        wait_for("the site", lambda: request(1))
        self._api("/api/v1/statuses", status="without b")

    def change_an_address(self) -> None:
        self.cluster.readdress("b", "10.46.1.12")
        self.network.reconnect("b")
        self._follow(manual("change-hosts.md", "Change an address"))
        self._settle()
        self._api("/api/v1/statuses", status="b has moved")

    def lose_all_and_restore(self) -> None:
        before = self._state()
        expect("the posts", len(before["posts"]), 3)
        self._follow(manual("back-up.md", "Check them"))
        for machine in MACHINES:
            self.cluster.destroy(machine)
        self._install("a")
        commands = manual("back-up.md", "Restore the whole cluster")
        self.cluster.type("", "age-keygen -o wrong.key")
        self.cluster.type("a", commands[0][1].replace("backup.key", "wrong.key") + " 2>&1 | grep 'wrong key'")
        expect("what a wrong key leaves", self.cluster.type("a", "ls -A /var/lib/gaggle"), "")
        self._follow(commands)
        for machine in "bc":
            self._install(machine)
        self.cluster.readdress("b", "10.46.1.2")
        self._follow(manual("three-machines.md", "Start the processes")[2:])
        # Only the media's prefix is new, on every host, so that the old cluster's files are safe.
        buckets = [json.loads(self._gaggle(one, "config", "get", "media.s3", "--json"))["value"] for one in MACHINES]
        expect("the media buckets", set(buckets), {buckets[0]})
        expect("the media's prefix", buckets[0].rstrip("0123456789"), f"{S3}/media/restored-")
        before["settings"] = before["settings"].replace(f"{S3}/media", buckets[0])
        expect("the restored site", self._state(), before)
        # This needs open registration and the SMTP password.
        self.mailbox.messages.clear()
        self._api("/signup", username="bob", password=PASSWORD, email="bob@example.org")
        self.mailbox.wait_for("confirm=")

    def _install(self, machine: str) -> None:
        self.cluster.boot(machine)
        self._follow([(machine, line) for where, line in manual("install.md", "Install the package") if where])

    def _follow(self, commands: list[tuple[str, str]]) -> None:
        """Types commands, and fills in what earlier ones have printed."""
        for machine, line in commands:
            if line == "gaggle status --watch":
                self.cluster.commands.append(line)
                self._settle()
                continue
            if "PUBLIC-KEY" in line:
                key = run(None, "age-keygen", "-y", str(self.network.folder / "backup.key"))
                line = line.replace("PUBLIC-KEY", key.strip())
            printed = self.cluster.type(machine, line.replace("TOKEN", self.tokens.pop(0)) if "TOKEN" in line else line)
            self.printed += printed
            self.tokens += re.findall(r"--token (\S+)", printed)

    def _settle(self) -> None:
        """Waits until no restart is pending, which could move the address during a request."""

        def sees_all(machine: str) -> bool:
            return len(json.loads(self._gaggle(machine, "status", "--json"))["hosts"]) == len(MACHINES)

        for machine in MACHINES:
            self.cluster.wait_until_ready(machine)
        wait_for("three healthy hosts", lambda: all(map(sees_all, MACHINES)) and request(1))

    def _gaggle(self, machine: str, *arguments: str) -> str:
        return run(machine, *self.cluster.command(machine, *arguments))

    def _api(self, path: str, *options: str, **body):
        """A request of the user's browser. Its session must survive the restore."""
        jar = str(self.network.folder / "cookies")
        curl = ["curl", "-sS", "--fail-with-body", "-m", "60", "-b", jar, "-c", jar, "-H", f"Origin: {URL}"]
        curl += ["-H", "Sec-Fetch-Site: same-origin"]
        return json.loads(run(None, *curl, *options, *(["--json", json.dumps(body)] if body else []), URL + path))

    def _state(self) -> dict:
        """What the user and the operator would miss."""
        posts = self._api("/api/v1/timelines/home")
        picture = self.network.folder / "picture"
        run(None, "curl", "-sSf", "-m", "60", "-o", str(picture), posts[-1]["media_attachments"][0]["url"])
        return {
            "posts": posts,
            "picture": run(None, "sha256sum", str(picture)),
            "export": sorted(json.loads(line)["id"] for line in self._gaggle("a", "export").splitlines()),
            "settings": self._gaggle("a", "config", "get", "--json"),
        }


def tell(network: Network, binary: Path) -> None:
    began, story = time.monotonic(), Story(network, binary)
    chapters = [story.set_up, story.turn_on_firewalls, story.change_settings, story.lose_a_machine]
    for chapter in [*chapters, story.change_an_address, story.lose_all_and_restore]:
        print(f"{time.monotonic() - began:.0f} s: {chapter.__name__.replace('_', ' ')}", flush=True)
        chapter()
    print(f"{time.monotonic() - began:.0f} s: nothing that was backed up is lost")


def missing() -> list[str]:
    """What this machine lacks."""
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    lacks = [tool for tool in TOOLS if not shutil.which(tool)]
    lacks += [] if importlib.util.find_spec("aiosmtpd") else ["aiosmtpd"]
    probe = """ip link add type veth; ip link add type bridge; nft 'table inet t { chain c { ct state new; }; }'
        mount -t tmpfs none /run; mkdir /run/u /run/w
        mount -t overlay -o lowerdir=/usr,upperdir=/run/u,workdir=/run/w none /usr"""
    unshare = ["unshare", "--net", "--pid", "--fork", "--mount-proc", "sh", "-ec", probe]
    if not lacks and subprocess.run(unshare, capture_output=True).returncode:
        return ["root with namespaces, nftables and overlay mounts"]
    return lacks


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", type=Path, help="the gaggle program")
    binary = parser.parse_args().binary.absolute()
    if lacks := missing():
        print(f"skipped: the operator's story needs {', '.join(lacks)}")
        return 0
    return run_scenario("story", lambda network: tell(network, binary))


if __name__ == "__main__":
    sys.exit(main())
