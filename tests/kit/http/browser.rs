//! A client that signs in with a cookie, as the web UI does.

use serde_json::{Value, json};
use ureq::Agent;
use ureq::http::Request;

use super::direct;
use crate::processes::PATIENCE;
use crate::processes::app::text;
use data_encoding::BASE32_NOPAD;
use ring::hmac;

pub const PASSWORD: &str = "correct horse";

#[derive(Debug, PartialEq, Eq)]
pub struct Reply {
    pub status: u16,
    pub body: String,
}

impl Reply {
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_else(|_| panic!("{self:?}"))
    }

    #[track_caller]
    pub fn ok(&self) -> Value {
        assert_eq!(self.status, 200, "{}", self.body);
        self.json()
    }

    #[track_caller]
    pub fn is(&self, status: u16, part: &str) {
        assert!(self.status == status && self.body.contains(part), "expected {status} with {part:?}: {self:?}");
    }
}

/// An HTTP client that keeps its cookie.
pub struct Browser {
    pub base: String,
    pub cookie: String,
}

impl Browser {
    pub fn at(gateway: &str) -> Self {
        Self { base: format!("http://{gateway}"), cookie: String::new() }
    }

    /// `path` may be a whole URL of this gateway.
    pub fn send(&mut self, method: &str, path: &str, body: &Value) -> Reply {
        let config = direct::agent().max_redirects(0).timeout_global(Some(PATIENCE));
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

    pub fn get(&mut self, path: &str) -> Reply {
        self.send("GET", path, &Value::Null)
    }

    pub fn post(&mut self, path: &str, body: Value) -> Reply {
        self.send("POST", path, &body)
    }

    pub fn sign_up(&mut self, name: &str, mut more: Value) -> Reply {
        more["username"] = name.into();
        more["password"] = PASSWORD.into();
        self.post("/signup", more)
    }

    pub fn log_in(&mut self, name: &str, password: &str, code: &str) -> Reply {
        self.post("/login", json!({"username": name, "password": password, "otp_attempt": code}))
    }

    pub fn me(&mut self) -> Reply {
        self.get("/api/v1/accounts/verify_credentials")
    }

    /// Whether the cluster accepts its token. The gateway's cache of tokens has no part in this.
    pub fn is_logged_in(&mut self) -> bool {
        self.get("/api/gaggle/access").status == 200
    }
}

/// The value of a parameter in the first link of a text that has it.
pub fn parameter(text: &str, name: &str) -> String {
    let (_, rest) = text.split_once(&format!("{name}=")).unwrap_or_else(|| panic!("no {name} in {text}"));
    rest.chars().take_while(|char| char.is_ascii_alphanumeric() || *char == '-').collect()
}

/// What an authenticator app shows so many steps of 30 seconds from now.
pub fn code_at(secret: &str, steps: i64) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, &BASE32_NOPAD.decode(secret.as_bytes()).unwrap());
    let tag = hmac::sign(&key, &(jiff::Timestamp::now().as_second() / 30 + steps).to_be_bytes());
    let bytes = &tag.as_ref()[usize::from(tag.as_ref()[19] % 16)..][..4];
    format!("{:06}", u32::from_be_bytes(bytes.try_into().unwrap()) % (1 << 31) % 1_000_000)
}

/// Returns the secret and the recovery codes.
pub fn turn_on(user: &mut Browser) -> (String, Vec<String>) {
    let secret = text(&user.post("/api/gaggle/totp/secret", json!({})).ok()["secret"]);
    let mut send = |password, steps| {
        let form = json!({"secret": secret, "otp_attempt": code_at(&secret, steps), "current_password": password});
        user.post("/api/gaggle/totp", form)
    };
    send("a wrong password", 0).is(422, "password is wrong");
    send(PASSWORD, 100).is(422, "code is wrong");
    let codes = send(PASSWORD, 0).ok()["recovery_codes"].as_array().unwrap().iter().map(text).collect();
    (secret, codes)
}

pub fn post(user: &mut Browser, form: Value) -> Value {
    user.post("/api/v1/statuses", form).ok()
}

/// Returns the id of the report.
pub fn report(user: &mut Browser, post: &Value) -> String {
    let form = json!({"account_id": post["account"]["id"], "status_ids": [post["id"]]});
    text(&user.post("/api/v1/reports", form).ok()["id"])
}
