//! Tests of what readers see while a primary repairs a fork, and afterwards.
//!
//! In a fork, two stores (*branches*) hold different entries under the same sequence numbers, as after a rollback.

mod exclusions;

use std::collections::VecDeque;

use super::tests::settings;
use super::*;
use crate::dispatch::admission::OperationRequest;
use crate::dispatch::query::QueryRequest;
use crate::mesh::replication::repair::Pairing;
use crate::mesh::testing::{at, id};
use crate::replica::memory_tables::Tables;
use crate::replica::meta::WriterMark;
use crate::replica::snapshot::Part;
use crate::service;
use crate::service::WriteOutcome;
use crate::service::read_chunk;
use crate::service::read_log;
use crate::social::compaction::CompactionStep;
use crate::social::tables::records;
use crate::social::tables::view::View;
use crate::social::timelines::streams::{StreamSubscription, advance_streams};
use crate::tasks;
use crate::wire::peer::PeerMessage;
use crate::wire::repair::RepairMessage;
use gaggle_base::id::{FeedId, RequestId, UserId};
use gaggle_base::time::{Hlc, micros};
use gaggle_base::topology::Readers;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::job::Task;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::{NewPost, PostId, Visibility};
use gaggle_protocol::model::record::{RecordKey, Value, operator_id};
use gaggle_protocol::model::requests::export::ExportCursor;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{PostsQuery, Query, Scope, StreamKind, Timeline};
use gaggle_protocol::model::requests::response::{QueryResponse, StreamEvent};

const ANN: PublicKey = PublicKey([1; 32]);
/// Follows Ann.
const BOB: PublicKey = PublicKey([2; 32]);

/// One side of a fork: a store in memory, with its own clock.
#[derive(Clone)]
struct Branch {
    rows: Tables,
    wall: Wall,
}

/// Two stores that write under one origin.
fn fork() -> (Branch, Branch) {
    let mut one = Branch { rows: Tables::default(), wall: Wall(1_780_000_000_000_000) };
    service::take_epoch(&mut one.rows, &WriterMark { process: id("W1"), pid: 1, version: 1 });
    one.write(Write::Index);
    one.begin("b");
    one.run(ANN, Operation::register("ann".parse().unwrap()));
    one.run(BOB, Operation::register("bob".parse().unwrap()));
    one.run(BOB, Operation::follow("ann"));
    (one.clone(), Branch { wall: Wall(one.wall.0 + 1_000_000), ..one })
}

fn post(visibility: Visibility, text: &str) -> Operation {
    Operation::Post(NewPost { visibility: Some(visibility), ..NewPost::new(text.parse().unwrap()) })
}

fn block() -> Operation {
    Operation::set_account(Collection::Block, "bob", Value::On)
}

impl Branch {
    fn commit(&mut self, id: WriteId, write: Write) -> Committed {
        self.wall.0 += 1_000;
        service::commit(&mut self.rows, Epoch(1), self.wall, &[(id, write)]).unwrap()
    }

    fn write(&mut self, write: Write) -> WriteOutcome {
        self.commit(WriteId(0), write).outcomes.remove(0).1
    }

    fn begin(&mut self, host: &str) {
        self.write(Write::SetOrigin(Origin { host: host.parse().unwrap(), incarnation: 1 }));
    }

    fn held(&self) -> VersionVector {
        service::store_state(&self.rows).vector
    }

    fn request(&mut self, key: PublicKey, id: RequestId, op: Operation) -> PostId {
        let request = OperationRequest::from_parts(key, id.clone(), op, Default::default());
        let outcome = self.write(Write::Operation(request));
        assert!(matches!(outcome, WriteOutcome::Request(Ok(_))), "{outcome:?}");
        PostId { author: UserId::of(&key), request: id }
    }

    fn run(&mut self, key: PublicKey, op: Operation) -> PostId {
        let id = uuid::Builder::from_unix_timestamp_millis(self.wall.0 / 1_000, &[0; 10]).into_uuid();
        self.request(key, id.into(), op)
    }

    fn compact_after_a_year(&mut self) {
        self.wall.0 += 365 * micros(limits::DAY);
        self.compact();
    }

    fn compact(&mut self) {
        let mut outcome = WriteOutcome::Compacting(CompactionStep::first(self.wall, self.held()));
        while let WriteOutcome::Compacting(step) = outcome {
            outcome = self.write(Write::Compact(step));
        }
    }

    /// Ann's posts after a cursor, as Bob reads them in pages of a size.
    fn pages(&self, since: &VersionVector, size: u32) -> Vec<String> {
        let mut since = since.clone();
        let mut texts = Vec::new();
        loop {
            let query = PostsQuery { since: Some(since), ..PostsQuery::newest(Timeline::By("ann".into()), size) };
            let page = self.query(UserId::of(&BOB), Query::Posts(query));
            let Ok(QueryResponse::Posts { posts, cursor, .. }) = page else { panic!("{page:?}") };
            if posts.is_empty() {
                return texts;
            }
            texts.extend(posts.into_iter().map(|post| post.text));
            assert!(texts.len() < 100, "{texts:?}");
            since = cursor;
        }
    }

    /// Uses up sequence numbers until this branch is as long as another.
    fn pad_to(&mut self, other: &Self) {
        while !self.held().covers(&other.held()) {
            self.run(BOB, post(Visibility::Public, "padding"));
        }
    }

    fn query(&self, key: UserId, query: Query) -> Result<QueryResponse, Refusal> {
        let request = QueryRequest::new(key, query, Readers::Everybody, self.held());
        request.evaluate(&self.rows)
    }

    fn shows(&self, reader: PublicKey, post: &PostId) -> bool {
        let found = self.query(UserId::of(&reader), Query::Posts(PostsQuery::newest(Timeline::One(post.clone()), 1)));
        matches!(found, Ok(QueryResponse::Posts { posts, .. }) if !posts.is_empty())
    }

    /// Runs a primary to which the other branch opens a stream. `check` sees the store after each commit.
    fn meet(&mut self, other: &Self, check: impl Fn(&Self)) {
        let me = id("W1");
        let relay = id("W2");
        let host = "b".parse().unwrap();
        let now = at(0);
        let mut primary = Primary::new(now, settings(&[host]), service::store_state(&self.rows));
        let after: Vec<_> = other.held().iter().map(|(origin, _)| (origin, self.held().get(origin))).collect();
        let batches = read_log(&other.rows, &after, usize::MAX).batches;
        let mut out = Outputs::new();
        for message in [SenderMessage::Open, SenderMessage::Batch { hlc: Hlc::ZERO, batches }] {
            primary.handle_sender(now.mono, relay, host, 1, message, &mut out);
        }
        for _ in 0..3 {
            let mut queue: VecDeque<_> = out.drain(..).collect();
            while let Some(output) = queue.pop_front() {
                if let Output::Send { to, message: PeerMessage::Repair(RepairMessage::Request(request)) } = &output {
                    let finding = request.evaluate(if *to == me { &self.rows } else { &other.rows });
                    primary.on_repair_response(now.mono, me, request.id, finding, &mut out);
                } else if let Output::Persist { id, write, .. } = output {
                    primary.on_persisted(now, self.commit(id, write), &mut out);
                    check(self);
                }
                queue.extend(out.drain(..));
            }
            primary.take_finished_repairs(&mut out);
            let common = self.held().common(&other.held());
            primary.repair_from(now.mono, host, Pairing { me, relay, common, mismatches: Vec::new() }, &mut out);
        }
    }

    /// Bob's home stream after a cursor.
    fn stream(&self, since: &VersionVector) -> Vec<String> {
        let user = UserId::of(&BOB);
        let kind = StreamKind::Home;
        let readers = Readers::Everybody;
        let stream = StreamSubscription { is_for_app: false, feed: FeedId(1), user, account: None, kind, readers };
        let (steps, _) = advance_streams(&self.rows, since, &self.held(), &[stream]);
        let text = |event| {
            if let StreamEvent::Post(post) = event {
                return Some(post.text);
            }
            matches!(event, StreamEvent::Deleted { .. }).then(|| "delete".to_owned())
        };
        steps.into_iter().flat_map(|step| step.events.unwrap()).filter_map(text).collect()
    }

    /// The posts and deletes that a mirror reads after a cursor.
    fn export(&self, since: &VersionVector) -> Vec<String> {
        let query = Query::Export(ExportCursor { held: since.clone(), tables: None }, Scope::All);
        let Ok(QueryResponse::Exported { items, more: false, .. }) = self.query(operator_id(), query) else { panic!() };
        let text = |payload| {
            if let Payload::Post(post) = payload {
                return Some(post.text.as_str().to_owned());
            }
            matches!(payload, Payload::Revision(_)).then(|| "delete".to_owned())
        };
        items.into_iter().filter_map(|item| text(item.payload)).collect()
    }
}

#[test]
fn a_repair_brings_a_block_before_the_post_that_followed_it() {
    let (mut ours, _) = fork();
    // These separate the two requests in the table, where the post comes first.
    for number in 0..40 {
        ours.request(ANN, format!("m{number}").parse().unwrap(), post(Visibility::Public, "shared"));
    }
    let mut theirs = ours.clone();
    theirs.request(ANN, "z".parse().unwrap(), block());
    let secret = theirs.request(ANN, "a".parse().unwrap(), post(Visibility::Private, "secret"));
    ours.pad_to(&theirs);
    ours.begin("a");
    ours.meet(&theirs, |store| assert!(!store.shows(BOB, &secret)));
    assert!(ours.shows(ANN, &secret));
}

#[test]
fn a_post_in_the_log_is_hidden_until_the_block_on_its_branch_arrives() {
    let (mut ours, mut theirs) = fork();
    theirs.run(ANN, block());
    ours.pad_to(&theirs);
    ours.begin("a");
    let secret = theirs.run(ANN, post(Visibility::Private, "secret"));
    ours.meet(&theirs, |store| assert!(!store.shows(BOB, &secret)));
    assert!(ours.shows(ANN, &secret));
}

#[test]
fn streams_jobs_and_exports_get_the_writes_that_a_repair_or_a_snapshot_brings() {
    const TEXT: &str = "see https://example.org/";
    let (mut ours, _) = fork();
    let regretted = ours.run(ANN, post(Visibility::Public, "regretted"));
    let mut theirs = ours.clone();
    theirs.run(ANN, post(Visibility::Public, TEXT));
    theirs.run(ANN, Operation::delete(regretted));
    ours.pad_to(&theirs);
    ours.begin("a");
    let cursor = ours.held();
    let mut refilled = ours.clone();
    ours.meet(&theirs, |_| ());
    let bytes = read_chunk(&theirs.rows, &[], usize::MAX).bytes;
    refilled.write(Write::Snapshot(Part { at: Vec::new(), bytes, next: None, vector: theirs.held() }));
    for mut store in [ours, refilled] {
        let jobs = tasks::read(View::new(&store.rows, &store.held()), operator_id(), &cursor, store.wall).unwrap();
        assert!(matches!(&jobs.caused[..], [job] if matches!(job.task, Task::Preview(..))), "{:?}", jobs.caused);
        for cut in [VersionVector::new(), store.held()] {
            store.write(Write::Truncate(cut));
            assert_eq!([store.stream(&cursor), store.export(&cursor)], [[TEXT, "delete"]; 2]);
        }
        assert_eq!(store.export(&VersionVector::new()).iter().filter(|text| *text == TEXT).count(), 1);
    }
}

#[test]
fn a_replica_that_was_away_for_a_year_brings_back_nothing_that_compaction_removed() {
    let (mut current, mut away) = fork();
    let follows = |store: &Branch| {
        let key = RecordKey::Account(UserId::of(&ANN));
        let writes = records::history(&store.rows, UserId::of(&BOB), Collection::Follow, &key);
        writes.iter().filter(|(_, value)| *value == Value::On).count()
    };
    current.run(BOB, Operation::unfollow("ann"));
    current.compact_after_a_year();
    let secret = current.run(ANN, post(Visibility::Private, "secret"));
    let kept = away.run(BOB, post(Visibility::Public, "kept"));
    away.pad_to(&current);
    assert_eq!([follows(&current), follows(&away)], [0, 1]);
    current.begin("a");
    away.begin("c");
    let before = current.clone();
    current.meet(&away, |store| assert_eq!(follows(store), 0));
    away.meet(&before, |store| assert!(!store.shows(BOB, &secret)));
    // A second round exchanges the redelivery entries that the repairs wrote.
    current.meet(&away, |_| ());
    away.meet(&current, |_| ());
    assert!(current.shows(ANN, &kept) && away.shows(ANN, &secret));
    assert_eq!(service::store_state(&current.rows).digest, service::store_state(&away.rows).digest);
}

#[test]
fn an_edit_is_not_exported_while_its_post_and_thus_its_audience_are_missing() {
    let (mut ours, mut theirs) = fork();
    let secret = theirs.run(ANN, post(Visibility::Private, "secret"));
    ours.pad_to(&theirs);
    theirs.run(ANN, Operation::edit(secret, "still secret".parse().unwrap()));
    let cursor = ours.held();
    let edit = read_log(&theirs.rows, &Vec::from_iter(cursor.iter()), usize::MAX).batches.remove(0);
    assert_eq!(ours.write(Write::Batch(edit)), WriteOutcome::Done);
    assert_eq!(ours.export(&cursor), [""; 0]);
}

#[test]
fn pages_after_a_cursor_have_each_repaired_post_once() {
    const TEXTS: [&str; 7] = ["ours 1", "ours 2", "ours 3", "theirs 1", "theirs 2", "theirs 3", "later"];
    let (mut ours, mut theirs) = fork();
    let before_fork = ours.held();
    for (own, other) in TEXTS[..3].iter().zip(&TEXTS[3..]) {
        ours.run(ANN, post(Visibility::Public, own));
        theirs.run(ANN, post(Visibility::Public, other));
    }
    ours.begin("a");
    let before_repair = ours.held();
    ours.meet(&theirs, |_| ());
    ours.run(ANN, post(Visibility::Public, "later"));
    for cut in [VersionVector::new(), ours.held()] {
        ours.write(Write::Truncate(cut));
        for size in [1, 2, 20] {
            assert_eq!(ours.pages(&before_repair, size), TEXTS[3..]);
            assert_eq!(ours.pages(&before_fork, size), TEXTS);
        }
    }
}
