//! Digests of log blocks: what they cover, when a block has none, and which differences they reveal.

use crate::dispatch::admission::OperationRequest;
use crate::replica::log_digest::{Compared, LogDigest, compare, digests};
use crate::replica::rows::{Rows, RowsMut, Table};
use crate::replica::snapshot::Part;
use crate::service::read_chunk;
use crate::service::read_log;
use crate::service::testing::host::{Host, batch, first_posts, key, origin};
use crate::service::{Write, WriteId, WriteOutcome, commit_in_blocks};
use crate::social::tables::schema::Entry;
use gaggle_base::id::{EntryId, Seq};
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::Post;
use gaggle_protocol::model::requests::operation::Operation;

/// A short block.
const BLOCK: u64 = 4;

/// Commits these entries of host `b` in one transaction.
fn replicate(host: &mut Host, entries: &[Entry]) {
    let write = Write::Batch(batch("b", entries[0].id.seq.0, entries));
    let done = commit_in_blocks(&mut host.rows, host.epoch, Wall(1), &[(WriteId(1), write)], BLOCK).unwrap();
    assert_eq!(done.outcomes, [(WriteId(1), WriteOutcome::Done)]);
}

fn digests_of_b(host: &Host) -> Vec<LogDigest> {
    digests(&host.rows, &[(origin("b"), Seq::ZERO)])
}

fn ends(digests: &[LogDigest]) -> Vec<u64> {
    digests.iter().map(|digest| digest.upto.seq.0).collect()
}

fn upto(seq: u64) -> EntryId {
    EntryId { origin: origin("b"), seq: Seq(seq) }
}

#[test]
fn a_digest_does_not_depend_on_batch_boundaries() {
    let posts = first_posts(10);
    let mut whole = Host::new("a", 1);
    let mut pieces = Host::new("c", 1);
    replicate(&mut whole, &posts);
    for piece in [0..1, 1..3, 2..7, 7..10] {
        replicate(&mut pieces, &posts[piece]);
    }
    assert_eq!(ends(&digests_of_b(&whole)), [4, 8]);
    assert_eq!(digests_of_b(&pieces), digests_of_b(&whole));
    assert_eq!(ends(&digests(&whole.rows, &[(origin("b"), Seq(4))])), [8]);
    let compared = compare(&pieces.rows, &digests_of_b(&whole));
    assert_eq!(compared, Compared { same: vec![upto(4), upto(8)], differing: vec![] });
}

#[test]
fn a_single_differing_entry_is_found() {
    let ours = first_posts(8);
    let mut theirs = first_posts(8);
    theirs[5].payload = Payload::Post(Post::from_parts("something else".parse().unwrap(), Default::default()));
    let mut one = Host::new("a", 1);
    let mut other = Host::new("c", 1);
    replicate(&mut one, &ours);
    replicate(&mut other, &theirs);
    assert_eq!(compare(&one.rows, &digests_of_b(&other)), Compared { same: vec![upto(4)], differing: vec![upto(8)] });
}

#[test]
fn reused_sequence_numbers_are_found() {
    let mut host = Host::new("b", 1);
    let ask = |host: &mut Host, id: u64, text: &str| {
        let op = Operation::post(text.parse().unwrap());
        let request = OperationRequest::from_parts(key(1), format!("i{id}").parse().unwrap(), op, Default::default());
        let writes = vec![(WriteId(1), Write::Operation(request))];
        commit_in_blocks(&mut host.rows, host.epoch, Wall(id), &writes, BLOCK).unwrap();
    };
    host.register(1, "ann");
    (1..3).for_each(|n| ask(&mut host, n, "before"));
    let backup = host.rows.clone();
    (3..6).for_each(|n| ask(&mut host, n, "sent, and lost"));
    let mut other = Host::new("c", 1);
    let chunk = read_log(&host.rows, &[(origin("b"), Seq::ZERO)], usize::MAX);
    let entries: Vec<Entry> = chunk.batches[0].entries.iter().map(|bytes| Entry::decode(bytes).unwrap()).collect();
    replicate(&mut other, &entries);
    host.rows = backup;
    (13..17).for_each(|n| ask(&mut host, n, "the same seqs again"));
    assert_eq!(compare(&other.rows, &digests_of_b(&host)).differing, [upto(4)]);
}

#[test]
fn a_block_that_came_partly_by_a_snapshot_has_no_digest() {
    let posts = first_posts(16);
    let mut sender = Host::new("b", 1);
    replicate(&mut sender, &posts[..6]);
    let chunk = read_chunk(&sender.rows, &[], usize::MAX);
    let vector = sender.store_state().vector;
    let mut host = Host::new("a", 1);
    replicate(&mut host, &posts[..2]);
    host.write(Write::Snapshot(Part { at: vec![], bytes: chunk.bytes, next: None, vector }));
    replicate(&mut host, &posts[6..]);
    assert_eq!(ends(&digests_of_b(&host)), [12, 16]);
    replicate(&mut sender, &posts[6..]);
    assert_eq!(compare(&host.rows, &digests_of_b(&sender)).same, [upto(12), upto(16)]);
    assert_eq!(compare(&host.rows, &digests_of_b(&sender)).differing, []);
}

#[test]
fn a_sum_with_a_gap_after_it_is_not_continued() {
    let posts = first_posts(12);
    let mut host = Host::new("a", 1);
    replicate(&mut host, &posts[..2]);
    let key = [b"p", &crate::replica::keys::origin(origin("b"))[..]].concat();
    let sum = host.rows.get(Table::Meta, &key).unwrap();
    replicate(&mut host, &posts[2..3]);
    // Restore the earlier sum, as if the last commit had not updated it.
    host.rows.put(Table::Meta, &key, &sum);
    replicate(&mut host, &posts[3..]);
    assert_eq!(ends(&digests_of_b(&host)), [8, 12]);
    // Data from before there were digests has no sum at all.
    let mut old = Host::new("c", 1);
    replicate(&mut old, &posts[..6]);
    old.rows.delete(Table::Meta, &key);
    replicate(&mut old, &posts[6..]);
    assert_eq!(ends(&digests_of_b(&old)), [4, 12]);
}

#[test]
fn the_last_blocks_are_kept() {
    let posts = first_posts(BLOCK * (limits::LOG_BLOCKS_KEPT + 3));
    let mut host = Host::new("a", 1);
    posts.chunks(50).for_each(|piece| replicate(&mut host, piece));
    let ends = ends(&digests_of_b(&host));
    assert_eq!(ends.len() as u64, limits::LOG_BLOCKS_KEPT);
    assert_eq!((ends[0], ends.last()), (BLOCK * 4, Some(&(BLOCK * (limits::LOG_BLOCKS_KEPT + 3)))));
}

#[test]
fn the_rows_have_these_bytes() {
    let mut host = Host::new("a", 1);
    replicate(&mut host, &first_posts(5));
    let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
    let rows = host.rows.table(Table::Meta).into_iter().filter(|(key, _)| key[0] == b'b' || key[0] == b'p');
    let rows: Vec<_> = rows.map(|(key, value)| (hex(&key), hex(&value))).collect();
    // `b`, origin, the last seq -> the sum; `p`, origin -> the last seq, and the sum under way: varints.
    let origin = "6200000000000000000000000000000000000007"; // b.00000007
    let expected = [
        (format!("62{origin}0000000000000004"), "e1f097fa83b08aa8ae828884aae1eedb96bc01"),
        (format!("70{origin}"), "05e4918c92b583e1fec4889efccd9bdda2c7c403"),
    ];
    assert_eq!(rows, expected.map(|(key, value)| (key, value.to_owned())));
}
