//! Commands: whole or not at all, and completed by a retry at a host that holds a part.

mod acts;
mod rules;

use super::{Host, key, user};
use crate::dispatch::commands::stored::{CommandRequest, Performed};
use crate::replica::digest::digest_of;
use crate::service::write::{Write, WriteOutcome};
use crate::social::context::Source;
use crate::social::tables::posts;
use crate::social::tables::view::View;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{PublicKey, Seq};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::job::{Task, job_key};
use gaggle_protocol::model::media::attachment::Attachment;
use gaggle_protocol::model::media::files::{FileHash, FileRef, MediaFiles, MediaId};
use gaggle_protocol::model::posts::post::{NewPost, PostId, Visibility};
use gaggle_protocol::model::record::{RecordKey, Value, operator_id, operator_key};
use gaggle_protocol::model::requests::command::{Action, Command, Draft, MediaChoice, PostRef, ProfileUpdate};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::users::admin::{Event, Role};

const ANN: u8 = 1;
const BOB: u8 = 2;
const CAT: u8 = 3;

fn empty(name: &str, wall: u64) -> Host {
    let mut host = Host::new(name, wall);
    host.rules.source = Source::Gateway;
    host
}

fn club() -> Host {
    let mut host = empty("a", 1_000);
    for (who, name) in [(ANN, "ann"), (BOB, "bob"), (CAT, "cat")] {
        host.register(who, name);
    }
    host
}

fn command(host: &Host, key: PublicKey, id: &str, action: Action) -> Write {
    Write::Command(CommandRequest {
        site: Default::default(),
        terms: None,
        key,
        id: id.parse().unwrap(),
        command: action.into(),
        rules: host.rules.clone(),
    })
}

fn perform(host: &mut Host, key: PublicKey, id: &str, action: Action) -> Result<Performed, Refusal> {
    let WriteOutcome::Command(result) = host.write(command(host, key, id, action)) else { panic!("not a result") };
    result
}

fn value(host: &Host, who: u8, collection: Collection, key: &RecordKey) -> Value {
    View::new(&host.rows, &host.store_state().vector).value(user(who), collection, key)
}

fn post(text: &str) -> Operation {
    Operation::post(text.parse().unwrap())
}

fn upload(host: &mut Host, number: u8) -> MediaChoice {
    let id = MediaId::new([number; 16]);
    let file = FileRef { hash: FileHash([number; 32]), bytes: 9, content_type: "image/png".to_owned() };
    let attachment = Attachment::new(MediaFiles { id, original: Some(file), preview: None });
    let op = Operation::set(Collection::Upload, id.key(), Value::of(&attachment));
    perform(host, key(ANN), &format!("upload-{number}"), Action::Operations(vec![op])).unwrap();
    MediaChoice { id, description: Some("a goose".to_owned()), focus: None }
}

#[test]
fn a_rejected_command_leaves_no_trace_among_the_writes_of_its_commit() {
    let mut host = club();
    let mut twin = club();
    let write = |id, ops| command(&host, key(ANN), id, Action::Operations(ops));
    let first = write("a", vec![post("first"), Operation::follow("cat")]);
    let last = write("b", vec![post("last")]);
    let rejected = write("c", vec![post("#never @bob"), Operation::unfollow("cat"), Operation::follow("nobody")]);
    let with = host.commit(vec![rejected.clone(), first.clone(), rejected, last.clone()]);
    let without = twin.commit(vec![first, last]);
    assert!(matches!(&with.outcomes[2].1, WriteOutcome::Command(Err(error)) if error.code == ErrorCode::UnknownUser));
    assert_eq!((&with.made, &host.rows), (&without.made, &twin.rows));
    assert_eq!(with.store_state.digest, digest_of(&host.rows));
}

#[test]
fn a_retry_completes_whatever_part_another_host_holds() {
    type Wrap = fn(Draft) -> Action;
    let actions: [(Wrap, u64); 3] = [
        (Action::Publish, 3),
        (|draft| Action::Schedule(draft, Wall(9_000_000)), 5),
        (|_| Action::Block("bob".to_owned()), 2),
    ];
    for (action, steps) in actions {
        let mut first = club();
        first.join(ANN, "bob");
        let parent = Some(PostRef::Timestamp(first.post(BOB, "parent").hlc));
        let media = vec![upload(&mut first, 1), upload(&mut first, 2)];
        let action =
            action(Draft { defaults: None, post: NewPost::new("reply".parse().unwrap()), parent, quote: None, media });
        assert_eq!(perform(&mut first, key(ANN), "once", action.clone()).unwrap().created, steps);
        for lacking in 0..=steps {
            let mut log = crate::service::read_log(&first.rows, &[(first.origin, Seq::ZERO)], usize::MAX);
            let mut other = empty("b", 5_000);
            let mut batch = log.batches.remove(0);
            batch.entries.truncate(batch.entries.len() - usize::try_from(lacking).unwrap());
            other.write(Write::Batch(batch));
            let retried = perform(&mut other, key(ANN), "once", action.clone()).unwrap();
            let entry = retried.accepted.unwrap().entry;
            let last = if lacking == 0 { first.origin } else { other.origin };
            assert_eq!(
                (retried.created, entry.origin, entry.seq),
                (lacking, last, other.store_state().vector.get(last))
            );
            other.pull(&first);
            let requests = |host: &Host| host.rows.table(crate::replica::rows::Table::Requests).len();
            assert_eq!(requests(&other), requests(&first), "both attempts have the same ids");
        }
    }
}

#[test]
fn a_late_retry_of_a_block_does_not_end_a_new_follow() {
    let mut host = club();
    let block = Action::Block("bob".to_owned());
    perform(&mut host, key(ANN), "block", block.clone()).unwrap();
    let ops = vec![Operation::set_account(Collection::Block, "bob", Value::Off), Operation::follow("bob")];
    assert_eq!(perform(&mut host, key(ANN), "undo", Action::Operations(ops)).unwrap().created, 2);
    assert_eq!(perform(&mut host, key(ANN), "block", block).unwrap().created, 0);
}

#[test]
fn a_command_has_no_login_and_a_limited_size() {
    let login = Operation::add_device("bob", "code".parse().unwrap());
    for ops in [vec![login], vec![post("many"); limits::COMMAND_ITEMS_MAX + 1]] {
        assert_eq!(
            perform(&mut club(), key(ANN), "a", Action::Operations(ops)).unwrap_err().code,
            ErrorCode::BadRequest
        );
    }
}

#[test]
fn the_primary_checks_roles_and_logs_only_what_happens() {
    let mut host = club();
    let audited = |op| Action::Moderate(vec![Event::new("test")], vec![op]);
    let suspend = |name| audited(Operation::set_account(Collection::Suspend, name, Value::On));
    let grant = |who, role| audited(Role::change(user(who), Some(role)).1);
    assert_eq!(perform(&mut host, key(BOB), "a", suspend("cat")).unwrap_err().code, ErrorCode::NotAuthor);
    perform(&mut host, operator_key(), "b", grant(ANN, Role::Admin)).unwrap();
    perform(&mut host, key(ANN), "c", grant(BOB, Role::Moderator)).unwrap();
    assert_eq!(perform(&mut host, key(BOB), "d", suspend("cat")).unwrap().created, 2);
    let before = host.rows.clone();
    for (who, action, code) in [
        (BOB, suspend("cat"), ErrorCode::AlreadyJoined),
        (BOB, suspend("ann"), ErrorCode::NotAuthor),
        (BOB, grant(BOB, Role::Admin), ErrorCode::NotAuthor),
        (BOB, audited(Operation::lockout(user(CAT)).unwrap()), ErrorCode::NotAuthor),
        (ANN, grant(ANN, Role::Moderator), ErrorCode::NotAuthor),
    ] {
        assert_eq!(perform(&mut host, key(who), "e", action).unwrap_err().code, code);
    }
    host.rules.source = Source::User;
    assert_eq!(perform(&mut host, key(ANN), "f", suspend("bob")).unwrap_err().code, ErrorCode::NotOperator);
    assert_eq!(host.rows, before);
}

#[test]
fn the_primary_checks_the_role_of_the_account_that_a_gateway_names_in_an_operators_write() {
    let mut host = club();
    let by = |who, op| Action::Moderate(vec![Event { by: Some(user(who)), ..Event::new("test") }], vec![op]);
    let removal = |collection| Operation::set(collection, RecordKey::Id(user(9)), Value::Off);
    let code = |host: &mut Host, who, collection| {
        let before = host.rows.clone();
        let code = perform(host, operator_key(), "try", by(who, removal(collection))).unwrap_err().code;
        assert_eq!(host.rows, before);
        code
    };
    for (id, who, role) in [("a", ANN, Role::Admin), ("b", BOB, Role::Moderator)] {
        let (event, grant) = Role::change(user(who), Some(role));
        perform(&mut host, operator_key(), id, Action::Moderate(vec![event], vec![grant])).unwrap();
    }
    // Neither record exists, so a permitted removal changes nothing.
    assert!(code(&mut host, ANN, Collection::ClusterSetting).is_no_change());
    assert!(code(&mut host, BOB, Collection::SignUp).is_no_change());
    assert_eq!(code(&mut host, BOB, Collection::ClusterSetting), ErrorCode::NotAuthor);
    assert_eq!(code(&mut host, CAT, Collection::SignUp), ErrorCode::NotAuthor);

    let suspension = Operation::set_account(Collection::Suspend, "bob", Value::On);
    perform(&mut host, operator_key(), "c", by(ANN, suspension)).unwrap();
    assert_eq!(code(&mut host, BOB, Collection::SignUp), ErrorCode::Suspended);
    // An operator's own program may name any account.
    host.rules.source = Source::User;
    assert!(code(&mut host, CAT, Collection::SignUp).is_no_change());
}

#[test]
fn the_marker_of_notifications_moves_back_only_from_the_future() {
    let mut host = club();
    for (id, sent, stored) in [("a", 500, 500), ("b", 400, 500), ("c", u64::MAX, u64::MAX), ("d", 600, 600)] {
        perform(&mut host, key(ANN), id, Action::MarkRead { home: None, notifications: Some(Hlc(sent)) }).unwrap();
        let marker = value(&host, ANN, Collection::NotificationsRead, &RecordKey::Own);
        assert_eq!(marker.into_text().unwrap().as_str(), stored.to_string());
    }
}

#[test]
fn a_job_finishes_a_deletion_that_its_client_has_only_begun() {
    let mut host = club();
    (0..limits::DELETED_AT_ONCE + 2).for_each(|_| drop(host.post(ANN, "one of many")));
    assert!(perform(&mut host, key(ANN), "a", Action::DeleteAccount).unwrap().outcome.has_more);
    let held = host.store_state().vector;
    let later = Wall(host.wall.0 + gaggle_base::time::micros(limits::DELETION_TAKEOVER));
    let jobs = crate::tasks::read(View::new(&host.rows, &held), operator_id(), &held, later).unwrap();
    assert_eq!(Vec::from_iter(jobs.due.into_iter().map(|job| job.task)), [Task::DeleteAccount(user(ANN))]);
    for (id, deleted) in [("b", 2), ("c", 0)] {
        assert_eq!(perform(&mut host, job_key(user(ANN)), id, Action::DeleteAccount).unwrap().outcome.deleted, deleted);
    }
    assert_eq!(value(&host, ANN, Collection::Suspend, &RecordKey::Account(user(ANN))), Value::On);
}

#[test]
fn a_default_that_only_the_preferences_hold_applies_until_the_user_sets_one() {
    use Visibility::{Direct, Private, Public};
    for (legacy, set, requested, expected) in [
        ("private", None, None, Some(Private)),
        ("public", None, None, None),
        ("unlisted", Some(Direct), None, Some(Direct)),
        ("private", None, Some(Public), None),
    ] {
        let mut host = club();
        let preferences = vec![format!(r#"{{"privacy":"{legacy}"}}"#)];
        let update = ProfileUpdate { visibility: set, preferences, ..ProfileUpdate::default() };
        perform(&mut host, key(ANN), "a", Action::UpdateProfile(update)).unwrap();
        let post = NewPost { visibility: requested, ..NewPost::new("hello".parse().unwrap()) };
        perform(&mut host, key(ANN), "b", *Command::publish(post).0).unwrap();
        let restriction = posts::restriction(&host.rows, &PostId { author: user(ANN), request: "b".parse().unwrap() });
        assert_eq!(restriction.map(|restriction| restriction.visibility), expected);
    }
}
