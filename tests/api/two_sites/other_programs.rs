//! Activities that no Gaggle sends, or not at that moment, reach two hosts while the third is cut off.
//!
//! The script signs them itself. The second site only serves their objects.

use axum::body::Bytes;
use axum::http::{Request, Response};
use serde_json::{Value, json};
use tokio::sync::oneshot;

use super::cut_off::{ANN, BEN, BOB, CUT_OFF, PAUSE_MS};
use super::host::DOMAINS;
use super::users::{Community, User};
use super::world::World;
use gaggle_base::build;
use gaggle_client::v2::federation_model::{Object, account_uri};
use gaggle_client::v2::{TimeRange, key_of, reads};
use gaggle_federation::signature::{SigningKey, sign};
use gaggle_protocol::model::users::admin::ReportFilter;
use gaggle_testkit::processes::app::text;

/// Returns the problems that remain.
pub(super) fn run(world: &mut World) -> Vec<String> {
    let mut community = Community::register(world);
    community.introduce(world);
    world.network.drops_deliveries = true;
    let cases = [forwarded_posts, forwarded_changes, unconfirmed_delete, report, vote_and_message, short_partition];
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
            world.network.gone.extend((method == "DELETE").then(|| text(&status["uri"])));
            let change = activity(kind, ben, &status["uri"]);
            let change = if is_announced { activity("Announce", bob, &change) } else { change };
            assert_eq!(deliver(world, bob, &change), 202);
            expected.push((status["uri"].clone(), wanted, format!("{kind} after {method}, announced: {is_announced}")));
        }
    }
    heal(world);
    let problem = |(uri, wanted, case): (Value, Option<&str>, String)| {
        let found = shown(world, &uri);
        let found = found.as_deref().map(|text| text.trim_end_matches(char::is_numeric));
        (found != wanted).then(|| format!("{case}: {found:?} is shown"))
    };
    expected.into_iter().filter_map(problem).collect()
}

/// With 404, a host that lacks a post cannot tell a deleted one from a private one.
fn unconfirmed_delete(world: &mut World, community: &mut Community) -> Vec<String> {
    cut_off(world);
    let status = fetched_post(world, community);
    let [ann, bob, ben] = [ANN, BOB, BEN].map(|user| &community.users[user]);
    ben.call(world, "delete", &format!("DELETE v1/statuses/{}", text(&status["id"])), &Value::Null).unwrap();
    assert_eq!(deliver(world, bob, &activity("Delete", ben, &status["uri"])), 202);
    heal(world);
    assert!(shown(world, &status["uri"]).is_some(), "a 404 has removed an unknown post");
    ann.open(world, community.posts.last().unwrap());
    Vec::from_iter(shown(world, &status["uri"]).map(|_| "a deleted post stays after it was opened".to_owned()))
}

/// A report does not wait for the host, and a link never shortens its comment.
fn report(world: &mut World, community: &mut Community) -> Vec<String> {
    let report = |world: &mut World, Community { users, .. }: &Community, post: &str, comment: &str| {
        let mut flag = activity("Flag", &users[BOB], &json!([users[ANN].uri, post]));
        flag["id"] = format!("{}/{}", text(&flag["id"]), comment.len()).into();
        flag["content"] = comment.into();
        assert_eq!(deliver(world, &users[BOB], &flag), 202);
        let newest = build!(TimeRange { limit: 1, ..TimeRange::default() });
        let read = reads::admin::reports(ReportFilter::default(), newest);
        let report = world.at(0, async move |client| client.read(read).await).found.remove(0).1.report;
        (report.comment, report.posts.len())
    };
    cut_off(world);
    let (post, full) = (text(&community.publish(world, ANN, "public", None).unwrap()["uri"]), "x".repeat(1_000));
    let (comment, _) = report(world, community, &post, "rude");
    assert_eq!(report(world, community, &post, &full), (full, 0));
    heal(world);
    assert_eq!(report(world, community, &post, "again"), ("again".to_owned(), 1));
    Vec::from_iter((comment != format!("rude\n{post}")).then(|| format!("a report lacks its post: {comment:?}")))
}

fn vote_and_message(world: &mut World, Community { users, .. }: &mut Community) -> Vec<String> {
    let (ann, bob) = (&users[ANN], &users[BOB]);
    cut_off(world);
    let poll = json!({"status": "Tea?", "poll": {"options": ["yes", "no"], "expires_in": 3_600}});
    let poll = ann.call(world, "write a poll", "POST v1/statuses", &poll).unwrap();
    let stranger = account_uri(&format!("https://{}", DOMAINS[0]), key_of("stranger"));
    let notes = [
        json!({"id": format!("{}/vote", bob.uri), "name": "yes", "inReplyTo": poll["uri"], "to": [ann.uri]}),
        json!({"id": format!("{}/message", bob.uri), "content": "hello", "to": [stranger]}),
    ];
    let creates = notes.map(|mut note| {
        note["type"] = "Note".into();
        note["attributedTo"] = bob.uri.as_str().into();
        activity("Create", bob, &note)
    });
    assert_eq!(creates.each_ref().map(|create| deliver(world, bob, create)), [500; 2]);
    heal(world);
    assert_eq!(creates.each_ref().map(|create| deliver(world, bob, create)), [202; 2]);
    let poll = ann.call(world, "", &format!("GET v1/statuses/{}", text(&poll["id"])), &Value::Null).unwrap();
    Vec::from_iter((poll["poll"]["votes_count"] != 1).then(|| "a vote is lost".to_owned()))
}

/// A like waits two seconds for its post. It either counts, or its server is told to retry.
fn short_partition(world: &mut World, community: &mut Community) -> Vec<String> {
    let problem = |(span_ms, expected): (usize, (u16, u64))| {
        cut_off(world);
        let status = community.publish(world, ANN, "public", None).unwrap();
        let [ann, bob] = [ANN, BOB].map(|user| &community.users[user]);
        let response = start(world, bob, &activity("Like", bob, &status["uri"]));
        world.pass(span_ms);
        heal(world);
        let status = ann.call(world, "", &format!("GET v1/statuses/{}", text(&status["id"])), &Value::Null).unwrap();
        let found = (world.wait(response).status().as_u16(), status["favourites_count"].as_u64().unwrap());
        (found != expected).then(|| format!("after {span_ms} ms, the response and the likes are {found:?}"))
    };
    [(500, (202, 1)), (2_500, (500, 0))].into_iter().filter_map(problem).collect()
}

fn cut_off(world: &mut World) {
    world.isolate(0, Some(CUT_OFF));
    world.pinned = Some(CUT_OFF);
    world.pass(PAUSE_MS);
}

fn heal(world: &mut World) {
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
fn shown(world: &mut World, uri: &Value) -> Option<String> {
    let uri = text(uri);
    world.at(0, async move |client| {
        let Some(Object::Post(id)) = client.lookup_uri(&uri).await? else { return Ok(None) };
        Ok(client.federated_post(id.author, id).await?.map(|post| post.text.to_string()))
    })
}

fn activity(kind: &str, actor: &User, object: &Value) -> Value {
    let id = format!("{}/{kind}/{}", actor.uri, key_of(object.to_string()));
    json!({"id": id, "type": kind, "actor": actor.uri, "object": object})
}

/// Starts a delivery to the first host.
fn start(world: &mut World, signer: &User, activity: &Value) -> oneshot::Receiver<Response<Bytes>> {
    let (inbox, body) = (format!("https://{}/inbox", DOMAINS[0]), activity.to_string().into_bytes());
    let (key, id) = (SigningKey::from_pkcs8(&super::replay::site_key()).unwrap(), format!("{}#main-key", signer.uri));
    let now = world.at(0, async |client| Ok(client.cluster_time())).0 / 1_000_000;
    let headers = sign(&key, &id, "POST", &inbox.parse().unwrap(), Some(&body), now);
    let request = headers.into_iter().fold(Request::post(inbox), |request, (name, value)| request.header(name, value));
    world.trace.note(format!("{} signs {activity}", signer.name));
    world.hosts[0].request(request.body(body).unwrap())
}

fn deliver(world: &mut World, signer: &User, activity: &Value) -> u16 {
    let response = start(world, signer, activity);
    world.wait(response).status().as_u16()
}
