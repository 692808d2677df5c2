//! Root certificates and push subscriptions that change while a site runs.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;
use std::sync::Arc;

use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use tokio::task::block_in_place;

use super::wait_for_push_key;
use crate::federation::until;
use gaggle_testkit::http::forms::{send, with_token};
use gaggle_testkit::http::push::{PushService, push_token, subscribe};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::https::self_signed;
use gaggle_testkit::processes::single::Single;

const LOCAL_SERVICES: &str = "[outbound]\nallow_private = true\n";

/// A push service with a self-signed certificate, which is `c.pem` in its folder.
struct SecureService {
    listener: TcpListener,
    config: Arc<ServerConfig>,
}

impl SecureService {
    fn start(folder: &Path) -> Self {
        let certificate = self_signed(folder, "127.0.0.1");
        let key = PrivateKeyDer::from_pem_file(folder.join("c.key")).unwrap();
        let builder = ServerConfig::builder_with_provider(rustls::crypto::ring::default_provider().into());
        let builder = builder.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        listener.set_nonblocking(true).unwrap();
        Self { listener, config: Arc::new(builder.with_single_cert(vec![certificate], key).unwrap()) }
    }

    /// Serves a waiting connection, and returns whether the client has sent a request.
    fn accept(&self) -> Option<bool> {
        let (socket, _) = self.listener.accept().ok()?;
        let mut stream = StreamOwned::new(ServerConnection::new(Arc::clone(&self.config)).unwrap(), socket);
        let has_request = BufReader::new(&mut stream).read_line(&mut String::new()).is_ok_and(|bytes| bytes > 0);
        Some(has_request && stream.write_all(b"HTTP/1.1 201 Created\r\ncontent-length: 0\r\n\r\n").is_ok())
    }
}

fn users(site: &Single) -> [App; 2] {
    let users = ["ann", "bob"].map(|name| App::register(vec![site.gateway()], name));
    wait_for_push_key(&users[0]);
    users
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for timers"]
async fn a_running_gateway_learns_of_a_new_root_certificate() {
    let mut site = Single::prepare();
    self_signed(&site.path(""), "other.example");
    fs::rename(site.path("c.pem"), site.path("roots.pem")).unwrap();
    let service = SecureService::start(&site.path(""));
    fs::write(site.path("topology.toml"), site.topology() + LOCAL_SERVICES).unwrap();
    site.start_with(&[format!("SSL_CERT_FILE={}", site.path("roots.pem").display())]).await;

    block_in_place(|| {
        let [ann, bob] = users(&site);
        let endpoint = format!("https://{}/", service.listener.local_addr().unwrap());
        assert_eq!(subscribe(&push_token(&ann), &endpoint, "").status, 200);
        bob.post("@ann hello");
        until(Some(false), || service.accept());
        fs::copy(site.path("c.pem"), site.path("roots.pem")).unwrap();
        until(Some(true), || service.accept());
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_relay_ends_the_subscription_of_a_removed_app_and_no_later_one() {
    let site = crate::access::start(LOCAL_SERVICES).await;
    let service = PushService::start().await;
    block_in_place(|| {
        let [ann, bob] = users(&site);
        let app = push_token(&ann);
        let [earlier, current] = ["/earlier", "/current"].map(|path| {
            subscribe(&app, &format!("http://{}{path}", service.addr), "");
            bob.post(&format!("@ann {path}"));
            until(true, || service.count(path) > 0);
            let url = service.headers(path, "unsubscribe-url").pop().expect("the header");
            url[url.find("/api/").unwrap()..].to_owned()
        });

        let forged = format!("{current}AA");
        for (path, subscription) in [(&earlier, 200), (&forged, 200), (&current, 404), (&current, 404)] {
            assert_eq!(send(&with_token(&ann, ""), "DELETE", path, &[], "").status, 200);
            assert_eq!(send(&app, "GET", "/api/v1/push/subscription", &[], "").status, subscription);
        }
    });
}
