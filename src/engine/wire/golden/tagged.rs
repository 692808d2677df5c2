//! The messages and entries of wire version 4, in `tests/formats/wire-4.txt`.

use super::{Sample, check, origin, sample, token, user, vector};
use crate::replica::keys::Timestamp;
use crate::wire::client::{ClientFrame, FeedFrame, RequestBody, Response};
use gaggle_base::id::{PostText, PublicKey, Seq, UserId};
use gaggle_base::time::Hlc;
use gaggle_base::topology::AckLevel;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::{
    ConversationId, NewPost, Post, PostExtension, PostId, Presentation, Restriction, Visibility,
};
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::export::{ExportCursor, ExportItem};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{
    ListPart, PostsQuery, Query, ReadOnes, Related, Scope, StreamKind, Timeline,
};
use gaggle_protocol::model::requests::response::{
    Conversation, Notification, NotificationKind, PostDetails, PostView, QueryResponse, StreamEvent,
};
use gaggle_protocol::model::users::account::{FollowState, Profile, Relationship};
use gaggle_protocol::model::users::personal::Marker;

const NAME: &str = "ann";

pub(super) fn text() -> PostText {
    "hé".parse().unwrap()
}

pub(super) fn post_id() -> PostId {
    PostId { author: user(), request: "r1".parse().unwrap() }
}

fn conversation() -> ConversationId {
    ConversationId::of([user(), UserId([9; 16])])
}

fn timestamp() -> Timestamp {
    Timestamp { hlc: Hlc(400), origin: origin() }
}

fn presentation() -> Box<Presentation> {
    let language = Some("en".parse().unwrap());
    Box::new(Presentation { warning: Some(text()), sensitive: true, unlisted: false, language })
}

fn restriction() -> Restriction {
    Restriction::from_parts(Visibility::Direct, vec![UserId([9; 16])])
}

/// Numbers the samples of one kind. New ones go to the end of a list.
fn numbered<T>(name: &str, values: Vec<T>, sample_of: impl Fn(&str, T) -> Sample) -> Vec<Sample> {
    values.into_iter().enumerate().map(|(number, value)| sample_of(&format!("{name}.{number}"), value)).collect()
}

fn operations() -> Vec<Operation> {
    let post = NewPost {
        text: text(),
        reply_to: Some(post_id()),
        presentation: Some(presentation()),
        visibility: Some(Visibility::Private),
        to: vec![NAME.into()],
        ..NewPost::new(text())
    };
    vec![
        Operation::register_with(NAME.parse().unwrap(), Some(text())),
        Operation::Post(post),
        Operation::follow(NAME),
        Operation::set_post(Collection::Like, post_id(), Value::Off),
        Operation::set_own(Collection::Locked, Value::On),
        Operation::set(Collection::FollowTag, RecordKey::Tag("tag".parse().unwrap()), Value::On),
        Operation::set_own(Collection::About, Value::Text(text())),
        Operation::set_default_visibility(Visibility::Unlisted),
        Operation::read_conversation(conversation(), Hlc(400)),
        Operation::remove_conversation(conversation(), Hlc(400)),
        Operation::approve_follower(NAME),
        Operation::edit(post_id(), text()),
        Operation::delete(post_id()),
        Operation::RemoveFollower(NAME.into()),
    ]
}

fn queries() -> Vec<Query> {
    let named = [Timeline::By, Timeline::Hashtag, Timeline::Search, Timeline::Profile, Timeline::PinnedBy];
    let timelines = [Timeline::Home, Timeline::Public, Timeline::HomeWithHistory, Timeline::Readable, Timeline::Direct]
        .into_iter()
        .chain(named.map(|of| of(NAME.into())))
        .chain([Timeline::Thread, Timeline::Versions, Timeline::One].map(|of| of(post_id())))
        .chain([Timeline::Marked(Collection::Pin), Timeline::At(Hlc(400)), Timeline::Conversation(conversation())]);
    let page = |of| PostsQuery {
        since: Some(vector()),
        before: Some(timestamp()),
        after: Some(Hlc(7)),
        ..PostsQuery::newest(of, 20)
    };
    let related = [
        Related::Of(Some(NAME.into()), Collection::Follow),
        Related::To(NAME.into(), Collection::Follow),
        Related::ToPost(post_id(), Collection::Boost),
        Related::FollowRequests,
    ];
    let mut queries: Vec<Query> = timelines.map(page).map(Query::Posts).collect();
    queries.extend(related.map(|accounts| Query::Related { accounts, before: Some(user()), limit: 20 }));
    queries.extend([
        Query::WhoAmI,
        Query::Names { part: ListPart::JoinedBy, after: NAME.into() },
        Query::Profile(Some(NAME.into())),
        Query::Devices,
        Query::SearchAccounts { text: "a".into(), after: NAME.into() },
        Query::Notifications { read: ReadOnes::LeftOut, before: Some(timestamp()), limit: 20 },
        Query::Profiles(vec![NAME.into()]),
        Query::Relationships(vec![NAME.into()]),
        Query::Record(Collection::About, RecordKey::Own),
        Query::App(user()),
        Query::Hashtags("t".into()),
        Query::FollowedTags,
        Query::Totals,
        Query::Export(ExportCursor::default(), Scope::All),
        Query::Conversations { before: Some(Hlc(400)), limit: 20, after: None },
        Query::Conversation(conversation()),
    ]);
    queries
}

pub(super) fn post_view() -> PostView {
    let details = PostDetails {
        annotations: None,
        user: user(),
        created: Hlc(400),
        edited: Some(Hlc(500)),
        reply_to: Some(post_id()),
        reply_to_created: Some(Hlc(300)),
        boosted_by: Some("bob".into()),
        boost_visibility: None,
        likes: 1,
        boosts: 2,
        replies: 3,
        marks: vec![Collection::Like],
        presentation: Some(presentation()),
        restriction: Some(restriction()),
        recipient_names: vec!["cat".into()],
        attachments: None,
        ..PostDetails::default()
    };
    let id = post_id().request;
    let author = NAME.into();
    let text = "hé".into();
    PostView { cursor: vector(), details, ..PostView::from_parts(id, author, timestamp(), Seq(300), text) }
}

pub(super) fn notification() -> Notification {
    let kind = NotificationKind::FollowRequest;
    Notification { post: Some(post_view()), ..Notification::from_parts(kind, NAME.into(), timestamp()) }
}

fn restricted_post() -> Payload {
    let extension = PostExtension { restriction: Some(restriction()), ..PostExtension::default() };
    Payload::Post(Post {
        reply_to: Some(post_id()),
        presentation: Some(presentation()),
        ..Post::from_parts(text(), extension)
    })
}

fn responses() -> Vec<QueryResponse> {
    let profile = Profile {
        user: user(),
        name: NAME.into(),
        display_name: "Ann".into(),
        about: "hé".into(),
        preferences: "{}".into(),
        last_post: Some(Hlc(400)),
        posts: 1,
        following: 2,
        followers: 3,
        since: Hlc(7),
        locked: true,
        default_visibility: Some(Visibility::Private),
        follow_requests: 4,
        avatar: None,
        header: None,
        role: None,
        admin_offer: None,
        search_opt_out: None,
        hides_follows: None,
        silenced: None,
        extras: None,
        mentions: None,
        date: None,
        remote: None,
        ..Profile::default()
    };
    let outgoing = FollowState::Requested;
    let incoming = FollowState::Following;
    let item = ExportItem {
        key: Some(PublicKey([1; 32])),
        about: "bob".into(),
        restricted: Some(Visibility::Direct),
        ..ExportItem::from_parts(
            Hlc(400),
            user(),
            NAME.into(),
            post_id().request,
            restricted_post(),
            ExportCursor::default(),
        )
    };
    let conversation = Conversation { unread: true, ..Conversation::from_parts(conversation(), post_view()) };
    vec![
        QueryResponse::WhoAmI { name: NAME.into(), registered: NAME.parse().unwrap(), key: PublicKey([1; 32]) },
        QueryResponse::Names { names: vec![NAME.into()], next: Some(NAME.into()) },
        QueryResponse::new_posts(vec![post_view()], true, vector()),
        QueryResponse::Profiles { profiles: vec![profile], next: Some(NAME.into()) },
        QueryResponse::new_notifications(vec![notification()], vector(), Some(Hlc(7))),
        QueryResponse::Devices(Vec::new()),
        QueryResponse::Relationships(vec![Relationship {
            user: user(),
            outgoing,
            incoming,
            muted: true,
            blocked: false,
            suspended: None,
            ..Relationship::default()
        }]),
        QueryResponse::Value(Value::Text(text())),
        QueryResponse::Totals { accounts: 300, posts: 500 },
        QueryResponse::Exported { items: vec![item], cursor: ExportCursor::default(), more: true },
        QueryResponse::OnlyHidden { upto: Hlc(400) },
        QueryResponse::Conversations { found: vec![conversation], next: Some(Hlc(7)) },
    ]
}

fn streams() -> Vec<Sample> {
    let kinds = vec![
        StreamKind::Home,
        StreamKind::Notifications,
        StreamKind::Public,
        StreamKind::By(NAME.into()),
        StreamKind::Hashtag("tag".into()),
        StreamKind::Marked(Collection::Bookmark),
        StreamKind::Direct,
    ];
    let subscribe = |kind| ClientFrame::Subscribe { key: None, kind, token: token(), since: vector() };
    let mut samples = numbered("Subscribe", kinds, |name, kind| sample(name, subscribe(kind)));
    let events = vec![
        StreamEvent::Post(post_view()),
        StreamEvent::Edited(post_view()),
        StreamEvent::Deleted { post: post_id(), created: Hlc(7), cursor: vector() },
        StreamEvent::Gone { created: Hlc(7), cursor: vector() },
        StreamEvent::Notification { notification: notification(), cursor: vector() },
    ];
    samples.push(sample("Events", FeedFrame::Events { events, cursor: vector(), token: token() }));
    samples
}

#[test]
fn every_tagged_message_has_its_golden_bytes_and_is_read_from_them() {
    let id = || post_id().request;
    let execute = |op| RequestBody::Execute { id: id(), op, ack: Some(AckLevel::All) };
    let value = Value::of(&Marker { upto: Hlc(400) });
    let marker = Record { collection: Collection::ConversationRead, key: RecordKey::Id(user()), value };
    let samples = [
        numbered("Execute", operations(), |name, op| sample(name, execute(op))),
        vec![sample("Replay", RequestBody::Replay { id: id(), op: Operation::post(text()) })],
        numbered("Query", queries(), |name, query| sample(name, RequestBody::Query(query))),
        numbered("Queried", responses(), |name, response| sample(name, Response::Queried(response))),
        streams(),
        numbered("Payload", vec![restricted_post(), Payload::Record(marker)], sample),
    ];
    check("wire-4.txt", samples.into_iter().flatten().collect());
}
