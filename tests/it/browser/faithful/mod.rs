//! The web UI keeps what a user has chosen, says what has happened, and leads on from every screen.

mod editor;
mod reading;
mod settings;
mod staff;

use serde_json::{Value, json};

use super::Page;
use gaggle_testkit::http::browser::{Browser, PASSWORD};
use gaggle_testkit::processes::app::text;
use gaggle_testkit::samples::media;

/// Signs up through the API, and returns the account's id too.
fn member(gateway: &str, name: &str) -> (Browser, String) {
    let mut user = Browser::at(gateway);
    user.sign_up(name, json!({})).ok();
    let id = text(&user.me().ok()["id"]);
    (user, id)
}

/// Another session of a user who has a page.
fn session(gateway: &str, name: &str) -> Browser {
    let mut user = Browser::at(gateway);
    user.log_in(name, PASSWORD, "").ok();
    user
}

fn publish(user: &mut Browser, form: Value) -> String {
    text(&user.post("/api/v1/statuses", form).ok()["id"])
}

fn delete(user: &mut Browser, post: &str) {
    user.send("DELETE", &format!("/api/v1/statuses/{post}"), &Value::Null).ok();
}

impl Page {
    /// Waits until an element has a text.
    fn shows(&self, selector: &str, text: &str) {
        self.wait_until(&format!(
            "[...document.querySelectorAll({selector:?})].some((one) => one.innerText.includes({text:?}))"
        ));
    }

    fn has(&self, selector: &str) -> bool {
        self.ask(&format!("return Boolean(document.querySelector({selector:?}))")) == true
    }

    /// Gives a field a value, as choosing it would.
    fn set(&self, selector: &str, value: &str) {
        self.wait_for(selector);
        self.ask(&format!(
            "const field = Object.assign(document.querySelector({selector:?}), {{ value: {value:?} }});
            for (const type of ['input', 'change']) field.dispatchEvent(new Event(type, {{ bubbles: true }}))"
        ));
    }

    /// Chooses files with these names and contents.
    pub(super) fn give_files(&self, selector: &str, files: &[(&str, &[u8])]) {
        self.wait_for(selector);
        self.ask(&format!(
            "const data = new DataTransfer();
            for (const [name, bytes] of {}) data.items.add(new File([new Uint8Array(bytes)], name, {{ type: 'image/jpeg' }}));
            Object.assign(document.querySelector({selector:?}), {{ files: data.files }}).dispatchEvent(new Event('change', {{ bubbles: true }}))",
            json!(files)
        ));
    }

    fn attach_picture(&self, within: &str) {
        self.give_files(&format!("{within} [type=file]"), &[("a.jpg", &media::jpeg((40, 30), 1, None))]);
    }

    /// Checks that nothing reaches beyond a screen of 320 px, unless it is in a strip that scrolls.
    fn check_narrow(&self, view: &str) {
        self.set_size(320, 640);
        self.wait_until("innerWidth === 320");
        let beyond = "return [...document.querySelectorAll('main :is(input, button, h1, p), dialog, [role=menu]')].filter((one) => {
            const { left, right, width } = one.getBoundingClientRect();
            return width > 1 && (left < -1 || right > 321) && !one.closest('.tabs, .sections');
        }).map((one) => one.outerHTML.slice(0, 100))";
        assert_eq!(self.ask(beyond), json!([]), "{view}");
        assert_eq!(self.ask("return document.documentElement.scrollWidth <= 320"), true, "{view}");
    }
}
