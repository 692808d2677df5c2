#!/usr/bin/env python3
"""Measures a door with wrk: 64 people post, and then read their home timelines. Each follows ten others.

Usage: benches/door.py target/release/gaggle. It starts topology/lenss.toml in a temporary folder, so the ports of that file must be free.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import urllib.request
from pathlib import Path

DOOR = "http://127.0.0.1:6080"
PEOPLE = 64
REQUESTS = {
    "posts": '"POST", "/api/v1/statuses", headers, "status=a+post+of+some+seventy+bytes+that+says+nothing+at+all+number+" .. n',
    "timelines": '"GET", "/api/v1/timelines/home?limit=20", headers',
}
SCRIPT = """
tokens, n = {%s}, 0
request = function()
  n = n + 1
  local headers = {Authorization = "Bearer " .. tokens[n %% #tokens + 1], ["Content-Type"] = "application/x-www-form-urlencoded"}
  return wrk.format(%s)
end
"""


def ask(path, body=None, token=None):
    headers = {"Content-Type": "application/json"} | ({"Authorization": f"Bearer {token}"} if token else {})
    data = None if body is None else json.dumps(body).encode()
    return json.load(urllib.request.urlopen(urllib.request.Request(DOOR + path, data, headers)))


def register():
    """Returns the tokens of the people."""
    app = ask("/api/v1/apps", {"client_name": "wrk", "redirect_uris": "urn:none", "scopes": "read write"})
    grant = {"client_id": app["client_id"], "client_secret": app["client_secret"], "grant_type": "client_credentials"}
    of_app = ask("/oauth/token", grant)["access_token"]
    people = [{"username": f"p{number}", "password": "correct horse", "agreement": True} for number in range(PEOPLE)]
    tokens = [ask("/api/v1/accounts", person, of_app)["access_token"] for person in people]
    ids = [ask("/api/v1/accounts/verify_credentials", token=token)["id"] for token in tokens]
    for number, token in enumerate(tokens):
        for other in range(number + 1, number + 11):
            ask(f"/api/v1/accounts/{ids[other % PEOPLE]}/follow", {}, token)
    return tokens


def measure(folder, tokens):
    for name, request in REQUESTS.items():
        script = folder / f"{name}.lua"
        script.write_text(SCRIPT % (", ".join(map(json.dumps, tokens)), request))
        for _ in range(3):
            told = subprocess.check_output(["wrk", "-t1", f"-c{PEOPLE}", "-d8s", "--latency", "-s", script, DOOR], text=True)
            lines = [line.split() for line in told.splitlines()]
            print(name, *(" ".join(line) for line in lines if line and line[0] in ["50%", "99%", "Requests/sec:", "Non-2xx"]), sep="  ")


def main():
    if len(sys.argv) != 2 or not shutil.which("wrk"):
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "topology").mkdir()
        shutil.copy(Path(__file__).parent.parent / "topology/lenss.toml", folder / "topology")
        command, env = [Path(sys.argv[1]).resolve(), "up"], os.environ | {"GAGGLE_HOME": str(folder / "home")}
        with subprocess.Popen(command, cwd=folder, env=env, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as up:
            try:
                if not any(line.startswith("open") for line in up.stdout):
                    sys.exit("the cluster did not start: are its ports free?")
                measure(folder, register())
            finally:
                up.terminate()


main()
