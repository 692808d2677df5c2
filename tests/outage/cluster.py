"""Sets up three hosts with Gaggle's own commands, beside a resolver (unbound) and a certificate authority (pebble)."""

import json
import os
import re
import shutil
import subprocess
import time
from collections import Counter
from pathlib import Path

from network import CLIENT, FLOATING, MACHINES, ROUTER, Network, run, wait_for

NAME = "social.test"
URL = f"https://{NAME}"
USER, PASSWORD = "ann", "correct horse"

# unbound knows one zone. It refuses all other names, and its root is a stub that it may not query.
UNBOUND = f"""server:
    interface: {ROUTER}
    access-control: 10.46.0.0/16 allow
    username: ""
    chroot: ""
    pidfile: ""
    use-syslog: no
    do-ip6: no
    module-config: "iterator"
    local-zone: "." refuse
    local-zone: "{NAME}." transparent
    local-zone: "test." nodefault
{{zone}}
stub-zone:
    name: "."
    stub-addr: 127.0.0.1
"""


class Cluster:
    """A cluster whose name survives a machine in one way: "floating" or "dns"."""

    def __init__(self, network: Network, binary: Path, way: str) -> None:
        self.network, self.way, self.folder = network, way, network.folder
        # keepalived runs only programs that nobody but root can replace. This /run is the sandbox's own.
        self.binary = shutil.copyfile(binary, "/run/gaggle")
        os.chmod(self.binary, 0o755)
        # The root of the certificates that gateways serve.
        self.root = self.folder / "root.pem"
        self.commands: list[str] = []
        self.resolver: subprocess.Popen[bytes] | None = None

    def command(self, machine: str, *arguments: str) -> list[str]:
        return [self.binary, *arguments, "--topology", str(self.folder / machine / "topology.toml")]

    def operate(self, machine: str, *arguments: str) -> str:
        """Runs and counts a command of the operator."""
        self.commands.append(" ".join(arguments[:2]))
        return run(machine, *self.command(machine, *arguments))

    def set_up(self) -> str:
        """Goes from empty machines to three ready gateways, and returns the first user's invite."""
        way = ["--floating-address", FLOATING] if self.way == "floating" else ["--dns"]
        acme = ["--acme-directory", f"https://{ROUTER}:14000/dir", "--acme-ca", str(self.start_authority())]
        created = self.operate("a", "init", "club", "--url", URL, "--address", MACHINES["a"], "--json", *way, *acme)
        self.resolve(created)
        self.start("a")
        self.wait_until_ready("a")
        tokens = self.operate("a", "host", "add", "--count", "2", "--json").splitlines()
        for machine, line in zip("bc", tokens, strict=True):
            token = json.loads(line)["token"]
            printed = self.operate(machine, "init", "--token", token, "--address", MACHINES[machine])
            self.start(machine)
        for machine in MACHINES:
            self.wait_until_ready(machine)
        self.wait_until_healthy()
        self.resolve(printed)
        if self.way == "floating":
            # Until all of keepalived's checks have passed, the address may move, which resets open connections.
            time.sleep(10)
        return json.loads(created)["invite"]

    def start(self, machine: str) -> None:
        self.network.start(machine, f"gaggle-{machine}", *self.command(machine, "up"))
        if self.way == "floating":
            folder = self.folder / machine
            options = ["--dont-fork", "--log-console", "--no-syslog", "--vrrp", f"--use-file={folder}/keepalived.conf"]
            pids = [f"--pid=/run/keepalived-{machine}.pid", f"--vrrp_pid=/run/vrrp-{machine}.pid"]
            self.network.start(machine, f"keepalived-{machine}", "keepalived", *options, *pids)

    def start_authority(self) -> Path:
        """Starts pebble, and returns the root certificate of its own HTTPS."""
        root, root_key, cert, key = (str(self.folder / name) for name in ("ca.pem", "ca.key", "acme.pem", "acme.key"))
        new = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
        run(None, *new, "-subj", "/CN=outage root", "-out", root, "-keyout", root_key)
        leaf = ["-addext", f"subjectAltName=IP:{ROUTER},IP:{CLIENT}", "-addext", "basicConstraints=CA:FALSE"]
        run(None, *new, "-subj", "/CN=pebble", *leaf, "-CA", root, "-CAkey", root_key, "-out", cert, "-keyout", key)
        addresses = {"listenAddress": f"{ROUTER}:14000", "managementListenAddress": f"{ROUTER}:15000"}
        config = self.folder / "pebble.json"
        settings = {**addresses, "certificate": cert, "privateKey": key, "httpPort": 80, "tlsPort": 443}
        config.write_text(json.dumps({"pebble": settings}))
        pebble = ["pebble", "-config", str(config), "-dnsserver", f"{ROUTER}:53"]
        self.network.start("router", "pebble", "env", "PEBBLE_VA_NOSLEEP=1", *pebble)
        fetch = ["curl", "-sSf", "--cacert", root, f"https://{ROUTER}:15000/roots/0"]
        self.root.write_text(wait_for("pebble", lambda: run(None, *fetch)))
        for variable in ("REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE", "NODE_EXTRA_CA_CERTS"):
            os.environ[variable] = str(self.root)
        return Path(root)

    def resolve(self, printed: str) -> None:
        """Starts unbound with the floating address, or with the glue records that `gaggle init` printed."""
        if self.way == "floating":
            zone = f'    local-data: "{NAME}. 3600 IN A {FLOATING}"'
        else:
            glue = re.findall(r" IN A ([\d.]+)", printed)
            zone = f'stub-zone:\n    name: "{NAME}."\n' + "".join(f"    stub-addr: {address}\n" for address in glue)
        if self.resolver:
            self.resolver.terminate()
            self.resolver.wait()
        config = self.folder / "unbound.conf"
        config.write_text(UNBOUND.format(zone=zone))
        self.resolver = self.network.start("router", "unbound", "unbound", "-d", "-c", str(config))
        wait_for("unbound", lambda: run("router", "ss", "-Hlun", "sport = :53"))

    def wait_until_ready(self, machine: str) -> None:
        probe = ["curl", "-sSf", "-m", "5", "--resolve", f"{NAME}:443:{MACHINES[machine]}", f"{URL}/readyz"]
        wait_for(f"the gateway of {machine}", lambda: run(None, *probe, "-w", "ready"))

    def wait_until_healthy(self) -> None:
        wait_for("a healthy cluster", lambda: run("a", *self.command("a", "status")))

    def register(self, invite: str) -> None:
        """Registers the user through the form that an invite's link opens."""
        form = json.dumps({"username": USER, "password": PASSWORD, "invite_code": invite})
        wait_for("the name", lambda: run(None, "curl", "-sSf", "-m", "5", f"{URL}/readyz", "-w", "ready"))
        run(None, "curl", "-sS", "--fail-with-body", "-H", f"Origin: {URL}", "--json", form, f"{URL}/signup")

    def posts(self, host: str) -> Counter[str]:
        """How often a host has each text."""
        lines = run(None, *self.command("a", "timeline", "--all", "--since", "1d", "--json", "--via", host))
        return Counter(json.loads(line)["text"] for line in lines.splitlines())
