"""The cluster under attack, as an operator and an honest person see it."""

import json
import os
import pathlib
import re
import socket
import subprocess
import sys
import threading
import time

TICKS = os.sysconf("SC_CLK_TCK")
# What an honest person runs again and again. The attacked host is lenss3.
COMMANDS = {
    "status": ["status", "--json"],
    "command": ["post", "hello", "--json", "--as", "bob", "--via", "lenss3"],
    "search": ["search", "honest", "--json", "--as", "bob", "--via", "lenss3"],
    "command at any host": ["post", "hello", "--json", "--as", "bob"],
}


def own_ports(source, target):
    """Copies a topology with free ports."""
    def free(_):
        sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        sock.bind(("127.0.0.1", 0))
        held.append(sock)
        return f'addr = "127.0.0.1:{sock.getsockname()[1]}"'

    held = []
    pathlib.Path(target).write_text(re.sub(r'addr = ".*"', free, pathlib.Path(source).read_text()))


class Cluster:
    """Runs the real commands; topology and profiles come from the environment."""

    def __init__(self, gaggle):
        self.gaggle = gaggle
        self.first = self.status()
        processes = [process for host in self.first["hosts"] for process in host["processes"]]
        self.pids = {process["id"]: process["pid"] for process in processes}
        self.ports = {process["id"]: int(process["addr"].rsplit(":", 1)[1]) for process in processes}
        self.target, self.master = self.serving(self.first), "M1"
        self.epochs = self.epochs_of(self.first)

    def run(self, *args):
        return subprocess.run([self.gaggle, *args], capture_output=True, text=True, timeout=60)

    def status(self):
        done = self.run("status", "--json")
        return json.loads(done.stdout) if done.stdout else {"degraded": True, "hosts": [], "error": done.stderr}

    @staticmethod
    def serving(status):
        return next(host["serving"] for host in status["hosts"] if host["name"] == "lenss3")

    @staticmethod
    def epochs_of(status):
        return [(host["name"], host["serving"], host["epoch"]) for host in status["hosts"]]

    def troubles(self, wait=10.0):
        """What has changed since the last attack, after some time to recover."""
        limit = time.monotonic() + wait
        while True:
            status, found = self.status(), []
            now = {process["id"]: process["pid"] for host in status["hosts"] for process in host["processes"]}
            found += [f"{id} was {pid}, is {now.get(id)}" for id, pid in self.pids.items() if now.get(id) != pid]
            found += ["status is degraded"] if status["degraded"] else []
            if self.epochs_of(status) != self.epochs:
                found.append(f"duties moved: {self.epochs_of(status)}")
            if not found or time.monotonic() > limit:
                self.pids, self.epochs, self.target = now, self.epochs_of(status), self.serving(status)
                return found
            time.sleep(0.1)

    def cpu(self, id):
        """CPU time of a process, in seconds."""
        try:
            fields = pathlib.Path(f"/proc/{self.pids[id]}/stat").read_text().rsplit(")", 1)[1].split()
        except FileNotFoundError:
            return 0.0
        return (int(fields[11]) + int(fields[12])) / TICKS

    def memory(self, id, what="VmRSS"):
        """Memory of a process in MiB: now, or at its peak since `forget_peak` (VmHWM)."""
        try:
            found = re.search(rf"{what}:\s+(\d+)", pathlib.Path(f"/proc/{self.pids[id]}/status").read_text())
        except FileNotFoundError:
            return 0.0
        return int(found[1]) / 1024

    def forget_peak(self, id):
        pathlib.Path(f"/proc/{self.pids[id]}/clear_refs").write_text("5")


class Witness:
    """An honest person, in a separate process, so that a busy attacker does not distort the measurements."""

    def __init__(self, gaggle, log):
        self.log = pathlib.Path(log)
        command = [sys.executable, __file__, gaggle, str(log)]
        self.child = subprocess.Popen(command, stdin=subprocess.PIPE)

    def seen(self, since, until):
        """The times in this period, in milliseconds by kind, and the errors."""
        times, wrong = {kind: [] for kind in ("post", *COMMANDS)}, []
        for line in self.log.read_text().splitlines():
            note = json.loads(line)
            # Including requests that were still waiting at its end.
            if note["began"] <= until and note["ended"] >= since:
                times[note["kind"]].append((note["ended"] - note["began"]) * 1000)
                wrong += [f"{note['kind']}: {note['wrong']}"] if note["wrong"] else []
        return times, wrong

    def waiting(self):
        """Whether a post still waits for its answer."""
        return self.log.stat().st_mtime < time.time() - 1.5

    def end(self):
        self.child.stdin.close()
        self.child.wait(90)


def witness(gaggle, path):
    """Posts again after each answer, and runs new commands twice a second."""
    log, lock, over = open(path, "w", buffering=1), threading.Lock(), threading.Event()

    def note(kind, began, wrong):
        with lock:
            log.write(json.dumps({"kind": kind, "began": began, "ended": time.time(), "wrong": wrong}) + "\n")

    def post():
        args = [gaggle, "post", "-", "--json", "--as", "ann", "--via", "lenss3"]
        with subprocess.Popen(args, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1) as child:
            while not over.wait(0.02):
                began = time.time()
                child.stdin.write("an honest line\n")
                answer = child.stdout.readline()
                note("post", began, None if '"seq"' in answer else answer.strip() or "no answer")
                if not answer:
                    return
            child.stdin.close()

    def commands():
        while not over.wait(0.5):
            for kind, args in COMMANDS.items():
                began = time.time()
                done = subprocess.run([gaggle, *args], capture_output=True, text=True)
                wrong = f"exit {done.returncode}: {done.stderr.strip()[:200]}" if done.returncode else None
                note(kind, began, wrong)

    threads = [threading.Thread(target=post), threading.Thread(target=commands)]
    for thread in threads:
        thread.start()
    sys.stdin.read()
    over.set()
    for thread in threads:
        thread.join()


if __name__ == "__main__":
    witness(*sys.argv[1:])
