"""Other ActivityPub servers for benches/federation.py. Each has one account and a port of 127.0.0.1."""

import asyncio
import base64
import ctypes
import ctypes.util
import hashlib
import json
import resource
import socket
import subprocess
import sys
import threading
import time
import uuid
from email.utils import formatdate
from typing import Any

PUBLIC = "https://www.w3.org/ns/activitystreams#Public"
MEDIA_TYPE = "application/activity+json"
TLS_HANDSHAKE = b"\x16"


class Key:
    """An RSA-2048 key. Python's library cannot sign, so this calls OpenSSL's."""

    def __init__(self) -> None:
        private = subprocess.check_output(["openssl", "genrsa", "2048"], stderr=subprocess.DEVNULL)
        self.public_pem = subprocess.check_output(["openssl", "pkey", "-pubout"], input=private).decode()
        self.library = ctypes.CDLL(ctypes.util.find_library("crypto"))
        self.library.BIO_new_mem_buf.restype = self.library.PEM_read_bio_RSAPrivateKey.restype = ctypes.c_void_p
        source = ctypes.c_void_p(self.library.BIO_new_mem_buf(private, len(private)))
        self.key = ctypes.c_void_p(self.library.PEM_read_bio_RSAPrivateKey(source, None, None, None))

    def sign(self, text: str) -> str:
        digest, signature = hashlib.sha256(text.encode()).digest(), ctypes.create_string_buffer(256)
        kind, length = self.library.OBJ_txt2nid(b"SHA256"), ctypes.byref(ctypes.c_uint())
        if not self.library.RSA_sign(kind, digest, len(digest), signature, length, self.key):
            sys.exit("OpenSSL cannot sign")
        return base64.b64encode(signature.raw).decode()


def actor_at(port: int) -> str:
    return f"http://127.0.0.1:{port}/peer"


def respond(writer: asyncio.StreamWriter, status: str, body: str = "") -> None:
    head = f"HTTP/1.1 {status}\r\nContent-Type: {MEDIA_TYPE}\r\nContent-Length: {len(body)}\r\nConnection: close"
    writer.write(f"{head}\r\n\r\n{body}".encode())
    writer.close()


class Peers:
    """The servers, which run in a thread until the program ends."""

    def __init__(self, count: int, site: str) -> None:
        _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
        self.site, self.key, self.loop = site, Key(), asyncio.new_event_loop()
        # The time at which each port first got the awaited post.
        self.awaited, self.arrivals = b"", dict[int, float]()
        self.accepts = 0
        # Further documents by their lowercase paths, and the site's request to a relay.
        self.documents, self.subscription = dict[str, dict[str, Any]](), ""
        # These ports do not respond to a post until `release` is called.
        self.hanging, self.held = set[int](), list[asyncio.StreamWriter]()
        sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
        self.ports: list[int] = [one.getsockname()[1] for one in sockets]
        self.servers = [self.loop.run_until_complete(asyncio.start_server(self.serve, sock=one)) for one in sockets]
        threading.Thread(target=self.loop.run_forever, daemon=True).start()

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        port = writer.get_extra_info("sockname")[1]
        try:
            # WebFinger is tried over HTTPS first.
            if (first := await reader.readexactly(1)) == TLS_HANDSHAKE:
                return writer.close()
            head = (first + await reader.readuntil(b"\r\n\r\n")).lower()
            if head.startswith(b"get /peer "):
                return respond(writer, "200 OK", json.dumps(self.actor(port)))
            if head.startswith(b"get ") and (document := self.documents.get(head.split()[1].decode())):
                return respond(writer, "200 OK", json.dumps(document))
            if head.startswith(b"get "):
                return respond(writer, "404 Not Found")
            body = await reader.readexactly(int(head.partition(b"content-length:")[2].split()[0]))
        except (asyncio.IncompleteReadError, ConnectionError):
            return writer.close()
        if b'"Accept"' in body:
            self.accepts += 1
        elif b"/actor/relays/" in body:
            self.subscription = json.loads(body)["id"]
        elif port in self.hanging:
            return self.held.append(writer)
        elif self.awaited and self.awaited in body:
            self.arrivals.setdefault(port, time.monotonic())
        respond(writer, "202 Accepted")

    def release(self) -> None:
        while self.held:
            self.loop.call_soon_threadsafe(respond, self.held.pop(), "202 Accepted")

    def actor(self, port: int) -> dict[str, Any]:
        uri = actor_at(port)
        key = {"id": f"{uri}#main-key", "owner": uri, "publicKeyPem": self.key.public_pem}
        return {"id": uri, "type": "Person", "preferredUsername": "peer", "inbox": f"{uri}/inbox", "publicKey": key}

    def signed(self, port: int, kind: str, subject: str | dict[str, Any], actor: str = "") -> bytes:
        """A whole HTTP request with an activity of an account, by default the one at this port."""
        actor = actor or actor_at(port)
        body = json.dumps({"id": f"{actor}/{uuid.uuid4()}", "type": kind, "actor": actor, "object": subject})
        digest = base64.b64encode(hashlib.sha256(body.encode()).digest()).decode()
        lines = [f"host: {self.site}", f"date: {formatdate(usegmt=True)}", f"digest: SHA-256={digest}"]
        signature = self.key.sign("\n".join(["(request-target): post /inbox", *lines]))
        covered = "(request-target) host date digest"
        lines += [f'signature: keyId="{actor}#main-key",headers="{covered}",signature="{signature}"']
        lines += [f"content-type: {MEDIA_TYPE}", f"content-length: {len(body)}"]
        return "\r\n".join(["POST /inbox HTTP/1.1", *lines, "", body]).encode()

    def post(self, port: int) -> bytes:
        """A signed new post, as long as those of benches/api.py."""
        actor, name = actor_at(port), uuid.uuid4().hex
        note = {"id": f"{actor}/{name}", "type": "Note", "attributedTo": actor, "to": [PUBLIC]}
        return self.signed(port, "Create", note | {"content": f"<p>{name:0>70}</p>"})

    def serve_actor(self, port: int, name: str) -> str:
        """Serves a further account, whose name no other server has. Returns its URI."""
        actor = f"http://127.0.0.1:{port}/{name}"
        key = {"id": f"{actor}#main-key", "publicKeyPem": self.key.public_pem}
        self.documents[f"/{name}"] = self.actor(port) | {"id": actor, "preferredUsername": name, "publicKey": key}
        return actor

    def serve_post(self, port: int, more: dict[str, Any]) -> str:
        """Serves a post by a new account, with counts and a policy as Mastodon states them. Returns its URI."""
        name = uuid.uuid4().hex
        actor = self.serve_actor(port, name)
        note = {"id": f"{actor}/1", "type": "Note", "attributedTo": actor, "to": PUBLIC, "content": f"{name} #bench"}
        state = {"likes": {"totalItems": 3}, "interactionPolicy": {"canQuote": {"automaticApproval": PUBLIC}}}
        self.documents[f"/{name}/1"] = note | state | more
        return note["id"]
