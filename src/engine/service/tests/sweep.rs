//! What a snapshot told and nobody holds any more: no answer comes from it, nobody else is told, and it goes.

use proptest::prelude::*;

use super::merge::{entries, recipes};
use super::*;
use crate::service::post::PostId;
use crate::service::snapshot::{self, Part};
use crate::service::{digest_of, trim};

const WALL: u64 = 1_000_000;

/// The first part of a snapshot, with all rows; the last one never comes.
fn half(source: &Host) -> Part {
    let chunk = snapshot::read_chunk(&source.rows, &[], usize::MAX);
    Part { at: Vec::new(), bytes: chunk.bytes, next: Some(vec![0xff]), vector: source.store_state().vector }
}

/// Walks until all rows are of what is held.
fn sweep(host: &mut Host) {
    while !host.store_state().unheld.is_empty() {
        assert_eq!(host.write(Write::Sweep), WriteOutcome::Done);
    }
    assert_eq!(host.store_state().digest, digest_of(&host.rows));
}

/// A host `a` that was told all by `b`, of which it holds as much as the bystander `c`.
fn told_more() -> (Host, Host, Host) {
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
    assert_eq!(a.write(Write::Snapshot(half(&b))), WriteOutcome::Done);
    (a, b, c)
}

#[test]
fn a_sweep_removes_only_rows_that_are_not_held() {
    let (mut a, b, c) = told_more();
    assert_eq!(a.store_state().unheld, b.store_state().vector);
    assert_eq!(a.rows.merged(), b.rows.merged());
    sweep(&mut a);
    assert_eq!(a.rows.merged(), c.rows.merged());
    assert_eq!(a.store_state().snapshot, None, "the next one begins anew");
    // It was too soon: its host comes back, and with it all that was taken out.
    a.pull(&b);
    assert_eq!(a.rows.merged(), b.rows.merged());
}

#[test]
fn entries_that_arrive_by_the_log_end_the_sweep() {
    let (mut a, b, _) = told_more();
    a.pull(&b);
    assert!(a.store_state().unheld.is_empty());
    assert_eq!(a.rows.merged(), b.rows.merged());
}

#[test]
fn a_retry_of_a_request_that_is_not_held_makes_an_entry() {
    let (mut a, _, mut c) = told_more();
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
    let (mut a, mut b, mut c) = told_more();
    b.register(3, "cid");
    a.write(Write::Snapshot(half(&b)));
    assert_eq!(a.register(3, "cid").entry.origin, a.origin);
    sweep(&mut a);
    c.pull(&a);
    assert_eq!(a.rows.merged(), c.rows.merged());
}

#[test]
fn orphans_are_not_sent_to_others() {
    let (a, _, c) = told_more();
    let mut d = Host::new("d", WALL);
    d.write(Write::Snapshot(Part { next: None, ..half(&a) }));
    assert_eq!(d.rows.merged(), c.rows.merged());
    assert!(d.store_state().unheld.is_empty());
}

#[test]
fn an_orphaned_delete_is_made_again_for_everybody() {
    let (mut a, mut b, mut c) = told_more();
    let post = PostId { author: user(1), request: "b.00000007-3".parse().unwrap() };
    b.ask(1, WriteOp::delete(post));
    a.write(Write::Snapshot(half(&b)));
    assert_eq!((a.rows.count(Table::Posts), c.rows.count(Table::Posts)), (1, 1));
    sweep(&mut a);
    c.pull(&a);
    assert_eq!((a.rows.count(Table::Posts), c.rows.count(Table::Posts)), (0, 0));
    assert_eq!(a.rows.merged(), c.rows.merged());
}

/// The delete took the edit out of the row, and the text.
#[test]
fn an_orphaned_delete_of_an_edited_post_is_made_again_for_everybody() {
    let mut b = Host::new("b", WALL);
    b.register(1, "ann");
    b.try_ask(1, "post", say("hello")).unwrap();
    let post = PostId { author: user(1), request: "post".parse().unwrap() };
    b.ask(1, WriteOp::edit(post.clone(), "hello, all".parse().unwrap()));
    let [mut a, mut c] = ["a", "c"].map(|name| Host::new(name, WALL));
    a.pull(&b);
    c.pull(&b);
    b.ask(1, WriteOp::delete(post));
    a.write(Write::Snapshot(half(&b)));
    sweep(&mut a);
    c.pull(&a);
    assert_eq!((a.rows.count(Table::Posts), c.rows.count(Table::Posts)), (0, 0));
    assert_eq!(a.rows.merged(), c.rows.merged());
}

#[test]
fn an_orphaned_trim_is_made_again_for_everybody() {
    let (mut a, mut b, mut c) = told_more();
    let keep = trim::RetentionLimits { since: Hlc::ZERO, posts: Some(1), rows_min: 1 };
    assert_eq!(b.write(Write::Trim(keep)), WriteOutcome::Done);
    a.write(Write::Snapshot(half(&b)));
    assert!(a.store_state().trim > c.store_state().trim);
    sweep(&mut a);
    c.pull(&a);
    assert_eq!(a.store_state().trim, c.store_state().trim);
    assert_eq!(a.rows.merged(), c.rows.merged());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(192))]

    /// Of each origin some entries are held, and all are told.
    #[test]
    fn a_sweep_leaves_exactly_the_rows_of_held_entries(mut recipes in recipes(), held in prop::array::uniform3(0..30_usize)) {
        for (_, _, request, kind, detail) in &mut recipes {
            // An id is used for posts, or for other things. What a post that came to nothing said is not kept.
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
        let (mut all, mut some) = (Host::new("x", WALL), Host::new("y", WALL));
        for (host, held) in ["a", "b", "c"].into_iter().zip(held) {
            let own: Vec<Entry> = set.iter().filter(|entry| entry.id.origin == origin(host)).cloned().collect();
            prop_assert_eq!(all.write(Write::Batch(batch(host, 1, &own))), WriteOutcome::Done);
            prop_assert_eq!(some.write(Write::Batch(batch(host, 1, &own[..held.min(own.len())]))), WriteOutcome::Done);
        }
        let before = some.rows.merged();
        prop_assert_eq!(some.write(Write::Snapshot(half(&all))), WriteOutcome::Done);
        sweep(&mut some);
        prop_assert_eq!(some.rows.merged(), before);
    }
}
