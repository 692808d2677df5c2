//! The checks that follow the faults. The cluster must recover within a bound (P7). Its final state must then match a
//! model that is computed from the entries alone, by the merge rules of `docs/design/data-model.md`.

use gaggle_protocol::model::posts::post::Change;
use std::collections::{BTreeMap, BTreeSet};

use gaggle_base::error::Refusal;
use gaggle_base::id::{Digest, EntryId, PostText, ProcessId, RequestId, UserId, VersionVector};
use gaggle_base::time::Hlc;
use gaggle_engine::replica::trim::Trim;
use gaggle_engine::social::tables::schema::Entry;
use gaggle_engine::wire::heartbeat::Duty;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::Revision;
use gaggle_protocol::model::posts::post::{Post, PostId};
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::users::account::Register;
use gaggle_protocol::order::Timestamp;

use super::{Guarantee, History, Verdict, Violation, never};

/// The state that a set of entries must merge to, computed independently of the engine.
#[derive(Debug, Default)]
struct Model {
    /// The owner of each name, which is the user with the earliest claim.
    owners: BTreeMap<String, (Timestamp, UserId)>,
    posts: BTreeMap<(UserId, RequestId), (Timestamp, PostText)>,
    /// The timestamp at which each `(follower, followee)` pair began.
    joined: BTreeMap<(UserId, UserId), Timestamp>,
    /// How many users like each post.
    likes: BTreeMap<PostId, u32>,
}

/// The changes to one toggle or text: for each request, its earliest timestamp and the value that it sets.
type Changes<'a, T> = BTreeMap<&'a RequestId, (Timestamp, T)>;

/// Adds a change. A request that several hosts accepted counts once, at its earliest timestamp.
fn add<'a, T: Ord>(changes: &mut Changes<'a, T>, entry: &'a Entry, to: T) {
    let change = (entry.timestamp(), to);
    match changes.get_mut(&entry.request) {
        Some(first) if *first <= change => {}
        Some(first) => *first = change,
        None => drop(changes.insert(&entry.request, change)),
    }
}

impl Model {
    fn of(entries: &[Entry]) -> Self {
        let mut model = Self::default();
        // For each toggle and each text, the change with the latest timestamp wins.
        let mut toggles: BTreeMap<(UserId, Collection, &RecordKey), Changes<'_, bool>> = BTreeMap::new();
        let mut edits: BTreeMap<(UserId, RequestId), Changes<'_, &PostText>> = BTreeMap::new();
        let mut registered: BTreeMap<UserId, (Timestamp, String)> = BTreeMap::new();
        let mut trim = Hlc::ZERO;
        let mut deleted = BTreeSet::new();
        for entry in entries {
            let timestamp = entry.timestamp();
            let user = entry.user;
            match &entry.payload {
                Payload::Post(Post { text, .. }) => {
                    let key = (user, entry.request.clone());
                    let first = model.posts.entry(key).or_insert_with(|| (timestamp, text.clone()));
                    first.0 = first.0.min(timestamp);
                }
                Payload::Record(Record { collection: setting, key: subject, value }) => {
                    add(toggles.entry((user, *setting, subject)).or_default(), entry, *value == Value::On);
                }
                Payload::Revision(Revision { post, change: Change { text: Some(text), .. } }) => {
                    add(edits.entry((post.author, post.request.clone())).or_default(), entry, text);
                }
                Payload::Revision(Revision { post, change: Change { text: None, .. } }) => {
                    deleted.insert(post.clone());
                }
                Payload::Trim(Trim { before }) => trim = trim.max(*before),
                Payload::Register(Register { name, .. }) => {
                    let first = registered.entry(user).or_insert((timestamp, name.folded()));
                    if timestamp < first.0 {
                        *first = (timestamp, name.folded());
                    }
                }
            }
        }
        model.posts.retain(|(author, request), (timestamp, _)| {
            let post = PostId { author: *author, request: request.clone() };
            timestamp.hlc >= trim && !deleted.contains(&post)
        });
        for (post, changes) in edits {
            if let (Some(post), Some((_, text))) = (model.posts.get_mut(&post), changes.into_values().max()) {
                post.1 = text.clone();
            }
        }
        for (user, (timestamp, name)) in registered {
            let owner = model.owners.entry(name).or_insert((timestamp, user));
            *owner = (*owner).min((timestamp, user));
        }
        for ((user, setting, subject), changes) in toggles {
            let changes: BTreeSet<_> = changes.into_values().collect();
            // Both sides of a partition may have turned it on. It counts from the first "on" after the last "off".
            let Some((timestamp, _)) = changes.into_iter().rev().take_while(|(_, is_on)| *is_on).last() else {
                continue;
            };
            match (setting, subject) {
                (Collection::Follow, RecordKey::Account(followee)) => {
                    model.joined.insert((user, *followee), timestamp);
                }
                (Collection::Like, RecordKey::Post(post)) => *model.likes.entry(post.clone()).or_default() += 1,
                (_, _) => {}
            }
        }
        model
    }

    /// A user's own posts, and the posts of followed users since the follow, oldest first.
    fn timeline(&self, user: UserId) -> Vec<RequestId> {
        let mut shown: Vec<(Timestamp, RequestId)> = self
            .posts
            .iter()
            .filter(|((author, _), (timestamp, _))| {
                *author == user || self.joined.get(&(user, *author)).is_some_and(|since| since < timestamp)
            })
            .map(|((_, id), (timestamp, _))| (*timestamp, id.clone()))
            .collect();
        shown.sort();
        shown.into_iter().map(|(_, id)| id).collect()
    }
}

/// The state of the cluster at one moment after the faults.
#[derive(Debug, Default)]
pub(crate) struct ClusterState {
    /// The processes that are not running, with their states.
    pub(crate) down: Vec<(ProcessId, String)>,
    /// Each group of processes that needs exactly one holder of a duty, with the actual holders.
    pub(crate) duties: Vec<(String, Duty, Vec<ProcessId>)>,
    /// The drained processes that hold a duty although another process could take it.
    pub(crate) unwilling: Vec<(ProcessId, Duty)>,
    /// The pending calls: the user, the request id and a description.
    pub(crate) waiting: Vec<(usize, RequestId, String)>,
    /// Each host's version vector and digest, or `None` before its first commit.
    pub(crate) held: Vec<Option<(VersionVector, Digest)>>,
}

/// The work that was outstanding at one moment. It must complete even while users keep adding more.
#[derive(Debug)]
pub(crate) struct Mark {
    /// The union of all hosts' version vectors.
    held: VersionVector,
    waiting: BTreeSet<RequestId>,
}

fn unavailable(what: String) -> Violation {
    Violation { promise: Guarantee::P7, what }
}

impl ClusterState {
    /// Checks that all processes run, and that each duty has exactly one holder, undrained if possible.
    pub(crate) fn check_duties(&self) -> Verdict {
        if let Some((proc, state)) = self.down.first() {
            return Err(unavailable(format!("{proc} is {state}")));
        }
        if let Some((group, duty, holders)) = self.duties.iter().find(|(_, _, holders)| holders.len() != 1) {
            return Err(unavailable(format!("{group} has {duty:?} at {holders:?}")));
        }
        if let Some((proc, duty)) = self.unwilling.first() {
            return Err(unavailable(format!("{proc} was drained, and has {duty:?} though another would take it")));
        }
        Ok(())
    }

    pub(crate) fn mark(&self) -> Mark {
        let mut held = VersionVector::new();
        for (vector, _) in self.held.iter().flatten() {
            held.merge(vector);
        }
        Mark { held, waiting: self.waiting.iter().map(|(_, id, _)| id.clone()).collect() }
    }

    /// Checks that every host holds the mark's entries, and that the mark's pending calls have completed.
    pub(crate) fn fulfils(&self, mark: &Mark) -> Verdict {
        let holds =
            |held: &Option<(VersionVector, Digest)>| held.as_ref().is_some_and(|(vector, _)| vector.covers(&mark.held));
        if let Some(host) = self.held.iter().position(|held| !holds(held)) {
            let found = self.held[host].as_ref().map(|(vector, _)| vector);
            return Err(unavailable(format!("host {host} holds {found:?}, and should hold {:?}", mark.held)));
        }
        if let Some((person, _, call)) = self.waiting.iter().find(|(_, id, _)| mark.waiting.contains(id)) {
            return Err(unavailable(format!("person{person} still waits for {call}")));
        }
        Ok(())
    }
}

/// The results of the final queries on one host.
#[derive(Debug, Default)]
pub(crate) struct Shown {
    pub(crate) host: usize,
    /// Each user's timeline, oldest first.
    pub(crate) timelines: BTreeMap<usize, Result<Vec<RequestId>, Refusal>>,
    /// Each user's displayed name, and the case-folded name that was registered.
    pub(crate) names: BTreeMap<usize, (String, String)>,
    /// Each post's text and number of likes.
    pub(crate) posts: BTreeMap<PostId, (String, u32)>,
}

impl History {
    /// Checks for full recovery: duties are held, no call is pending, replicas are equal, and streams have caught up.
    pub(crate) fn on_moment(&self, moment: &ClusterState) -> Verdict {
        moment.check_duties()?;
        if let Some((person, _, call)) = moment.waiting.first() {
            return Err(unavailable(format!("person{person} waits for {call}")));
        }
        let held: Vec<_> = moment.held.iter().flatten().collect();
        let differs = |(vector, digest): &(VersionVector, Digest)| {
            held.iter().any(|(other, found)| other == vector && found != digest)
        };
        never(held.iter().any(|one| differs(one)), Guarantee::P5, || {
            format!("hosts differ in state: {:#?}", moment.held)
        })?;
        let same = moment.held.windows(2).all(|pair| pair[0] == pair[1]) && held.len() == moment.held.len();
        never(!same, Guarantee::P7, || format!("hosts differ: {:#?}", moment.held))?;
        self.check_feeds()
    }

    /// P8: each stream has delivered every post of the model's timeline that its user had not already read.
    fn check_feeds(&self) -> Verdict {
        let model = Model::of(&self.entries(0));
        for (index, person) in self.people.iter().enumerate() {
            let Some(state) = person.feed.as_ref().filter(|_| person.edges_certain) else { continue };
            let timeline = model.timeline(UserId::of(&person.key));
            let missed: Vec<_> =
                timeline.into_iter().filter(|id| !state.before.contains(id) && !state.delivered.contains(id)).collect();
            never(!missed.is_empty(), Guarantee::P8, || {
                format!("person{index}'s feed at {:?} has not delivered {missed:?}", state.cursor)
            })?;
        }
        Ok(())
    }

    /// Everything that a host holds, whether its log still has it or not.
    fn entries(&self, host: usize) -> Vec<Entry> {
        self.archive.values().filter(|entry| self.hosts[host].holds(entry.id)).cloned().collect()
    }

    /// Compares what the hosts hold with what was acknowledged, and what they show with the model.
    pub(crate) fn on_end(&self, shown: &[Shown]) -> Verdict {
        let entries = self.entries(0);
        let held: BTreeSet<_> = entries.iter().map(|entry| entry.id).collect();
        for (index, person) in self.people.iter().enumerate() {
            let user = UserId::of(&person.key);
            let lost = person
                .acknowledged
                .iter()
                .filter(|(_, entry)| !self.is_gone(**entry))
                .find(|(id, entry)| !held.contains(entry) || !self.carries(**entry, user, id));
            if let Some(lost) = lost {
                never(true, Guarantee::P1, || format!("person{index}'s acknowledged {lost:?} is lost"))?;
            }
        }
        let is_lost = |entry: &&EntryId| !self.hosts[0].holds(**entry) && !self.is_gone(**entry);
        if let Some(lost) = self.privacy.acknowledged.iter().find(is_lost) {
            never(true, Guarantee::P1, || format!("a member's acknowledged {lost:?} is lost"))?;
        }
        let model = Model::of(&entries);
        for shown in shown {
            for (person, timeline) in &shown.timelines {
                self.compare_timeline(&model, shown.host, *person, timeline)?;
            }
            for (post, (text, likes)) in &shown.posts {
                let said = model.posts.get(&(post.author, post.request.clone())).map(|(_, text)| text.as_str());
                never(said != Some(text.as_str()), Guarantee::P5, || {
                    format!("host {} says that {post:?} is {text:?}, and it is {said:?}", shown.host)
                })?;
                let expected = model.likes.get(post).copied().unwrap_or(0);
                never(*likes != expected, Guarantee::P5, || {
                    format!("host {} says that {likes} people like {post:?}, and it is {expected}", shown.host)
                })?;
            }
            for (person, name) in &shown.names {
                self.compare_name(&model, shown.host, *person, name)?;
            }
        }
        Ok(())
    }

    /// Whether an entry can acknowledge this request. A registration or a revision may belong to an earlier request:
    /// confirming a name, for example, returns the entry that registered it.
    fn carries(&self, id: EntryId, user: UserId, request: &RequestId) -> bool {
        self.archive.get(&id).is_some_and(|entry| {
            entry.user == user
                && (entry.request == *request || matches!(entry.payload, Payload::Register(_) | Payload::Revision(_)))
        })
    }

    /// P5: a name belongs to its first claim, and everybody else who claimed it has a suffix.
    fn compare_name(&self, model: &Model, host: usize, person: usize, (name, folded): &(String, String)) -> Verdict {
        let user = UserId::of(&self.people[person].key);
        let owner = model.owners.get(folded);
        let owns = owner.is_some_and(|(_, owner)| *owner == user);
        never(owns == name.contains('~'), Guarantee::P5, || {
            format!("host {host} shows person{person} ({user}) as {name}, whose owner is {owner:?}")
        })
    }

    fn compare_timeline(
        &self,
        model: &Model,
        host: usize,
        person: usize,
        timeline: &Result<Vec<RequestId>, Refusal>,
    ) -> Verdict {
        let found = match timeline {
            Ok(found) => found,
            Err(_) if !self.people[person].registered => return Ok(()),
            Err(refusal) => {
                return never(true, Guarantee::P8, || {
                    format!("host {host} refuses person{person} a timeline: {refusal:?}")
                });
            }
        };
        let expected = model.timeline(UserId::of(&self.people[person].key));
        let newest = &expected[expected.len().saturating_sub(found.len().max(1))..];
        let whole = expected.len() <= usize::try_from(gaggle_base::limits::ANSWER_POSTS_MAX).unwrap_or(usize::MAX);
        never(found != newest || (whole && found.len() != expected.len()), Guarantee::P2, || {
            format!("host {host} shows person{person} {found:?}, and the entries say {expected:?}")
        })
    }
}
