//! An unfinished snapshot leaves orphans: rows of entries that the host does not hold. They must not satisfy a retry or
//! reach other hosts, and a sweep removes them.

use proptest::prelude::*;

use crate::replica::digest::digest_of;
use crate::replica::rows::{Rows, Table};
use crate::replica::snapshot::Part;
use crate::replica::trim;
use crate::service;
use crate::service::testing::entries::{entries, recipes};
use crate::service::testing::host::{Host, batch, origin, say, user};
use crate::service::{Write, WriteOutcome};
use crate::social::tables::schema::Entry;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::requests::operation::Operation;

const WALL: u64 = 1_000_000;

/// The first part of a snapshot, with all rows; the last one never comes.
fn unfinished_snapshot(source: &Host) -> Part {
    let chunk = service::read_chunk(&source.rows, &[], usize::MAX);
    Part { at: Vec::new(), bytes: chunk.bytes, next: Some(vec![0xff]), vector: source.store_state().vector }
}

/// Sweeps until the host has no orphaned rows.
fn sweep(host: &mut Host) {
    while !host.store_state().unheld.is_empty() {
        assert_eq!(host.write(Write::Sweep), WriteOutcome::Done);
    }
    assert_eq!(host.store_state().digest, digest_of(&host.rows));
}

/// Returns hosts `a`, `b` and `c`. Both `a` and `c` lack the last two entries of `b`, but `a` has their rows from an
/// unfinished snapshot.
fn with_orphans() -> (Host, Host, Host) {
    let mut b = Host::new("b", WALL);
    b.register(1, "ann");
    b.register(2, "bob");
    b.post(1, "held");
    let mut c = Host::new("c", WALL);
    c.pull(&b);
    let mut a = Host::new("a", WALL);
    a.pull(&b);
    b.join(1, "bob");
    b.try_ask(1, "lost", say("told to one")).unwrap();
    assert_eq!(a.write(Write::Snapshot(unfinished_snapshot(&b))), WriteOutcome::Done);
    (a, b, c)
}

#[test]
fn a_sweep_removes_only_rows_that_are_not_held() {
    let (mut a, b, c) = with_orphans();
    assert_eq!(a.store_state().unheld, b.store_state().vector);
    assert_eq!(a.rows.merged(), b.rows.merged());
    sweep(&mut a);
    assert_eq!(a.rows.merged(), c.rows.merged());
    assert_eq!(a.store_state().snapshot, None, "the next snapshot starts from the beginning");
    // A premature sweep loses nothing: `b` returns, and its log restores the removed rows.
    a.pull(&b);
    assert_eq!(a.rows.merged(), b.rows.merged());
}

#[test]
fn entries_that_arrive_by_the_log_end_the_sweep() {
    let (mut a, b, _) = with_orphans();
    a.pull(&b);
    assert!(a.store_state().unheld.is_empty());
    assert_eq!(a.rows.merged(), b.rows.merged());
}

#[test]
fn a_retry_of_a_request_that_is_not_held_makes_an_entry() {
    let (mut a, _, mut c) = with_orphans();
    let retried = a.try_ask(1, "lost", say("told to one")).unwrap();
    assert_eq!(retried.entry.origin, a.origin);
    let joined = a.join(1, "bob");
    assert_eq!(joined.entry.origin, a.origin);
    sweep(&mut a);
    c.pull(&a);
    assert_eq!(a.rows.merged(), c.rows.merged());
}

#[test]
fn a_registration_that_is_not_held_is_made_again() {
    let (mut a, mut b, mut c) = with_orphans();
    b.register(3, "cid");
    a.write(Write::Snapshot(unfinished_snapshot(&b)));
    assert_eq!(a.register(3, "cid").entry.origin, a.origin);
    sweep(&mut a);
    c.pull(&a);
    assert_eq!(a.rows.merged(), c.rows.merged());
}

#[test]
fn orphans_are_not_sent_to_others() {
    let (a, _, c) = with_orphans();
    let mut d = Host::new("d", WALL);
    d.write(Write::Snapshot(Part { next: None, ..unfinished_snapshot(&a) }));
    assert_eq!(d.rows.merged(), c.rows.merged());
    assert!(d.store_state().unheld.is_empty());
}

#[test]
fn an_orphaned_delete_is_reissued_to_all_hosts() {
    let (mut a, mut b, mut c) = with_orphans();
    let post = PostId { author: user(1), request: "b.00000007-3".parse().unwrap() };
    b.ask(1, Operation::delete(post));
    a.write(Write::Snapshot(unfinished_snapshot(&b)));
    assert_eq!((a.rows.count(Table::Posts), c.rows.count(Table::Posts)), (1, 1));
    sweep(&mut a);
    c.pull(&a);
    assert_eq!((a.rows.count(Table::Posts), c.rows.count(Table::Posts)), (0, 0));
    assert_eq!(a.rows.merged(), c.rows.merged());
}

/// The delete has removed both the edit and the text from the row, so the sweep cannot restore the post.
#[test]
fn an_orphaned_delete_of_an_edited_post_is_reissued_to_all_hosts() {
    let mut b = Host::new("b", WALL);
    b.register(1, "ann");
    b.try_ask(1, "post", say("hello")).unwrap();
    let post = PostId { author: user(1), request: "post".parse().unwrap() };
    b.ask(1, Operation::edit(post.clone(), "hello, all".parse().unwrap()));
    let [mut a, mut c] = ["a", "c"].map(|name| Host::new(name, WALL));
    a.pull(&b);
    c.pull(&b);
    b.ask(1, Operation::delete(post));
    a.write(Write::Snapshot(unfinished_snapshot(&b)));
    sweep(&mut a);
    c.pull(&a);
    assert_eq!((a.rows.count(Table::Posts), c.rows.count(Table::Posts)), (0, 0));
    assert_eq!(a.rows.merged(), c.rows.merged());
}

#[test]
fn an_orphaned_trim_is_reissued_to_all_hosts() {
    let (mut a, mut b, mut c) = with_orphans();
    let keep = trim::RetentionLimits { since: Hlc::ZERO, posts: Some(1), rows_min: 1 };
    assert_eq!(b.write(Write::Trim(keep)), WriteOutcome::Done);
    a.write(Write::Snapshot(unfinished_snapshot(&b)));
    assert!(a.store_state().trim > c.store_state().trim);
    sweep(&mut a);
    c.pull(&a);
    assert_eq!(a.store_state().trim, c.store_state().trim);
    assert_eq!(a.rows.merged(), c.rows.merged());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(192))]

    /// The host holds a prefix of each log, and gets the rows of all entries from an unfinished snapshot.
    #[test]
    fn a_sweep_leaves_exactly_the_rows_of_held_entries(mut recipes in recipes(), held in prop::array::uniform3(0..30_usize)) {
        for (_, _, request, kind, detail) in &mut recipes {
            // Each request id is used either only for posts or never for posts, because a post that loses to another
            // kind of request leaves no content to restore.
            *kind = match (*request % 2, *kind) {
                (0, 5) => 5,
                (0, 7) => {
                    *detail -= *detail % 2;
                    7
                }
                (0, _) => 4,
                (_, kind) => kind % 3,
            };
        }
        let set = entries(&recipes);
        let mut all = Host::new("x", WALL);
        let mut some = Host::new("y", WALL);
        for (host, held) in ["a", "b", "c"].into_iter().zip(held) {
            let own: Vec<Entry> = set.iter().filter(|entry| entry.id.origin == origin(host)).cloned().collect();
            prop_assert_eq!(all.write(Write::Batch(batch(host, 1, &own))), WriteOutcome::Done);
            prop_assert_eq!(some.write(Write::Batch(batch(host, 1, &own[..held.min(own.len())]))), WriteOutcome::Done);
        }
        let before = some.rows.of_users();
        prop_assert_eq!(some.write(Write::Snapshot(unfinished_snapshot(&all))), WriteOutcome::Done);
        sweep(&mut some);
        prop_assert_eq!(some.rows.of_users(), before);
    }
}
