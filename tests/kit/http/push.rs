//! Background jobs as apps see them: a push service, subscriptions and scheduled posts.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};

use axum::http::{HeaderMap, StatusCode, Uri};
use data_encoding::BASE64URL_NOPAD;
use ring::agreement::{ECDH_P256, EphemeralPrivateKey};
use serde_json::Value;
use tokio::task::{JoinSet, block_in_place};

use super::forms::{Reply, register_app, send, with_token};
use crate::processes::App;
use crate::processes::app::text;
use crate::processes::site::eventually;

pub const LATER: &str = "scheduled_at=2090-01-01T00:00:00Z";

/// Waits for a condition that takes blocking requests.
pub async fn wait(what: &str, is_met: impl Fn() -> bool) {
    eventually(what, async || block_in_place(&is_met).then_some(()).ok_or("not yet")).await;
}

/// Moves a scheduled post to a few seconds from now.
pub async fn hasten(app: &App, id: &str) {
    wait("a new time", || {
        let soon = jiff::Timestamp::now() + jiff::SignedDuration::from_secs(3);
        send(app, "PUT", &format!("/api/v1/scheduled_statuses/{id}"), &[], format!("scheduled_at={soon}")).status == 200
    })
    .await;
}

pub fn list(app: &App, path: &str) -> Vec<Value> {
    app.get(&format!("/api/v1/{path}")).as_array().unwrap().clone()
}

/// A push service. `/gone` responds with 410, `/limited` asks for a pause of an hour, and `/flaky` responds with 503 the first time.
pub struct PushService {
    pub addr: SocketAddr,
    pub received: Arc<Mutex<Vec<(String, HeaderMap)>>>,
    refusal: Arc<Mutex<Option<StatusCode>>>,
    _task: JoinSet<std::io::Result<()>>,
}

impl PushService {
    pub async fn start() -> Self {
        let listener = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let addr = listener.local_addr().unwrap();
        let received = Arc::new(Mutex::new(Vec::new()));
        let log = Arc::clone(&received);
        let refusal = Arc::<Mutex<Option<StatusCode>>>::default();
        let shared = Arc::clone(&refusal);
        let receive = move |uri: Uri, headers: HeaderMap, _: axum::body::Bytes| {
            if let Some(status) = *shared.lock().unwrap() {
                return std::future::ready((status, None, ()));
            }
            let mut log = log.lock().unwrap();
            let is_first = log.iter().all(|(path, _): &(String, HeaderMap)| path != uri.path());
            log.push((uri.path().to_owned(), headers));
            let pause = (uri.path() == "/limited").then_some([("retry-after", "3600")]);
            let status = match uri.path() {
                "/limited" => StatusCode::TOO_MANY_REQUESTS,
                "/gone" => StatusCode::GONE,
                "/flaky" if is_first => StatusCode::SERVICE_UNAVAILABLE,
                _ => StatusCode::CREATED,
            };
            std::future::ready((status, pause, ()))
        };
        let mut task = JoinSet::new();
        task.spawn(axum::serve(listener, axum::Router::new().fallback(receive)).into_future());
        Self { addr, received, refusal, _task: task }
    }

    /// From now on rejects all messages with a status, or none. Rejected ones are not counted.
    pub fn refuse(&self, status: Option<u16>) {
        *self.refusal.lock().unwrap() = status.map(|status| StatusCode::from_u16(status).unwrap());
    }

    /// A header of the messages at a path, in order and with repeats.
    pub fn headers(&self, path: &str, name: &str) -> Vec<String> {
        let received = self.received.lock().unwrap();
        let found = received.iter().filter(|(at, _)| at == path);
        found.filter_map(|(_, headers)| Some(headers.get(name)?.to_str().unwrap().to_owned())).collect()
    }

    /// The number of different messages at a path. The test's messages differ in length.
    pub fn count(&self, path: &str) -> usize {
        std::collections::BTreeSet::from_iter(self.headers(path, "content-length")).len()
    }
}

/// A new token of the user, with the scope `push`.
pub fn push_token(user: &App) -> App {
    let anonymous = with_token(user, "");
    let app = register_app(&anonymous, "urn:x", "read+push");
    let form = format!("{app}&grant_type=password&username={}&password=correct+horse&scope=read+push", user.name);
    with_token(user, &text(&send(&anonymous, "POST", "/oauth/token", &[], form).json["access_token"]))
}

/// Subscribes to mentions. `more` may override that.
pub fn subscribe(app: &App, endpoint: &str, more: &str) -> Reply {
    let key = EphemeralPrivateKey::generate(&ECDH_P256, &ring::rand::SystemRandom::new()).unwrap();
    let [key, auth] = [key.compute_public_key().unwrap().as_ref(), &[7; 16]].map(|bytes| BASE64URL_NOPAD.encode(bytes));
    let keys = format!("subscription[keys][p256dh]={key}&subscription[keys][auth]={auth}");
    let form = format!("subscription[endpoint]={endpoint}&{keys}&data[alerts][mention]=true&{more}");
    send(app, "POST", "/api/v1/push/subscription", &[], form)
}
