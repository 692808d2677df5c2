"""Receives Web Push messages on loopback, and decrypts both encodings with http-ece."""

import base64
import json
import os
import queue
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import http_ece
import requests
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, utils
from mastodon import Mastodon

PATIENCE = 60
PASSWORD = "correct horse"
received = {"/aesgcm": queue.Queue(), "/aes128gcm": queue.Queue()}


class PushService(BaseHTTPRequestHandler):
    def do_POST(self):
        received[self.path].put((self.headers, self.rfile.read(int(self.headers["Content-Length"]))))
        self.send_response(201)
        self.end_headers()

    def log_message(self, *_):
        pass


def decode(text):
    return base64.urlsafe_b64decode(text + "==")


def fields(header, separator):
    return dict(part.split("=", 1) for part in header.split(separator))


def register(name):
    client_id, client_secret = Mastodon.create_app("push", api_base_url=server)
    app = Mastodon(client_id, client_secret, api_base_url=server)
    app.create_account(name, PASSWORD, f"{name}@example.com", agreement=True)
    user = Mastodon(client_id, client_secret, api_base_url=server)
    user.log_in(name, PASSWORD)
    return user


def check_signature(jwt, key):
    """Verifies a VAPID token (RFC 8292)."""
    assert decode(key) == decode(vapid_key)
    signed, signature = jwt.rsplit(".", 1)
    r, s = (int.from_bytes(decode(signature)[at : at + 32], "big") for at in (0, 32))
    public = ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256R1(), decode(key))
    public.verify(utils.encode_dss_signature(r, s), signed.encode(), ec.ECDSA(hashes.SHA256()))
    claims = json.loads(decode(signed.split(".")[1]))
    assert (claims["aud"], claims["sub"]) == (origin, server), claims
    assert 0 < claims["exp"] - time.time() <= 24 * 3600, claims


def check(encoding):
    user = register(encoding)
    private, auth = ec.generate_private_key(ec.SECP256R1()), os.urandom(16)
    public = private.public_key().public_bytes(
        serialization.Encoding.X962, serialization.PublicFormat.UncompressedPoint
    )
    keys = {"p256dh": base64.b64encode(public).decode(), "auth": base64.urlsafe_b64encode(auth).decode()}
    standard = {"standard": True} if encoding == "aes128gcm" else {}
    subscription = {"endpoint": f"{origin}/{encoding}", "keys": keys, **standard}
    url, headers = f"{server}/api/v1/push/subscription", {"Authorization": f"Bearer {user.access_token}"}
    requests.post(url, json={"subscription": subscription}, headers=headers, timeout=PATIENCE).raise_for_status()
    assert user.push_subscription_update(mention_events=True).alerts.mention
    assert user.push_subscription().server_key == vapid_key

    for text, warning, shown in [("tea? ☕", None, f"@{encoding} tea? ☕"), ("the butler", "spoiler", "spoiler")]:
        status = writer.status_post(f"@{encoding} {text}", spoiler_text=warning, visibility="direct")
        sent, body = received[f"/{encoding}"].get(timeout=PATIENCE)
        assert sent["Content-Encoding"] == encoding and int(sent["TTL"]) > 0
        scheme, credentials = sent["Authorization"].split(" ")
        if encoding == "aesgcm":
            crypto = fields(sent["Crypto-Key"], ";")
            assert scheme == "WebPush"
            check_signature(credentials, crypto["p256ecdsa"])
            more = {"salt": decode(fields(sent["Encryption"], ";")["salt"]), "dh": decode(crypto["dh"])}
        else:
            assert scheme == "vapid"
            check_signature(*(fields(credentials, ",")[name] for name in "tk"))
            more = {}
        payload = json.loads(http_ece.decrypt(body, private_key=private, auth_secret=auth, version=encoding, **more))
        assert (payload["title"], payload["body"]) == ("writer mentioned you", shown), payload
        assert (payload["notification_type"], payload["access_token"]) == ("mention", user.access_token)
        assert user.notifications(id=payload["notification_id"]).status.id == status.id
    user.push_subscription_delete()
    assert requests.get(url, headers=headers, timeout=PATIENCE).status_code == 404


server = sys.argv[1]
service = ThreadingHTTPServer(("127.0.0.1", 0), PushService)
threading.Thread(target=service.serve_forever, daemon=True).start()
origin = f"http://127.0.0.1:{service.server_port}"
writer = register("writer")
# The key exists once the cluster has agreed on its version.
deadline = time.monotonic() + PATIENCE
instance = f"{server}/api/v2/instance"
while not (vapid_key := requests.get(instance, timeout=PATIENCE).json()["configuration"]["vapid"]["public_key"]):
    assert time.monotonic() < deadline, "the cluster has no VAPID key"
    time.sleep(0.2)
check("aesgcm")
check("aes128gcm")
print("Web Push: passed")
