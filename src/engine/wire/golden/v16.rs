//! Golden bytes of version 16.

use super::tagged::post_id;
use super::{check, sample, user};
use gaggle_base::time::Wall;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{Activity, FederationQuery, Forward, Received};
use gaggle_protocol::model::job::Task;
use gaggle_protocol::model::posts::app::PostApp;
use gaggle_protocol::model::posts::post::{NewPost, PostExtension, Restriction};
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::remote::{RemoteDetails, RemoteProfile};
use gaggle_protocol::model::requests::accounts::Accounts;
use gaggle_protocol::model::requests::act::ActTerms;
use gaggle_protocol::model::requests::command::Draft;
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::text::TextLimit;
use gaggle_protocol::model::users::personal::PersonalQuery;
use gaggle_protocol::model::users::preferences::Defaults;

#[test]
fn forwarding_and_audiences_have_their_golden_bytes() {
    let forward = Forward { post: post_id(), is_delete: false, updated: Some(Wall(1)) };
    let restriction = Some(Restriction { guests: Some(vec![user()]), ..Restriction::NOBODY });
    let app = Some(Box::new(PostApp::new("toot", Some("https://a"))));
    let details = Some(RemoteDetails { hides_follows: Some(true), ..RemoteDetails::default() });
    let samples = vec![
        sample("Collection", Collection::Forwarded),
        sample("Activity.Forward", Value::of(&Activity::Forward(forward.clone(), vec![forward.marker()]))),
        sample("Query.Forwarder", Value::of(&FederationQuery::Forwarder(forward))),
        sample("Query.ReaderAtServer", Value::of(&FederationQuery::ReaderAtServer(user(), post_id()))),
        sample("Received.UnlistedBoost", Value::of(&Received::UnlistedBoost("https://b".into(), post_id()))),
        sample("Task.Refetch", Value::of(&Task::Refetch(post_id(), Some(Wall(2)), Wall(3)))),
        sample("PostExtension", Value::of(&PostExtension { restriction, app, ..PostExtension::default() })),
        sample(
            "RemoteProfile",
            Value::of(&RemoteProfile { details, delivered: Some(Wall(4)), ..RemoteProfile::default() }),
        ),
    ];
    check("wire-16-federation.txt", samples);
}

#[test]
fn attached_accounts_and_quiet_streams_have_their_golden_bytes() {
    let mut page = QueryResponse::new_posts(Vec::new(), false, super::vector());
    *page.accounts_mut().unwrap() =
        Some(Box::new(Accounts { reader: user(), profiles: vec![("ann".into(), vec![1].into())] }));
    let post = NewPost::new("hi".parse().unwrap());
    let draft = Draft {
        post,
        parent: None,
        quote: None,
        media: Vec::new(),
        defaults: Some(Defaults { sensitive: true, audience: None }),
    };
    let samples = vec![
        sample("ActTerms", Value::of(&ActTerms { with_accounts: Some(true), ..ActTerms::default() })),
        sample("QueryResponse", Value::of(&page)),
        sample("Draft", Value::of(&draft)),
    ];
    super::check_except("wire-16-calls.txt", &["SenderMessage.Quiet"], samples);
}

#[test]
fn long_texts_have_their_golden_bytes() {
    let samples = vec![
        sample("Query.PostLimit", Value::of(&PersonalQuery::PostLimit)),
        sample("Query.FollowedMatches", Value::of(&PersonalQuery::FollowedMatches("jer".into()))),
        sample("TextLimit", Value::of(&TextLimit::of_site(Some(2_000)))),
    ];
    check("wire-16-texts.txt", samples);
}
