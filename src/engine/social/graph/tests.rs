//! Follows, unfollows and blocks, also during a partition, and the lists of accounts that result.

use crate::replica::memory_tables::Tables;
use crate::service::testing::host::{Host, batch, entry, follow_payload, origin, refused, user};
use crate::service::testing::public_site::{answer, home, names, new_posts, three_users};
use crate::service::{Write, WriteOutcome};
use crate::social::context::AdmissionRules;
use crate::social::context::Source;
use crate::social::tables::schema::Entry;
use gaggle_base::error::ErrorCode;
use gaggle_base::id::{PublicKey, Seq, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{DAY, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{ListPart, Query, Related};
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::users::account::Register;

/// Apps treat "nothing to undo" as success, but a host that is cut off cannot know that there is nothing to undo.
#[test]
fn an_unfollow_at_a_cut_off_host_ends_a_follow_that_the_host_lacked() {
    let mut a = Host::new("a", 1_000);
    let mut b = Host::new("b", 2_000);
    a.register(1, "ann");
    a.register(2, "bob");
    b.pull(&a);
    a.join(1, "bob");
    assert_eq!(refused(b.try_ask(1, "i", Operation::unfollow("bob"))), ErrorCode::NotJoined);
    b.rules = AdmissionRules { source: Source::Gateway, is_cut_off: true, ..AdmissionRules::default() };
    b.leave(1, "bob");
    a.pull(&b);
    b.pull(&a);
    for host in [&a, &b] {
        assert_eq!(names(&host.rows, &host.store_state().vector, 1, ListPart::Joined), [""; 0]);
    }
    b.rules.is_cut_off = false;
    assert_eq!(refused(b.try_ask(1, "i", Operation::unfollow("bob"))), ErrorCode::NotJoined);
}

/// The date of a toggle matters: it decides from when a timeline has an account's posts, and where a boost appears.
#[test]
fn a_repeated_follow_at_a_cut_off_host_keeps_its_date() {
    let mut host = Host::new("a", 1_000);
    host.register(1, "ann");
    host.register(2, "bob");
    host.join(1, "bob");
    host.rules = AdmissionRules { source: Source::Gateway, is_cut_off: true, ..AdmissionRules::default() };
    host.wall.0 += micros(DAY);
    assert_eq!(refused(host.try_ask(1, "i", Operation::follow("bob"))), ErrorCode::AlreadyJoined);
}

#[test]
fn the_number_of_current_follows_is_limited() {
    let mut host = Host::new("a", 1_000);
    host.register(1, "ann");
    host.register(2, "bob");
    host.register(3, "carl");
    // The first account is followed repeatedly, which counts once.
    let repeated = 40;
    let join = |seq: u64| {
        let mut whom = user(4);
        whom.0[..8].copy_from_slice(&seq.saturating_sub(repeated).to_be_bytes());
        entry("b", seq, 2_000 + seq, 1, &format!("join-{seq}"), follow_payload(whom, Value::On))
    };
    let joins: Vec<Entry> = (1..limits::FOLLOWS_MAX as u64 + repeated - 1).map(join).collect();
    assert_eq!(host.write(Write::Batch(batch("b", 1, &joins))), WriteOutcome::Done);
    host.join(1, "bob");
    assert_eq!(refused(host.try_ask(1, "i", Operation::follow("carl"))), ErrorCode::BadRequest);
    // Only current follows count.
    host.leave(1, "bob");
    host.join(1, "carl");
    assert_eq!(refused(host.try_ask(1, "i", Operation::follow("bob"))), ErrorCode::BadRequest);
    host.ask(1, Operation::set_account(Collection::Mute, "bob", Value::On));
}

#[test]
fn lists_respect_the_high_watermark() {
    let mut host = Host::new("a", 1_000);
    for (who, name) in [(1, "bob"), (2, "Ann"), (3, "carl")] {
        host.register(who, name);
    }
    host.join(1, "carl");
    host.join(1, "ann");
    host.join(2, "carl");
    let all = host.store_state().vector;
    assert_eq!(names(&host.rows, &all, 1, ListPart::Users), ["Ann", "bob", "carl"]);
    assert_eq!(names(&host.rows, &all, 1, ListPart::Joined), ["Ann", "carl"]);
    assert_eq!(names(&host.rows, &all, 3, ListPart::JoinedBy), ["Ann", "bob"]);
    let some = [(host.origin, Seq(4))].into_iter().collect();
    assert_eq!(names(&host.rows, &some, 1, ListPart::Joined), ["carl"]);
    assert_eq!(names(&host.rows, &some, 3, ListPart::JoinedBy), ["bob"]);
    let few = [(host.origin, Seq(1))].into_iter().collect();
    assert_eq!(names(&host.rows, &few, 1, ListPart::Users), ["bob"]);
    let who_am_i = (user(2), Query::WhoAmI);
    assert_eq!(answer(&host.rows, &few, &who_am_i).unwrap_err().code, ErrorCode::NotRegistered);
    assert!(answer(&host.rows, &all, &who_am_i).is_ok());
    let after = (user(1), Query::Names { part: ListPart::Users, after: "ann".into() });
    let page = QueryResponse::Names { names: vec!["bob".into(), "carl".into()], next: None };
    assert_eq!(answer(&host.rows, &all, &after), Ok(page));
}

#[test]
fn long_lists_are_paged_without_loss() {
    let mut rows = Tables::default();
    let count = limits::ANSWER_NAMES_MAX + 5;
    for number in 0..count {
        let mut bytes = [0; 32];
        bytes[..4].copy_from_slice(&number.to_be_bytes());
        let key = PublicKey(bytes);
        let op = Payload::Register(Register { key, name: format!("u{number:06}").parse().unwrap() });
        let made = entry("a", u64::from(number) + 1, u64::from(number) + 1, 0, "r", op);
        rows.apply(&Entry { user: UserId::of(&key), ..made });
    }
    let shown = [(origin("a"), Seq(u64::from(count)))].into_iter().collect();
    let mut found = Vec::new();
    let mut after = Some(String::new());
    while let Some(from) = after {
        let query = (user(1), Query::Names { part: ListPart::Users, after: from });
        let QueryResponse::Names { names, next } = answer(&rows, &shown, &query).unwrap() else { panic!("not names") };
        found.extend(names);
        after = next;
    }
    assert_eq!(found, (0..count).map(|number| format!("u{number:06}")).collect::<Vec<_>>());
}

#[test]
fn the_last_of_many_follows_and_unfollows_wins() {
    let mut host = Host::new("a", 1_000);
    for (who, name) in [(1, "ann"), (2, "bob"), (3, "carl"), (4, "dan")] {
        host.register(who, name);
    }
    let joined = |host: &Host, shown: &VersionVector| names(&host.rows, shown, 1, ListPart::Joined).join(" ");
    let mut before = VersionVector::new();
    for _ in 0..50 {
        for name in ["bob", "carl", "dan"] {
            host.join(1, name);
        }
        before = host.store_state().vector;
        host.leave(1, "carl");
        host.leave(1, "dan");
        assert_eq!(joined(&host, &host.store_state().vector), "bob");
        host.leave(1, "bob");
    }
    assert_eq!(
        (joined(&host, &host.store_state().vector), joined(&host, &before)),
        (String::new(), "bob carl dan".into())
    );
}

/// Apps treat "already blocked" as success, although another host may have lifted the block.
#[test]
fn a_block_repeated_at_a_cut_off_host_overrides_an_earlier_unblock() {
    let mut a = Host::new("a", 1_000);
    let mut b = Host::new("b", 2_000);
    a.register(1, "ann");
    a.register(2, "bob");
    let block = |value| Operation::set_account(Collection::Block, "bob", value);
    a.ask(1, block(Value::On));
    b.pull(&a);
    a.ask(1, block(Value::Off));
    b.rules = AdmissionRules { source: Source::Gateway, is_cut_off: true, ..AdmissionRules::default() };
    b.ask(1, block(Value::On));
    a.pull(&b);
    assert_eq!(refused(a.try_ask(1, "again", block(Value::On))), ErrorCode::AlreadyJoined);
}

#[test]
fn a_follow_on_both_sides_of_a_partition_counts_from_the_earlier_one() {
    let mut a = Host::new("a", 1_000);
    let mut b = Host::new("b", 9_000_000);
    a.register(1, "ann");
    a.register(2, "bob");
    b.pull(&a);
    a.join(1, "bob");
    b.post(2, "between");
    b.join(1, "bob");
    let from = b.store_state().vector;
    b.pull(&a);
    assert_eq!(b.texts(1, gaggle_protocol::model::requests::query::Timeline::Home), ["between"]);
    let (mut steps, _) =
        crate::social::timelines::streams::advance_streams(&b.rows, &from, &b.store_state().vector, &[home(1, 1)]);
    assert_eq!(new_posts(steps.remove(0).events.unwrap())[0].text, "between", "the stream delivers it late");
}

#[test]
fn a_blocked_account_is_neither_listed_nor_counted_as_a_follower() {
    let mut host = three_users();
    host.ask(1, Operation::follow("carl"));
    host.ask(2, Operation::follow("carl"));
    // Carl does not follow Ann, so the unfollow that goes with a block would be rejected.
    let [block, _] = Operation::block("ann");
    host.ask(3, block);
    let ask = |question| host.read(&(user(3), question)).unwrap();
    let QueryResponse::Names { names, .. } = ask(Query::Names { part: ListPart::JoinedBy, after: String::new() })
    else {
        panic!("no names")
    };
    assert_eq!(names, ["bob"]);
    assert_eq!([1, 2].map(|key| host.names(key, ListPart::Joined).join(" ")), ["bob", "carl"]);
    let followers = Related::To("carl".into(), Collection::Follow);
    for (question, expected) in [
        (Query::Profiles(vec!["carl".into()]), ("carl", 1)),
        (Query::Related { accounts: followers, before: None, limit: 9 }, ("bob", 1)),
    ] {
        let QueryResponse::Profiles { profiles: people, .. } = ask(question) else { panic!("no people") };
        let found: Vec<_> = people.iter().map(|it| (&*it.name, it.followers)).collect();
        assert_eq!(found, [expected]);
    }
    // Ann's list and her count of follows must agree, or the difference would reveal the block.
    let joined = Related::Of(Some("ann".into()), Collection::Follow);
    let QueryResponse::Profiles { profiles: people, .. } =
        ask(Query::Related { accounts: joined, before: None, limit: 9 })
    else {
        panic!("no people")
    };
    let QueryResponse::Profiles { profiles: ann, .. } = ask(Query::Profile(Some("ann".into()))) else {
        panic!("no people")
    };
    assert_eq!((people.iter().any(|it| it.name == "carl"), ann[0].following as usize), (false, people.len()));
}
