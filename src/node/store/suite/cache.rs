//! Timelines, profiles and notifications are the same with the cache and without, whatever is written between them.

use proptest::prelude::*;

use super::{begin, with_journal, writer};
use crate::store::Store;
use gaggle_base::id::{EntryId, Origin, PublicKey, RequestId, Seq, UserId, VersionVector};
use gaggle_base::time::{Hlc, Wall};
use gaggle_base::topology::Readers;
use gaggle_engine::service::admission::{WriteOp, WriteRequest};
use gaggle_engine::service::answer::{QueryRequest, answer};
use gaggle_engine::service::cache::Cache;
use gaggle_engine::service::commit::{self, EntryBatch, Write, WriteId};
use gaggle_engine::service::entry::Entry;
use gaggle_engine::service::kind::Payload;
use gaggle_engine::service::post::PostId;
use gaggle_engine::service::query::{PostList, Query, Question};
use gaggle_engine::service::register::Register;
use gaggle_engine::service::rows::{Limited, Rows};
use gaggle_engine::service::set::{Setting, Value};
use gaggle_engine::service::trim::RetentionLimits;
use gaggle_protocol::model::record::operator_key;
use gaggle_protocol::model::requests::query as model;

const NAMES: [&str; 3] = ["ann", "bob", "eve"];

fn key(who: usize) -> PublicKey {
    PublicKey([u8::try_from(who).unwrap(); 32])
}

fn ask(key: PublicKey, id: RequestId, op: WriteOp) -> Write {
    Write::Request(WriteRequest { key, id, op, rules: Default::default() })
}

/// A user at another host registered this name earlier.
fn earlier_claim(name: &str) -> Write {
    let origin = Origin { host: name.parse().unwrap(), incarnation: 1 };
    let key = key(usize::from(name.as_bytes()[0]));
    let entry = Entry {
        id: EntryId { origin, seq: Seq(1) },
        hlc: Hlc(1),
        user: UserId::of(&key),
        request: name.parse().unwrap(),
        after: VersionVector::new(),
        payload: Payload::Register(Register { key, name: name.parse().unwrap() }),
    };
    Write::Batch(EntryBatch { origin, from: Seq(1), entries: vec![entry.encode()] })
}

/// The users' operations, many of which are rejected.
#[derive(Default)]
struct Script {
    requests: usize,
    posts: Vec<PostId>,
}

impl Script {
    fn ask(&mut self, key: PublicKey, op: WriteOp) -> Write {
        self.requests += 1;
        let id: RequestId = self.requests.to_string().parse().unwrap();
        if matches!(op, WriteOp::Post(_)) {
            self.posts.push(PostId { author: UserId::of(&key), request: id.clone() });
        }
        ask(key, id, op)
    }

    /// All users have registered, followed each other and posted.
    fn beginning(&mut self) -> Vec<Write> {
        let everybody = || NAMES.into_iter().enumerate();
        let names = everybody().map(|(who, name)| (who, WriteOp::register(name.parse().unwrap())));
        let joins = everybody().flat_map(|(who, _)| NAMES.map(|name| (who, WriteOp::join(name))));
        let posts = everybody().map(|(who, name)| (who, WriteOp::post(name.parse().unwrap())));
        names.chain(joins).chain(posts).map(|(who, op)| self.ask(key(who), op)).collect()
    }

    fn step(&mut self, what: u8, who: usize, chance: usize) -> Write {
        let post = self.posts[chance % self.posts.len()].clone();
        let name = NAMES[chance % NAMES.len()];
        let text = format!("{chance}").parse().unwrap();
        let value = if chance < 60 { Value::On } else { Value::Off };
        let op = match what {
            0 => return earlier_claim(name),
            1 => return Write::Trim(RetentionLimits { since: Hlc::ZERO, posts: Some(8), rows_min: 1 }),
            2 => return self.ask(operator_key(), WriteOp::set_person(Setting::Suspend, name, value)),
            3 => return self.ask(operator_key(), WriteOp::set_post(Setting::Remove, post, value)),
            4 => WriteOp::set_person(Setting::Join, name, value),
            5 => WriteOp::set_person(Setting::Mute, name, value),
            6 | 7 => WriteOp::set_post(Setting::Like, post, value),
            8 | 9 => WriteOp::set_post(Setting::Boost, post, value),
            10 | 11 => WriteOp::edit(post, text),
            12 | 13 => WriteOp::delete(post),
            14 | 15 => WriteOp::reply(post, text),
            _ => WriteOp::post(text),
        };
        self.ask(key(who), op)
    }
}

/// Readers are not shown the last entries yet, and the first attempt may look at too few rows.
fn compare(cache: &mut Cache, rows: &dyn Rows, who: usize, chance: usize) {
    let held = commit::store_state(rows).vector;
    let shown = held.iter().map(|(origin, seq)| (origin, Seq(seq.0.saturating_sub(chance as u64 % 3)))).collect();
    let question = Question::Timeline { of: PostList::Home, limit: 20, since: None, before: None, after: None };
    let query = Query { user: UserId::of(&key(who)), question };
    let _ = cache.answer(&Limited::new(rows, chance), &shown, Readers::Everybody, &query);
    let cached = cache.answer(rows, &shown, Readers::Everybody, &query);
    assert_eq!(cached, answer(rows, &shown, Readers::Everybody, &query));
    let mut request = QueryRequest::of_v1(query, shown, Readers::Everybody);
    let notifications = model::Query::new_notifications(model::ReadOnes::Included, None, 20);
    for query in [model::Query::Profiles(NAMES.map(str::to_owned).into()), model::Query::Profile(None), notifications] {
        request.query = query;
        cache.shrink_to(chance << 10);
        assert_eq!(request.evaluate_cached(rows, cache), request.evaluate(rows));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn the_cache_changes_no_answer(steps in proptest::collection::vec((0..22_u8, 0..NAMES.len(), 0..100_usize), 0..80)) {
        let folder = tempfile::tempdir().unwrap();
        // The journal is moved into the tables every few commits.
        let store = with_journal(folder.path(), 4 << 10);
        let epoch = store.take_epoch(&writer("W5", 5)).unwrap().epoch;
        let mut script = Script::default();
        let mut cache = Cache::default();
        let commit = |writes: Vec<Write>| {
            store.commit(epoch, Wall(1_000), writes.into_iter().map(|write| (WriteId(1), write)).collect()).unwrap();
        };
        store.commit(epoch, Wall(1_000), begin(1)).unwrap();
        if steps.len().is_multiple_of(2) {
            commit(vec![Write::RaiseVersion(gaggle_base::capability::CARDS), Write::Index]);
        }
        commit(script.beginning());
        for (what, who, chance) in steps {
            commit(vec![script.step(what, who, chance)]);
            if chance % 4 > 0 {
                store.read(&mut |rows| compare(&mut cache, rows, who, chance)).unwrap();
            }
        }
    }
}
