//! Getting in and getting back in: invites, approval, two-factor authentication, e-mail, and what anonymous clients see.

mod alerts;
mod invites;
mod mail;
mod moderation;
mod previews;
mod totp;

use serde_json::{Value, json};
use ureq::Agent;
use ureq::http::Request;

use gaggle_testkit::processes::PATIENCE;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::single::Single;
use gaggle_testkit::processes::site::eventually;

pub(crate) use totp::code_at;

const PASSWORD: &str = "correct horse";

/// Starts one process. `more` continues its topology file.
pub(crate) async fn start(more: &str) -> Single {
    let mut single = Single::prepare();
    std::fs::write(single.path("topology.toml"), single.topology() + more).unwrap();
    single.start().await;
    // An invite with several uses needs the newest cluster version.
    let invite = eventually("the cluster version", async || {
        let ended = single.gaggle(&["invite", "--uses", "2", "--json"], b"").await;
        if ended.status == Some(0) { Ok(text(&ended.json()["invite"])) } else { Err(ended) }
    })
    .await;
    single.gaggle(&["invite", "--undo", &invite, "--json"], b"").await.json();
    single
}

/// Registers `ann` as an admin.
async fn admin(single: &Single) -> Browser {
    let invite = single.gaggle(&["invite", "--json"], b"").await.json();
    let mut ann = Browser::at(single);
    ann.sign_up("ann", json!({"invite_code": invite["invite"]})).ok();
    single.gaggle(&["admin", "grant", "ann", "--json"], b"").await.json();
    ann
}

#[derive(Debug, PartialEq, Eq)]
struct Reply {
    status: u16,
    body: String,
}

impl Reply {
    fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_else(|_| panic!("{self:?}"))
    }

    #[track_caller]
    fn ok(&self) -> Value {
        assert_eq!(self.status, 200, "{}", self.body);
        self.json()
    }

    #[track_caller]
    fn is(&self, status: u16, part: &str) {
        assert!(self.status == status && self.body.contains(part), "expected {status} with {part:?}: {self:?}");
    }
}

/// An HTTP client that keeps its cookie.
struct Browser {
    base: String,
    cookie: String,
}

impl Browser {
    fn at(single: &Single) -> Self {
        Self { base: format!("http://{}", single.gateway()), cookie: String::new() }
    }

    /// `path` may be a whole URL of this gateway.
    fn send(&mut self, method: &str, path: &str, body: &Value) -> Reply {
        let config =
            Agent::config_builder().http_status_as_error(false).max_redirects(0).timeout_global(Some(PATIENCE));
        let agent: Agent = config.build().into();
        let request =
            Request::builder().method(method).uri(format!("{}{}", self.base, path.trim_start_matches(&self.base)));
        let request = request.header("sec-fetch-site", "same-origin").header("content-type", "application/json");
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let mut response = agent.run(request.header("cookie", &self.cookie).body(body).unwrap()).unwrap();
        if let Some(cookie) = response.headers().get("set-cookie") {
            self.cookie = cookie.to_str().unwrap().split(';').next().unwrap().to_owned();
        }
        Reply { status: response.status().as_u16(), body: response.body_mut().read_to_string().unwrap() }
    }

    fn get(&mut self, path: &str) -> Reply {
        self.send("GET", path, &Value::Null)
    }

    fn post(&mut self, path: &str, body: Value) -> Reply {
        self.send("POST", path, &body)
    }

    fn sign_up(&mut self, name: &str, mut more: Value) -> Reply {
        (more["username"], more["password"]) = (name.into(), PASSWORD.into());
        self.post("/signup", more)
    }

    fn log_in(&mut self, name: &str, password: &str, code: &str) -> Reply {
        self.post("/login", json!({"username": name, "password": password, "otp_attempt": code}))
    }

    fn me(&mut self) -> Reply {
        self.get("/api/v1/accounts/verify_credentials")
    }

    /// Whether the cluster accepts its token. The gateway's cache of tokens has no part in this.
    fn is_logged_in(&mut self) -> bool {
        self.get("/api/gaggle/access").status == 200
    }
}

/// The value of a parameter in the first link of a text that has it.
fn parameter(text: &str, name: &str) -> String {
    let (_, rest) = text.split_once(&format!("{name}=")).unwrap_or_else(|| panic!("no {name} in {text}"));
    rest.chars().take_while(|char| char.is_ascii_alphanumeric() || *char == '-').collect()
}
