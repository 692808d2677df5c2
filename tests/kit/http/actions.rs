//! An app's actions on accounts and posts, and the events of its stream.

use serde_json::{Value, json};

use crate::processes::App;
use crate::processes::app::text;

/// Sends a write without parameters and without a key.
pub fn act(user: &App, path: &str) -> Value {
    user.call("POST", path, "", &json!({}))
}

pub fn account(user: &App, action: &str) -> String {
    format!("/api/v1/accounts/{}/{action}", user.id)
}

pub fn status(post: &Value, action: &str) -> String {
    format!("/api/v1/statuses/{}{action}", text(&post["id"]))
}

pub fn relationship(user: &App, other: &App) -> Value {
    user.get(&format!("/api/v1/accounts/relationships?id[]={}", other.id))[0].take()
}

/// One field of each item of a list.
pub fn each(list: &Value, pointer: &str) -> Vec<String> {
    list.as_array().unwrap().iter().map(|item| item.pointer(pointer).map(text).unwrap_or_default()).collect()
}

/// The events of a stream with their cursors: kind, payload and id.
pub fn events(user: &App, headers: &[(&str, &str)]) -> impl Iterator<Item = [String; 3]> + use<> {
    let headers = [headers, &[("accept", "text/event-stream")]].concat();
    let mut event = <[String; 3]>::default();
    let mut keep_alives = 0;
    user.stream(&user.gateways[0], "user", &headers).unwrap().map(Result::unwrap).filter_map(move |line| {
        keep_alives += usize::from(line.starts_with(':'));
        assert!(keep_alives < 5, "an event is missing");
        for (field, name) in event.iter_mut().zip(["event:", "data:", "id:"]) {
            line.strip_prefix(name).into_iter().for_each(|value| value.trim().clone_into(field));
        }
        line.is_empty().then(|| std::mem::take(&mut event)).filter(|[kind, ..]| !kind.is_empty())
    })
}
