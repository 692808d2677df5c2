//! Golden bytes of version 11: federation. Every field of every type is set.

use minicbor::{Decode, Encode};

use super::tagged::{post_id, text};
use super::{Sample, check_except, entry, sample, user};
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{
    AccountState, Activity, ActorDraft, DomainRule, FederationQuery, FederationSite, Object, Outgoing, Page, Received,
    Registration, RemoteAccount, RemoteDraft, SanctionState, ServerId, ServerStatus, Severity, Toggle, account_uri,
    post_uri,
};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::poll::Poll;
use gaggle_protocol::model::posts::post::{Change, NewPost, Post, PostExtension, Presentation, Visibility};
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::remote::{
    Body, Federated, FederatedView, Migration, RemoteActor, RemoteContent, RemoteEmoji, RemoteMedia, RemotePost,
    RemoteProfile, RemoteTally, remote_key,
};
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::query::{Query, Timeline};
use gaggle_protocol::model::requests::response::PostDetails;
use gaggle_protocol::model::users::account::{Profile, Register};
use gaggle_protocol::model::users::admin::{Classification, Report};

/// The sample of a tagged value, which must also decode to itself.
fn value<T: Encode<()> + for<'a> Decode<'a, ()> + PartialEq>(name: &str, value: T) -> Sample {
    let encoded = Value::of(&value);
    assert!(encoded.get::<T>() == Some(value), "{name}");
    sample(name, encoded)
}

fn numbered<T: Encode<()> + for<'a> Decode<'a, ()> + PartialEq>(name: &str, all: Vec<T>) -> Vec<Sample> {
    all.into_iter().enumerate().map(|(number, one)| value(&format!("{name}.{number}"), one)).collect()
}

fn body() -> Body {
    Body { head: vec![1, 2], parts: vec![user()] }
}

fn remote_post() -> RemotePost {
    RemotePost { key: user(), updated: Some(Wall(5)), body: body(), missing_parent: None, update: None }
}

fn emojis() -> Vec<RemoteEmoji> {
    vec![RemoteEmoji { shortcode: "s".into(), url: "e".into() }]
}

fn migration() -> Migration {
    Migration { aliases: vec!["a".into()], moved_to: Some("m".into()) }
}

fn actor() -> RemoteActor {
    let uri = "u".into();
    let handle = "h".into();
    let inbox = "i".into();
    let keys = vec![("k".into(), "p".into())];
    RemoteActor { uri, handle, inbox, followers: Some("f".into()), keys, profile: body() }
}

fn profile() -> Profile {
    let remote = RemoteProfile {
        updated: None,
        delivered: None,
        uri: "u".into(),
        url: Some("l".into()),
        note: "n".into(),
        fields: vec![("k".into(), "v".into())],
        avatar: Some("a".into()),
        header: Some("h".into()),
        emojis: emojis(),
        published: Some(Wall(5)),
        locked: true,
        bot: false,
        group: true,
        discoverable: false,
        outbox: Some("o".into()),
        featured: Some("f".into()),
        username: None,
        details: None,
        suspended: None,
        migration: migration(),
    };
    Profile { remote: Some(Box::new(remote)), ..Profile::default() }
}

fn outgoing() -> Outgoing {
    let activity = Activity::Accept;
    let to = vec![user()];
    let servers = Some(vec![ServerId::of("https://a.example")]);
    Outgoing { actor: user(), activity, to, to_followers: true, written: Wall(5), servers, visibility: None }
}

fn tally() -> RemoteTally {
    RemoteTally { counts: vec![1, 2], voters: 3, ends: None }
}

fn posts() -> Vec<Sample> {
    let federated = Federated { mentions: vec![user()], remote: Some(remote_post()), fetched: Some(Wall(6)) };
    let federated = Some(Box::new(federated));
    let extension = PostExtension { federated: federated.clone(), ..PostExtension::default() };
    let media = RemoteMedia {
        url: "m".into(),
        kind: "image".into(),
        description: Some("d".into()),
        blurhash: Some("b".into()),
        size: Some((3, 4)),
        focus: None,
    };
    let content = RemoteContent {
        uri: "u".into(),
        url: Some("l".into()),
        html: "h".into(),
        published: Some(Wall(5)),
        media: vec![media],
        emojis: emojis(),
        replies: Some("r".into()),
        ..RemoteContent::default()
    };
    let split = Body::split("u", &content, 4).unwrap();
    let view = FederatedView {
        uri: "u".into(),
        mentions: vec![(user(), "ann".into())],
        remote: Some(content),
        ..FederatedView::default()
    };
    vec![
        value("NewPost", NewPost { local_only: Some(true), federated: federated.clone(), ..NewPost::new(text()) }),
        sample("Post", Payload::Post(Post::from_parts(text(), extension))),
        sample("Change", Change { text: Some(text()), federated, ..Change::default() }),
        value("PostDetails", PostDetails { federated: Some(Box::new(view)), ..PostDetails::default() }),
        value("Body.split", split),
        sample("Register", Payload::Register(Register { key: remote_key("u"), name: "ann".parse().unwrap() })),
        sample("Uris", (account_uri("b", user()), post_uri("b", &post_id()))),
        value("Timelines", vec![Timeline::Local, Timeline::Remote]),
    ]
}

fn records() -> Vec<Sample> {
    let rule = DomainRule {
        is_obfuscated: None,
        domain: "d".into(),
        severity: Severity::Silence,
        rejects_media: true,
        rejects_reports: false,
        public_comment: "p".into(),
        private_comment: "q".into(),
    };
    let last_success = Some(Wall(5));
    let last_error = Some((Wall(6), "e".into()));
    let failing_since = Some(Wall(7));
    let collections = Collection::FederationSite..=Collection::FollowActivity;
    let collections = Collection::ALL.iter().filter(|collection| collections.contains(collection));
    let mut samples = vec![
        value(
            "FederationSite",
            FederationSite { url: "u".into(), key: vec![1, 2], handle_domain: None, takeover: None },
        ),
        value("DomainRule", rule),
        value("Severity", vec![Severity::Allow, Severity::Noop, Severity::Silence, Severity::Suspend]),
        value("Outgoing", outgoing()),
        value("ServerStatus", ServerStatus { origin: "o".into(), queued: 4, last_success, last_error, failing_since }),
        sample("ServerId.key", ServerId(1).key()),
        value("Migration", migration()),
        value("RemoteActor", actor()),
        value("RemoteTally", tally()),
    ];
    samples.extend(collections.map(|collection| sample(&format!("Collection.{collection:?}"), *collection)));
    samples
}

fn activities() -> Vec<Activity> {
    let toggles = [Toggle::Follow(user()), Toggle::Block(user()), Toggle::Like(post_id()), Toggle::Boost(post_id())];
    let of_post =
        [Activity::Create, Activity::Update, Activity::Delete, Activity::Vote, Activity::Pin, Activity::Unpin];
    let mut all = Vec::from(of_post.map(|of| of(post_id())));
    all.extend(toggles.map(|toggle| Activity::Toggle(user(), toggle)));
    all.extend([Activity::Undo(user(), Toggle::Follow(user())), Activity::Accept, Activity::Reject]);
    all.extend([Activity::UpdateProfile, Activity::Move, Activity::DeleteAccount, Activity::Report(user())]);
    all
}

fn actions() -> Vec<Action> {
    let draft = RemoteDraft {
        approver: None,
        post: remote_post(),
        text: text(),
        presentation: Presentation::default(),
        visibility: Visibility::Private,
        mentions: vec![user()],
        parent: Some(post_id()),
        quote: Some(post_id()),
        poll: Some((Poll::new(&["a".into(), "b".into()], 300), Some(Wall(6)), tally())),
        backdated: Some(Wall(7)),
        state: None,
    };
    let account = ActorDraft {
        actor: actor(),
        display_name: Some(text()),
        about: Some(text()),
        indexable: true,
        web_visibility: None,
    };
    let classification = Classification::default();
    let received = [
        Received::Actor(Box::new(account)),
        Received::Post(Box::new(draft)),
        Received::Delete("u".into()),
        Received::Toggle("u".into(), Toggle::Like(post_id())),
        Received::Undo("u".into(), Some(Toggle::Like(post_id()))),
        Received::Accept(user()),
        Received::Reject(user()),
        Received::Vote("u".into(), post_id(), "a".into()),
        Received::Report(
            "u".into(),
            Report { account: user(), posts: vec![post_id()], comment: "c".into(), classification },
        ),
        Received::Pins(vec![post_id()]),
    ];
    received.map(Action::Receive).into_iter().chain([Action::ExpireRemote(Hlc(1), Hlc(2))]).collect()
}

fn queries() -> Vec<Query> {
    let all = [
        FederationQuery::Lookup(vec!["u".into()]),
        FederationQuery::Account(user()),
        FederationQuery::RemoteAccounts(Some(user())),
        FederationQuery::Outbox(Some(user())),
        FederationQuery::Delayed(Some(user())),
        FederationQuery::Uris(vec![Object::Account(user()), Object::Post(post_id())]),
        FederationQuery::Post(user(), post_id()),
        FederationQuery::Media(Object::Account(user()), user()),
    ];
    all.map(Query::Federation).into()
}

fn responses() -> Vec<Sample> {
    let state = AccountState {
        profile: profile(),
        registration: Registration(entry(3), Hlc(4)),
        actor: Some(actor()),
        is_suspended: true,
        is_deleted: false,
        is_followed: true,
        version: None,
        migration: migration(),
    };
    let suspension = SanctionState::ByDomain;
    let silence = SanctionState::ByModerator;
    let account = RemoteAccount {
        user: user(),
        uri: "u".into(),
        handle: "h".into(),
        suspension,
        silence,
        suspended_at_origin: None,
        unconfirmed: None,
        by_server: None,
    };
    vec![
        value("AccountState", state),
        value("Page.accounts", Page { items: vec![account], next: Some(user()) }),
        value("Page.outbox", Page { items: vec![(user(), outgoing())], next: None }),
        value("SanctionState.Off", SanctionState::Off),
    ]
}

#[test]
fn version_11_has_its_golden_bytes() {
    let numbers = (0..).filter(|number| *number != 5);
    let queries = numbers.zip(queries()).map(|(number, query)| value(&format!("Query.{number}"), query)).collect();
    let lists = [numbered("Activity", activities()), numbered("Action", actions()), queries];
    check_except(
        "wire-11.txt",
        &["Query.5 "],
        [posts(), records(), responses()].into_iter().chain(lists).flatten().collect(),
    );
}
