//! The messages and entries that wire version 9 adds. `tests/formats/wire-9.txt` holds their bytes.

use super::{Sample, check, entry, host, origin, sample, status, user};
use crate::dispatch::admission::Accepted;
use crate::replica::keys::Timestamp;
use crate::social::tables::schema::Entry;
use crate::wire::client::{RequestBody, Response, Written};
use crate::wire::health::ClusterHealth;
use gaggle_base::error::{ErrorCode, Reason, Refusal};
use gaggle_base::time::{Hlc, Wall};
use gaggle_base::topology::AckLevel;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::job::{Job, Task};
use gaggle_protocol::model::media::files::MediaId;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::evidence::Evidence;
use gaggle_protocol::model::posts::post::{Change, NewPost, PostExtension, PostId, Revision, Visibility};
use gaggle_protocol::model::posts::quote::QuotePolicy;
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::admin_views::{ModeratedPost, SinceReport};
use gaggle_protocol::model::requests::command::{Action, Draft, Focus, MediaChoice, Outcome, PostRef, ProfileUpdate};
use gaggle_protocol::model::requests::credentials::step_id;
use gaggle_protocol::model::requests::dated::{Dated, DatedWrite};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{AdminQuery, Query, Scope, TimeRange};
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::users::account::{Login, Profile, ProfileExtras};
use gaggle_protocol::model::users::admin::{Event, ReportFilter};

fn post() -> PostId {
    PostId { author: user(), request: "a".parse().unwrap() }
}

fn revision(text: Option<&str>) -> Revision {
    Revision { post: post(), change: Change { text: text.map(|text| text.parse().unwrap()), ..Change::default() } }
}

fn record(collection: Collection, value: Value) -> Sample {
    let key: RecordKey = RecordKey::Id(user());
    sample(&format!("Record.{collection:?}"), Record { collection, key, value })
}

fn commands() -> Vec<Sample> {
    let perform = |name: &str, action: Action| {
        let body = RequestBody::Perform { id: post().request, command: action.into(), ack: Some(AckLevel::All) };
        sample(&format!("Perform.{name}"), body)
    };
    let choice = |focus| MediaChoice { id: MediaId(user()), description: Some("hé".into()), focus };
    let media = vec![choice(None), choice(Some(Focus(None))), choice(Some(Focus(Some((-50, 25)))))];
    let at = || PostRef::Timestamp(Hlc(400));
    let ops = || vec![Operation::follow("ann")];
    let new = NewPost::new("hé".parse().unwrap());
    let quote = Some(PostRef::Permanent(post()));
    let draft = Draft { defaults: None, post: new, parent: Some(at()), quote, media: media.clone() };
    let visibility = Some(Visibility::Private);
    let preferences = vec![r#"{"bot":true}"#.into()];
    vec![
        perform("Write", Action::Operations(ops())),
        perform("Publish", Action::Publish(draft.clone())),
        perform("Schedule", Action::Schedule(draft, Wall(400))),
        perform("Edit", Action::Edit(revision(Some("hé")), media, Some(QuotePolicy::Nobody), None)),
        perform("Vote", Action::Vote(at(), Scope::All, vec![0, 2])),
        perform("Mark", Action::Mark(at(), Scope::Public, Collection::Like, Value::On)),
        perform("Block", Action::Block("ann".into())),
        perform("MarkRead", Action::MarkRead { home: Some(Hlc(400)), notifications: Some(Hlc(500)) }),
        perform("Moderate", Action::Moderate(vec![Event::new("suspend_account")], ops())),
        perform("DeleteAccount", Action::DeleteAccount),
        perform(
            "UpdateProfile",
            Action::UpdateProfile(ProfileUpdate { ops: ops(), locked: Some(true), visibility, preferences }),
        ),
        record(Collection::Job, Value::of(&Job::new(Task::DeleteAccount(user()), Wall(400)))),
        // A retry may reach a later release, which must derive the same ids.
        sample("StepId.chosen", step_id(&post().request, b"label")),
        sample("StepId.uuid", step_id(&"01900000-0000-7000-8000-000000000001".parse().unwrap(), b"label")),
    ]
}

fn responses() -> Vec<Sample> {
    let accepted = Accepted { entry: entry(3), hlc: Hlc(400), user: user(), name: "a".into() };
    let written = Written { accepted, copies: 2, ack: AckLevel::Peer, host: host() };
    let outcome = Outcome {
        next: None,
        unchanged: Some(Refusal::new(ErrorCode::AlreadyJoined, "done")),
        query: Some(Query::Profile(None)),
        rendered: Some(QueryResponse::Value(Value::On)),
        resolved: vec![(Hlc(400), post())],
        deleted: 7,
        has_more: true,
        ..Outcome::default()
    };
    let health = ClusterHealth { starting: Some(true), ..ClusterHealth::default() };
    let mut samples = vec![
        sample("Performed", Response::Performed(Some(written), Box::new(outcome))),
        sample("Performed.unchanged", Response::Performed(None, Box::default())),
        sample("Health.starting", Response::Health(Box::new(status()), health)),
    ];
    // Later reasons belong in the file of their version.
    samples
        .extend(Reason::ALL[..9].iter().map(|reason| sample(&format!("Reason.{reason:?}"), super::untyped(*reason))));
    samples
}

fn evidence() -> Vec<Sample> {
    let evidence = Evidence {
        report: user(),
        parties: [user(); 2],
        created: Timestamp { hlc: Hlc(400), origin: origin() },
        edited: Some(Hlc(500)),
        text: "hé".into(),
        reply_to: Some(post()),
        presentation: Some(Box::default()),
        extension: PostExtension::default(),
    };
    let reports = AdminQuery::ReportsAt(ReportFilter::default(), TimeRange::default(), Wall(400));
    let shown = ModeratedPost { post: super::post(), is_removed: false, since_report: Some(SinceReport::Edited) };
    let op = Operation::redraft(post(), MediaId(user()));
    vec![
        record(Collection::Evidence, Value::of(&evidence)),
        record(Collection::Redraft, Value::of(&MediaId(user()))),
        sample("Query.Admin.ReportsAt", RequestBody::Query(Query::Admin(reports))),
        sample("ModeratedPost.since_report", Value::of(&shown)),
        sample("Execute.redraft", RequestBody::Execute { id: post().request, op, ack: None }),
    ]
}

fn imports() -> Vec<Sample> {
    let replay = |name: &str, write| {
        let op = Operation::Dated(Box::new(Dated::from_parts(Hlc(400), write)));
        sample(&format!("Replay.Dated.{name}"), RequestBody::Replay { id: post().request, op })
    };
    let payload = Payload::Record(Record { collection: Collection::Locked, key: RecordKey::Own, value: Value::On });
    let request = post().request;
    let backdated = Some(Hlc(400));
    let dated = Entry {
        id: entry(3),
        hlc: Hlc(500),
        user: user(),
        request,
        after: Default::default(),
        payload,
        backdated,
        is_late_act: false,
    };
    vec![
        replay("Register", DatedWrite::Register(Login { name: "ann".parse().unwrap(), invite: None })),
        replay(
            "Record",
            DatedWrite::Record(Record { collection: Collection::Locked, key: RecordKey::Own, value: Value::On }),
        ),
        replay("Revision", DatedWrite::Revision(revision(Some("hé")))),
        replay("Tombstone", DatedWrite::Tombstone(revision(None))),
        sample("Entry.backdated", crate::replica::entry::encode(&dated).unwrap()),
    ]
}

fn profiles() -> Vec<Sample> {
    let extras = ProfileExtras {
        avatar_description: "a".into(),
        header_description: "h".into(),
        attribution_domains: vec!["news.example".into()],
        fields: vec![("n".into(), "v".into())],
    };
    let stored = Value::of(&extras);
    let extras = Some(Box::new(extras));
    let profile = Profile { search_opt_out: Some(true), hides_follows: Some(true), extras, ..Profile::default() };
    vec![
        record(Collection::SearchOptOut, Value::On),
        record(Collection::HiddenFollows, Value::On),
        record(Collection::ProfileExtras, stored),
        sample("Profile.extras", Value::of(&profile)),
    ]
}

#[test]
fn every_version_9_message_has_its_golden_bytes() {
    check("wire-9.txt", [commands(), responses(), evidence(), imports(), profiles()].into_iter().flatten().collect());
}
