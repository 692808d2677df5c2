//! An app as others write them: a client of Mastodon's API.

use std::io::{BufRead, BufReader};
use std::thread;

use serde_json::{Value, json};
use tokio::time::Instant;
use ureq::Agent;
use ureq::http::Request;

use super::{LOOK, PATIENCE};
use crate::http::direct;

/// An app of one user. If a gateway does not respond, it goes to the next one, as behind a load balancer.
#[derive(Debug, Clone)]
pub struct App {
    pub gateways: Vec<String>,
    pub agent: Agent,
    pub token: String,
    pub name: String,
    pub id: String,
}

impl App {
    /// An app that has this token, or none yet.
    pub fn at(gateways: Vec<String>, token: &str) -> Self {
        let agent = direct::agent().timeout_global(Some(PATIENCE)).build().into();
        Self { gateways, agent, token: token.to_owned(), name: String::new(), id: String::new() }
    }

    /// Registers the name through the first of these gateways.
    pub fn register(gateways: Vec<String>, name: &str) -> Self {
        let mut app = Self { name: name.to_owned(), ..Self::at(gateways, "") };
        let client = json!({"client_name": "it", "redirect_uris": "urn:x", "scopes": "read write"});
        let client = app.call("POST", "/api/v1/apps", "", &client);
        let client = json!({"client_id": client["client_id"], "client_secret": client["client_secret"]});
        let mut grant = client;
        grant["grant_type"] = "client_credentials".into();
        app.token = text(&app.call("POST", "/oauth/token", "", &grant)["access_token"]);
        let person = json!({"username": name, "password": "correct horse", "agreement": true});
        app.token = text(&app.call("POST", "/api/v1/accounts", "", &person)["access_token"]);
        app.id = text(&app.get("/api/v1/accounts/verify_credentials")["id"]);
        app
    }

    pub fn get(&self, path: &str) -> Value {
        self.call("GET", path, "", &Value::Null)
    }

    pub fn post(&self, text: &str) -> Value {
        // The text is unique, so it can be the key of the request.
        self.call("POST", "/api/v1/statuses", text, &json!({"status": text}))
    }

    /// Asks until a gateway answers. An answer that is an error fails the test.
    pub fn call(&self, method: &str, path: &str, key: &str, body: &Value) -> Value {
        let deadline = Instant::now() + PATIENCE;
        for gateway in self.gateways.iter().cycle() {
            match self.send(gateway, method, path, key, &body.to_string()) {
                Ok((status, answer)) => {
                    assert_eq!(status, 200, "{} got it for {method} {path}: {answer}", self.name);
                    return serde_json::from_str(&answer).unwrap();
                }
                Err(error) => assert!(Instant::now() < deadline, "no gateway answers: {error}"),
            }
            thread::sleep(LOOK);
        }
        unreachable!("there are gateways")
    }

    /// Asks the first gateway once. The answer may be an error, but must be JSON.
    pub fn ask(&self, method: &str, path: &str, body: &str) -> (u16, Value) {
        let (status, answer) = self.send(&self.gateways[0], method, path, "", body).unwrap();
        let json = serde_json::from_str(&answer);
        (status, json.unwrap_or_else(|error| panic!("{status} for {method} {path} is no JSON: {error}: {answer:?}")))
    }

    /// The lines of a live stream at a gateway.
    pub fn stream(
        &self,
        gateway: &str,
        name: &str,
        headers: &[(&str, &str)],
    ) -> Result<impl Iterator<Item = std::io::Result<String>> + use<>, ureq::Error> {
        let agent: Agent = direct::agent().build().into();
        let request = agent.get(format!("http://{gateway}/api/v1/streaming/{name}"));
        let request = request.header("authorization", format!("Bearer {}", self.token));
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        Ok(BufReader::new(request.call()?.into_body().into_reader()).lines())
    }

    /// Sends a request to a gateway once, and returns the status and the body.
    pub fn send(
        &self,
        gateway: &str,
        method: &str,
        path: &str,
        key: &str,
        body: &str,
    ) -> Result<(u16, String), ureq::Error> {
        let request = Request::builder().method(method).uri(format!("http://{gateway}{path}"));
        // Without a token it is trimmed, as an HTTP parser does.
        let request = request.header("authorization", format!("Bearer {}", self.token).trim_end());
        let request = request.header("content-type", "application/json").header("idempotency-key", key);
        let mut answer = self.agent.run(request.body(body.to_owned()).unwrap())?;
        Ok((answer.status().as_u16(), answer.body_mut().read_to_string()?))
    }
}

/// The text that a value is.
pub fn text(value: &Value) -> String {
    value.as_str().unwrap_or_else(|| panic!("not a text: {value}")).to_owned()
}
