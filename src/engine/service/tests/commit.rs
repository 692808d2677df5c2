//! Committing: the fence, batches from other hosts, reading the log, and the limits on entries and origins.

use crate::dispatch::admission::OperationRequest;
use crate::replica::commit::Fenced;
use crate::replica::digest::digest_of;
use crate::replica::entry::EntryError;
use crate::replica::log::EntryBatch;
use crate::replica::memory_tables::Tables;
use crate::replica::meta::{WriterMark, writer};
use crate::replica::rows::Table;
use crate::replica::trim::Trim;
use crate::service::read_log;
use crate::service::testing::host::{Host, batch, entry, first_posts, key, origin};
use crate::service::{Write, WriteId, WriteOutcome, commit, take_epoch};
use crate::social::tables::schema::Entry;
use gaggle_base::error::ErrorCode;
use gaggle_base::id::{EntryId, Origin, RequestId, Seq, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::Post;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::Timeline;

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
fn a_host_without_an_origin_rejects_requests() {
    let mut rows = Tables::default();
    let epoch = take_epoch(&mut rows, &WriterMark { process: "P".parse().unwrap(), pid: 1, version: 1 }).epoch;
    let op = Operation::register("ann".parse().unwrap());
    let request = OperationRequest::from_parts(key(1), "i".parse().unwrap(), op, Default::default());
    let done = commit(&mut rows, epoch, Wall(1), &[(WriteId(1), Write::Operation(request))]).unwrap();
    let WriteOutcome::Request(Err(refusal)) = &done.outcomes[0].1 else { panic!("{done:?}") };
    assert_eq!(refusal.code, ErrorCode::NotServing);
}

#[test]
fn an_invalid_batch_is_rejected_as_a_whole() {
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
    assert_eq!(host.store_state().vector.get(origin("b")), Seq(1), "the earlier entry is applied");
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
fn a_new_timestamp_exceeds_that_of_every_replicated_entry() {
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
    let a = origin("a");
    let b = origin("b");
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
        let post = |n: u64| {
            entry(
                name,
                n,
                n * 10,
                user,
                &format!("r{n}"),
                Payload::Post(Post::from_parts("p".parse().unwrap(), Default::default())),
            )
        };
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

#[test]
fn the_longest_post_fits_in_an_entry_and_longer_entries_are_rejected() {
    let text = "\u{1F980}".repeat(limits::POST_CHARS_MAX).parse().unwrap();
    let host = "sixteen-letters-".parse().unwrap();
    let origin = |lost| Origin { host, incarnation: u32::MAX - lost };
    let longest = Entry {
        id: EntryId { origin: origin(0), seq: Seq(u64::MAX) },
        request: "i".repeat(64).parse().unwrap(),
        after: (1..).map(origin).zip([Seq(u64::MAX); limits::TOKEN_ORIGINS_MAX]).collect(),
        ..entry("a", 1, u64::MAX / 2, 1, "id", Payload::Post(Post::from_parts(text, Default::default())))
    };
    assert!(longest.encode().len() <= limits::ENTRY_BYTES_MAX);
    assert!(Entry::decode(&longest.encode()) == Ok(longest), "it is read as it was written");
    let length = limits::LARGE_ENTRY_BYTES_MAX + 1;
    assert_eq!(Entry::decode(&vec![0; length]), Err(EntryError::TooLong(length)));
    let batch =
        EntryBatch { origin: crate::service::testing::host::origin("b"), from: Seq(1), entries: vec![vec![0; length]] };
    let WriteOutcome::Refused(reason) = Host::new("a", 1).write(Write::Batch(batch)) else {
        panic!("the batch was accepted")
    };
    assert!(reason.contains("over the limit of 14336"), "{reason}");
}

/// A host that holds one entry from each of so many origins.
fn with_origins(count: usize) -> Host {
    let mut host = Host::new("a", 1_000);
    let trim = |number: u32| {
        let origin = Origin { incarnation: u32::MAX - number, ..origin("former-host-name") };
        let id = EntryId { origin, seq: Seq(1) };
        let after = VersionVector::new();
        let request = RequestId::of_trim();
        let payload = Payload::Trim(Trim { before: Hlc::ZERO });
        let entry = Entry {
            id,
            hlc: Hlc(1),
            user: UserId::NOBODY,
            request,
            after,
            payload,
            backdated: None,
            is_late_act: false,
        };
        Write::Batch(EntryBatch { origin, from: id.seq, entries: vec![entry.encode()] })
    };
    host.commit((0..).take(count).map(trim).collect());
    host
}

#[test]
fn dependencies_that_do_not_fit_into_an_entry_precede_it() {
    let mut host = with_origins(limits::CLOSED_ORIGINS - 1);
    let held = host.store_state().vector;
    let mut dependencies = VersionVector::new();
    host.register(1, "ann");
    for bytes in &crate::service::read_log(&host.rows, &[(host.origin, Seq::ZERO)], usize::MAX).batches[0].entries {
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
    assert_eq!(host.texts(1, Timeline::Thread(root)).len(), 51);
}

#[test]
fn a_new_host_adds_no_origin_to_full_vectors() {
    let mut host = with_origins(limits::CLOSED_ORIGINS);
    let error = host.try_ask(1, "r", Operation::register("ann".parse().unwrap())).unwrap_err();
    assert_eq!((error.code, host.store_state().vector.len()), (ErrorCode::NotServing, limits::CLOSED_ORIGINS));
}
