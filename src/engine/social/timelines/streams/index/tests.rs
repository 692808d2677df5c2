//! A step through the index of subscribers reads few rows, and delivers the same as a step without it.

use crate::replica::memory_tables::Tables;
use crate::replica::rows::{Changed, Limited, Rows, RowsVersion, Table, Walk};
use crate::service::Write;
use crate::service::testing::club::{ANN, BOB, CAT, DAN, club, new_post};
use crate::service::testing::host::{Host, user};
use crate::social::timelines::streams::{LiveRead, StreamIndex, StreamSubscription, advance_streams};
use gaggle_base::error::ErrorCode;
use gaggle_base::id::{FeedId, PublicKey, UserId, VersionVector};
use gaggle_base::time::Wall;
use gaggle_base::topology::Readers;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::numbered;
use gaggle_protocol::model::posts::post::Visibility;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::StreamKind;
use gaggle_protocol::model::users::personal::{ListMember, ListSettings, RepliesPolicy};

/// Rows that know how they differ from those of the previous step.
struct Versioned<'a> {
    now: &'a Tables,
    before: &'a Tables,
}

impl Rows for Versioned<'_> {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        self.now.get(table, key)
    }

    fn ascend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        self.now.ascend(table, from, to, visit);
    }

    fn descend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        self.now.descend(table, from, to, visit);
    }

    fn version(&self) -> Option<RowsVersion> {
        Some(RowsVersion(0, 0))
    }

    fn changed(&self, _: RowsVersion, visit: &mut dyn FnMut(Table, &[u8])) -> Changed {
        for table in Table::ALL {
            let rows = self.now.range(table, &[], &[]).chain(self.before.range(table, &[], &[]));
            let changed = rows.filter(|(key, _)| self.now.get(table, key) != self.before.get(table, key));
            changed.for_each(|(key, _)| visit(table, key));
        }
        Changed::Told
    }
}

/// Streams that advance through an index.
struct Live {
    index: StreamIndex,
    added: Vec<StreamSubscription>,
    cursor: VersionVector,
    before: Tables,
    /// The rows that the last step visited.
    visited: usize,
}

impl Live {
    /// The streams are numbered from 0.
    fn new(host: &Host, streams: impl IntoIterator<Item = (UserId, StreamKind)>) -> Self {
        let readers = Readers::Everybody;
        let stream = |(feed, (user, kind))| StreamSubscription {
            is_for_app: false,
            feed: FeedId(feed),
            user,
            account: None,
            kind,
            readers,
        };
        let added = (0..).zip(streams).map(stream).collect();
        let cursor = host.store_state().vector;
        let mut live = Self { index: StreamIndex::default(), added, cursor, before: Tables::default(), visited: 0 };
        assert_eq!(live.step(host), []);
        live
    }

    fn step(&mut self, host: &Host) -> Vec<(u64, Result<usize, ErrorCode>)> {
        self.step_to(host, host.store_state().vector)
    }

    /// Returns the number of events of each stream that has any, or its error.
    fn step_to(&mut self, host: &Host, high_watermark: VersionVector) -> Vec<(u64, Result<usize, ErrorCode>)> {
        let all: Vec<_> = self.index.streams().chain(&self.added).cloned().collect();
        let expected = advance_streams(&host.rows, &self.cursor, &high_watermark, &all);
        let added = std::mem::take(&mut self.added);
        let from = self.cursor.clone();
        let read = LiveRead { epoch: host.epoch, removed: Vec::new(), added, from, high_watermark };
        let rows = Versioned { now: &host.rows, before: &self.before };
        let counted = Limited::new(&rows, usize::MAX);
        assert_eq!(self.index.advance(&counted, &read), expected);
        self.visited = usize::MAX - counted.left();
        self.before = host.rows.clone();
        self.cursor = expected.1;
        let steps = expected.0.into_iter();
        steps.map(|step| (step.feed.0, step.events.map(|events| events.len()).map_err(|error| error.code))).collect()
    }
}

fn newest_club() -> Host {
    let mut host = club();
    host.write(Write::RaiseVersion(crate::wire::VERSION));
    host
}

#[test]
fn a_post_and_a_private_delete_visit_no_more_rows_beside_2000_unrelated_streams() {
    let [few, many] = [1, 400].map(|accounts: u32| {
        let mut host = newest_club();
        let mut streams = vec![(user(BOB), StreamKind::Home)];
        for number in 0..accounts {
            let key = PublicKey(blake3::hash(&number.to_be_bytes()).into());
            let name = format!("idle{number}");
            host.try_ask_by(key, "first", Operation::register(name.parse().unwrap())).unwrap();
            let by = StreamKind::By(name.clone());
            let hashtag = StreamKind::Hashtag(name);
            let kinds = [StreamKind::Home, StreamKind::Direct, StreamKind::List(1), by, hashtag];
            streams.extend(kinds.map(|kind| (UserId::of(&key), kind)));
        }
        let mut live = Live::new(&host, streams);
        host.publish(ANN, new_post(Visibility::Public, "hello #geese"));
        assert_eq!(live.step(&host), [(0, Ok(1))]);
        let of_post = live.visited;
        let private = host.publish(ANN, new_post(Visibility::Private, "hush"));
        live.step(&host);
        host.run(ANN, Operation::delete(private));
        assert_eq!(live.step(&host), [(0, Ok(1))]);
        [of_post, live.visited]
    });
    assert!(many == few && many[0] < 100, "{few:?} rows beside 5 streams, {many:?} beside 2,000");
}

#[test]
fn a_post_visits_no_more_rows_if_its_author_has_many_blocks_mutes_and_subscribers() {
    let [few, many] = [12, 200].map(|end: u8| {
        let mut host = newest_club();
        for who in 10..end {
            host.register(who, &format!("u{who}"));
            for collection in [Collection::Follow, Collection::NotifyOfPosts, Collection::Mute, Collection::Block] {
                host.run(who, Operation::set_account(collection, "ann", Value::On));
            }
            host.run(ANN, Operation::set_account(Collection::Block, format!("u{who}"), Value::On));
        }
        let mut live = Live::new(&host, [(user(BOB), StreamKind::Home)]);
        host.publish(ANN, new_post(Visibility::Public, "hello"));
        assert_eq!(live.step(&host), [(0, Ok(1))]);
        live.visited
    });
    assert_eq!(few, many);
}

#[test]
fn a_revocation_and_a_block_apply_before_readers_see_them() {
    let mut host = newest_club();
    host.ask(BOB, Operation::offer_code("secret", Wall(host.wall.0 + 1_000_000)).unwrap());
    host.add_device(7, "bob", "secret").unwrap();
    let mut live = Live::new(&host, [BOB, CAT, DAN].map(|who| (user(who), StreamKind::Public)));
    host.publish(ANN, new_post(Visibility::Public, "one"));
    assert_eq!(live.step(&host), [(0, Ok(1)), (1, Ok(1)), (2, Ok(1))]);
    host.publish(ANN, new_post(Visibility::Public, "two"));
    let visible = host.store_state().vector;
    host.ask(7, Operation::revoke_device(user(BOB)));
    host.run(ANN, Operation::set_account(Collection::Block, "cat", Value::On));
    assert_eq!(live.step_to(&host, visible), [(0, Err(ErrorCode::NotRegistered)), (2, Ok(1))]);
}

#[test]
fn streams_follow_changes_to_their_lists_that_become_visible_later() {
    let mut host = newest_club();
    let kinds = [StreamKind::List(1), StreamKind::By("eve".to_owned()), StreamKind::Hashtag("creme".to_owned())];
    let mut live = Live::new(&host, kinds.map(|kind| (user(BOB), kind)));
    let list = ListSettings { title: "geese".to_owned(), replies: RepliesPolicy::List, exclusive: false };
    let member = |value| Operation::set(Collection::ListMember, numbered::member_key(1, user(ANN)), value);
    host.run(BOB, Operation::set(Collection::List, numbered::key(1, 0), Value::of(&list)));
    let has_list = host.store_state().vector;
    assert_eq!(live.step_to(&host, live.cursor.clone()), []);
    host.run(BOB, member(Value::of(&ListMember { account: user(ANN) })));
    host.register(5, "eve");
    assert_eq!(live.step_to(&host, has_list), []);
    host.publish(ANN, new_post(Visibility::Public, "one"));
    host.publish(5, new_post(Visibility::Public, "#Crème"));
    assert_eq!(live.step(&host), [(0, Ok(1)), (1, Ok(1)), (2, Ok(1))]);
    host.run(BOB, member(Value::Off));
    host.publish(ANN, new_post(Visibility::Public, "two"));
    assert_eq!(live.step(&host), []);
}
