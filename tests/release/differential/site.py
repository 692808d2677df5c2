"""A site of one process, its clients, and the remote server that it federates with."""

import base64
import hashlib
import http.client
import http.server
import io
import json
import os
import re
import subprocess
import tempfile
import threading
import time
import zipfile
from email.utils import formatdate
from pathlib import Path

from fixture import pack, png, unpack

HOST, REMOTE = "127.0.0.1:6080", "127.0.0.2:7000"
ACTOR = f"http://{REMOTE}/sam"
ACTIVITY = "application/activity+json"
CONTEXT = {"@context": "https://www.w3.org/ns/activitystreams"}
TOPOLOGY = f"""
cluster = "club"
host = [{{ name = "a", process = [{{ id = "A", role = "worker", addr = "127.0.0.1:6001", http = "{HOST}" }}] }}]
outbound.allow_private = true
federation.enabled = true
federation.allow_http = true
"""
# A new site. Its fixture keeps the lines that it adds to the topology, so a change affects only later recordings.
EMPTY = """
text names.json
 {}
text added.toml
 moderation.hold_waves = true
 federation.reject_words = "Buße"
"""
PASSWORD = "correct+horse"
HEADERS = ["content-type", "link", "location", "cache-control", "access-control-allow-origin"]


class Remote:
    """A server with the one account sam. Its key is new in every run."""

    def __init__(self):
        self.key = tempfile.NamedTemporaryFile()
        subprocess.run(["openssl", "genrsa", "-out", self.key.name, "2048"], check=True)
        pem = subprocess.check_output(["openssl", "pkey", "-pubout", "-in", self.key.name], text=True)
        actor = {"id": ACTOR, "type": "Person", "preferredUsername": "sam", "inbox": f"{ACTOR}/inbox"}
        links = [{"rel": "self", "type": ACTIVITY, "href": ACTOR}]
        documents = {
            "/sam": CONTEXT | actor | {"publicKey": {"id": f"{ACTOR}#key", "owner": ACTOR, "publicKeyPem": pem}},
            "/sam/inbox": {},
            "/.well-known/webfinger": {"subject": f"acct:sam@{REMOTE}", "links": links},
        }

        class Handler(http.server.BaseHTTPRequestHandler):
            def handle(self):
                # The site tries TLS first.
                if not self.rfile.peek(1).startswith(b"\x16"):
                    super().handle()

            def do_GET(self):
                self.rfile.read(int(self.headers.get("content-length", 0)))
                document = documents.get(self.path.split("?")[0])
                self.send_response_only(403 if document is None else 200)
                self.send_header("content-type", ACTIVITY)
                self.end_headers()
                self.wfile.write(json.dumps(document).encode())

            do_POST = do_GET

        address, port = REMOTE.split(":")
        server = http.server.ThreadingHTTPServer((address, int(port)), Handler)
        threading.Thread(target=server.serve_forever, daemon=True).start()

    def sign(self, method, path, body, now):
        digest = base64.b64encode(hashlib.sha256(body).digest()).decode()
        headers = {"host": HOST, "date": formatdate(now, usegmt=True), "digest": f"SHA-256={digest}"}
        signed = {"(request-target)": f"{method.lower()} {path}"} | headers
        text = "\n".join(f"{name}: {value}" for name, value in signed.items())
        proof = subprocess.check_output(["openssl", "dgst", "-sha256", "-sign", self.key.name], input=text.encode())
        signature = f'keyId="{ACTOR}#key",headers="{" ".join(signed)}",signature="{base64.b64encode(proof).decode()}"'
        return headers | {"signature": signature, "accept": ACTIVITY}


class Site:
    """Runs a program from a date on. `names` has the values of the requests' placeholders, and the credentials."""

    def __init__(self, program, remote, date, fixture=EMPTY):
        self.remote, self.offset, self.temporary = remote, round(date - time.time()), tempfile.TemporaryDirectory()
        self.folder = Path(self.temporary.name)
        unpack(fixture, self.folder)
        self.names = json.loads((self.folder / "names.json").read_text())
        added = self.folder / "added.toml"
        (self.folder / "topology.toml").write_text(TOPOLOGY + (added.read_text() if added.exists() else ""))
        library = next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"))
        clock = {"LD_PRELOAD": library, "FAKETIME": f"{self.offset:+}", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
        # Without a PATH it finds no ffmpeg, on which its list of media types depends.
        environment = clock | {"GAGGLE_HOME": self.folder, "PATH": self.folder, "FAKETIME_DISABLE_SHM": "1"}
        self.program, self.environment = os.path.abspath(program), environment
        self.up = self.command("up", "--log", "error")

    def command(self, *arguments):
        command = [self.program, *arguments, "--json", "--topology", "topology.toml"]
        return subprocess.Popen(command, cwd=self.folder, env=self.environment, stdout=subprocess.PIPE)

    def __enter__(self):
        assert b'"ready":true' in self.up.stdout.readline()
        self.wait_for("remote", "GET /actor")
        return self

    def __exit__(self, *_):
        self.stop()
        self.temporary.cleanup()

    def stop(self):
        self.up.terminate()
        self.up.wait()

    def stop_and_pack(self):
        self.stop()
        (self.folder / "names.json").write_text(json.dumps(self.names, indent=0))
        stored = sorted(path for name in ("store", "media") for path in (self.folder / "data/a" / name).rglob("*"))
        texts = [self.folder / "names.json", self.folder / "added.toml"]
        return "\n".join(pack(self.folder, stored, texts, compress=True)) + "\n"

    def call(self, role, request):
        response = self.send(role, request)
        assert response["status"] in (200, 202, None), (role, request, response)
        return response.get("body")

    def run(self, lines):
        """Each line has a role, the name for the response's id (or `-`) and a request. `NAME:A:B` names a field."""
        for role, name, request in (line.split(" ", 2) for line in lines if line):
            value, (name, *keys) = self.call(role, request), name.split(":")
            if name != "-":
                for key in keys or ["id"]:
                    value = value[int(key) if key.isdigit() else key]
                self.names[f"{role}.{name}"] = value.removeprefix(f"http://{HOST}")

    def sign_up(self, roles):
        for role in roles:
            name = {"admin": "ada", "moderator": "moe"}.get(role, role)
            self.call("visitor", f"POST /signup username={name}&password={PASSWORD}")
            self.names[f"{role}.cookie"] = self.last_cookie
            self.run([f"{role} id GET v1/accounts/verify_credentials"])

    def wait_for(self, role, request, pattern=""):
        for _ in range(600):
            response = self.send(role, request)
            if response["status"] == 200 and re.search(pattern, json.dumps(response["body"])):
                return response["body"]
            time.sleep(0.2)
        raise AssertionError(f"{request} {pattern}: {response}")

    def send(self, role, request):
        """Sends `METHOD PATH [BODY]`. The body is a form, an activity or `PICTURE`.

        `WAIT SECONDS` sends nothing. `WAIT PATH PATTERN` reads a path until its JSON matches a regular expression.
        `{name}` is the role's own value of that name, or else the member's, or else the site's.
        """

        def value(match):
            keys = f"{role}.{match[1]}", f"member.{match[1]}", match[1]
            return next((self.names[key] for key in keys if key in self.names), "1")

        method, path, *text = re.sub(r"\{([\w.]+)\}", value, request).split(" ", 2)
        if method == "WAIT":
            if text:
                self.wait_for(role, f"GET {path}", *text)
            else:
                time.sleep(float(path))
            return {"status": None}
        path = path if path.startswith("/") else f"/api/{path}"
        kind, body = encode("".join(text))
        headers = {"content-type": kind, "sec-fetch-site": "same-origin", "user-agent": "(Linux) Firefox/140"}
        if role == "remote":
            headers |= self.remote.sign(method, path, body, time.time() + self.offset)
        for name in ("cookie", "authorization"):
            headers |= {name: self.names[key]} if (key := f"{role}.{name}") in self.names else {}
        connection = http.client.HTTPConnection(HOST, timeout=90)
        connection.request(method, path, body, headers)
        with connection.getresponse() as response:
            self.last_cookie = response.getheader("set-cookie", "").split(";")[0]
            headers = {name: response.getheader(name) for name in HEADERS if response.getheader(name)}
            if "link" in headers:
                # This opaque cursor also counts the site's own writes.
                headers["link"] = re.sub("arrived=[^&]*", "arrived=*", headers["link"])
            headers["logs in"] = self.last_cookie.partition("=")[2] != ""
            return {"status": response.status, "headers": headers, "body": decode(response)}


def encode(text):
    if text == "PICTURE":
        head = b"--x\r\ncontent-disposition: form-data; name=file; filename=a.png\r\n\r\n"
        return "multipart/form-data; boundary=x", head + png(4, 4) + b"\r\n--x--\r\n"
    if text.startswith("{"):
        return ACTIVITY, json.dumps(CONTEXT | {"actor": ACTOR} | json.loads(text)).encode()
    return "application/x-www-form-urlencoded", text.encode()


def decode(response):
    """What programs read of a body. That omits pages, pictures and streams."""
    kind = response.getheader("content-type", "")
    if "json" in kind:
        return json.load(response)
    if "zip" in kind:
        return dict.fromkeys(zipfile.ZipFile(io.BytesIO(response.read())).namelist(), "file")
    return response.read().decode() if re.search("plain|csv|xrd", kind) else None
