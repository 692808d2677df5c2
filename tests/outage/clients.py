"""Real clients that each post once a second, with their default timeouts."""

import contextlib
import itertools
import json
import subprocess
import sys
import threading
import time
import urllib.request
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from cluster import PASSWORD, URL, USER, Cluster
from mastodon import CallbackStreamListener, Mastodon, MastodonError
from network import PATIENCE, Failure, run, wait_for

TOOT = [sys.executable, "-m", "toot"]
HERE = Path(__file__).parent
# The most unfinished posts of one client, so that a slow machine is not flooded with processes.
PENDING_MAX = 15


@dataclass
class Attempt:
    """One post. Times are seconds since the epoch."""

    text: str
    began: float
    ended: float | None = None
    acknowledged: bool = False


class Poster:
    """Calls `post` once a second. Unless the calls may overlap, it waits for each, as one user does."""

    def __init__(self, name: str, post: Callable[[str], bool], *, overlaps: bool) -> None:
        self.name, self.post, self.overlaps = name, post, overlaps
        self.attempts: list[Attempt] = []
        self.stopping = threading.Event()

    def start(self, delay: float) -> None:
        threading.Thread(target=self.repeat, args=[delay], daemon=True).start()

    def repeat(self, pause: float) -> None:
        for number in itertools.count():
            if self.stopping.wait(pause):
                return
            if sum(attempt.ended is None for attempt in self.attempts) >= PENDING_MAX:
                pause = 1
                continue
            attempt = Attempt(f"{self.name} {number}", time.time())
            self.attempts.append(attempt)
            if self.overlaps:
                threading.Thread(target=self.complete, args=[attempt], daemon=True).start()
            else:
                self.complete(attempt)
            pause = attempt.began + 1 - time.time()

    def complete(self, attempt: Attempt) -> None:
        attempt.acknowledged = self.post(attempt.text)
        attempt.ended = time.time()


def program(*command: str, prefix: str = "") -> Callable[[str], bool]:
    """Posts by running a command whose last argument is the text."""
    return lambda text: subprocess.run([*command, prefix + text], input=b"", capture_output=True).returncode == 0


def mastodon_py(client: Callable[[], Mastodon]) -> Callable[[str], bool]:
    def post(text: str) -> bool:
        try:
            client().status_post(text)
        except MastodonError:
            return False
        return True

    return post


class Node:
    """A Node process that posts each line that it reads."""

    def __init__(self, token: str, connection: str) -> None:
        command = ["node", str(HERE / "fetch.mjs"), URL, token, connection]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)
        self.results: dict[str, bool] = {}
        self.changed = threading.Condition()
        threading.Thread(target=self.read, daemon=True).start()

    def read(self) -> None:
        for line in self.process.stdout or []:
            with self.changed:
                self.results.update(json.loads(line))
                self.changed.notify_all()

    def post(self, text: str) -> bool:
        with self.changed:
            print(text, file=self.process.stdin)
            self.changed.wait_for(lambda: text in self.results)
            return self.results[text]


class Browser:
    """The web UI in Chromium, driven through chromedriver."""

    def __init__(self, cluster: Cluster) -> None:
        cluster.network.start(None, "chromedriver", "chromedriver", "--port=9515")
        self.session = "http://127.0.0.1:9515/session"
        # Chromium has no option for one more root certificate. The other clients verify the chain.
        flags = ["--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage"]
        flags += ["--ignore-certificate-errors", "--disable-background-networking", "--force-prefers-reduced-motion"]
        wanted = {"capabilities": {"alwaysMatch": {"goog:chromeOptions": {"args": flags}}}}
        self.session += "/" + wait_for("Chromium", lambda: self.send("", wanted))["sessionId"]
        script = {"source": (HERE / "observe.js").read_text()}
        self.send("/goog/cdp/execute", {"cmd": "Page.addScriptToEvaluateOnNewDocument", "params": script})
        self.send("/url", {"url": f"{URL}/login"})
        wait_for("the login form", lambda: self.call("logIn", USER, PASSWORD))
        wait_for("the home timeline", lambda: self.call("canPost"))

    def send(self, path: str, body: dict[str, Any]) -> Any:
        request = urllib.request.Request(self.session + path, json.dumps(body).encode())
        with urllib.request.urlopen(request, timeout=PATIENCE) as response:
            return json.load(response)["value"]

    def call(self, function: str, *arguments: str) -> Any:
        """Calls a function of observe.js."""
        return self.send("/execute/sync", {"script": f"return outage.{function}(...arguments)", "args": arguments})

    def attempts(self) -> list[Attempt]:
        return [Attempt(**attempt) for attempt in self.call("attempts")]


def listen(token: str) -> list[float]:
    """Reads the user's stream with Mastodon.py, reopening it after an error. The list gets the time of each post."""
    events: list[float] = []

    def read() -> None:
        listener = CallbackStreamListener(update_handler=lambda _: events.append(time.time()))
        while True:
            with contextlib.suppress(MastodonError, OSError):
                Mastodon(access_token=token, api_base_url=URL).stream_user(listener)
            time.sleep(0.5)

    threading.Thread(target=read, daemon=True).start()
    return events


def first_post() -> str:
    """Logs toot in, posts, and returns toot's access token."""
    # Without a terminal, toot reads the password from its standard input.
    run(None, *TOOT, "login_cli", "--instance", URL, "--email", USER, stdin=PASSWORD + "\n")
    run(None, *TOOT, "post", "first post")
    users = json.loads((Path.home() / ".config/toot/config.json").read_text())["users"]
    if len(users) != 1:
        raise Failure(f"toot has {len(users)} accounts")
    return next(iter(users.values()))["access_token"]


def posters(cluster: Cluster, token: str) -> list[Poster]:
    """All clients but the browser."""
    run(None, *cluster.command("a", "login", USER, "--password"), stdin=PASSWORD + "\n")
    curl = ["curl", "-sf", "-H", f"Authorization: Bearer {token}", f"{URL}/api/v1/statuses", "--data-urlencode"]

    def connect() -> Mastodon:
        return Mastodon(access_token=token, api_base_url=URL)

    kept = connect()
    return [
        Poster("gaggle post", program(*cluster.command("a", "post")), overlaps=True),
        Poster("toot", program(*TOOT, "post"), overlaps=True),
        Poster("curl", program(*curl, prefix="status="), overlaps=True),
        Poster("Node's fetch, new connections", Node(token, "close").post, overlaps=True),
        Poster("Mastodon.py, new connections", mastodon_py(connect), overlaps=True),
        Poster("waiting user, curl", program(*curl, prefix="status="), overlaps=False),
        Poster("waiting user, Mastodon.py", mastodon_py(connect), overlaps=False),
        Poster("Node's fetch, one connection", Node(token, "keep-alive").post, overlaps=False),
        Poster("Mastodon.py, one connection", mastodon_py(lambda: kept), overlaps=False),
    ]
