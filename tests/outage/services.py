"""The servers outside the cluster: Garage and an SMTP server, both in this process's network namespace."""

import email
import email.policy
import logging
import secrets
import ssl
from pathlib import Path

from network import CLIENT, Network, run, wait_for

S3 = f"http://{CLIENT}:3900"


def start_garage(network: Network, buckets: list[str]) -> None:
    """Creates the buckets, and the file s3.env with their credentials."""
    folder = network.folder
    (folder / "garage.toml").write_text(
        f"metadata_dir = '{folder}/garage/meta'\ndata_dir = '{folder}/garage/data'\ndb_engine = 'sqlite'\n"
        "replication_factor = 1\nrpc_bind_addr = '127.0.0.1:3901'\nrpc_public_addr = '127.0.0.1:3901'\n"
        f"rpc_secret = '{secrets.token_hex(32)}'\n[s3_api]\ns3_region = 'here'\napi_bind_addr = '{CLIENT}:3900'\n"
    )
    garage = ["garage", "--config", str(folder / "garage.toml")]
    network.start(None, "garage", *garage, "server")
    wait_for("Garage", lambda: run(None, *garage, "status"))
    node, key, secret = run(None, *garage, "node", "id", "--quiet"), "GK" + secrets.token_hex(12), secrets.token_hex(32)
    commands = [f"layout assign --zone one --capacity 1G {node[:16]}", "layout apply --version 1"]
    commands.append(f"key import --yes {key} {secret}")
    for bucket in buckets:
        commands += [f"bucket create {bucket}", f"bucket allow --read --write {bucket} --key {key}"]
    for command in commands:
        wait_for("Garage's setup", lambda command=command: run(None, *garage, *command.split()) or True)
    variables = f"AWS_ACCESS_KEY_ID={key}\nAWS_SECRET_ACCESS_KEY={secret}\nAWS_REGION=here\nAWS_ALLOW_HTTP=true\n"
    (folder / "s3.env").write_text(variables)


class Mailbox:
    """An SMTP server that requires TLS and a password."""

    def __init__(self, folder: Path) -> None:
        # Here, so that the test can report a missing module as a reason to skip.
        from aiosmtpd.controller import Controller
        from aiosmtpd.smtp import AuthResult

        def check(_server, _session, _envelope, _mechanism, login):
            return AuthResult(success=login.password.decode() == self.password, handled=False)

        logging.getLogger("mail.log").setLevel(logging.ERROR)
        self.password = secrets.token_hex(8)
        self.messages: list[str] = []
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(folder / "acme.pem", folder / "acme.key")
        options = {"tls_context": tls, "authenticator": check, "auth_required": True}
        Controller(self, hostname=CLIENT, port=587, server_hostname="mail.test", ready_timeout=60, **options).start()

    async def handle_DATA(self, _server, _session, envelope) -> str:
        message = email.message_from_bytes(envelope.content, policy=email.policy.default)
        self.messages.append(f"{message['subject']}\n{message.get_content()}")
        return "250 OK"

    def wait_for(self, text: str) -> str:
        """The subject and body of the first message with a text."""
        return wait_for(f"a mail with {text!r}", lambda: next((one for one in self.messages if text in one), None))
