//! Tests in which a restricted post reaches a host without the write that had narrowed its audience, such as a block.
//!
//! The post must stay hidden from the excluded reader (guarantee P12). To that end it names a *tree* of its author's
//! exclusions, whose nodes are replicated as records.

mod late;

use super::*;
use crate::replica::repair::{Finding, RepairQuery, RepairRequest, Span};
use crate::replica::rows::{RowsMut, Table};
use crate::social::tables::derived::{Derived, STATE_KEY};
use crate::social::tables::schema::Entry;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::Record;

/// Follows Ann, and is never excluded.
const EVE: PublicKey = PublicKey([3; 32]);

fn lock() -> Operation {
    Operation::Record(Record { collection: Collection::Locked, key: RecordKey::Own, value: Value::On })
}

/// The ways to exclude Bob on the second branch, while he is a follower on the first.
const NARROWINGS: [fn(&mut Branch, &mut Branch); 6] = [
    |_, theirs| drop(theirs.run(ANN, block())),
    |_, theirs| drop(theirs.run(BOB, Operation::unfollow("ann"))),
    |_, theirs| drop(theirs.run(ANN, Operation::RemoveFollower("bob".into()))),
    |_, theirs| {
        theirs.run(BOB, Operation::unfollow("ann"));
        theirs.compact_after_a_year();
    },
    |_, theirs| {
        theirs.run(BOB, Operation::unfollow("ann"));
        theirs.run(ANN, lock());
        theirs.run(BOB, Operation::follow("ann"));
    },
    |ours, theirs| {
        ours.run(BOB, Operation::unfollow("ann"));
        *theirs = ours.clone();
        theirs.run(ANN, lock());
        ours.wall.0 += 1_000_000;
        ours.run(BOB, Operation::follow("ann"));
    },
];

/// The ways in which a post of the second branch can arrive before a repair has ended.
const ROUTES: [fn(&mut Branch, &Branch, &PostId); 4] = [
    // Replication, salvage, or the entries of a handover.
    |ours, theirs, _| ours.copy_log(theirs),
    // A third host that has the first branch.
    |ours, theirs, _| {
        let mut third = ours.clone();
        third.copy_log(theirs);
        ours.copy_log(&third);
    },
    // A snapshot of such a host, whose log is truncated.
    |ours, theirs, _| {
        let mut third = ours.clone();
        third.copy_log(theirs);
        third.write(Write::Truncate(third.held()));
        ours.finish_snapshot(&third);
    },
    // The rows of a handover, or of a repair that was interrupted.
    |ours, theirs, post| {
        ours.pad_to(theirs);
        ours.write(Write::Repair(theirs.chunk_with(&post.request)));
    },
];

impl Branch {
    fn copy_log(&mut self, other: &Self) {
        let after = Vec::from_iter(other.held().iter().map(|(origin, _)| (origin, self.held().get(origin))));
        for batch in read_log(&other.rows, &after, usize::MAX).batches {
            assert_eq!(self.write(Write::Batch(batch)), WriteOutcome::Done);
        }
    }

    fn copy_log_without_exclusions(&mut self, other: &Self) {
        let after = Vec::from_iter(self.held().iter());
        for mut batch in read_log(&other.rows, &after, usize::MAX).batches {
            for bytes in &mut batch.entries {
                let mut entry = Entry::decode(bytes).unwrap();
                if let Payload::Post(post) = &mut entry.payload {
                    post.extension.restriction.iter_mut().for_each(|restriction| restriction.exclusions = None);
                }
                *bytes = entry.encode();
            }
            assert_eq!(self.write(Write::Batch(batch)), WriteOutcome::Done);
        }
    }

    /// One request, as a chunk of a repair or of a snapshot.
    fn chunk_with(&self, id: &RequestId) -> Vec<u8> {
        // The keys of requests begin with their id and a zero.
        let [from, to] = [0, 1].map(|end| [id.as_str().as_bytes(), &[end]].concat());
        let request = RepairRequest { id: 0, common: self.held(), query: RepairQuery::Fetch(Span { from, to }) };
        let Finding::Rows(chunk, _) = request.evaluate(&self.rows) else { panic!() };
        chunk
    }

    fn finish_snapshot(&mut self, other: &Self) {
        let bytes = read_chunk(&other.rows, &[], usize::MAX).bytes;
        self.write(Write::Snapshot(Part { at: Vec::new(), bytes, next: None, vector: other.held() }));
    }

    fn merge_tables(&mut self, other: &Self) {
        self.write(Write::Repair(read_chunk(&other.rows, &[], usize::MAX).bytes));
    }

    fn add_follower(&mut self, key: PublicKey, name: &str) {
        self.run(key, Operation::register(name.parse().unwrap()));
        self.run(key, Operation::follow("ann"));
    }

    /// Writes a followers-only post. Returns the number of further entries that this took.
    fn nodes_for_a_post(&mut self) -> u64 {
        let before = crate::service::store_state(&self.rows).entries;
        self.run(ANN, post(Visibility::Private, "another"));
        crate::service::store_state(&self.rows).entries - before - 1
    }
}

/// A fork in which Eve follows Ann too.
fn fork_with_eve() -> (Branch, Branch) {
    let (mut ours, Branch { wall, .. }) = fork();
    ours.add_follower(EVE, "eve");
    (ours.clone(), Branch { wall, ..ours })
}

/// Each narrowing with each route.
fn cases() -> impl Iterator<Item = (usize, usize)> {
    (0..NARROWINGS.len()).flat_map(|narrowing| (0..ROUTES.len()).map(move |route| (narrowing, route)))
}

/// Lets a post of the second branch reach the first without the narrowing.
/// Returns both branches, a concurrent post of the first, its cursor before the arrival, and the restricted post.
#[expect(clippy::fn_params_excessive_bools, reason = "it selects the mutant")]
fn overtaken(
    (narrowing, route): (usize, usize),
    names_exclusions: bool,
) -> (Branch, Branch, PostId, VersionVector, PostId) {
    let (mut ours, mut theirs) = fork_with_eve();
    NARROWINGS[narrowing](&mut ours, &mut theirs);
    let concurrent = ours.run(ANN, post(Visibility::Private, "concurrent"));
    ours.pad_to(&theirs);
    theirs.pad_to(&ours);
    let cursor = ours.held();
    let mut written = theirs.clone();
    let secret = written.run(ANN, post(Visibility::Private, "secret"));
    if names_exclusions {
        theirs = written;
    } else {
        theirs.copy_log_without_exclusions(&written);
    }
    ROUTES[route](&mut ours, &theirs, &secret);
    (ours, theirs, concurrent, cursor, secret)
}

#[test]
fn every_case_catches_the_mutant_whose_posts_name_no_exclusions() {
    for case in cases() {
        // Posts from before version 10 name none.
        let (ours, .., secret) = overtaken(case, false);
        assert!(ours.shows(BOB, &secret), "{case:?}");
    }
}

#[test]
fn no_route_shows_a_post_before_the_write_that_excludes_its_reader() {
    for case in cases() {
        let (mut ours, theirs, concurrent, cursor, secret) = overtaken(case, true);
        // The rows alone decide, so neither a failover nor time changes this.
        ours.compact_after_a_year();
        assert!(ours.shows(ANN, &secret) && ours.shows(BOB, &concurrent), "{case:?}");
        assert!(!ours.shows(BOB, &secret), "{case:?}");
        assert!(![ours.stream(&cursor), ours.pages(&cursor, 20)].concat().contains(&"secret".into()), "{case:?}");
        // Only the last route brings the post without its tree.
        assert_eq!(ours.shows(EVE, &secret), case.1 + 1 < ROUTES.len(), "{case:?}");
        ours.merge_tables(&theirs);
        assert!(ours.shows(EVE, &secret) && !ours.shows(BOB, &secret), "{case:?}");
    }
}

#[test]
fn an_edit_and_a_direct_message_are_hidden_until_the_block_is_lifted() {
    let (mut ours, _) = fork_with_eve();
    let edited = ours.run(ANN, post(Visibility::Private, "harmless"));
    let mut theirs = ours.clone();
    theirs.run(ANN, block());
    ours.pad_to(&theirs);
    theirs.run(ANN, Operation::edit(edited.clone(), "secret".parse().unwrap()));
    let posts = [edited, theirs.run(ANN, post(Visibility::Direct, "@bob @eve secret"))];
    ours.copy_log(&theirs);
    assert!(posts.iter().all(|post| ours.shows(EVE, post) && !ours.shows(BOB, post)));
    theirs.run(ANN, Operation::set_account(Collection::Block, "bob", Value::Off));
    theirs.run(BOB, Operation::follow("ann"));
    ours.copy_log(&theirs);
    ours.merge_tables(&theirs);
    assert!(posts.iter().all(|post| ours.shows(BOB, post)));
}

#[test]
fn cursors_that_passed_a_post_without_its_tree_get_it_after_the_repair() {
    let (mut ours, mut theirs) = fork_with_eve();
    theirs.run(EVE, Operation::unfollow("ann"));
    theirs.run(ANN, post(Visibility::Private, "first"));
    ours.pad_to(&theirs);
    let second = theirs.run(ANN, post(Visibility::Private, "second"));
    ours.copy_log(&theirs);
    assert!(!ours.shows(BOB, &second));
    let cursor = ours.held();
    ours.begin("a");
    ours.merge_tables(&theirs);
    assert_eq!([ours.stream(&cursor), ours.pages(&cursor, 1)], [["first", "second"]; 2]);
}

#[test]
fn a_large_tree_excludes_every_account_and_a_change_writes_only_its_path() {
    let (mut ours, _) = fork_with_eve();
    let former = Vec::from_iter((10..70).map(|number| PublicKey([number; 32])));
    former.iter().for_each(|key| ours.add_follower(*key, &format!("user{}", key.0[0])));
    assert_eq!(ours.nodes_for_a_post(), 0);
    let mut theirs = ours.clone();
    former.iter().for_each(|key| drop(theirs.run(*key, Operation::unfollow("ann"))));
    ours.pad_to(&theirs);
    let secret = theirs.run(ANN, post(Visibility::Private, "secret"));
    ours.copy_log(&theirs);
    assert!(ours.shows(BOB, &secret) && former.iter().all(|key| !ours.shows(*key, &secret)));
    theirs.run(ANN, block());
    assert_eq!([theirs.nodes_for_a_post(), theirs.nodes_for_a_post()], [2, 0]);
    // The tree is the same without the index.
    assert!(Derived::open(&theirs.rows).is_some());
    theirs.rows.delete(Table::Meta, STATE_KEY);
    assert_eq!(theirs.nodes_for_a_post(), 0);
    theirs.run(EVE, Operation::unfollow("ann"));
    assert_eq!(theirs.nodes_for_a_post(), 2);
}

#[test]
fn clients_notice_nothing_of_the_tree() {
    let (mut store, _) = fork_with_eve();
    store.run(ANN, block());
    let secret = store.run(ANN, post(Visibility::Private, "secret"));
    let edit = || Operation::edit(secret.clone(), "edited".parse().unwrap());
    let edited = store.run(ANN, edit());
    store.run(ANN, lock());
    let before_retries = store.held();
    store.request(ANN, secret.request.clone(), post(Visibility::Private, "secret"));
    store.request(ANN, edited.request, edit());
    assert_eq!(store.held(), before_retries);
    let versions = Query::Posts(PostsQuery::newest(Timeline::Versions(secret), 5));
    let export = Query::Export(ExportCursor { held: VersionVector::new(), tables: None }, Scope::All);
    for (reader, query) in [(UserId::of(&EVE), versions), (operator_id(), export)] {
        let response = format!("{:?}", store.query(reader, query).unwrap());
        assert!(response.contains("exclusions: None") && !response.contains("exclusions: Some"), "{response}");
    }
}

#[test]
fn an_export_has_a_post_that_two_hosts_accepted_with_different_exclusions() {
    let (mut earlier, mut later) = fork();
    later.begin("a");
    later.run(ANN, block());
    let cursor = ExportCursor { held: later.held(), tables: None };
    let retried = earlier.run(ANN, post(Visibility::Private, "retried"));
    later.request(ANN, retried.request.clone(), post(Visibility::Private, "retried"));
    // The first attempt is stored, but readers do not see it yet.
    let high_watermark = later.held();
    later.copy_log(&earlier);
    let key = operator_id();
    let query = Query::Export(cursor, Scope::All);
    let request = QueryRequest::new(key, query, Readers::Everybody, high_watermark);
    let Ok(QueryResponse::Exported { items, cursor, .. }) = request.evaluate(&later.rows) else { panic!() };
    assert_eq!(Vec::from_iter(items.into_iter().map(|item| item.request)), [retried.request]);
    assert!(later.export(&cursor.held).is_empty());
}

#[test]
fn a_message_without_its_tree_does_not_hide_its_conversation() {
    let (mut ours, Branch { wall, .. }) = fork_with_eve();
    let first = ours.run(ANN, post(Visibility::Direct, "@bob @eve first"));
    let mut theirs = Branch { wall, ..ours.clone() };
    theirs.run(ANN, block());
    theirs.run(ANN, post(Visibility::Direct, "@bob @eve second"));
    ours.pad_to(&theirs);
    theirs.run(ANN, post(Visibility::Direct, "@bob @eve third"));
    ours.copy_log(&theirs);
    let response = ours.query(UserId::of(&EVE), Query::Conversations { before: None, limit: 5, after: None });
    let Ok(QueryResponse::Conversations { found, .. }) = response else { panic!() };
    assert_eq!(Vec::from_iter(found.iter().map(|one| one.last.post_id())), [first]);
}
