//! Tests of the checker on scripted histories. For each guarantee, the checker must reject a bad history and name that
//! guarantee, and must accept a history that differs in one fact.

mod cluster;
mod people;

use gaggle_base::id::{Digest, EntryId, Epoch, Origin, PublicKey, RequestId, Seq, SessionToken, UserId, VersionVector};
use gaggle_base::time::Hlc;
use gaggle_base::topology::AckLevel;
use gaggle_engine::replica::meta::StoreState;
use gaggle_engine::social::tables::schema::Entry;
use gaggle_engine::wire::client::Written;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::Change;
use gaggle_protocol::model::posts::post::Revision;
use gaggle_protocol::model::posts::post::{Post, PostId};
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::accepted::Accepted;
use gaggle_protocol::model::requests::response::{PostView, QueryResponse, StreamEvent};
use gaggle_protocol::model::users::account::Register;
use gaggle_protocol::order::Timestamp;

use super::{CallFacts, Facts, Guarantee, History, Memory, PAGE_POSTS, Session, UserOp, Verdict, Walk};

/// The guarantee that a verdict reports as broken.
fn broken(verdict: Verdict) -> Option<Guarantee> {
    verdict.err().map(|breach| breach.promise)
}

/// A history with two users and two hosts. Its clock advances with every entry.
struct Script {
    history: History,
    clock: u64,
}

impl Script {
    fn new() -> Self {
        let mut history = History::default();
        history.hosts.extend([Facts::default(), Facts::default()]);
        for person in 0..2_u8 {
            let mut memory = Memory::new(PublicKey([person; 32]), &format!("person{person}"));
            memory.registered = true;
            history.people.push(memory);
        }
        Self { history, clock: 0 }
    }

    fn user(&self, person: usize) -> UserId {
        UserId::of(&self.history.people[person].key)
    }

    /// Starts a call, and makes one attempt with the user's full token.
    fn call(&mut self, person: usize, id: &str, want: UserOp) -> CallFacts {
        let mut asked = self.history.on_call(person, id.parse().unwrap(), want);
        let token = self.history.people[person].token.clone();
        self.history.on_attempt(&mut asked, &token);
        asked
    }

    /// Builds the entry that host 0 creates for a call, with this sequence number and the next timestamp.
    fn entry(&mut self, person: usize, asked: &CallFacts, seq: u64) -> Entry {
        self.clock += 1;
        let followee = |whom: usize| UserId::of(&self.history.people[whom].key);
        let op = match &asked.want {
            UserOp::Post { text } => Payload::Post(Post::from_parts(text.parse().unwrap(), Default::default())),
            UserOp::Join(whom) => Payload::Record(Record {
                collection: Collection::Follow,
                key: RecordKey::Account(followee(*whom)),
                value: Value::On,
            }),
            UserOp::Leave(whom) => Payload::Record(Record {
                collection: Collection::Follow,
                key: RecordKey::Account(followee(*whom)),
                value: Value::Off,
            }),
            UserOp::Like(post) => {
                let subject = RecordKey::Post(self.post_id(post));
                Payload::Record(Record { collection: Collection::Like, key: subject, value: Value::On })
            }
            UserOp::Unlike(post) => {
                let subject = RecordKey::Post(self.post_id(post));
                Payload::Record(Record { collection: Collection::Like, key: subject, value: Value::Off })
            }
            UserOp::Edit { post, text } => {
                let post = self.post_id(post);
                let text = Some(text.parse().unwrap());
                Payload::Revision(Revision { post, change: Change { text, presentation: None, ..Change::default() } })
            }
            UserOp::Delete(post) => Payload::Revision(Revision {
                post: self.post_id(post),
                change: Change { text: None, presentation: None, ..Change::default() },
            }),
            UserOp::Register | UserOp::Timeline | UserOp::Page { .. } | UserOp::Users | UserOp::Member => {
                let person = &self.history.people[person];
                Payload::Register(Register { key: person.key, name: person.name.parse().unwrap() })
            }
        };
        let id = EntryId { origin: origin(), seq: Seq(seq) };
        let hlc = Hlc(self.clock);
        let user = self.user(person);
        Entry {
            id,
            hlc,
            user,
            request: asked.id.clone(),
            after: VersionVector::new(),
            payload: op,
            backdated: None,
            is_late_act: false,
        }
    }

    fn post_id(&self, post: &RequestId) -> PostId {
        PostId { author: self.user(self.history.posts[post].author), request: post.clone() }
    }

    /// Makes entries durable on a host.
    fn commit(&mut self, host: usize, entries: &[Entry]) -> Verdict {
        let upto = entries.iter().map(|entry| entry.id.seq.0).max().unwrap_or(0);
        self.history.on_durable(host, &store_state(upto, upto.into()), None, self.clock)?;
        self.history.on_entries(host, entries, self.clock)
    }

    /// Acknowledges an entry to the user who requested it.
    fn acknowledge(&mut self, person: usize, asked: &CallFacts, entry: &Entry) -> Verdict {
        let token = SessionToken { vector: vector(entry.id.seq.0), hlc: entry.hlc };
        self.history.people[person].token.merge(&token);
        self.history.on_written(person, asked, &self.written(person, entry))
    }

    fn written(&self, person: usize, entry: &Entry) -> Written {
        let user = self.user(person);
        let name = self.history.people[person].name.clone();
        let accepted = Accepted { entry: entry.id, hlc: entry.hlc, user, name };
        Written { accepted, copies: 2, ack: AckLevel::Peer, host: "host1".parse().unwrap() }
    }

    /// Calls, commits on both hosts and acknowledges.
    fn write(&mut self, person: usize, id: &str, want: UserOp, seq: u64) -> Entry {
        let asked = self.call(person, id, want);
        let entry = self.entry(person, &asked, seq);
        for host in 0..2 {
            assert_eq!(self.commit(host, std::slice::from_ref(&entry)), Ok(()));
        }
        assert_eq!(self.acknowledge(person, &asked, &entry), Ok(()));
        entry
    }

    fn shown(&self, person: usize, entry: &Entry) -> PostView {
        let Payload::Post(Post { text, .. }) = &entry.payload else { panic!("not a post: {entry:?}") };
        let timestamp = Timestamp { hlc: entry.hlc, origin: entry.id.origin };
        let author = self.history.people[person].name.clone();
        let text = text.to_string();
        PostView {
            id: entry.request.clone(),
            author,
            timestamp,
            seq: entry.id.seq,
            text,
            cursor: VersionVector::new(),
            details: Default::default(),
        }
    }

    /// Returns a timeline to a user, from a host that holds the entries up to `upto`.
    fn timeline(&mut self, person: usize, posts: Vec<PostView>, upto: u64) -> Verdict {
        let asked = self.call(person, "timeline", UserOp::Timeline);
        self.history.people[person].token.vector.merge(&vector(upto));
        self.history.on_answer(
            person,
            &asked,
            &QueryResponse::Posts { posts, more: false, cursor: vector(upto), accounts: None },
        )
    }

    /// Returns the next page of user 0's posts, from a host that holds the entries up to `upto`.
    fn page(&mut self, person: usize, posts: Vec<PostView>, upto: u64) -> Verdict {
        let walk = self.history.people[person].walk.get_or_insert_with(|| Walk::of(0));
        let want = UserOp::Page { of: 0, since: walk.cursor.clone() };
        self.history.people[person].token.vector.merge(&vector(upto));
        let asked = self.call(person, "page", want);
        self.history.on_answer(
            person,
            &asked,
            &QueryResponse::Posts { posts, more: false, cursor: vector(upto), accounts: None },
        )
    }

    /// Delivers posts on a user's stream, and moves its cursor to `upto`.
    fn deliver(&mut self, person: usize, posts: &[PostView], upto: u64) -> Verdict {
        let token = SessionToken { vector: vector(upto), hlc: Hlc(self.clock) };
        let items = posts.iter().cloned().map(StreamEvent::Post).collect();
        self.history.on_items(person, None, items, &vector(upto), &token)
    }
}

fn post(text: &str) -> UserOp {
    UserOp::Post { text: text.to_owned() }
}

fn request(id: &str) -> RequestId {
    id.parse().unwrap()
}

fn origin() -> Origin {
    Origin { host: "host1".parse().unwrap(), incarnation: 1 }
}

fn vector(seq: u64) -> VersionVector {
    let mut vector = VersionVector::new();
    if seq > 0 {
        vector.set(origin(), Seq(seq));
    }
    vector
}

/// A state that holds host 0's entries up to this seq.
fn store_state(seq: u64, digest: u128) -> StoreState {
    StoreState {
        epoch: Epoch(1),
        origin: Some(origin()),
        vector: vector(seq),
        hlc: Hlc(seq),
        digest: Digest(digest),
        entries: seq,
        cut: VersionVector::new(),
        snapshot: None,
        trim: Hlc::ZERO,
        unheld: VersionVector::new(),
        version: 1,
        is_index_due: false,
        disk: Default::default(),
    }
}
