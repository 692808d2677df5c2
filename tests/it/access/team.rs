//! A site that sends e-mail, with its admin.

use serde_json::{Value, json};

use super::{admin, start};
use gaggle_testkit::http::browser::{Browser, Reply, parameter};
use gaggle_testkit::http::posts::eventually;
use gaggle_testkit::http::smtp::Mailbox;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::single::Single;

pub(super) struct Team {
    pub(super) single: Single,
    pub(super) mail: Mailbox,
    pub(super) ann: Browser,
}

impl Team {
    pub(super) async fn start() -> Self {
        let mail = Mailbox::start();
        let single = start(&mail.settings()).await;
        Self { ann: admin(&single).await, single, mail }
    }

    pub(super) fn browser(&self) -> Browser {
        Browser::at(&self.single.gateway())
    }

    /// Signs a member up with an invite and these further fields, and returns the account's id too.
    pub(super) fn member(&mut self, name: &str, mut form: Value) -> (Browser, String) {
        form["invite_code"] = self.ann.post("/api/gaggle/admin/invites", json!({})).ok()["code"].take();
        let mut user = self.browser();
        user.sign_up(name, form).ok();
        let id = text(&user.me().ok()["id"]);
        (user, id)
    }

    /// A member who has confirmed `NAME@example.org`.
    pub(super) fn confirmed(&mut self, name: &str) -> (Browser, String) {
        let address = format!("{name}@example.org");
        let (mut user, id) = self.member(name, json!({"email": address}));
        let code = parameter(&self.mail.take(&address, "confirm="), "confirm");
        user.post("/api/gaggle/email/confirm", json!({"code": code})).ok();
        (user, id)
    }

    pub(super) fn moderator(&mut self, name: &str) -> (Browser, String) {
        let (user, id) = self.member(name, json!({}));
        self.ann.send("PUT", &format!("/api/gaggle/admin/roles/{id}"), &json!({"role": "moderator"})).ok();
        (user, id)
    }

    pub(super) fn act(&mut self, id: &str, action: &str, form: Value) -> Reply {
        self.ann.post(&format!("/api/v1/admin/accounts/{id}/{action}"), form)
    }

    /// The entries of the audit log with an action.
    pub(super) fn logged(&mut self, action: &str) -> Vec<Value> {
        let log = self.ann.get("/api/gaggle/admin/log?limit=200").ok();
        log.as_array().unwrap().iter().filter(|event| event["action"] == action).cloned().collect()
    }
}

pub(super) fn notifications(user: &mut Browser, kind: &str) -> Vec<Value> {
    let all = user.get("/api/v1/notifications").ok();
    all.as_array().unwrap().iter().filter(|one| one["type"] == kind).cloned().collect()
}

/// Waits for a notification of a type.
pub(super) fn notified(user: &mut Browser, kind: &str) -> Value {
    eventually(kind, || notifications(user, kind).pop())
}
