//! Polls, quotes and personal settings in exports, after an import, and for older clients.

use crate::dispatch::admission::OperationRequest;
use crate::service::testing::club::{ANN, BOB, CAT, DAN, club, lock, new_post};
use crate::service::testing::host::{Host, user};
use crate::service::{Write, WriteOutcome};
use crate::social::context::AdmissionRules;
use gaggle_base::id::VersionVector;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::job::{JobPage, ScheduledPost, Task};
use gaggle_protocol::model::numbered;
use gaggle_protocol::model::numbered::member_key;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::poll::Poll;
use gaggle_protocol::model::posts::post::{NewPost, PostId, Visibility};
use gaggle_protocol::model::posts::quote::QuoteState;
use gaggle_protocol::model::record::{Value, operator_id};
use gaggle_protocol::model::requests::export::{ExportCursor, ExportItem};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{Query, Scope, Timeline};
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::users::admin::{Classification, Report};
use gaggle_protocol::model::users::personal::{FilterRule, ListMember, ListSettings, MuteOptions, Note, PersonalQuery};

const NOW: u64 = 1_780_000_000_000_000;
/// A request id from that time, as clients make them. An import changes its form.
const UUID: &str = "019e7044-8800-7000-8000-000000000001";

fn source() -> Host {
    let mut host = club();
    host.wall = Wall(NOW);
    host
}

fn with_poll(words: &str) -> NewPost {
    let poll = Poll::new(&["tea".into(), "milk".into()], 600);
    NewPost { poll: Some(poll.into()), ..new_post(Visibility::Public, words) }
}

fn quoting(post: &PostId) -> NewPost {
    NewPost { quote: Some(post.clone()), ..new_post(Visibility::Public, "look") }
}

/// Writes a mute that has ended already.
fn mute_briefly(host: &mut Host, who: u8, name: &str) {
    let options = MuteOptions { keeps_notifications: false, expires: Some(Wall(NOW - 1)) };
    host.run(who, Operation::set_account(Collection::Mute, name, Value::On));
    host.run(who, Operation::set_account(Collection::MuteOptions, name, Value::of(&options)));
}

fn export(host: &Host, scope: Scope) -> Vec<ExportItem> {
    let response = host.evaluate(operator_id(), Query::Export(ExportCursor::default(), scope));
    let Ok(QueryResponse::Exported { items, more: false, .. }) = response else { panic!("{response:?}") };
    items
}

/// The exported values of a collection.
fn values(host: &Host, scope: Scope, collection: Collection) -> Vec<Value> {
    let value = |item: ExportItem| {
        let Payload::Record(record) = item.payload else { return None };
        (record.collection == collection).then_some(record.value)
    };
    export(host, scope).into_iter().filter_map(value).collect()
}

/// A new cluster that has imported an export from the tables, a second later.
fn moved(from: &mut Host) -> Host {
    from.write(Write::Truncate(from.store_state().vector));
    let mut host = Host::new("b", NOW + 1_000_000);
    for item in export(from, Scope::All) {
        let op = match item.payload {
            Payload::Register(account) => Operation::register(account.name),
            Payload::Post(post) => {
                let new = new_post(post.visibility(), post.text.as_str());
                Operation::Post(NewPost { created: Some(item.at), poll: post.extension.poll, ..new })
            }
            Payload::Record(record) => {
                let key = record.key.try_map(|user| Ok::<_, ()>(format!("~{user}"))).unwrap();
                Operation::set(record.collection, key, record.value)
            }
            Payload::Revision(_) | Payload::Trim(_) => panic!("not written here"),
        };
        let key = item.key.unwrap();
        let id = item.request;
        let rules = AdmissionRules::of_import();
        let outcome = host.write(Write::Operation(OperationRequest::from_parts(key, id, op, rules)));
        assert!(matches!(outcome, WriteOutcome::Request(Ok(_))), "{outcome:?}");
    }
    host
}

#[test]
fn reports_filters_and_scheduled_posts_keep_their_posts_in_an_import() {
    let mut from = source();
    from.request(ANN, UUID, Operation::Post(new_post(Visibility::Public, "hello"))).unwrap();
    let records = |host: &Host| {
        let view = host.views(BOB, Timeline::Public).remove(0);
        let id = view.post_id();
        let classification = Classification::default();
        let post = NewPost { reply_to: Some(id.clone()), ..quoting(&id) };
        let scheduled = ScheduledPost { at: Wall(2 * NOW), post, media: Vec::new(), created: None, failure: None };
        let report = Report { account: user(ANN), posts: vec![id.clone()], comment: String::new(), classification };
        [
            (Collection::ScheduledPost, Value::of(&scheduled)),
            (Collection::Report, Value::of(&report)),
            (Collection::FilterRule, Value::of(&FilterRule::Post(id, Hlc::ZERO))),
        ]
    };
    for (collection, value) in records(&from) {
        from.run(BOB, Operation::set(collection, numbered::key(1, 1), value));
    }
    let host = moved(&mut from);
    assert_ne!(records(&host), records(&from));
    for (collection, value) in records(&host) {
        assert_eq!(values(&host, Scope::All, collection), [value], "{collection:?}");
    }
}

#[test]
fn list_members_and_mutes_are_the_same_after_an_import() {
    let mut from = source();
    from.run(CAT, lock(Value::On));
    from.run(BOB, Operation::follow("cat"));
    from.run(BOB, Operation::set(Collection::List, numbered::key(1, 0), Value::of(&ListSettings::titled("a"))));
    for account in [ANN, CAT].map(user) {
        let member = Value::of(&ListMember { account });
        from.run(BOB, Operation::set(Collection::ListMember, member_key(1, account), member));
    }
    from.run(BOB, Operation::unfollow("ann"));
    from.run(BOB, Operation::follow("ann"));
    from.publish(DAN, new_post(Visibility::Public, "noise"));
    mute_briefly(&mut from, BOB, "dan");
    from.run(BOB, Operation::set_account(Collection::Mute, "dan", Value::On));
    for host in [moved(&mut from), from] {
        let members = host.response(BOB, Query::Personal(PersonalQuery::ListMembers(1, None)));
        assert_eq!(members, QueryResponse::Value(Value::of(&vec!["cat".to_owned()])));
        assert_eq!([BOB, CAT].map(|who| host.sees(who, Timeline::Public).len()), [0, 1]);
    }
}

#[test]
fn an_imported_poll_ends_and_its_link_is_not_fetched() {
    let mut from = source();
    from.publish(ANN, with_poll("https://a.example/menu"));
    let host = moved(&mut from);
    let response = host.evaluate(operator_id(), Query::Jobs(VersionVector::new(), Wall(NOW)));
    let Ok(QueryResponse::Value(page)) = response else { panic!("{response:?}") };
    let jobs = page.get::<JobPage>().unwrap().caused;
    assert!(matches!(&jobs[..], [job] if matches!(job.task, Task::EndPoll(..))), "{jobs:?}");
    assert_eq!(jobs[0].due, host.views(ANN, Timeline::Public).remove(0).details.poll.unwrap().ends);
}

#[test]
fn an_export_omits_replaced_notes_those_of_deleted_accounts_and_filtered_private_posts() {
    let mut host = source();
    let note = |text: &str| Value::of(&Note { text: text.to_owned() });
    for (who, text) in [(BOB, "rash"), (BOB, "fair"), (DAN, "gone")] {
        host.run(who, Operation::set_account(Collection::AccountNote, "ann", note(text)));
    }
    host.run(DAN, Operation::set_account(Collection::Suspend, "dan", Value::On));
    assert_eq!(values(&host, Scope::All, Collection::AccountNote), [note("fair")]);
    let private = host.publish(ANN, new_post(Visibility::Private, "hush"));
    let rule = Value::of(&FilterRule::Post(private, Hlc::ZERO));
    host.run(BOB, Operation::set(Collection::FilterRule, numbered::key(1, 1), rule));
    let rules = |scope| values(&host, scope, Collection::FilterRule).len();
    assert_eq!([Scope::All, Scope::Public].map(rules), [1, 0]);
}

#[test]
fn a_quoted_account_is_muted_only_until_the_mute_ends() {
    let mut host = source();
    let quoted = host.publish(ANN, new_post(Visibility::Public, "hello"));
    let quote = host.publish(BOB, quoting(&quoted));
    mute_briefly(&mut host, CAT, "ann");
    host.run(DAN, Operation::set_account(Collection::Mute, "ann", Value::On));
    let state = |who| host.view(who, &quote).unwrap().details.quote.unwrap().state;
    assert_eq!([CAT, DAN].map(state), [QuoteState::Accepted, QuoteState::MutedAccount]);
}
