//! What people ask for, and what they are refused.

use super::*;
use crate::service::names::{resolve_name, shown_name};
use crate::service::query::{Answer, ListPart, Query};
use crate::service::register::Source;
use gaggle_base::id::VersionVector;
use gaggle_base::limits;
use gaggle_base::time::{DAY, micros};

pub(super) fn names(rows: &Tables, shown: &VersionVector, who: u8, part: ListPart) -> Vec<String> {
    let query = Query { user: user(who), question: Question::List { part, after: String::new() } };
    let Answer::Names { names, next: None } = answer(rows, shown, &query).unwrap() else { panic!("not one page") };
    names
}

#[test]
fn requests_are_refused_with_their_reasons() {
    let mut host = Host::new("a", 1_000);
    let join = |name: &str| WriteOp::join(name);
    let leave = |name: &str| WriteOp::leave(name);
    let login = |name: &str| WriteOp::register(name.parse().unwrap());
    assert_eq!(refused(host.try_ask(1, "i", join("bob"))), ErrorCode::NotRegistered);
    host.register(1, "Ann");
    host.register(2, "bob");
    assert_eq!(refused(host.try_ask(3, "i", login("ANN"))), ErrorCode::NameTaken);
    assert_eq!(refused(host.try_ask(1, "i", login("carl"))), ErrorCode::OtherName);
    assert_eq!(refused(host.try_ask(1, "i", join("nobody"))), ErrorCode::UnknownUser);
    assert_eq!(refused(host.try_ask(1, "i", join("no such name"))), ErrorCode::UnknownUser);
    assert_eq!(refused(host.try_ask(1, "i", join("ann"))), ErrorCode::Oneself);
    assert_eq!(refused(host.try_ask(1, "i", leave("bob"))), ErrorCode::NotJoined);
    assert_eq!(refused(host.try_ask(1, "i", leave("ann"))), ErrorCode::NotJoined);
    assert_eq!(host.join(1, "BOB").name, "bob");
    assert_eq!(refused(host.try_ask(1, "i", join("bob"))), ErrorCode::AlreadyJoined);
    host.leave(1, "bob");
    assert_eq!(refused(host.try_ask(1, "i", leave("bob"))), ErrorCode::NotJoined);
    host.join(1, "bob");
    assert_eq!(host.store_state().entries, 5);
}

/// Apps take an unfollow as done if there is nothing to undo. A host that is cut off cannot know that.
#[test]
fn what_an_app_undoes_at_a_host_that_is_cut_off_is_undone_afterwards() {
    let (mut a, mut b) = (Host::new("a", 1_000), Host::new("b", 2_000));
    a.register(1, "ann");
    a.register(2, "bob");
    b.pull(&a);
    a.join(1, "bob");
    assert_eq!(refused(b.try_ask(1, "i", WriteOp::leave("bob"))), ErrorCode::NotJoined);
    b.rules = AdmissionRules { source: Source::Door, is_cut_off: true, ..AdmissionRules::default() };
    b.leave(1, "bob");
    a.pull(&b);
    b.pull(&a);
    for host in [&a, &b] {
        assert_eq!(names(&host.rows, &host.store_state().vector, 1, ListPart::Joined), [""; 0]);
    }
    b.rules.is_cut_off = false;
    assert_eq!(refused(b.try_ask(1, "i", WriteOp::leave("bob"))), ErrorCode::NotJoined);
}

/// The date of a change says since when posts are in a timeline, and where a boost stands.
#[test]
fn what_is_on_keeps_its_date_at_a_host_that_is_cut_off() {
    let mut host = Host::new("a", 1_000);
    host.register(1, "ann");
    host.register(2, "bob");
    host.join(1, "bob");
    host.rules = AdmissionRules { source: Source::Door, is_cut_off: true, ..AdmissionRules::default() };
    host.wall.0 += micros(DAY);
    assert_eq!(refused(host.try_ask(1, "i", WriteOp::join("bob"))), ErrorCode::AlreadyJoined);
}

#[test]
fn nobody_joins_more_people_than_a_timeline_can_look_at() {
    let mut host = Host::new("a", 1_000);
    host.register(1, "ann");
    host.register(2, "bob");
    host.register(3, "carl");
    // The first of them is joined again and again, which counts once.
    let repeated = 40;
    let join = |seq: u64| {
        let mut whom = user(4);
        whom.0[..8].copy_from_slice(&seq.saturating_sub(repeated).to_be_bytes());
        entry("b", seq, 2_000 + seq, 1, &format!("join-{seq}"), joining(whom, Value::On))
    };
    let joins: Vec<Entry> = (1..limits::SUBJECTS_MAX as u64 + repeated - 1).map(join).collect();
    assert_eq!(host.write(Write::Batch(batch("b", 1, &joins))), WriteOutcome::Done);
    host.join(1, "bob");
    assert_eq!(refused(host.try_ask(1, "i", WriteOp::join("carl"))), ErrorCode::BadRequest);
    // Only current follows count.
    host.leave(1, "bob");
    host.join(1, "carl");
    assert_eq!(refused(host.try_ask(1, "i", WriteOp::join("bob"))), ErrorCode::BadRequest);
    host.ask(1, WriteOp::set_person(Setting::Mute, "bob", Value::On));
}

#[test]
fn a_retry_finds_its_first_attempt() {
    let mut host = Host::new("a", 1_000);
    let first = host.register(1, "Ann");
    host.register(2, "bob");
    let again = host.try_ask(1, "other-id", WriteOp::register("ann".parse().unwrap())).unwrap();
    assert_eq!(again, first);
    for op in [WriteOp::join("bob"), WriteOp::leave("bob"), WriteOp::post("hello".parse().unwrap())] {
        let id = format!("id-{}", host.store_state().entries);
        let first = host.try_ask(1, &id, op.clone()).unwrap();
        let entries = host.store_state().entries;
        assert_eq!(host.try_ask(1, &id, op).unwrap(), first);
        assert_eq!(host.store_state().entries, entries);
        let other = WriteOp::post("something else".parse().unwrap());
        assert_eq!(refused(host.try_ask(1, &id, other)), ErrorCode::IdReused);
    }
    // The same id of another person is another request.
    assert!(host.try_ask(2, "id-4", WriteOp::post("mine".parse().unwrap())).is_ok());
}

#[test]
fn a_transaction_sees_its_own_writes() {
    let mut host = Host::new("a", 1_000);
    host.register(1, "ann");
    let request = |id: &str| {
        Write::Request(WriteRequest {
            key: key(1),
            id: id.parse().unwrap(),
            op: WriteOp::post("x".parse().unwrap()),
            rules: Default::default(),
        })
    };
    let committed = host.commit(vec![request("i"), request("i"), request("j")]);
    let accepted: Vec<_> = committed.outcomes.into_iter().map(|(_, wrote)| wrote).collect();
    assert_eq!(accepted[0], accepted[1]);
    assert_ne!(accepted[0], accepted[2]);
    assert_eq!(committed.store_state.entries, 3);
}

#[test]
fn a_uuid_older_than_the_memory_is_refused_unless_it_is_known() {
    let made_ms = 0x0190_0000_0000_u64;
    let id = "0680000001tbp3ff04hkaps9lc";
    let post = || WriteOp::post("x".parse().unwrap());
    let memory = u64::try_from(limits::REQUEST_MEMORY.as_micros()).unwrap();
    let mut host = Host::new("a", made_ms * 1_000);
    host.register(1, "ann");
    let first = host.try_ask(1, id, post()).unwrap();
    host.wall.0 += memory + 1;
    assert_eq!(host.try_ask(1, id, post()).unwrap(), first);
    assert_eq!(refused(host.try_ask(1, "0680000001tbp3ff04hkaps9lg", post())), ErrorCode::TooOld);
    // Not of version 7, or not a UUID at all: chosen by a person.
    assert!(host.try_ask(1, "06800000015bp3ff04hkaps9lg", post()).is_ok());
    assert!(host.try_ask(1, "0680000001tbp3ff04hkaps9lg/1", post()).is_ok());
}

#[test]
fn the_later_claim_of_a_name_gets_a_suffix_and_loses_nothing_else() {
    let (mut a, mut b) = (Host::new("a", 1_000), Host::new("b", 2_000));
    a.register(1, "Ann");
    b.register(2, "ann");
    b.post(2, "from the other side");
    a.pull(&b);
    b.pull(&a);
    assert_eq!(a.store_state().digest, b.store_state().digest);
    let suffixed = format!("ann~{}", &user(2).to_string()[..4]);
    assert_eq!(shown_name(&a.rows, user(1)), Some("Ann".into()));
    assert_eq!(shown_name(&a.rows, user(2)), Some(suffixed.clone()));
    assert_eq!(resolve_name(&a.rows, "ANN"), Some(user(1)));
    assert_eq!(resolve_name(&a.rows, &suffixed.to_uppercase()), Some(user(2)));
    assert_eq!(resolve_name(&a.rows, "ann~"), None);
    assert_eq!(resolve_name(&a.rows, "ann~0000"), None);
    assert_eq!(names(&a.rows, &a.store_state().vector, 1, ListPart::Users), ["Ann".to_owned(), suffixed.clone()]);
    // Still registered, under the same name as before.
    assert_eq!(b.try_ask(2, "again", WriteOp::register("ann".parse().unwrap())).unwrap().name, suffixed);
    a.register(3, "carl");
    assert_eq!(a.join(3, &suffixed).name, suffixed);
    assert_eq!(names(&a.rows, &a.store_state().vector, 3, ListPart::Joined), [suffixed]);
}

#[test]
fn suffixes_are_as_long_as_it_takes() {
    let mut rows = Tables::default();
    let id = |last: u8| UserId([0xab, 0xcd, 0xe0 + last, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]);
    for last in 0..3 {
        let op = Payload::Register(Register { key: key(last), name: "ann".parse().unwrap() });
        let made = entry("a", u64::from(last) + 1, u64::from(last) + 1, last, "r", op);
        rows.apply(&Entry { user: id(last), ..made });
    }
    assert_eq!(shown_name(&rows, id(0)), Some("ann".into()));
    assert_eq!(shown_name(&rows, id(1)), Some("ann~abcde1".into()));
    assert_eq!(resolve_name(&rows, "ann~abcde2"), Some(id(2)));
    assert_eq!(resolve_name(&rows, "ann~abcd"), None);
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
    let who_am_i = Query { user: user(2), question: Question::WhoAmI };
    assert_eq!(answer(&host.rows, &few, &who_am_i).unwrap_err().code, ErrorCode::NotRegistered);
    assert!(answer(&host.rows, &all, &who_am_i).is_ok());
    let after = Query { user: user(1), question: Question::List { part: ListPart::Users, after: "ann".into() } };
    let page = Answer::Names { names: vec!["bob".into(), "carl".into()], next: None };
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
    let (mut found, mut after) = (Vec::new(), Some(String::new()));
    while let Some(from) = after {
        let query = Query { user: user(1), question: Question::List { part: ListPart::Users, after: from } };
        let Answer::Names { names, next } = answer(&rows, &shown, &query).unwrap() else { panic!("not names") };
        found.extend(names);
        after = next;
    }
    assert_eq!(found, (0..count).map(|number| format!("u{number:06}")).collect::<Vec<_>>());
}

#[test]
fn a_person_is_listed_once_either_registration_is_visible() {
    let (mut a, mut b) = (Host::new("a", 1_000), Host::new("b", 2_000));
    a.register(1, "ann");
    b.register(1, "ann");
    let shown = b.store_state().vector;
    b.pull(&a);
    assert_eq!(names(&b.rows, &shown, 1, ListPart::Users), ["ann"]);
    assert_eq!(names(&b.rows, &VersionVector::new(), 1, ListPart::Users), Vec::<String>::new());
}

#[test]
fn a_kind_that_some_process_cannot_read_is_refused_until_the_version_is_raised() {
    let mut host = Host::begun_by_version("a", 1_000, 0);
    host.register(1, "ann");
    host.register(2, "bob");
    host.post(1, "hello");
    assert_eq!(refused(host.try_ask(1, "i", WriteOp::join("bob"))), ErrorCode::NeedsUpgrade);
    let keep = crate::service::trim::RetentionLimits { since: Hlc::ZERO, posts: Some(0), rows_min: 1 };
    assert_eq!(host.write(Write::Trim(keep)), WriteOutcome::Done);
    assert_eq!((host.store_state().version, host.store_state().entries), (0, 3), "nor does the host make one");
    assert_eq!(host.write(Write::RaiseVersion(1)), WriteOutcome::Done);
    assert!(host.try_ask(1, "i", WriteOp::join("bob")).is_ok());
    host.write(Write::RaiseVersion(0));
    assert_eq!(host.store_state().version, 1, "it never falls");
}

#[test]
fn an_entry_of_a_newer_kind_raises_the_version_of_whoever_holds_it() {
    let (mut new, mut old) = (Host::new("a", 1_000), Host::begun_by_version("b", 1_000, 0));
    new.register(1, "ann");
    new.register(2, "bob");
    old.pull(&new);
    assert_eq!(old.store_state().version, 0);
    new.join(1, "bob");
    old.pull(&new);
    assert_eq!(old.store_state().version, 1);
}

#[test]
fn what_was_changed_very_often_counts_as_it_was_set_last() {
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

/// Apps take "you have blocked bob already" as done, but he had been let in again elsewhere.
#[test]
fn somebody_who_is_blocked_again_at_a_host_that_is_cut_off_stays_blocked() {
    let (mut a, mut b) = (Host::new("a", 1_000), Host::new("b", 2_000));
    a.register(1, "ann");
    a.register(2, "bob");
    let block = |value| WriteOp::set_person(Setting::Block, "bob", value);
    a.ask(1, block(Value::On));
    b.pull(&a);
    a.ask(1, block(Value::Off));
    b.rules = AdmissionRules { source: Source::Door, is_cut_off: true, ..AdmissionRules::default() };
    b.ask(1, block(Value::On));
    a.pull(&b);
    assert_eq!(refused(a.try_ask(1, "again", block(Value::On))), ErrorCode::AlreadyJoined);
}

/// It changes nothing here, but the other side may have changed it before.
#[test]
fn a_text_that_is_changed_back_at_a_host_that_is_cut_off_stays_so() {
    let (mut a, mut b) = (Host::new("a", 1_000), Host::new("b", 2_000));
    a.register(1, "ann");
    let post = a.say(1, "one", None);
    b.pull(&a);
    b.rules.is_cut_off = true;
    for (host, text, about) in [(&mut a, "two", Value::Text("secret".parse().unwrap())), (&mut b, "one", Value::Off)] {
        host.ask(1, WriteOp::edit(post.clone(), text.parse().unwrap()));
        host.ask(1, WriteOp::set_own(Setting::About, about));
    }
    for _ in 0..gaggle_base::limits::POST_EDITS_MAX {
        b.ask(1, WriteOp::edit(post.clone(), "one".parse().unwrap()));
    }
    a.pull(&b);
    assert_eq!(a.texts(1, crate::service::query::PostList::Everybody), ["one"]);
    assert_eq!(
        a.read(&Query { user: user(1), question: Question::Own(Setting::About) }),
        Ok(Answer::Text(String::new()))
    );
}

#[test]
fn who_joins_on_both_sides_of_a_split_keeps_what_came_after_the_first_time() {
    let (mut a, mut b) = (Host::new("a", 1_000), Host::new("b", 9_000_000));
    a.register(1, "ann");
    a.register(2, "bob");
    b.pull(&a);
    a.join(1, "bob");
    b.post(2, "between");
    b.join(1, "bob");
    let from = b.store_state().vector;
    b.pull(&a);
    assert_eq!(b.texts(1, crate::service::query::PostList::Home), ["between"]);
    let (mut steps, _) = crate::service::feed::advance(&b.rows, &from, &b.store_state().vector, &[home(1, 1)]);
    assert_eq!(new_posts(steps.remove(0).items.unwrap())[0].text, "between", "a feed tells it late");
}

/// Apps know people by the beginnings of their ids. Two keys that begin alike take hours to find, and a block would hit the wrong one.
#[test]
fn no_two_ids_begin_alike() {
    let mut host = Host::new("a", 1_000);
    host.register(1, "ann");
    let mut twin = user(1);
    twin.0[7] ^= 1;
    assert_eq!(
        [twin, user(1), user(2)].map(|user| crate::social::tables::names::has_twin(&host.rows, user)),
        [true, false, false]
    );
}
