//! The fence, runs, cuts, and reading the log.

use super::*;
use crate::replica::trim::Trim;
use crate::service::commit::{Fenced, writer};
use crate::service::digest_of;
use crate::service::entry::EntryError;
use crate::service::log::read_log;
use crate::service::post::{PostId, Presentation};
use crate::service::snapshot::{self, Cursor, Part};
use gaggle_base::id::VersionVector;
use gaggle_base::limits;

#[test]
fn a_writer_of_an_old_epoch_commits_nothing() {
    let mut host = Host::new("a", 1_000);
    let mark = WriterMark { process: "Q".parse().unwrap(), pid: 2, version: 1 };
    let newer = take_epoch(&mut host.rows, &mark).epoch;
    assert_eq!(newer, host.epoch.next());
    assert_eq!(writer(&host.rows), Some(mark));
    let before = host.rows.clone();
    let writes = [(WriteId(1), Write::SetOrigin(origin("z")))];
    assert_eq!(commit(&mut host.rows, host.epoch, Wall(1), &writes), Err(Fenced { newest: newer }));
    assert_eq!(host.rows, before);
}

#[test]
fn a_host_without_an_origin_takes_no_requests() {
    let mut rows = Tables::default();
    let epoch = take_epoch(&mut rows, &WriterMark { process: "P".parse().unwrap(), pid: 1, version: 1 }).epoch;
    let op = WriteOp::register("ann".parse().unwrap());
    let request = WriteRequest { key: key(1), id: "i".parse().unwrap(), op, rules: Default::default() };
    let done = commit(&mut rows, epoch, Wall(1), &[(WriteId(1), Write::Request(request))]).unwrap();
    let WriteOutcome::Request(Err(refusal)) = &done.outcomes[0].1 else { panic!("{done:?}") };
    assert_eq!(refusal.code, ErrorCode::NotServing);
}

#[test]
fn a_batch_with_wrong_bytes_is_refused_as_a_whole() {
    let mut host = Host::new("a", 1);
    let all = first_posts(5);
    let refused = |host: &mut Host, batch: EntryBatch| {
        let before = host.rows.clone();
        assert!(matches!(host.write(Write::Batch(batch)), WriteOutcome::Refused(_)));
        assert_eq!(host.rows, before);
    };
    refused(&mut host, batch("b", 0, &all));
    refused(&mut host, batch("c", 1, &all));
    refused(&mut host, batch("b", 1, &[all[0].clone(), all[2].clone()]));
    let mut torn = batch("b", 1, &all);
    torn.entries[4].pop();
    refused(&mut host, torn);
    let falling = Entry { hlc: Hlc(1), ..all[1].clone() };
    refused(&mut host, batch("b", 1, &[all[0].clone(), falling]));
    assert_eq!(host.write(Write::Batch(batch("b", 1, &all[..3]))), WriteOutcome::Done);
    assert_eq!(host.write(Write::Batch(batch("b", 1, &all[..2]))), WriteOutcome::Done);
    assert_eq!(host.write(Write::Batch(batch("b", 2, &all[1..]))), WriteOutcome::Done);
    let store_state = host.store_state();
    assert_eq!((store_state.vector.get(origin("b")), store_state.hlc, store_state.entries), (Seq(5), Hlc(50), 5));
    assert_eq!(store_state.digest, digest_of(&host.rows));
}

#[test]
fn a_batch_waits_for_its_predecessor_and_its_dependencies() {
    let mut host = Host::new("a", 1);
    let mut all = first_posts(3);
    all[1].after = [(origin("c"), Seq(2))].into_iter().collect();
    let on = |host: &str, seq| WriteOutcome::Waits { on: EntryId { origin: origin(host), seq: Seq(seq) } };
    assert_eq!(host.write(Write::Batch(batch("b", 2, &all[1..]))), on("b", 1));
    assert_eq!(host.write(Write::Batch(batch("b", 1, &all))), on("c", 2));
    assert_eq!(host.store_state().vector.get(origin("b")), Seq(1), "what comes before was taken");
    let mut theirs = first_posts(2);
    for entry in &mut theirs {
        entry.id.origin = origin("c");
    }
    assert_eq!(host.write(Write::Batch(batch("c", 1, &theirs))), WriteOutcome::Done);
    assert_eq!(host.write(Write::Batch(batch("b", 1, &all))), WriteOutcome::Done);
    host.register(1, "ann");
    let chunk = read_log(&host.rows, &[(host.origin, Seq::ZERO)], 1 << 20);
    let own = Entry::decode(&chunk.batches[0].entries[0]).unwrap();
    assert_eq!(own.after, [(origin("b"), Seq(3)), (origin("c"), Seq(2))].into_iter().collect());
}

#[test]
fn the_clock_is_above_every_entry_taken_in() {
    let mut host = Host::new("a", 1);
    let far = Hlc::at(Wall(1_000_000));
    let entry = Entry { hlc: far, ..first_posts(1).remove(0) };
    host.write(Write::Batch(batch("b", 1, &[entry])));
    assert!(host.register(2, "bob").hlc > far);
}

#[test]
fn the_log_is_read_in_batches_up_to_a_size() {
    let mut host = Host::new("a", 1_000_000);
    host.write(Write::Batch(batch("b", 1, &first_posts(5))));
    host.register(2, "bob");
    let read = |host: &Host, after: &[(Origin, Seq)], bytes_max| {
        let chunk = read_log(&host.rows, after, bytes_max);
        (chunk.batches.iter().map(|batch| (batch.origin, batch.from.0, batch.last().0)).collect::<Vec<_>>(), chunk.cut)
    };
    let (a, b) = (origin("a"), origin("b"));
    let both = [(b, Seq(2)), (a, Seq(0))];
    assert_eq!(read(&host, &both, usize::MAX), (vec![(b, 3, 5), (a, 1, 1)], vec![]));
    assert_eq!(read(&host, &both, 0), (vec![(b, 3, 3)], vec![]));
    assert_eq!(read(&host, &[(b, Seq(5)), (b, Seq(9))], 0), (vec![], vec![]));
    let taken = read_log(&host.rows, &[(b, Seq(0))], usize::MAX).batches.remove(0);
    assert_eq!(taken, batch("b", 1, &first_posts(5)));

    let upto: VersionVector = [(b, Seq(3)), (a, Seq(99))].into_iter().collect();
    host.write(Write::Truncate(upto));
    assert_eq!(host.store_state().cut, [(b, Seq(3)), (a, Seq(1))].into_iter().collect());
    assert_eq!(read(&host, &both, usize::MAX), (vec![], vec![b, a]));
    assert_eq!(read(&host, &[(b, Seq(3))], usize::MAX), (vec![(b, 4, 5)], vec![]));
    assert_eq!(host.rows.table(Table::Log).len(), 2);
}

#[test]
fn a_read_of_alternating_origins_has_a_maximum_of_batches() {
    let mut host = Host::new("a", 1_000_000);
    let entries = |name: &str, user| -> Vec<Entry> {
        let post =
            |n: u64| entry(name, n, n * 10, user, &format!("r{n}"), Payload::Post(Post::new("p".parse().unwrap())));
        (1..=200).map(post).collect()
    };
    for (name, user) in [("b", 1), ("c", 2)] {
        host.write(Write::Batch(batch(name, 1, &entries(name, user))));
    }
    let places = [(origin("b"), Seq(0)), (origin("c"), Seq(0))];
    let runs = read_log(&host.rows, &places, usize::MAX).batches;
    assert_eq!(runs.len(), limits::BATCH_PARTS_MAX);
    assert!(runs.windows(2).all(|pair| pair[0].origin != pair[1].origin));
}

/// The smallest part of a host's snapshot that begins here.
fn part(source: &Host, at: &[u8]) -> Part {
    let chunk = snapshot::read_chunk(&source.rows, at, 1);
    Part { at: at.to_vec(), bytes: chunk.bytes, next: chunk.next, vector: source.store_state().vector }
}

#[test]
fn a_snapshot_continues_at_another_host_and_holds_what_both_held() {
    let (mut first, mut second) = (Host::new("a", 1_000_000), Host::new("c", 1_000_000));
    first.register(1, "ann");
    first.post(1, "one");
    first.post(1, "two");
    second.register(3, "cid");
    second.pull(&first);
    first.post(1, "three");
    first.pull(&second);
    first.post(1, "four");
    let mut target = Host::new("b", 1);
    let began = part(&first, &[]);
    let at = began.next.clone().unwrap();
    assert_eq!(target.write(Write::Snapshot(began.clone())), WriteOutcome::Done);
    assert_eq!(target.store_state().snapshot, Some(Cursor { at: at.clone(), vector: began.vector }));
    assert!(target.store_state().vector.is_empty());
    let mut next = Some(at);
    while let Some(at) = next {
        let part = part(&second, &at);
        next = part.next.clone();
        assert_eq!(target.write(Write::Snapshot(part)), WriteOutcome::Done);
    }
    // What the second lacked is not claimed, though the first part may have held it.
    let both = [(origin("a"), Seq(3)), (origin("c"), Seq(1))].into_iter().collect();
    assert_eq!((target.store_state().vector, target.store_state().snapshot), (both, None));
    target.pull(&first);
    assert_eq!(target.store_state().digest, first.store_state().digest);
    assert_eq!(target.rows.merged(), first.rows.merged());
}

#[test]
fn a_snapshot_can_restart_and_ends_once_the_log_caught_up() {
    let mut source = Host::new("a", 1_000_000);
    source.register(1, "ann");
    source.post(1, "one");
    let mut target = Host::new("b", 1);
    let began = part(&source, &[]);
    assert_eq!(target.write(Write::Snapshot(began.clone())), WriteOutcome::Done);
    source.post(1, "two");
    let anew = part(&source, &[]);
    assert_ne!(anew.vector, began.vector);
    assert_eq!(target.write(Write::Snapshot(anew.clone())), WriteOutcome::Done);
    assert_eq!(target.store_state().snapshot.map(|cursor| cursor.vector), Some(anew.vector));
    target.pull(&source);
    assert_eq!(target.store_state().snapshot, None);
    assert_eq!(target.rows.merged(), source.rows.merged());
}

#[test]
fn a_snapshot_part_without_progress_is_refused() {
    let mut source = Host::new("a", 1_000_000);
    source.register(1, "ann");
    source.post(1, "one");
    let mut target = Host::new("b", 1);
    let began = part(&source, &[]);
    let long = vec![9; limits::SNAPSHOT_KEY_BYTES_MAX + 1];
    let endless: VersionVector = [(origin("a"), Seq(u64::MAX))].into_iter().collect();
    let wrong = [
        Part { next: Some(Vec::new()), ..began.clone() },
        Part { next: Some(long), ..began.clone() },
        Part { next: None, vector: endless, ..began },
    ];
    for part in wrong {
        assert!(matches!(target.write(Write::Snapshot(part)), WriteOutcome::Refused(_)));
    }
    assert_eq!(target.rows.merged(), Tables::default());
}

#[test]
fn the_log_continues_after_a_snapshot() {
    let mut source = Host::new("a", 1_000_000);
    source.register(1, "ann");
    for text in ["one", "two", "three"] {
        source.post(1, text);
    }
    let mut target = Host::new("b", 1);
    target.register(2, "bob");
    let mut at = Some(Vec::new());
    while let Some(from) = at {
        let part = part(&source, &from);
        at = part.next.clone();
        let damaged = Part { bytes: vec![1, 2, 3], ..part.clone() };
        assert!(matches!(target.write(Write::Snapshot(damaged)), WriteOutcome::Refused(_)));
        assert_eq!(target.write(Write::Snapshot(part.clone())), WriteOutcome::Done);
        let elsewhere = Part { at: [&from[..], &[1]].concat(), ..part };
        assert!(matches!(target.write(Write::Snapshot(elsewhere)), WriteOutcome::Refused(_)));
        assert_eq!(target.store_state().snapshot.map(|cursor| cursor.at), at);
    }
    assert_eq!(target.store_state().cut.get(origin("a")), Seq(4));
    assert_eq!(target.store_state().hlc, source.store_state().hlc);
    source.post(1, "four");
    target.pull(&source);
    source.pull(&target);
    assert_eq!(target.store_state().digest, source.store_state().digest);
    assert_eq!(target.store_state().entries, source.store_state().entries);
    assert_eq!(target.rows.merged(), source.rows.merged());
}

#[test]
fn the_longest_post_fits_in_an_entry_and_longer_entries_are_refused() {
    let text = "\u{1F980}".repeat(limits::POST_CHARS_MAX).parse().unwrap();
    let host = "sixteen-letters-".parse().unwrap();
    let origin = |lost| Origin { host, incarnation: u32::MAX - lost };
    let longest = Entry {
        id: EntryId { origin: origin(0), seq: Seq(u64::MAX) },
        request: "i".repeat(64).parse().unwrap(),
        after: (1..).map(origin).zip([Seq(u64::MAX); limits::TOKEN_ORIGINS_MAX]).collect(),
        ..entry("a", 1, u64::MAX / 2, 1, "id", Payload::Post(Post::new(text)))
    };
    assert!(longest.encode().len() <= limits::ENTRY_BYTES_MAX);
    assert!(Entry::decode(&longest.encode()) == Ok(longest), "it is read as it was written");
    let length = limits::ENTRY_BYTES_MAX + 1;
    assert_eq!(Entry::decode(&vec![0; length]), Err(EntryError::TooLong(length)));
    let batch = EntryBatch { origin: super::origin("b"), from: Seq(1), entries: vec![vec![0; length]] };
    let WriteOutcome::Refused(reason) = Host::new("a", 1).write(Write::Batch(batch)) else { panic!("it is taken") };
    assert!(reason.contains("over the limit of 14336"), "{reason}");
}

// What others refuse would keep them from all that comes after it in the log of this host.

#[test]
fn an_edit_that_one_host_takes_is_taken_by_the_others() {
    let (mut a, mut b) = (Host::new("a", 1_000), Host::new("b", 1_000));
    a.register(1, "ann");
    a.try_ask(1, "post", say(&"x".repeat(950))).unwrap();
    let edit = |warning: String| {
        let presentation = Presentation { warning: Some(warning.parse().unwrap()), ..Presentation::default() };
        let post = PostId { author: user(1), request: "post".parse().unwrap() };
        let text = Some("x".repeat(950).parse().unwrap());
        WriteOp::Revision(Revision { post, text, presentation: Some(Box::new(presentation)) })
    };
    assert_eq!(refused(a.try_ask(1, "long", edit("y".repeat(51)))), ErrorCode::BadRequest);
    a.try_ask(1, "edit", edit("y".repeat(50))).unwrap();
    b.pull(&a);
}

#[test]
fn a_login_that_one_host_takes_is_taken_by_the_others() {
    let (mut a, mut b, mut c) = (Host::new("a", 1_000), Host::new("b", 1_000), Host::new("c", 1_000));
    a.register(1, "ann");
    a.ask(1, WriteOp::set_password("a stretched password").unwrap());
    a.try_ask(2, "device", WriteOp::add_device_by_password("ann", "a stretched password".parse().unwrap())).unwrap();
    // The snapshot breaks off: its rows are of entries that are not held.
    let bytes = snapshot::read_chunk(&a.rows, &[], usize::MAX).bytes;
    let part = Part { at: Vec::new(), bytes, next: Some(vec![b'z']), vector: a.store_state().vector };
    assert_eq!(b.write(Write::Snapshot(part)), WriteOutcome::Done);
    b.register(2, "ann");
    c.pull(&b);
}

/// A host that holds one entry from each of so many origins.
fn with_origins(count: usize) -> Host {
    let mut host = Host::new("a", 1_000);
    let trim = |number: u32| {
        let origin = Origin { incarnation: u32::MAX - number, ..origin("former-host-name") };
        let (id, after) = (EntryId { origin, seq: Seq(1) }, VersionVector::new());
        let (request, payload) = (RequestId::of_trim(), Payload::Trim(Trim { before: Hlc::ZERO }));
        let entry = Entry { id, hlc: Hlc(1), user: UserId::NOBODY, request, after, payload };
        Write::Batch(EntryBatch { origin, from: id.seq, entries: vec![entry.encode()] })
    };
    host.commit((0..).take(count).map(trim).collect());
    host
}

#[test]
fn dependencies_that_do_not_fit_into_an_entry_precede_it() {
    let mut host = with_origins(limits::CLOSED_ORIGINS - 1);
    let (held, mut dependencies) = (host.store_state().vector, VersionVector::new());
    host.register(1, "ann");
    for bytes in &crate::service::log::read_log(&host.rows, &[(host.origin, Seq::ZERO)], usize::MAX).batches[0].entries
    {
        dependencies.merge(&Entry::decode(bytes).unwrap().after);
    }
    assert_eq!(dependencies, held);
}

#[test]
fn long_cursors_displace_no_reply_of_a_thread() {
    let mut host = with_origins(limits::CLOSED_ORIGINS - 1);
    host.register(1, "ann");
    let root = host.say(1, "root", None);
    (0..50).for_each(|_| _ = host.say(1, "reply", Some(&root)));
    assert_eq!(host.texts(1, PostList::Thread(root)).len(), 51);
}

#[test]
fn a_new_host_adds_no_origin_to_full_vectors() {
    let mut host = with_origins(limits::CLOSED_ORIGINS);
    let error = host.try_ask(1, "r", WriteOp::register("ann".parse().unwrap())).unwrap_err();
    assert_eq!((error.code, host.store_state().vector.len()), (ErrorCode::NotServing, limits::CLOSED_ORIGINS));
}
