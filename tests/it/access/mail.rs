//! E-mail through a real SMTP server: aiosmtpd (Debian's `python3-aiosmtpd`).

use std::process::Stdio;

use gaggle_base::limits::COMMAND_ITEMS_MAX;
use gaggle_client::v2::{Client, Collection, Operation, Query, RecordKey, Value as Stored};
use gaggle_client::{ClientOptions, Identity};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};
use tokio::time::timeout;

use super::{admin, start};
use gaggle_testkit::http::browser::{Browser, PASSWORD, parameter, turn_on};
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::single::Single;
use gaggle_testkit::processes::{PATIENCE, skip};

/// Requires a login, defers the first message for `late@`, and prints its port and then each message as a line of JSON.
/// With a scheme, a certificate and a key as arguments, it requires TLS.
const SERVER: &str = "
import asyncio, email, email.policy, json, ssl, sys
from aiosmtpd.smtp import SMTP, AuthResult
class Handler:
    has_deferred = False
    async def handle_DATA(self, server, session, envelope):
        if envelope.rcpt_tos[0].startswith('late@') and not self.has_deferred:
            self.has_deferred = True
            return '451 try again later'
        message = email.message_from_bytes(envelope.content, policy=email.policy.default)
        head = {'hello': session.host_name, 'to': envelope.rcpt_tos, 'from': envelope.mail_from}
        print(json.dumps({**head, 'body': message.get_content()}), flush=True)
        return '250 OK'
def check(server, session, envelope, mechanism, data):
    return AuthResult(success=(data.login, data.password) == (b'club', b'sesame'), handled=False)
async def main():
    loop, handler = asyncio.get_running_loop(), Handler()
    contexts = {}
    if len(sys.argv) > 1:
        contexts[sys.argv[1]] = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        contexts[sys.argv[1]].load_cert_chain(*sys.argv[2:])
    options = {'tls_context': contexts.get('smtp'), 'require_starttls': 'smtp' in contexts, 'auth_require_tls': False}
    smtp = lambda: SMTP(handler, hostname='localhost', authenticator=check, auth_required=True, **options)
    server = await loop.create_server(smtp, '127.0.0.1', 0, ssl=contexts.get('smtps'))
    print(server.sockets[0].getsockname()[1], flush=True)
    await loop.run_in_executor(None, sys.stdin.read)
asyncio.run(main())
";

/// The server ends with its standard input.
pub(super) struct Smtp {
    _child: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Smtp {
    /// The server and its port; `None` if it is not installed.
    pub(super) async fn start() -> Option<(Self, String)> {
        Self::start_with(&[]).await
    }

    async fn start_with(arguments: &[&str]) -> Option<(Self, String)> {
        let mut command = Command::new("/usr/bin/python3");
        command.args(["-c", SERVER]).args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut child = command.kill_on_drop(true).spawn().ok()?;
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let port = lines.next_line().await.ok()??;
        Some((Self { _child: child, lines }, port))
    }

    /// The body of the next message, which must be for this address.
    async fn next(&mut self, to: &str) -> String {
        // A site without a name greets with its sender's domain.
        self.next_from("example.org", to).await
    }

    /// The same from a site that greets with this name.
    pub(super) async fn next_from(&mut self, site: &str, to: &str) -> String {
        let line = timeout(PATIENCE, self.lines.next_line()).await.expect("an e-mail").unwrap().unwrap();
        let message: Value = serde_json::from_str(&line).unwrap();
        assert_eq!((&message["to"], &message["from"]), (&json!([to]), &json!("club@example.org")), "{message}");
        assert_eq!(message["hello"], site);
        text(&message["body"])
    }
}

async fn start_with_mail(port: &str) -> Single {
    let email = format!("from = \"Club <club@example.org>\"\nsmtp = \"smtp://127.0.0.1:{port}\"\nusername = \"club\"");
    let single =
        start(&format!("[people]\nregistration = \"invite\"\n[email]\n{email}\npassword_file = \"smtp\"\n")).await;
    std::fs::write(single.path("smtp"), "sesame\n").unwrap();
    single
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs aiosmtpd"]
async fn an_invite_and_a_password_reset_arrive_by_e_mail() {
    let Some((mut smtp, port)) = Smtp::start().await else { return skip("python3-aiosmtpd is not installed") };
    let single = start_with_mail(&port).await;
    let mut ann = admin(&single).await;
    let mut bob = Browser::at(&single.gateway());
    let new = || Browser::at(&single.gateway());

    ann.post("/api/gaggle/admin/invites", json!({"email": "late@example.org"})).ok();
    let invite = parameter(&smtp.next("late@example.org").await, "invite");
    let open = ann.get("/api/gaggle/admin/invites").ok();
    assert_eq!(open["invites"].as_array().unwrap().len(), 1, "the deferred attempt leaves no invite: {open}");
    bob.sign_up("bob", json!({"invite_code": invite, "email": "bob@example.org"})).ok();
    let code = parameter(&smtp.next("bob@example.org").await, "confirm");
    ann.send("PUT", "/api/gaggle/email", &json!({"email": "ann@example.org"})).is(422, "password is wrong");
    ann.send("PUT", "/api/gaggle/email", &json!({"email": "ann@example.org", "current_password": PASSWORD})).ok();
    smtp.next("ann@example.org").await;
    ann.post("/api/gaggle/email/confirm", json!({"code": code})).is(422, "another account");
    bob.post("/api/gaggle/email/confirm", json!({"code": code})).ok();
    let (_, recovery) = turn_on(&mut bob);
    assert!(!ann.get("/api/v1/accounts/lookup?acct=bob").body.contains("example.org"));

    // Only the last of these is confirmed, so the next message is for it.
    let replies = ["nobody@example.org", "ann", "ann@example.org", "BOB@example.org"]
        .map(|account| new().post("/forgot", json!({"account": account})));
    assert!(replies.iter().all(|reply| reply.status == 200 && *reply == replies[0]), "{replies:?}");
    let code = parameter(&smtp.next("bob@example.org").await, "code");
    assert!(bob.is_logged_in(), "a request alone changes nothing");
    for typed in [code.clone(), format!("grant reset {code}")] {
        new().post("/login", json!({"username": "bob", "code": typed})).is(400, "invalid_grant");
    }
    new().get(&format!("/reset?username=bob&code={code}")).is(200, "New password");
    let reset = |name: &str, password: &str| {
        new().post("/reset", json!({"username": name, "code": code, "password": password}))
    };
    reset("bob", "short").is(422, "too short");
    reset("ann", "battery staple").is(400, "expired");
    reset("bob", "battery staple").is(200, "Password changed");
    reset("bob", "another password").is(400, "already used");
    assert!(!bob.is_logged_in());
    new().log_in("bob", PASSWORD, &recovery[0]).is(400, "invalid_grant");
    new().log_in("bob", "battery staple", "").is(400, "mfa_required");
    bob.log_in("bob", "battery staple", &recovery[0]).ok();
    assert_eq!(bob.get("/api/gaggle/access").ok()["devices"].as_array().unwrap().len(), 1);

    ann.send("PATCH", "/api/gaggle/admin/site", &json!({"contact_email": "help@example.org"})).ok();
    new().get("/forgot").is(200, "Contact help@example.org");
    let change_in_a_new_session = |_| {
        let mut ann = new();
        ann.log_in("ann", PASSWORD, "").ok();
        ann.send("PUT", "/api/gaggle/email", &json!({"email": "ann@example.org", "current_password": PASSWORD})).status
    };
    assert!((0..20).map(change_in_a_new_session).any(|status| status == 429));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_device_cannot_confirm_an_address_without_the_e_mail() {
    let single = start("").await;
    let options = ClientOptions::from_topology(single.path("topology.toml")).unwrap();
    let client = Client::connect(options.identity(Identity::generate().unwrap())).await.unwrap();
    client.login("cat").await.unwrap();
    // The CBOR of an address that awaits no confirmation.
    let confirmed = Stored::Typed(b"\xa1\x00\x6da@example.org".to_vec());
    let error = client.write(Operation::set_own(Collection::EmailAddress, confirmed)).await.unwrap_err();
    assert!(error.to_string().contains("web UI"), "{error}");
    for query in [Query::Security, Query::Record(Collection::EmailAddress, RecordKey::Own)] {
        let error = client.query(query, Some).await.unwrap_err();
        assert!(error.to_string().contains("operators"), "{error}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs aiosmtpd"]
async fn e_mailed_links_end_with_the_address_or_the_senders_role() {
    let Some((mut smtp, port)) = Smtp::start().await else { return skip("python3-aiosmtpd is not installed") };
    let single = start_with_mail(&port).await;
    let mut ann = admin(&single).await;
    let new = || Browser::at(&single.gateway());
    ann.post("/api/gaggle/admin/invites", json!({"email": "bob@example.org"})).ok();
    let invite = parameter(&smtp.next("bob@example.org").await, "invite");
    single.gaggle(&["admin", "revoke", "ann", "--json"], b"").await.json();
    new().sign_up("bob", json!({"invite_code": invite})).is(422, "expired");

    ann.send("PUT", "/api/gaggle/email", &json!({"email": "old@example.org", "current_password": PASSWORD})).ok();
    let code = parameter(&smtp.next("old@example.org").await, "confirm");
    ann.post("/api/gaggle/email/confirm", json!({"code": code})).ok();
    new().post("/forgot", json!({"account": "ann"})).is(200, "on its way");
    let code = parameter(&smtp.next("old@example.org").await, "code");
    ann.send("PUT", "/api/gaggle/email", &json!({"email": "new@example.org", "current_password": PASSWORD})).ok();
    new().post("/reset", json!({"username": "ann", "code": code, "password": "battery staple"})).is(400, "expired");
    assert!(ann.is_logged_in());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs aiosmtpd"]
async fn an_admin_sets_e_mail_up_and_tests_it_but_never_reads_its_password() {
    let Some((mut smtp, port)) = Smtp::start().await else { return skip("python3-aiosmtpd is not installed") };
    let single = start("").await;
    let mut ann = admin(&single).await;
    let mut bob = Browser::at(&single.gateway());
    let config = "/api/gaggle/admin/config";
    let test = "/api/gaggle/admin/config/test_email";
    let to = || json!({"to": "ann@example.org"});
    bob.sign_up("bob", json!({})).ok();
    for (method, path) in [("GET", config), ("PATCH", config), ("POST", test)] {
        bob.send(method, path, &Value::Null).is(403, "admin role");
    }
    ann.post(test, to()).is(422, "first");
    ann.send("PATCH", config, &json!({"posts.max_count": 1})).is(422, "not a setting that admins");
    ann.send("PATCH", config, &json!({"alerts.after": "1m", "email.from": "club"})).is(422, "e-mail address");
    let private = format!("http://club:secret@127.0.0.1:{port}/hook");
    ann.send("PATCH", config, &json!({"alerts.webhook": private})).is(422, "not a public address");
    assert_eq!(ann.get(config).ok()["alerts.after"]["value"], "5m");

    let server = format!("smtp://127.0.0.1:{port}");
    let form = json!({"email.from": "club@example.org", "email.smtp": server, "email.username": "club", "email.password": "x"});
    ann.send("PATCH", config, &form).is(422, "not a public address");
    single.gaggle(&["config", "set", "outbound.allow_private", "true", "--json"], b"").await.json();
    ann.send("PATCH", config, &form).ok();
    ann.post(test, to()).is(422, "535");
    let set = single.gaggle(&["config", "set", "email.password", "-", "--json"], b"sesame\n").await;
    assert_eq!((&set.json()["value"], &set.json()["source"]), (&Value::Null, &json!("cluster")));
    ann.post(test, to()).ok();
    assert!(smtp.next("ann@example.org").await.contains("This is a test"));
    ann.post("/api/gaggle/admin/invites", json!({"email": "cat@example.org"})).ok();
    smtp.next("cat@example.org").await;

    ann.send("PATCH", config, &json!({"email.smtp": "smtp://127.0.0.1:1"})).is(422, "password again");
    for path in [config, "/api/gaggle/admin/log"] {
        let body = ann.get(path).body;
        assert!(body.contains("email.password") && !body.contains("sesame"), "{body}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs aiosmtpd"]
async fn only_an_operator_chooses_a_private_smtp_server() {
    let Some((mut smtp, port)) = Smtp::start().await else { return skip("python3-aiosmtpd is not installed") };
    let single = start("").await;
    let mut ann = admin(&single).await;
    let test = "/api/gaggle/admin/config/test_email";
    let server = format!("smtp://localhost:{port}");
    let form = json!({"email.from": "club@example.org", "email.smtp": server, "email.username": "club", "email.password": "sesame"});
    ann.send("PATCH", "/api/gaggle/admin/config", &form).ok();
    ann.post(test, json!({"to": "guarded@example.org"})).is(422, "not a public address");
    single.gaggle(&["config", "set", "email.smtp", &server, "--json"], b"").await.json();
    ann.post(test, json!({"to": "ann@example.org"})).ok();
    smtp.next("ann@example.org").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs aiosmtpd"]
async fn a_password_reset_revokes_more_devices_than_one_command_holds() {
    let Some((mut smtp, port)) = Smtp::start().await else { return skip("python3-aiosmtpd is not installed") };
    let single = start_with_mail(&port).await;
    let mut ann = admin(&single).await;
    let new = || Browser::at(&single.gateway());
    ann.send("PUT", "/api/gaggle/email", &json!({"email": "ann@example.org", "current_password": PASSWORD})).ok();
    let code = parameter(&smtp.next("ann@example.org").await, "confirm");
    ann.post("/api/gaggle/email/confirm", json!({"code": code})).ok();
    let mut devices: Vec<_> = (0..COMMAND_ITEMS_MAX + 2).map(|_| new()).collect();
    devices.iter_mut().for_each(|device| drop(device.log_in("ann", PASSWORD, "").ok()));
    assert!(devices.iter_mut().all(Browser::is_logged_in));

    new().post("/forgot", json!({"account": "ann"})).is(200, "on its way");
    let code = parameter(&smtp.next("ann@example.org").await, "code");
    new().post("/reset", json!({"username": "ann", "code": code, "password": "battery staple"})).is(200, "changed");
    assert!(!devices.iter_mut().any(Browser::is_logged_in));
    ann.log_in("ann", "battery staple", "").ok();
    assert_eq!(ann.get("/api/gaggle/access").ok()["devices"].as_array().unwrap().len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs aiosmtpd"]
async fn a_suspension_and_the_decision_on_its_appeal_arrive_by_e_mail() {
    let Some((mut smtp, port)) = Smtp::start().await else { return skip("python3-aiosmtpd is not installed") };
    let single = start_with_mail(&port).await;
    let mut ann = admin(&single).await;
    let mut eve = Browser::at(&single.gateway());
    let invite = single.gaggle(&["invite", "--json"], b"").await.json();
    eve.sign_up("eve", json!({"invite_code": invite["invite"], "email": "eve@example.org"})).ok();
    let code = parameter(&smtp.next("eve@example.org").await, "confirm");
    eve.post("/api/gaggle/email/confirm", json!({"code": code})).ok();

    let action = format!("/api/v1/admin/accounts/{}/action", text(&eve.me().ok()["id"]));
    ann.post(&action, json!({"type": "none", "text": "A private note", "send_email_notification": true})).ok();
    ann.post(&action, json!({"type": "silence", "text": "Without an e-mail"})).ok();
    ann.post(&action, json!({"type": "suspend", "text": "Threats", "send_email_notification": true})).ok();
    let body = smtp.next("eve@example.org").await;
    assert!(body.contains("Threats") && body.contains("/settings/standing"), "{body}");
    let strike = text(&eve.get("/api/gaggle/standing").ok()["strikes"][0]["id"]);
    eve.post(&format!("/api/gaggle/strikes/{strike}/appeal"), json!({"text": "A mistake"})).ok();
    ann.post(&format!("/api/gaggle/admin/appeals/{strike}/reject"), json!({})).ok();
    assert!(smtp.next("eve@example.org").await.contains("rejected"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs aiosmtpd"]
async fn e_mail_goes_over_starttls_and_smtps_only_to_a_trusted_server() {
    let folder = tempfile::tempdir().unwrap();
    let [certificate, key] = ["certificate", "key"].map(|name| folder.path().join(name).display().to_string());
    let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    std::fs::write(&certificate, pem("CERTIFICATE", made.cert.der())).unwrap();
    std::fs::write(&key, pem("PRIVATE KEY", &made.signing_key.serialize_der())).unwrap();

    for scheme in ["smtp", "smtps"] {
        let Some((mut smtp, port)) = Smtp::start_with(&[scheme, &certificate, &key]).await else {
            return skip("python3-aiosmtpd is not installed");
        };
        // Only `localhost` in small letters is spoken to without TLS.
        let server = format!("smtp = '{scheme}://LOCALHOST:{port}'\nusername = 'club'\npassword_file = 'smtp'");
        let mut single = start(&format!("[email]\nfrom = 'club@example.org'\n{server}\n")).await;
        std::fs::write(single.path("smtp"), "sesame\n").unwrap();
        let mut ann = admin(&single).await;
        let mut test = || ann.post("/api/gaggle/admin/config/test_email", json!({"to": "ann@example.org"}));
        test().is(422, "certificate");

        single.stop();
        single.start_with(&[format!("SSL_CERT_FILE={certificate}")]).await;
        test().ok();
        assert!(smtp.next("ann@example.org").await.contains("This is a test"));
    }
}

fn pem(label: &str, der: &[u8]) -> String {
    format!("-----BEGIN {label}-----\n{}-----END {label}-----\n", data_encoding::BASE64_MIME.encode(der))
}
