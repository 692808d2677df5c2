//! Timelines, profiles and notifications are the same with the cache and without, whatever is written between them.

use gaggle_protocol::model::requests::query::PostsQuery;
use proptest::prelude::*;

use super::{begin, with_journal, writer};
use crate::store::Store;
use gaggle_base::id::{EntryId, Origin, PublicKey, RequestId, Seq, UserId, VersionVector};
use gaggle_base::time::{Hlc, Wall};
use gaggle_base::topology::Readers;
use gaggle_engine::dispatch::admission::OperationRequest;
use gaggle_engine::dispatch::query::QueryRequest;
use gaggle_engine::replica::caching::cache::Cache;
use gaggle_engine::replica::log::EntryBatch;
use gaggle_engine::replica::rows::{Limited, Rows};
use gaggle_engine::replica::trim::RetentionLimits;
use gaggle_engine::service;
use gaggle_engine::service::{Write, WriteId};
use gaggle_engine::social::tables::schema::Entry;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::record::operator_key;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query as model;
use gaggle_protocol::model::requests::query::{Query, Timeline};
use gaggle_protocol::model::users::account::Register;

const NAMES: [&str; 3] = ["ann", "bob", "eve"];

fn key(who: usize) -> PublicKey {
    PublicKey([u8::try_from(who).unwrap(); 32])
}

fn ask(key: PublicKey, id: RequestId, op: Operation) -> Write {
    Write::Operation(OperationRequest::from_parts(key, id, op, Default::default()))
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
        backdated: None,
        is_late_act: false,
    };
    Write::Batch(EntryBatch { origin, from: Seq(1), entries: vec![gaggle_base::convert::encode(&entry)] })
}

/// The users' operations, many of which are rejected.
#[derive(Default)]
struct Script {
    requests: usize,
    posts: Vec<PostId>,
}

impl Script {
    fn ask(&mut self, key: PublicKey, op: Operation) -> Write {
        self.requests += 1;
        let id: RequestId = self.requests.to_string().parse().unwrap();
        if matches!(op, Operation::Post(_)) {
            self.posts.push(PostId { author: UserId::of(&key), request: id.clone() });
        }
        ask(key, id, op)
    }

    /// All users have registered, followed each other and posted.
    fn beginning(&mut self) -> Vec<Write> {
        let everybody = || NAMES.into_iter().enumerate();
        let names = everybody().map(|(who, name)| (who, Operation::register(name.parse().unwrap())));
        let joins = everybody().flat_map(|(who, _)| NAMES.map(|name| (who, Operation::follow(name))));
        let posts = everybody().map(|(who, name)| (who, Operation::post(name.parse().unwrap())));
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
            2 => return self.ask(operator_key(), Operation::set_account(Collection::Suspend, name, value)),
            3 => return self.ask(operator_key(), Operation::set_post(Collection::Remove, post, value)),
            4 => Operation::set_account(Collection::Follow, name, value),
            5 => Operation::set_account(Collection::Mute, name, value),
            6 | 7 => Operation::set_post(Collection::Like, post, value),
            8 | 9 => Operation::set_post(Collection::Boost, post, value),
            10 | 11 => Operation::edit(post, text),
            12 | 13 => Operation::delete(post),
            14 | 15 => Operation::reply(post, text),
            _ => Operation::post(text),
        };
        self.ask(key(who), op)
    }
}

/// Readers are not shown the last entries yet, and the first attempt may look at too few rows.
fn compare(cache: &mut Cache, rows: &dyn Rows, who: usize, chance: usize) {
    let held = service::store_state(rows).vector;
    let shown = held.iter().map(|(origin, seq)| (origin, Seq(seq.0.saturating_sub(chance as u64 % 3)))).collect();
    let home = Query::Posts(PostsQuery::newest(Timeline::Home, 20));
    let mut request = QueryRequest::new(UserId::of(&key(who)), home, Readers::Everybody, shown);
    let _ = request.evaluate_cached(&Limited::new(rows, chance), cache);
    assert_eq!(request.evaluate_cached(rows, cache), request.evaluate(rows));

    let notifications = Query::Notifications { read: model::ReadOnes::Included, before: None, limit: 20 };
    for query in [Query::Profiles(NAMES.map(str::to_owned).into()), Query::Profile(None), notifications] {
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
            commit(vec![Write::Index]);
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
