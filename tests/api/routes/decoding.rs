//! Responses against the types that native apps decode them into, as listed in `decoding.txt`.

use serde_json::Value;

use super::start;
use gaggle_testkit::http::forms::{act, register_app, send};
use gaggle_testkit::http::uploads::upload;
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::samples::media as samples;

const TABLE: &str = include_str!("decoding.txt");

/// Whether a value has a type, or `None` if that is not a scalar type.
fn fits_scalar(kind: &str, value: &Value) -> Option<bool> {
    let string = value.as_str().unwrap_or_default();
    Some(match kind {
        "string" => value.is_string(),
        "bool" => value.is_boolean(),
        "number" => value.is_number(),
        "i32" => value.as_i64().is_some_and(|number| i32::try_from(number).is_ok()),
        "i64" => value.is_i64(),
        "digits" => string.parse::<i32>().is_ok(),
        "url" => url::Url::parse(string).is_ok(),
        "time" => string.parse::<jiff::Timestamp>().is_ok_and(|time| format!("{time:.3}") == string),
        "date" => string.parse::<jiff::civil::Date>().is_ok_and(|date| date.to_string() == string),
        _ if kind.contains('|') => kind.split('|').any(|name| name == string),
        _ => return None,
    })
}

/// Every place at which a value does not have its type.
fn mismatches(kind: &str, value: &Value, place: &str) -> Vec<String> {
    let wrong = || vec![format!("{place} is not {kind}: {value}")];
    if let Some(kind) = kind.strip_suffix('?') {
        return if value.is_null() { Vec::new() } else { mismatches(kind, value, place) };
    }
    if let Some((item, suffix)) = kind.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        let items = value.as_array().filter(|items| suffix != "+" || !items.is_empty());
        return items.map_or_else(wrong, |items| items.iter().flat_map(|one| mismatches(item, one, place)).collect());
    }
    if let Some(fits) = fits_scalar(kind, value) {
        return if fits { Vec::new() } else { wrong() };
    }
    let table = TABLE.replace("\n ", " ");
    let fields = table.lines().find_map(|line| line.strip_prefix(kind)?.strip_prefix(' ')).expect(kind);
    let check = |field: &str| {
        let (name, kind) = field.rsplit_once(':').unwrap_or((field, "string"));
        mismatches(kind, name.split('/').fold(value, |value, key| &value[key]), &format!("{place} {name}"))
    };
    fields.split_whitespace().flat_map(check).collect()
}

pub(super) fn assert_decodes(kind: &str, value: &Value) {
    assert_eq!(mismatches(kind, value, kind), Vec::<String>::new());
}

/// Puts an item into each of the first user's lists, and returns the id of a post with a picture and a reply.
fn populate(users: &[App; 3]) -> String {
    let [ann, bob, cat] = users;
    act(ann, &format!("accounts/{}/follow", bob.id), "");
    let picture = text(&upload(ann, &samples::jpeg((32, 32), 1, None))["id"]);
    let post = act(ann, "statuses", &format!("status=tea&media_ids[]={picture}"));
    let link = format!("status=%23tea+http://{}/about", ann.gateways[0]);
    let reply = format!("status=@ann&in_reply_to_id={post}");
    let markers = format!("home[last_read_id]={post}&notifications[last_read_id]={post}");
    for (user, method, path, form) in [
        (ann, "PATCH", "accounts/update_credentials", "fields_attributes[0][name]=a&fields_attributes[0][value]=b"),
        (ann, "PATCH", "notifications/policy", "filter_not_following=true"),
        (ann, "POST", "statuses", "status=later&scheduled_at=5000-01-01T00:00:00Z"),
        (ann, "POST", "featured_tags", "name=tea"),
        (ann, "POST", "lists", "title=friends"),
        (ann, "POST", "filters", "phrase=coffee&context[]=home&expires_in=3600"),
        (ann, "POST", "markers", markers.as_str()),
        (bob, "POST", "statuses", "status=which&poll[options][]=a&poll[options][]=b&poll[expires_in]=3600"),
        (bob, "POST", "statuses", "status=@ann&visibility=direct"),
        (bob, "POST", "statuses", reply.as_str()),
        (cat, "POST", "statuses", reply.as_str()),
    ] {
        assert_eq!(send(user, method, &format!("/api/v1/{path}"), &[], form).status, 200, "{path} {form}");
    }
    let [.., last] = users.each_ref().map(|user| act(user, "statuses", &link));
    act(bob, &format!("statuses/{last}/reblog"), "");
    post
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_entity_has_the_types_that_apps_declare() {
    let (_site, anonymous) = start();
    tokio::task::block_in_place(|| {
        let users = ["ann", "bob", "cat"].map(|name| App::register(anonymous.gateways.clone(), name));
        let post = populate(&users);
        let [ann, bob, _] = &users;
        let mut wrong = Vec::new();
        for (path, kind) in TABLE.lines().filter(|line| line.starts_with('/')).filter_map(|line| line.split_once(' ')) {
            let response = ann.get(&format!("/api{}", path.replace("{bob}", &bob.id).replace("{post}", &post)));
            wrong.extend(mismatches(kind, &response, path));
        }
        let app = register_app(&anonymous, "urn:x", "read");
        for (user, path, form, kind) in [
            (&anonymous, "/api/v1/apps", "client_name=x&redirect_uris=urn:x&website=".to_owned(), "Application"),
            (&anonymous, "/oauth/token", format!("{app}&grant_type=client_credentials"), "Token"),
            (ann, "/api/v1/reports", format!("account_id={}", bob.id), "Report"),
        ] {
            wrong.extend(mismatches(kind, &send(user, "POST", path, &[], form).json, path));
        }
        assert_eq!(wrong, Vec::<String>::new());
    });
}
