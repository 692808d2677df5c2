//! Golden bytes of version 18.

use super::tagged::post_id;
use super::{Sample, check, host, process, sample};
use crate::replica::cutoff;
use crate::replica::payload::Payload as _;
use gaggle_base::error::{Reason, Refusal};
use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::blocklist::{Blocklist, ListedBlock};
use gaggle_protocol::model::cluster::alert::{ActiveAlarm, AlarmKind};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{ActorDraft, DomainRule, Severity};
use gaggle_protocol::model::job::Task;
use gaggle_protocol::model::media::site::SitePictures;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::{PostId, Visibility};
use gaggle_protocol::model::posts::reply_policy::{ReplyBarrier, ReplyDefaults, ReplyPolicy};
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::remote::{FederatedView, RemoteActor, RemoteProfile, RemoteTally};
use gaggle_protocol::model::requests::command::{Action, PostRef};
use gaggle_protocol::model::requests::dated::{Dated, DatedWrite};
use gaggle_protocol::model::requests::query::{Scope, Timeline};
use gaggle_protocol::model::requests::response::PostDetails;
use gaggle_protocol::model::requests::standing_query::StandingQuery;
use gaggle_protocol::model::users::access::Totp;
use gaggle_protocol::model::users::account::Relationship;
use gaggle_protocol::model::users::admin::{Category, Classification};
use gaggle_protocol::model::users::bulk::{BulkOutcome, Skip};
use gaggle_protocol::model::users::preferences::Defaults;
use gaggle_protocol::model::users::preferences::WebVisibility;
use gaggle_protocol::model::users::site_notice::Subject;
use gaggle_protocol::model::users::sso::{Member, Standing};
use gaggle_protocol::wire::event_states::{OutsideService, State};

/// Their bytes are with the records of an organisation.
const LATER_REASONS: [Reason; 3] = [Reason::AccessPaused, Reason::RepliesLimited, Reason::SingleSignOnOnly];

fn error(reason: Reason) -> Sample {
    sample(&format!("Reason.{}", reason.name()), Refusal::from(reason))
}

#[test]
fn audiences_have_their_golden_bytes() {
    let post = || PostRef::Permanent(post_id());
    let yes = Some(true);
    let follow = DatedWrite::Record(Record {
        collection: Collection::Follow,
        key: RecordKey::Account("a".into()),
        value: Value::On,
    });
    let actor = ActorDraft {
        actor: RemoteActor::default(),
        display_name: None,
        about: None,
        indexable: true,
        web_visibility: Some(WebVisibility::Public),
    };
    let samples = vec![
        sample("Boost", Value::of(&Action::Boost(post(), Scope::All, Some(Visibility::Private)))),
        sample("Share", Value::of(&Action::Share(post(), Scope::All))),
        sample("OwnBoost", Value::of(&Timeline::OwnBoost(post_id()))),
        sample("PostDetails", Value::of(&PostDetails { stays_on_site: yes, ..PostDetails::default() })),
        sample("Dated", Value::of(&Dated { is_pending: yes, ..Dated::from_parts(Hlc(1), follow) })),
        sample("ActorDraft", Value::of(&actor)),
    ];
    check("wire-18-audiences.txt", samples);
}

#[test]
fn ended_records_and_late_updates_have_their_golden_bytes() {
    let PostId { author, request } = post_id();
    let mut samples = Vec::new();
    for (name, scope) in [("User", cutoff::Scope::User(author)), ("Request", cutoff::Scope::Request(author, request))] {
        assert_eq!(Payload::cutoff(&scope).since(), 18);
        samples.push(sample(&format!("Cutoff.{name}"), Payload::cutoff(&scope)));
        samples.push(sample(&format!("Cutoff.{name}.owner"), scope.owner()));
    }

    let date = Some(Wall(2));
    let yes = Some(true);
    let rule = DomainRule {
        domain: "d".into(),
        severity: Severity::Suspend,
        rejects_media: false,
        rejects_reports: false,
        public_comment: String::new(),
        private_comment: String::new(),
        is_obfuscated: yes,
    };
    samples.extend([
        sample("RefetchAccount", Value::of(&Task::RefetchAccount(author, Wall(2)))),
        sample("RemoteTally", Value::of(&RemoteTally { ends: date, ..RemoteTally::default() })),
        sample("RemoteProfile", Value::of(&RemoteProfile { updated: date, ..RemoteProfile::default() })),
        sample("FederatedView", Value::of(&FederatedView { fetched: date, ..FederatedView::default() })),
        sample("Relationship", Value::of(&Relationship { blocked_by: yes, ..Relationship::default() })),
        sample("DomainRule", Value::of(&rule)),
    ]);
    check("wire-18-endings.txt", samples);
}

#[test]
fn the_kinds_of_errors_alarms_and_events_have_their_golden_bytes() {
    let mut samples =
        Vec::from_iter(Reason::ALL.iter().copied().filter(|reason| !LATER_REASONS.contains(reason)).map(error));

    let alarms = [
        AlarmKind::HostDown(host()),
        AlarmKind::Lag(host()),
        AlarmKind::Gateway(process()),
        AlarmKind::Clocks,
        AlarmKind::GatewayBlocked(host()),
    ];
    for (number, kind) in alarms.into_iter().enumerate() {
        samples.push(sample(&format!("Alarm.{number}"), Value::of(&ActiveAlarm::new("k", "t").of_kind(kind))));
    }

    let services = [
        OutsideService::Mail,
        OutsideService::Push,
        OutsideService::Deliveries,
        OutsideService::Webhook,
        OutsideService::Ping,
        OutsideService::AlertMail("ann".into()),
    ];
    let others = [State::Works(OutsideService::Mail), State::Accepted("s".into())];
    for (number, state) in services.into_iter().map(State::Fails).chain(others).enumerate() {
        samples.push(sample(&format!("State.{number}"), Value::of(&state)));
    }
    check("wire-18-kinds.txt", samples);
}

#[test]
fn outcomes_have_their_golden_bytes() {
    let user = UserId([9; 16]);
    let rules = Classification { category: Category::Violation, rules: vec![7], wordings: Some(vec!["a".into()]) };
    let skipped = Skip::ALL.into_iter().filter(|why| *why != Skip::NoLogin).map(|why| ("b".into(), why)).collect();
    let outcome = BulkOutcome { changed: vec!["a".into()], skipped };
    let samples = [
        ("Subject.Unpublished", Value::of(&Subject::Unpublished)),
        ("Subject.Unsent", Value::of(&Subject::Unsent { invitee: Some("a@b".into()) })),
        ("Totp.Salted", Value::of(&Totp { salt: Some(user), ..Totp::new(vec![1]) })),
        ("Classification.Worded", Value::of(&rules)),
        ("BulkOutcome", Value::of(&outcome)),
        ("StandingQuery.Warnings", Value::of(&StandingQuery::Warnings(user))),
    ];
    check("wire-18-outcomes.txt", samples.into_iter().map(|(name, value)| sample(name, value)).collect());
}

#[test]
fn the_records_of_an_organisation_have_their_golden_bytes() {
    let id = UserId([9; 16]);
    let member = Member {
        identity: id,
        client: id,
        linked: Some(Hlc(1)),
        refresh_token: Some("t".into()),
        checked: Wall(2),
        standing: Standing::Paused,
        confirmed: Some((id, Wall(3))),
    };
    let failure = Some((Wall(3), "f".into()));
    let list =
        Blocklist { url: "u".into(), admin: Some(id), fetched: Wall(2), domains: 1, failure, subscribed: Wall(1) };
    let row = ListedBlock { list: id, rule: DomainRule::new("d".into(), Severity::Silence), held_follows: Some(2) };
    let defaults = ReplyDefaults {
        public: ReplyPolicy::Followers,
        unlisted: ReplyPolicy::Following,
        private: ReplyPolicy::FollowersAndFollowing,
    };
    let record = |collection: Collection, key: RecordKey, value: Value| {
        sample(&format!("Record.{collection:?}"), Payload::Record(Record { collection, key, value }))
    };
    let details = PostDetails {
        reply_policy: Some(ReplyPolicy::Mentioned),
        reply_barrier: Some(ReplyBarrier::Approval),
        ..PostDetails::default()
    };
    let pictures = SitePictures { categories: [("c".into(), vec!["e".into()])].into(), ..SitePictures::default() };
    let samples = vec![
        record(Collection::SsoAccount, RecordKey::Id(id), Value::of(&id)),
        record(Collection::SsoMember, RecordKey::Id(id), Value::of(&member)),
        record(Collection::ReplyDefaults, RecordKey::Own, Value::of(&defaults)),
        record(Collection::Blocklist, RecordKey::Id(id), Value::of(&list)),
        record(Collection::ListedBlock, RecordKey::Id(id), Value::of(&row)),
        sample("PostDetails", Value::of(&details)),
        sample("SitePictures", Value::of(&pictures)),
        sample("Subject.Narrowed", Value::of(&Subject::Narrowed { text: "t".into() })),
        sample("Defaults", Value::of(&Defaults { sensitive: false, audience: Some(true) })),
        sample("Skip.NoLogin", Value::of(&Skip::NoLogin)),
    ];
    check("wire-18-organisation.txt", samples.into_iter().chain(LATER_REASONS.map(error)).collect());
}
