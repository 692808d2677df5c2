//! The rows and distinct pages of a request with its profiles, from an empty cache, on small sites with the two shapes of
//! `benches/community`. A page is modelled as a run of consecutive rows. `--nocapture` shows the counts.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{RngCore, SeedableRng};

use crate::dispatch::query::QueryRequest;
use crate::replica::caching::cache::Cache;
use crate::replica::digest::Digested;
use crate::replica::memory_tables::Tables;
use crate::replica::merge;
use crate::replica::rows::{Rows, RowsVersion, Table, Walk};
use crate::service::testing::federation::{NOW, Remote};
use crate::service::testing::scale::{Site, key, name, text};
use crate::social::tables::derived::{PREFIX, STATE_KEY};
use crate::social::tables::schema::Entry;
use gaggle_base::id::{EntryId, Seq, UserId, VersionVector};
use gaggle_base::time::{Hlc, Wall};
use gaggle_base::topology::Readers;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::{Post, PostExtension, PostId};
use gaggle_protocol::model::record::{Record, RecordKey, Value, key_of};
use gaggle_protocol::model::requests::query::{PostsQuery, Query, Timeline};
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::users::account::Register;

/// More give more realistic counts, and take longer.
const ACCOUNTS: u32 = 400;
const READERS: usize = ACCOUNTS as usize / 100;
/// The bytes of the rows that a packed page holds.
const PAGE_BYTES: usize = 8 << 10;

/// A site that is being filled.
struct Seeded {
    site: Site,
    random: ChaCha8Rng,
    last: Seq,
    users: Vec<UserId>,
}

impl Seeded {
    /// In each round, some account posts, and a local one follows and likes.
    fn new(is_remote: fn(u32) -> bool, rounds: u32) -> Self {
        let site = Site::at("a");
        let random = ChaCha8Rng::seed_from_u64(1);
        let mut seeded = Self { site, random, last: Seq::ZERO, users: Vec::new() };
        (0..ACCOUNTS).for_each(|who| seeded.register(who, is_remote));
        let members =
            Vec::from_iter((0..ACCOUNTS).filter(|who| !is_remote(*who)).map(|who| seeded.users[who as usize]));
        let users = seeded.users.clone();
        let mut posts = Vec::<PostId>::new();
        for round in 0..rounds {
            let author = users[seeded.rank(users.len(), if round % 4 == 0 { 4 } else { 1 })];
            let reply_to = (round % 10 > 6).then(|| posts[posts.len() - 1 - seeded.rank(posts.len(), 4)].clone());
            let words = text("Counted forty geese over the lake this morning, all of them flying south.");
            let post = Post { reply_to, ..Post::from_parts(words, PostExtension::default()) };
            posts.push(seeded.write(author, Payload::Post(post)));
            let recent = RecordKey::Post(posts[posts.len() - 1 - seeded.rank(posts.len(), 4)].clone());
            let popular = RecordKey::Account(users[seeded.rank(users.len(), 4)]);
            let mark = if round % 10 == 0 { Collection::Boost } else { Collection::Like };
            for (collection, key) in [(mark, recent), (Collection::Follow, popular)] {
                let member = members[seeded.rank(members.len(), 1)];
                seeded.write(member, Payload::Record(Record { collection, key, value: Value::On }));
            }
        }
        seeded
    }

    /// A number below `end`. A higher power favours low ones.
    fn rank(&mut self, end: usize, power: u32) -> usize {
        let fraction = u128::from(self.random.next_u32() >> 16);
        usize::try_from((end as u128 * fraction.pow(power)) >> (16 * power)).unwrap()
    }

    fn register(&mut self, who: u32, is_remote: fn(u32) -> bool) {
        let name = name(who);
        let remote = is_remote(who).then_some(Remote(&name));
        let key = remote.map_or(key(who), Remote::key);
        let user = UserId::of(&key);
        self.users.push(user);
        self.write(user, Payload::Register(Register { key, name: name.parse().unwrap() }));
        let Some(remote) = remote else { return };
        let actor = Record {
            collection: Collection::RemoteActor,
            key: RecordKey::Own,
            value: Value::of(&remote.actor().actor),
        };
        let handle = Record {
            collection: Collection::RemoteHandle,
            key: RecordKey::Id(key_of(remote.handle())),
            value: Value::On,
        };
        for record in [actor, handle] {
            self.write(user, Payload::Record(record));
        }
    }

    fn write(&mut self, user: UserId, payload: Payload) -> PostId {
        self.last = self.last.next();
        let id = EntryId { origin: self.site.host.origin, seq: self.last };
        let hlc = Hlc::at(Wall(NOW + self.last.0 * 60_000_000));
        let request = format!("r{:025}", self.last.0).parse().unwrap();
        let entry =
            Entry { id, hlc, user, request, after: VersionVector::new(), payload, backdated: None, is_late_act: false };
        merge::apply(&mut Digested::new(&mut self.site.host.rows, Table::Posts), &mut Hlc(0), &entry);
        PostId { author: user, request: entry.request }
    }

    /// Evaluates a query, and then one for the accounts in its response, as a gateway does.
    fn request(&self, rows: &dyn Rows, reader: UserId, query: &Query) -> [QueryResponse; 2] {
        let evaluate = |query| {
            let held = VersionVector::from_iter([(self.site.host.origin, self.last)]);
            QueryRequest::new(reader, query, Readers::Everybody, held)
                .evaluate_cached(rows, &mut Cache::default())
                .unwrap()
        };
        let page = evaluate(query.clone());
        let mut names = BTreeSet::new();
        if let QueryResponse::Posts { posts, .. } = &page {
            names.extend(posts.iter().map(|post| post.author.clone()));
        } else if let QueryResponse::Notifications { found, .. } = &page {
            names.extend(found.iter().map(|one| one.by.clone()));
        }
        [page, evaluate(Query::Profiles(names.into_iter().collect()))]
    }
}

/// Rows that count each seek and each visited row, and note their pages.
struct Counting<'a> {
    rows: &'a Tables,
    /// The first key of each page.
    starts: [Vec<Vec<u8>>; Table::ALL.len()],
    /// Without them, cards and single index rows look absent, so reads fall back to the tables.
    has_shortcuts: bool,
    reads: Cell<usize>,
    pages: RefCell<BTreeSet<(Table, usize)>>,
}

impl<'a> Counting<'a> {
    fn new(rows: &'a Tables) -> Self {
        let starts = Table::ALL.map(|table| {
            let mut starts = Vec::new();
            let mut bytes = 0;
            rows.ascend(table, &[], &[], &mut |key, value| {
                bytes += key.len() + value.len();
                starts.resize_with(bytes / PAGE_BYTES, || key.to_vec());
                Walk::On
            });
            starts
        });
        Self { rows, starts, has_shortcuts: true, reads: Cell::new(0), pages: RefCell::default() }
    }

    fn touch<T>(&self, table: Table, key: &[u8], result: T) -> T {
        self.reads.set(self.reads.get() + 1);
        self.pages.borrow_mut().insert((table, self.starts[table as usize].partition_point(|start| start[..] <= *key)));
        result
    }
}

impl Rows for Counting<'_> {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        let is_shortcut = table == Table::Meta && key.starts_with(PREFIX) && key != STATE_KEY;
        if is_shortcut && !self.has_shortcuts { None } else { self.touch(table, key, self.rows.get(table, key)) }
    }

    fn ascend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        self.touch(table, from, self.rows)
            .ascend(table, from, to, &mut |key, row| self.touch(table, key, visit(key, row)));
    }

    fn descend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        self.touch(table, to, self.rows)
            .descend(table, from, to, &mut |key, row| self.touch(table, key, visit(key, row)));
    }

    fn version(&self) -> Option<RowsVersion> {
        Some(RowsVersion(0, 0))
    }

    fn unlimited(&self) -> Option<&dyn Rows> {
        Some(self.rows)
    }
}

/// Checks that the shortcuts change no response, and save rows and pages of records. The readers are `step` apart.
fn compare(shape: &str, seeded: &Seeded, step: usize) {
    let mut rows = Counting::new(&seeded.site.host.rows);
    let home = Query::Posts(PostsQuery::newest(Timeline::HomeWithHistory, 20));
    for (label, query) in [("home", home), ("notifications", Query::notifications(20))] {
        let [without, with] = [false, true].map(|has_shortcuts| {
            rows.has_shortcuts = has_shortcuts;
            let mut responses = Vec::new();
            let mut pages = [0; Table::ALL.len()];
            for reader in seeded.users.iter().step_by(step).take(READERS) {
                responses.push(seeded.request(&rows, *reader, &query));
                rows.pages.take().into_iter().for_each(|(table, _)| pages[table as usize] += 1);
            }
            let reads = rows.reads.take() / READERS;
            let all = pages.iter().sum::<usize>() / READERS;
            let each = Table::ALL.map(|table| (table, pages[table as usize] / READERS));
            println!("{shape}, {label}, shortcuts {has_shortcuts}: {reads} rows, {all} pages: {each:?}");
            (responses, reads, pages[Table::Settings as usize])
        });
        assert!(with.0 == without.0, "{label}: the responses differ");
        // On so small a site, the profiles of remote authors may need every page that a timeline saves.
        assert!(with.1 < without.1 && (query.is_home_page() || with.2 < without.2), "{label}");
    }
}

#[test]
fn cards_and_indexes_save_reads_in_a_community() {
    compare("community", &Seeded::new(|who| who % 5 == 4, 15 * ACCOUNTS), 10);
}

#[test]
fn cards_and_indexes_save_reads_in_the_fediverse() {
    compare("fediverse", &Seeded::new(|who| who % 100 > 0, 8 * ACCOUNTS), 100);
}
