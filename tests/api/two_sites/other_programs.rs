//! Activities that no Gaggle sends, or not at that moment, reach two hosts while the third is cut off.
//!
//! The script signs them itself. The second site only serves their objects.

use std::time::Duration;

use axum::body::Bytes;
use axum::http::{Request, Response};
use serde_json::{Value, json};
use tokio::sync::oneshot;

use super::cut_off::{ANN, BEN, BOB, CUT_OFF, PAUSE_MS};
use super::host::DOMAINS;
use super::options::Fault;
use super::users::{Community, User};
use super::world::World;
use gaggle_client::v2::delivery_model::DeferredPart;
use gaggle_client::v2::federation_model::Object;
use gaggle_client::v2::{Collection, Operation, TimeRange, key_of, reads};
use gaggle_federation::signature::{SigningKey, sign};
use gaggle_protocol::model::users::admin::ReportFilter;
use gaggle_testkit::processes::app::text;

/// Long enough for a pass over the deferred activities.
pub(super) const REPLAY_MS: usize = 11_000;
pub(super) const HOUR: Duration = Duration::from_secs(3_600);

/// Returns the problems that remain.
pub(super) fn run(world: &mut World) -> Vec<String> {
    let mut community = Community::register(world);
    community.introduce(world);
    world.network.drops_deliveries = true;
    let cases = [forwarded_posts, forwarded_changes, report, deferred, short_partition];
    cases.iter().flat_map(|case| case(world, &mut community)).collect()
}

fn forwarded_posts(world: &mut World, community: &mut Community) -> Vec<String> {
    let unwanted = community.publish(world, BEN, "public", None).unwrap()["uri"].clone();
    assert_eq!(deliver(world, &community.users[BOB], &activity("Create", &community.users[BEN], &unwanted)), 202);
    assert_eq!(shown(world, &unwanted), None, "while all hosts are up");

    cut_off(world);
    fetched_post(world, community);
    let reply = community.publish(world, BEN, "public", Some(community.posts.len() - 1)).unwrap()["uri"].clone();
    assert_eq!(deliver(world, &community.users[BOB], &activity("Create", &community.users[BEN], &reply)), 202);
    heal(world);
    world.pass(REPLAY_MS);
    Vec::from_iter(shown(world, &reply).is_none().then(|| "a forwarded reply is lost".to_owned()))
}

fn forwarded_changes(world: &mut World, community: &mut Community) -> Vec<String> {
    cut_off(world);
    let mut expected = Vec::new();
    for is_announced in [false, true] {
        // The last `Delete` is forged: its post still exists.
        for (kind, method, wanted) in
            [("Update", "PUT", Some("new")), ("Delete", "DELETE", None), ("Delete", "GET", Some("p"))]
        {
            let status = fetched_post(world, community);
            let [bob, ben] = [BOB, BEN].map(|user| &community.users[user]);
            let line = format!("{method} v1/statuses/{}", text(&status["id"]));
            ben.call(world, &line, &line, &json!({"status": "new"})).unwrap();
            world.network.gone.extend((method == "DELETE" && is_announced).then(|| text(&status["uri"])));
            let change = activity(kind, ben, &status["uri"]);
            let change = if is_announced { activity("Announce", bob, &change) } else { change };
            assert_eq!(deliver(world, bob, &change), 202);
            expected.push((status["uri"].clone(), wanted, format!("{kind} after {method}, announced: {is_announced}")));
        }
    }
    heal(world);
    world.pass(REPLAY_MS);
    let problem = |(uri, wanted, case): (Value, Option<&str>, String)| {
        let found = shown(world, &uri);
        let found = found.as_deref().map(|text| text.trim_end_matches(char::is_numeric));
        (found != wanted).then(|| format!("{case}: {found:?} is shown"))
    };
    expected.into_iter().filter_map(problem).collect()
}

/// Ben edits a post while a cache serves its first version, and only Bob's server tells us.
pub(super) fn cached_edits(world: &mut World) -> Vec<String> {
    let mut community = Community::register(world);
    community.introduce(world);
    world.network.drops_deliveries = true;
    world.network.faults.push(Fault::Cache);
    world.pinned = Some(0);
    let mut problems = Vec::new();
    for cached_seconds in [180, 175, 160, 100, 5] {
        let status = fetched_post(world, &mut community);
        world.skip(Duration::from_secs(180 - cached_seconds));
        let [bob, ben] = [BOB, BEN].map(|user| &community.users[user]);
        let line = format!("PUT v1/statuses/{}", text(&status["id"]));
        let edited = ben.call(world, &line, &line, &json!({"status": "new"})).unwrap();
        let note = json!({"id": status["uri"], "type": "Note", "attributedTo": ben.uri, "content": "new",
            "to": [gaggle_federation::PUBLIC], "updated": edited["edited_at"]});
        assert_eq!(deliver(world, bob, &activity("Update", ben, &note)), 202);

        // The job's deadline is three minutes, rounded up to a whole one.
        let is_shown = (0..50).any(|_| {
            world.skip(Duration::from_secs(3));
            world.pass(2_000);
            shown(world, &status["uri"]).is_some_and(|text| text == "new")
        });
        problems.extend((!is_shown).then(|| format!("an edit is missing after a cache of {cached_seconds} s")));
    }
    problems
}

/// A report does not wait for the host, and a link never shortens its comment.
fn report(world: &mut World, community: &mut Community) -> Vec<String> {
    let report = |world: &mut World, Community { users, .. }: &Community, post: &str, comment: &str| {
        let mut flag = activity("Flag", &users[BOB], &json!([users[ANN].uri, post]));
        flag["id"] = format!("{}/{}", text(&flag["id"]), comment.len()).into();
        flag["content"] = comment.into();
        assert_eq!(deliver(world, &users[BOB], &flag), 202);
        let newest = TimeRange { limit: 1, ..TimeRange::default() };
        let read = reads::admin::reports_at(ReportFilter::default(), newest, gaggle_base::time::Wall(0));
        let report = world.at(0, async move |client| client.read(read).await).found.remove(0).1.report;
        (report.comment, report.posts.len())
    };
    cut_off(world);
    let post = text(&community.publish(world, ANN, "public", None).unwrap()["uri"]);
    let full = "x".repeat(1_000);
    let (comment, _) = report(world, community, &post, "rude");
    assert_eq!(report(world, community, &post, &full), (full, 0));
    heal(world);
    assert_eq!(report(world, community, &post, "again"), ("again".to_owned(), 1));
    Vec::from_iter((comment != format!("rude\n{post}")).then(|| format!("a report lacks its post: {comment:?}")))
}

/// Each is delivered once: a vote, a long quote, a like that is undone, and a like by an account that is then suspended.
fn deferred(world: &mut World, Community { users, .. }: &mut Community) -> Vec<String> {
    let [ann, bob, ben] = [ANN, BOB, BEN].map(|user| &users[user]);
    cut_off(world);
    let poll = json!({"status": "Tea?", "poll": {"options": ["yes", "no"], "expires_in": 86_400}});
    let poll = ann.call(world, "write a poll", "POST v1/statuses", &poll).unwrap();
    let vote = create(bob, json!({"name": "yes", "inReplyTo": poll["uri"], "to": [ann.uri]}));
    let quote = json!({"content": "long ".repeat(10_000), "quote": poll["uri"], "to": [gaggle_federation::PUBLIC]});
    let like = activity("Like", bob, &poll["uri"]);
    for activity in [&vote, &create(bob, quote), &like, &activity("Undo", bob, &like["id"])] {
        assert_eq!(deliver(world, bob, activity), 202);
    }
    assert_eq!(deliver(world, ben, &activity("Like", ben, &poll["uri"])), 202);
    let suspend = |world: &mut World, value| {
        let op = Operation::set_account(Collection::Suspend, format!("~{}", ben.ids[0]), value);
        world.at(0, async move |client| client.write_all(vec![op]).await);
    };
    suspend(world, gaggle_client::v2::Value::On);
    world.skip(HOUR);
    heal(world);
    world.pass(REPLAY_MS);
    suspend(world, gaggle_client::v2::Value::Off);
    assert_eq!(waiting(world), 0);
    let poll = ann.call(world, "", &format!("GET v1/statuses/{}", text(&poll["id"])), &Value::Null).unwrap();
    let counts = json!([poll["poll"]["votes_count"], poll["quotes_count"], poll["favourites_count"]]);
    Vec::from_iter((counts != json!([1, 1, 0])).then(|| format!("the votes, quotes and likes are {counts}")))
}

/// A like waits two seconds for its post before it is deferred.
fn short_partition(world: &mut World, community: &mut Community) -> Vec<String> {
    let problem = |(span_ms, deferred)| {
        cut_off(world);
        let status = community.publish(world, ANN, "public", None).unwrap();
        let [ann, bob] = [ANN, BOB].map(|user| &community.users[user]);
        let response = start(world, bob, &activity("Like", bob, &status["uri"]));
        world.pass(span_ms);
        assert_eq!(waiting(world), deferred);
        heal(world);
        world.pass(deferred * REPLAY_MS);
        assert_eq!(world.wait(response).status(), 202);
        let status = ann.call(world, "", &format!("GET v1/statuses/{}", text(&status["id"])), &Value::Null).unwrap();
        (status["favourites_count"] != 1).then(|| format!("a like is lost after {span_ms} ms"))
    };
    [(500, 0), (2_500, 1)].into_iter().filter_map(problem).collect()
}

/// The number of parts of deferred activities.
pub(super) fn waiting(world: &mut World) -> usize {
    world.at(0, async |client| client.records::<DeferredPart>().await).len()
}

pub(super) fn create(author: &User, mut note: Value) -> Value {
    note["id"] = format!("{}/{}", author.uri, key_of(note.to_string())).into();
    note["type"] = "Note".into();
    note["attributedTo"] = author.uri.as_str().into();
    activity("Create", author, &note)
}

pub(super) fn cut_off(world: &mut World) {
    world.isolate(0, Some(CUT_OFF));
    world.pinned = Some(CUT_OFF);
    world.pass(PAUSE_MS);
}

pub(super) fn heal(world: &mut World) {
    world.isolate(0, None);
    world.pinned = Some(0);
    world.pass(PAUSE_MS);
}

/// A new post by Ben, which Ann's host has fetched.
fn fetched_post(world: &mut World, community: &mut Community) -> Value {
    let status = community.publish(world, BEN, "public", None).unwrap();
    community.users[ANN].find(world, community.posts.last().unwrap()).unwrap();
    status
}

/// The text of a post at the first host, without a fetch.
pub(super) fn shown(world: &mut World, uri: &Value) -> Option<String> {
    let uri = text(uri);
    world.at(0, async move |client| {
        let Some(Object::Post(id)) = client.lookup_uri(&uri).await? else { return Ok(None) };
        Ok(client.federated_post(id.author, id).await?.map(|post| post.text.to_string()))
    })
}

pub(super) fn activity(kind: &str, actor: &User, object: &Value) -> Value {
    let id = format!("{}/{kind}/{}", actor.uri, key_of(object.to_string()));
    json!({"id": id, "type": kind, "actor": actor.uri, "object": object})
}

/// Starts a delivery to the first host.
pub(super) fn start(world: &mut World, signer: &User, activity: &Value) -> oneshot::Receiver<Response<Bytes>> {
    let inbox = format!("https://{}/inbox", DOMAINS[0]);
    let body = activity.to_string().into_bytes();
    let key = SigningKey::from_pkcs8(&super::replay::site_key()).unwrap();
    let id = format!("{}#main-key", signer.uri);
    let now = world.at(0, async |client| Ok(client.cluster_time())).0 / 1_000_000;
    let headers = sign(&key, &id, "POST", &inbox.parse().unwrap(), Some(&body), now);
    let request = headers.into_iter().fold(Request::post(inbox), |request, (name, value)| request.header(name, value));
    world.trace.note(format!("{} signs {:.300}", signer.name, activity.to_string()));
    world.hosts[0].request(request.body(body).unwrap())
}

pub(super) fn deliver(world: &mut World, signer: &User, activity: &Value) -> u16 {
    let response = start(world, signer, activity);
    world.wait(response).status().as_u16()
}
