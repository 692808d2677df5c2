//! Exporting a cluster, and importing the result into the same or another cluster.

use gaggle_protocol::model::posts::post::NewPost;
use gaggle_protocol::model::requests::query::Scope;
use std::collections::BTreeSet;

use crate::dispatch::admission::OperationRequest;
use crate::replica::trim::RetentionLimits;
use crate::service::AdmissionResult;
use crate::service::testing::host::{Host, user};
use crate::service::testing::public_site::QueryResult;
use crate::service::testing::public_site::three_users;
use crate::service::{Write, WriteOutcome};
use crate::social::context::AdmissionRules;
use crate::social::context::Source;
use gaggle_base::error::ErrorCode;
use gaggle_base::id::UserId;
use gaggle_base::time::{DAY, Hlc, Wall, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::operator_key;
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::export::{ExportCursor, ExportItem};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{Query, Timeline};
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::users::account::Register;

impl Host {
    fn export_by(&self, user: UserId, cursor: ExportCursor) -> QueryResult {
        self.read(&(user, Query::Export(cursor, Scope::Public)))
    }

    /// Exports everything after a cursor, page by page.
    fn export(&self, mut cursor: ExportCursor) -> Vec<ExportItem> {
        let mut all = Vec::new();
        loop {
            let answer = self.export_by(UserId::of(&operator_key()), cursor).unwrap();
            let QueryResponse::Exported { items: lines, cursor: next, more } = answer else { panic!("no export") };
            all.extend(lines);
            if !more {
                return all;
            }
            cursor = next;
        }
    }

    fn import(&mut self, line: &ExportItem) -> AdmissionResult {
        let op = match &line.payload {
            Payload::Register(Register { name, .. }) => Operation::register(name.clone()),
            Payload::Post(post) => Operation::Post(NewPost {
                reply_to: post.reply_to.clone(),
                presentation: post.presentation.clone(),
                ..NewPost::new(post.text.clone())
            }),
            Payload::Revision(revision) => Operation::Revision(revision.clone()),
            Payload::Record(Record { collection: setting, key: subject, value }) => {
                let subject = match subject {
                    RecordKey::Account(user) => RecordKey::Account(format!("~{user}")),
                    RecordKey::Post(post) => RecordKey::Post(post.clone()),
                    RecordKey::Id(key) => RecordKey::Id(*key),
                    RecordKey::Own | RecordKey::Tag(_) => RecordKey::Own,
                };
                Operation::Record(Record { collection: *setting, key: subject, value: value.clone() })
            }
            Payload::Trim(_) => panic!("not exported"),
        };
        let key = line.key.unwrap_or_else(operator_key);
        let id = line.request.clone();
        let write = Write::Operation(OperationRequest::from_parts(key, id, op, AdmissionRules::of_import()));
        let WriteOutcome::Request(result) = self.write(write) else { panic!("not the outcome of a request") };
        result
    }
}

fn populated_host() -> Host {
    let mut host = three_users();
    let hello = host.say(2, "hello", None);
    let gone = host.say(1, "secret", Some(&hello));
    host.say(3, "about that", Some(&gone));
    host.ask(2, Operation::edit(hello.clone(), "hello all".parse().unwrap()));
    host.ask(1, Operation::delete(gone));
    host.set(1, Collection::Like, &hello, Value::On);
    for about in ["secret number", "I am ann"] {
        host.ask(1, Operation::set_own(Collection::About, Value::Text(about.parse().unwrap())));
    }
    host.ask(1, Operation::set_password("password").unwrap());
    host.ask(1, Operation::offer_code("code", Wall(9_000_000)).unwrap());
    host.try_ask_by(operator_key(), "s", Operation::set_account(Collection::Suspend, "carl", Value::On)).unwrap();
    host
}

fn requests(lines: &[ExportItem]) -> BTreeSet<String> {
    lines.iter().map(|line| format!("{} {:?}", line.request, line.payload)).collect()
}

#[test]
fn the_log_and_the_tables_export_the_same_lines_once_and_no_credentials() {
    let mut host = populated_host();
    let from_log = host.export(ExportCursor::default());
    let middle = from_log[4].cursor.clone();
    host.write(Write::Truncate(host.store_state().vector));
    let from_tables = host.export(ExportCursor::default());
    assert_eq!(requests(&from_log), requests(&from_tables));
    for lines in [&from_log, &from_tables] {
        assert_eq!(requests(lines).len(), lines.len(), "each once");
        let text = format!("{lines:?}");
        assert!(text.contains("I am ann"), "{text}");
        assert!(!text.contains("secret") && !text.contains("Password") && !text.contains("DeviceCode"), "{text}");
        for (index, line) in lines.iter().enumerate() {
            assert_eq!(requests(&host.export(line.cursor.clone())), requests(&lines[index + 1..]), "after {index}");
        }
    }
    assert_eq!(requests(&host.export(middle)), requests(&from_log[5..]));
    assert_eq!(host.export_by(user(1), ExportCursor::default()).unwrap_err().code, ErrorCode::NotOperator);
}

/// An imported account logs in with its first key, which may have been stolen.
#[test]
fn a_revoked_first_key_stays_revoked_after_an_import() {
    let mut from = three_users();
    from.ask(1, Operation::set_password("password").unwrap());
    from.ask(1, Operation::revoke_device(user(1)));
    from.try_ask_by(operator_key(), "back", Operation::lockout(user(2)).unwrap()).unwrap();
    let logged = from.export(ExportCursor::default());
    from.write(Write::Truncate(from.store_state().vector));
    for lines in [logged, from.export(ExportCursor::default())] {
        let mut host = Host::new("b", 1 << 50);
        lines.iter().for_each(|line| drop(host.import(line).unwrap()));
        let is_in = |key| host.read(&(user(key), Query::WhoAmI)).is_ok();
        assert_eq!([1, 2, 3].map(is_in), [false, false, true]);
    }
}

#[test]
fn an_import_reproduces_the_posts_and_is_idempotent() {
    let mut from = populated_host();
    let logged = from.export(ExportCursor::default());
    from.write(Write::Truncate(from.store_state().vector));
    for lines in [logged, from.export(ExportCursor::default())] {
        let mut host = Host::new("b", 1 << 50);
        for _ in 0..2 {
            let refused: Vec<_> = lines.iter().filter_map(|line| host.import(line).err()).collect();
            assert!(refused.iter().all(|refusal| refusal.code == ErrorCode::UnknownPost), "{refused:?}");
            assert!(refused.len() <= 1, "only the delete of an omitted post fails: {refused:?}");
        }
        for reader in [1, 2] {
            assert_eq!(host.texts(reader, Timeline::Public), from.texts(reader, Timeline::Public));
            assert_eq!(host.texts(reader, Timeline::Home), ["hello all"]);
        }
        assert_eq!(host.try_ask(3, "x", Operation::post("x".parse().unwrap())).unwrap_err().code, ErrorCode::Suspended);
    }
}

/// If a line without an effect were not stored, the next import would apply it as new and undo later lines.
#[test]
fn a_second_import_does_not_replay_lines_that_had_no_effect() {
    let mut from = three_users();
    let post = from.say(1, "one", None);
    from.rules.is_cut_off = true;
    for text in ["one", "two"] {
        from.ask(1, Operation::edit(post.clone(), text.parse().unwrap()));
    }
    for value in [Value::Off, Value::Text("I am ann".parse().unwrap())] {
        from.ask(1, Operation::set_own(Collection::About, value));
    }
    let lines = from.export(ExportCursor::default());
    let mut host = Host::new("b", 1 << 50);
    let [first, second] = [(); 2].map(|()| {
        lines.iter().for_each(|line| drop(host.import(line)));
        host.store_state().vector
    });
    assert_eq!(host.texts(1, Timeline::Public), ["two"]);
    assert_eq!(first, second);
}

#[test]
fn an_import_keeps_the_date_of_an_existing_follow() {
    let mut there = three_users();
    let mut here = three_users();
    here.post(2, "hello");
    there.leave(1, "bob");
    there.try_ask(1, "elsewhere", Operation::follow("bob")).unwrap();
    let refused = here.import(there.export(ExportCursor::default()).last().unwrap()).unwrap_err();
    assert_eq!((refused.code, here.texts(1, Timeline::Home)), (ErrorCode::AlreadyJoined, vec!["hello".into()]));
}

#[test]
fn a_contested_name_keeps_its_owner_after_an_import() {
    for (owner, other) in [(1, 2), (2, 1)] {
        let mut a = Host::new("a", 1_000);
        let mut b = Host::new("b", 2_000);
        a.register(owner, "zoe");
        b.register(other, "zoe");
        b.pull(&a);
        let logged = b.export(ExportCursor::default());
        b.write(Write::Truncate(b.store_state().vector));
        for lines in [logged, b.export(ExportCursor::default())] {
            let mut host = Host::new("c", 1 << 50);
            lines.iter().for_each(|line| drop(host.import(line).unwrap()));
            assert_eq!((lines.len(), crate::social::tables::names::owner(&host.rows, "zoe")), (2, Some(user(owner))));
        }
    }
}

#[test]
fn importing_back_into_the_original_cluster_creates_no_entry() {
    // The ids have the form of current clients, that of older clients, and one that a user may type.
    for id in
        ["06hhgn2g01o010000000000000", "01a3185c-5000-7000-8000-000000000000", "01A3185C-5000-7000-8000-000000000000"]
    {
        let mut first = Host::new("a", 1_800_000_000_000_000);
        first.register(1, "ann");
        let post = PostId { author: user(1), request: id.parse().unwrap() };
        first.try_ask(1, id, Operation::post("one".parse().unwrap())).unwrap();
        first.ask(1, Operation::reply(post.clone(), "two".parse().unwrap()));
        first.ask(1, Operation::edit(post.clone(), "three".parse().unwrap()));
        first.ask(1, Operation::set_post(Collection::Like, post, Value::On));
        let own = first.export(ExportCursor::default());
        let mut second = Host::new("b", 1 << 60);
        own.iter().for_each(|line| drop(second.import(line).unwrap()));
        assert_eq!(second.texts(1, Timeline::Public), ["three", "two"]);
        let back = second.export(ExportCursor::default());
        for host in [&mut first, &mut second] {
            let vector = host.store_state().vector;
            own.iter().chain(&back).for_each(|line| drop(host.import(line).unwrap()));
            assert_eq!(host.store_state().vector, vector, "no entry is new: {id}");
        }
    }
}

#[test]
fn an_import_does_not_duplicate_a_reply_whose_parent_has_expired() {
    let mut host = Host::new("a", 1_800_000_000_000_000);
    host.register(1, "ann");
    let question = PostId { author: user(1), request: "06hhgn2g01o010000000000000".parse().unwrap() };
    host.try_ask(1, question.request.as_str(), Operation::post("one".parse().unwrap())).unwrap();
    host.wall.0 += 9 * micros(DAY);
    host.ask(1, Operation::reply(question, "two".parse().unwrap()));
    let lines = host.export(ExportCursor::default());
    host.write(Write::Trim(RetentionLimits { since: Hlc::at(host.wall), posts: None, rows_min: 1 }));
    assert_eq!(host.texts(1, Timeline::Public), ["two"]);
    lines.iter().for_each(|line| drop(host.import(line).unwrap()));
    assert_eq!(host.texts(1, Timeline::Public), ["two", "one"]);
}

#[test]
fn an_import_keeps_both_posts_if_their_ids_collide() {
    let [there, mut here] = ["one", "two"].map(|text| {
        let mut host = Host::new("a", 1_000_000);
        host.register(1, "ann");
        host.try_ask(1, "daily", Operation::post(text.parse().unwrap())).unwrap();
        host
    });
    let refused = there.export(ExportCursor::default()).iter().find_map(|line| here.import(line).err());
    assert_eq!(refused, None);
    assert_eq!(here.texts(1, Timeline::Public), ["two", "one"]);
}

#[test]
fn only_an_import_may_use_an_expired_request_id() {
    let mut host = Host::new("a", 1_800_000_000_000_000);
    host.register(1, "ann");
    let id = "064gkndciprknf6emc10j6k0as";
    let op = Operation::post("old".parse().unwrap());
    assert_eq!(host.try_ask(1, id, op.clone()).unwrap_err().code, ErrorCode::TooOld);
    host.rules.source = Source::Import;
    assert!(host.try_ask(1, id, op).is_ok());
}
