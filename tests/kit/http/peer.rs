//! Another server on loopback: it serves what a test puts there, records its inbox, and signs activities.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, LazyLock, Mutex};

use axum::http::{HeaderMap, Method, StatusCode, Uri};
use axum::response::IntoResponse;
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::federation::{id_of, resolve, send, until};
use crate::processes::App;
use crate::processes::app::text;
use gaggle_federation::PUBLIC;
use gaggle_federation::signature::{SigningKey, sign, sign_with};

static KEY: LazyLock<SigningKey> = LazyLock::new(|| SigningKey::from_pkcs8(&SigningKey::generate().unwrap()).unwrap());

/// The response at a path.
#[derive(Clone)]
pub enum Served {
    Document(Value),
    Page(String),
    Redirect(String),
    Missing,
    Error(u16),
    /// The request waits until the test serves something else.
    Later,
}

#[derive(Default)]
struct State {
    served: BTreeMap<String, Served>,
    inbox: Vec<Value>,
    /// The status with which it rejects all deliveries.
    refusal: Option<StatusCode>,
    /// The headers of each delivery, by the id of its activity.
    headers: BTreeMap<String, HeaderMap>,
    /// The bytes of each delivery, by the same id.
    bodies: BTreeMap<String, String>,
    /// If it caches as Mastodon does: what each path has served, and since when.
    cache: Option<BTreeMap<String, (Instant, Value)>>,
}

pub struct Peer {
    pub domain: String,
    /// An anonymous client of the site under test.
    site: App,
    /// The name of that site, which deliveries are signed for.
    pub site_name: String,
    state: Arc<Mutex<State>>,
    ids: AtomicU32,
    _server: JoinSet<std::io::Result<()>>,
}

/// An object with further properties.
pub fn with(mut object: Value, more: Value) -> Value {
    object.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    object
}

/// The URI of a local user.
pub fn uri(user: &App) -> Value {
    user.get("/api/v1/accounts/verify_credentials")["uri"].clone()
}

/// The site's copy of a remote post.
pub fn copy(user: &App, note: &Value) -> Value {
    resolve(user, "statuses", &text(&note["id"])).unwrap()
}

/// The API's path of a status, with an ending.
pub fn path(status: &Value, end: &str) -> String {
    format!("/api/v1/statuses/{}{end}", text(&status["id"]))
}

async fn respond(
    state: Arc<Mutex<State>>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    body: String,
) -> axum::response::Response {
    if method == Method::POST {
        let mut state = state.lock().unwrap();
        if let Some(status) = state.refusal {
            let pause = if status == StatusCode::TOO_MANY_REQUESTS { "3600" } else { "0" };
            return (status, [("retry-after", pause)]).into_response();
        }
        let activity: Value = serde_json::from_str(&body).unwrap();
        state.headers.insert(text(&activity["id"]), headers);
        state.bodies.insert(text(&activity["id"]), body);
        state.inbox.push(activity);
        return StatusCode::ACCEPTED.into_response();
    }
    loop {
        let served = state.lock().unwrap().served.get(&uri.to_string()[1..]).cloned();
        match served.unwrap_or(Served::Missing) {
            Served::Document(mut json) => {
                if let Some(cache) = &mut state.lock().unwrap().cache {
                    cache.retain(|_, (since, _)| since.elapsed().as_secs() < 180);
                    json = cache.entry(uri.to_string()).or_insert((Instant::now(), json)).1.clone();
                }
                return ([("content-type", "application/activity+json")], json.to_string()).into_response();
            }
            Served::Page(html) => return axum::response::Html(html).into_response(),
            Served::Redirect(url) => return axum::response::Redirect::to(&url).into_response(),
            Served::Missing => return StatusCode::NOT_FOUND.into_response(),
            Served::Error(status) => return StatusCode::from_u16(status).unwrap().into_response(),
            Served::Later => tokio::time::sleep(crate::processes::LOOK).await,
        }
    }
}

impl Peer {
    pub async fn start(gateway: String) -> Self {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let domain = listener.local_addr().unwrap().to_string();
        let state = Arc::<Mutex<State>>::default();
        let mut server = JoinSet::new();
        let shared = Arc::clone(&state);
        let routes =
            axum::Router::new().fallback(move |method, uri, headers, body| respond(shared, method, uri, headers, body));
        server.spawn(axum::serve(listener, routes).into_future());
        Self {
            domain,
            site_name: gateway.clone(),
            site: App::at(vec![gateway], ""),
            state,
            ids: AtomicU32::new(0),
            _server: server,
        }
    }

    pub fn url(&self, path: &str) -> String {
        format!("http://{}/{path}", self.domain)
    }

    pub fn handle(&self, name: &str) -> String {
        format!("{name}@{}", self.domain)
    }

    fn new_id(&self, name: &str) -> String {
        self.url(&format!("{name}/{}", self.ids.fetch_add(1, Ordering::Relaxed)))
    }

    /// Sets the response at a path or a URL.
    pub fn serve(&self, at: &str, served: Served) {
        self.state.lock().unwrap().served.insert(at.trim_start_matches(&self.url("")).to_owned(), served);
    }

    /// Empties the cache, and from now on serves each document for three minutes as it was first fetched.
    pub fn restart_cache(&self) {
        self.state.lock().unwrap().cache = Some(BTreeMap::new());
    }

    /// Whether an activity has arrived with the very bytes in which a peer sends it.
    pub fn has_unchanged(&self, activity: &Value) -> bool {
        self.state.lock().unwrap().bodies.get(&text(&activity["id"])) == Some(&format!("{activity:#}"))
    }

    /// Rejects all deliveries with 503 until `outage` returns.
    pub fn unavailable_during(&self, outage: impl FnOnce()) {
        self.refusing_during(503, outage);
    }

    /// Rejects all deliveries with a status until `outage` returns. With 429, it asks for a pause of an hour.
    pub fn refusing_during(&self, status: u16, outage: impl FnOnce()) {
        self.refuse(Some(status));
        outage();
        self.refuse(None);
    }

    /// From now on rejects all deliveries with a status, or none.
    pub fn refuse(&self, status: Option<u16>) {
        self.state.lock().unwrap().refusal = status.map(|status| StatusCode::from_u16(status).unwrap());
    }

    /// Serves a document at its id.
    pub fn put(&self, document: Value) -> Value {
        self.serve(&text(&document["id"]), Served::Document(document.clone()));
        document
    }

    /// Makes WebFinger lead from a handle to an account of this server.
    pub fn finger(&self, handle: &str, subject: &str, name: &str) {
        let link = json!({"rel": "self", "type": "application/activity+json", "href": self.url(name)});
        self.serve(
            &format!(".well-known/webfinger?resource=acct:{handle}"),
            Served::Document(json!({"subject": format!("acct:{subject}"), "links": [link]})),
        );
    }

    pub fn actor(&self, name: &str, more: Value) -> Value {
        let id = self.url(name);
        self.finger(&self.handle(name), &self.handle(name), name);
        let actor = json!({
            "id": id, "type": "Person", "preferredUsername": name, "inbox": self.url("inbox"), "indexable": true,
            "followers": format!("{id}/followers"), "outbox": format!("{id}/outbox"),
            "publicKey": {"id": format!("{id}#key"), "publicKeyPem": KEY.public_pem()},
        });
        self.put(with(actor, more))
    }

    /// Serves a public post.
    pub fn note(&self, name: &str, words: &str, more: Value) -> Value {
        let id = self.new_id(name);
        let author = self.url(name);
        let content = format!("<p>{words}</p>");
        self.put(with(
            json!({"id": id, "type": "Note", "attributedTo": author, "to": PUBLIC, "content": content}),
            more,
        ))
    }

    /// Serves and delivers a public post.
    pub fn create(&self, name: &str, words: &str, more: Value) -> Value {
        let note = self.note(name, words, more);
        self.act(name, "Create", &note);
        note
    }

    pub fn act(&self, name: &str, kind: &str, object: &Value) -> Value {
        self.deliver(name, json!({"type": kind, "object": object}))
    }

    /// Completes, signs and delivers an activity.
    pub fn deliver(&self, name: &str, activity: Value) -> Value {
        self.deliver_with(name, activity, None)
    }

    /// [`Self::deliver`], perhaps with a further signed header.
    pub fn deliver_with(&self, name: &str, activity: Value, further: Option<(&'static str, String)>) -> Value {
        self.deliver_expecting(202, name, activity, further)
    }

    /// [`Self::deliver_with`], for a response with any status.
    pub fn deliver_expecting(
        &self,
        status: u16,
        name: &str,
        activity: Value,
        further: Option<(&'static str, String)>,
    ) -> Value {
        let activity = with(json!({"id": self.new_id(name), "actor": self.url(name), "to": PUBLIC}), activity);
        let inbox = format!("http://{}/inbox", self.site.gateways[0]);
        let body = format!("{activity:#}");
        let now = jiff::Timestamp::now().as_second().unsigned_abs();
        let headers = sign_with(
            &KEY,
            &self.url(&format!("{name}#key")),
            "POST",
            &format!("http://{}/inbox", self.site_name).parse().unwrap(),
            Some(body.as_bytes()),
            now,
            further,
        );
        let request =
            headers.into_iter().fold(self.site.agent.post(inbox), |request, (name, value)| request.header(name, value));
        let mut response = request.send(body).unwrap();
        assert_eq!(response.status().as_u16(), status, "{activity}: {:?}", response.body_mut().read_to_string());
        activity
    }

    /// Waits for an activity of this type, and removes it from the inbox with all earlier ones.
    #[track_caller]
    pub fn take(&self, kind: &str) -> Value {
        let position = || self.state.lock().unwrap().inbox.iter().position(|activity| activity["type"] == kind);
        until(Some(kind), || position().map(|_| kind));
        let at = position().unwrap();
        self.state.lock().unwrap().inbox.drain(..=at).next_back().unwrap()
    }

    /// Waits for the activity with this id, removes it from the inbox with all earlier ones, and returns those.
    #[track_caller]
    pub fn take_until(&self, id: &Value) -> Vec<Value> {
        let position = || self.state.lock().unwrap().inbox.iter().position(|activity| activity["id"] == *id);
        until(true, || position().is_some());
        let at = position().unwrap();
        self.state.lock().unwrap().inbox.drain(..=at).take(at).collect()
    }

    /// The types of the activities in the inbox, the oldest first.
    pub fn received(&self) -> Vec<String> {
        self.state.lock().unwrap().inbox.iter().map(|activity| text(&activity["type"])).collect()
    }

    /// Empties the inbox, and returns its activities, the oldest first.
    pub fn drain(&self) -> Vec<Value> {
        std::mem::take(&mut self.state.lock().unwrap().inbox)
    }

    /// A header of the request that has delivered an activity.
    pub fn header(&self, activity: &Value, name: &str) -> Option<String> {
        Some(self.state.lock().unwrap().headers[&text(&activity["id"])].get(name)?.to_str().unwrap().to_owned())
    }

    /// A document of the site, fetched with an account's signature.
    pub fn fetch_as(&self, name: &str, url: &str) -> Value {
        let now = jiff::Timestamp::now().as_second().unsigned_abs();
        let headers = sign(&KEY, &self.url(&format!("{name}#key")), "GET", &url.parse().unwrap(), None, now);
        let request = self.site.agent.get(url).header("accept", "application/activity+json");
        let mut response =
            headers.into_iter().fold(request, |request, (name, value)| request.header(name, value)).call().unwrap();
        serde_json::from_str(&response.body_mut().read_to_string().unwrap()).unwrap()
    }

    /// A document of the site.
    pub fn fetch(&self, url: &Value) -> Value {
        let mut response = self.site.agent.get(text(url)).header("accept", "application/activity+json").call().unwrap();
        serde_json::from_str(&response.body_mut().read_to_string().unwrap()).unwrap()
    }

    /// Makes a user follow an account, and returns that account's id in the API.
    pub fn followed_by(&self, name: &str, user: &App) -> String {
        let id = id_of(user, &self.handle(name));
        let response = send(user, &format!("accounts/{id}/follow"), json!({}));
        assert_eq!([&response["following"], &response["requested"]], [true, false]);
        self.act(name, "Accept", &self.take("Follow"));
        id
    }
}
