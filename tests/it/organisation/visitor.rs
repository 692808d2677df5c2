//! A browser without scripts, which keeps all its cookies and follows no redirect.

use std::collections::BTreeMap;

use serde_json::Value;
use ureq::Agent;
use ureq::http::Request;

use gaggle_testkit::http::browser::Reply;
use gaggle_testkit::http::direct;
use gaggle_testkit::processes::PATIENCE;

#[derive(Clone)]
pub(crate) struct Visitor {
    pub(crate) gateway: String,
    pub(crate) cookies: BTreeMap<String, String>,
    /// Where the last response leads.
    pub(crate) location: String,
}

impl Visitor {
    pub(crate) fn at(gateway: &str) -> Self {
        Self { gateway: gateway.to_owned(), cookies: BTreeMap::new(), location: String::new() }
    }

    pub(crate) fn send(&mut self, method: &str, path: &str, kind: &str, body: String) -> Reply {
        let agent: Agent = direct::agent().max_redirects(0).timeout_global(Some(PATIENCE)).build().into();
        let cookies = Vec::from_iter(self.cookies.iter().map(|(name, value)| format!("{name}={value}")));
        let request = Request::builder()
            .method(method)
            .uri(format!("http://{}{path}", self.gateway))
            .header("sec-fetch-site", "same-origin")
            .header("content-type", kind)
            .header("cookie", cookies.join("; "));
        let mut response = agent.run(request.body(body).unwrap()).unwrap();

        for cookie in response.headers().get_all("set-cookie") {
            let (name, value) = cookie.to_str().unwrap().split(';').next().unwrap().split_once('=').unwrap();
            self.cookies.insert(name.to_owned(), value.to_owned());
        }
        self.cookies.retain(|_, value| !value.is_empty());
        self.location = response.headers().get("location").map_or("", |to| to.to_str().unwrap()).to_owned();
        Reply { status: response.status().as_u16(), body: response.body_mut().read_to_string().unwrap() }
    }

    pub(crate) fn get(&mut self, path: &str) -> Reply {
        self.send("GET", path, "application/json", String::new())
    }

    pub(crate) fn call(&mut self, method: &str, path: &str, body: &Value) -> Reply {
        self.send(method, path, "application/json", body.to_string())
    }

    pub(crate) fn submit(&mut self, path: &str, form: &str) -> Reply {
        self.send("POST", path, "application/x-www-form-urlencoded", form.to_owned())
    }

    pub(crate) fn me(&mut self) -> Reply {
        self.get("/api/v1/accounts/verify_credentials")
    }
}
