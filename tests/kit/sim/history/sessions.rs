//! Checks acknowledgements, query results and errors against what each user has written and seen before.
//!
//! A user's post is acknowledged by host A, which then dies, and she reads her timeline at B. `on_written` has noted the post in
//! her `Memory`, so `on_answer` fails the run if B's complete timeline lacks it. If she follows somebody, unfollows, and is told
//! that she does not follow, `on_refused` fails it.
//!
//! The invariant is that every response fits the user's own history. That is the four session guarantees (P3): read your
//! writes, monotonic reads, monotonic writes, and writes follow reads. Two things relax them:
//!
//! - After a `Missing` response, a call may continue with a *reduced* token, which no longer demands the missing entries.
//! - After that, or after a rejected retry, nobody knows which of her follows and likes hold. `edges_certain` is then false.

use std::collections::BTreeSet;

use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{EntryId, RequestId, Seq, VersionVector};
use gaggle_engine::wire::client::Written;
use gaggle_protocol::model::requests::response::{PostView, QueryResponse};

use super::{
    CallFacts, Extent, Guarantee, History, Memory, Session, UserOp, Verdict, Violation, entry_of, never, parent_of,
};

const READ_YOUR_WRITES: Guarantee = Guarantee::P3(Session::ReadYourWrites);
const MONOTONIC_READS: Guarantee = Guarantee::P3(Session::MonotonicReads);
const MONOTONIC_WRITES: Guarantee = Guarantee::P3(Session::MonotonicWrites);
const WRITES_FOLLOW_READS: Guarantee = Guarantee::P3(Session::WritesFollowReads);

impl History {
    /// Checks a report that entries of the user's token are missing. Each must still be on some disk, or have been lost
    /// with the one disk that may fail. In a healthy cluster, only lost entries may be reported.
    pub(crate) fn on_missing(
        &mut self,
        person: usize,
        asked: &CallFacts,
        gaps: &[(EntryId, EntryId)],
        clock: u64,
    ) -> Verdict {
        self.people[person].edges_certain = false;
        never(gaps.is_empty(), Guarantee::Rules, || {
            format!("person{person} is told that something is missing, and not what: {asked:?}")
        })?;
        for (first, last) in gaps {
            let mut seqs = first.seq.0..=last.seq.0;
            let entry = |seq: &u64| EntryId { origin: first.origin, seq: Seq(*seq) };
            let nowhere = |seq: &u64| self.copies(entry(seq)) == 0 && !self.is_gone(entry(seq));
            if let Some(seq) = seqs.clone().find(nowhere) {
                let what = || format!("person{person} has seen {}#{seq}, which no disk holds", first.origin);
                never(true, Guarantee::P1, what)?;
            }
            if let Some(seq) = seqs.find(|seq| !self.is_gone(entry(seq))).filter(|_| self.is_sound(clock)) {
                let what = || {
                    format!(
                        "person{person} is told that {}#{seq} is missing, while every host is available",
                        first.origin
                    )
                };
                never(true, MONOTONIC_READS, what)?;
            }
        }
        Ok(())
    }

    /// Checks an acknowledged write's token and timestamp, and records its effect.
    pub(crate) fn on_written(&mut self, person: usize, asked: &CallFacts, written: &Written) -> Verdict {
        let entry = written.accepted.entry;
        let hlc = written.accepted.hlc;
        never(!self.people[person].token.vector.holds(entry), READ_YOUR_WRITES, || {
            format!("person{person}'s token lacks its own acknowledged {entry:?}")
        })?;
        // A host that lacks what the user has seen may also assign an earlier timestamp.
        let whole = asked.reduced.is_none();
        let behind = |promise: Guarantee, what: &str| {
            never(true, promise, || {
                format!("person{person}'s {asked:?} got {hlc:?}, before what it had {what} by then")
            })
        };
        if whole && asked.wrote >= hlc {
            behind(MONOTONIC_WRITES, "written")?;
        }
        if whole && asked.saw >= hlc {
            behind(WRITES_FOLLOW_READS, "seen")?;
        }
        let me = &mut self.people[person];
        me.acknowledged.insert(asked.id.clone(), entry);
        me.wrote = me.wrote.max(hlc);
        match &asked.want {
            UserOp::Register => me.registered = true,
            UserOp::Post { .. } => {
                me.seen.insert(asked.id.clone(), (person, entry));
                me.newest_post = Some(asked.id.clone());
            }
            UserOp::Join(whom) => {
                let before = me.joined.insert(*whom, hlc);
                never(before.is_some() && me.edges_certain, READ_YOUR_WRITES, || {
                    format!("person{person} joined person{whom} twice: {written:?}")
                })?;
            }
            UserOp::Leave(whom) => {
                let before = me.joined.remove(whom);
                never(before.is_none() && me.edges_certain, READ_YOUR_WRITES, || {
                    format!("person{person} left person{whom}, not joined: {written:?}")
                })?;
                me.seen.retain(|_, (author, _)| author != whom);
            }
            UserOp::Like(post) => drop(me.liked.insert(post.clone())),
            UserOp::Unlike(post) => drop(me.liked.remove(post)),
            UserOp::Edit { .. } => {}
            UserOp::Delete(post) => {
                me.seen.remove(post);
                me.removed.insert(post.clone());
            }
            UserOp::Timeline | UserOp::Page { .. } | UserOp::Users | UserOp::Member => {
                never(true, Guarantee::Rules, || format!("{asked:?} is answered by {written:?}"))?;
            }
        }
        Ok(())
    }

    /// Checks that the user's history justifies a final error.
    pub(crate) fn on_refused(&mut self, person: usize, asked: &CallFacts, refusal: &Refusal) -> Verdict {
        if asked.want == UserOp::Register && refusal.code == ErrorCode::NameTaken && self.shares_name(person) {
            self.people[person].name = format!("person{person}");
            return Ok(());
        }
        let me = &mut self.people[person];
        if asked.want == UserOp::Register && refusal.code == ErrorCode::OtherName {
            // One host rejected the user's first choice of name, but another had already granted it.
            let Memory { name, wanted, .. } = me;
            let known = name != wanted;
            name.clone_from(wanted);
            if known {
                return Ok(());
            }
        }
        if asked.attempts > 1 {
            // Another host may have accepted an earlier attempt that has not replicated here yet.
            me.edges_certain = false;
        }
        let depends_on_state = matches!(
            refusal.code,
            ErrorCode::AlreadyJoined
                | ErrorCode::NotJoined
                | ErrorCode::UnknownUser
                | ErrorCode::NameTaken
                | ErrorCode::OtherName
                | ErrorCode::NotRegistered
        );
        let me = &self.people[person];
        // A host that holds what the token names has the post, unless it was deleted or trimmed.
        let is_gone = |post: &RequestId| {
            let entries = self.posts.get(post).map(|facts| &facts.entries);
            let known = entries.is_some_and(|entries| entries.keys().any(|entry| asked.token.vector.holds(*entry)));
            !known || self.trimmed(post)
        };
        let expected = match (&asked.want, refusal.code) {
            (UserOp::Like(post) | UserOp::Delete(post) | UserOp::Edit { post, .. }, ErrorCode::UnknownPost) => {
                is_gone(post)
            }
            (UserOp::Like(post), ErrorCode::AlreadyJoined) => me.liked.contains(post) || !me.edges_certain,
            // A post's likes are removed with it.
            (UserOp::Unlike(post), ErrorCode::NotJoined) => {
                !me.liked.contains(post) || !me.edges_certain || is_gone(post)
            }
            (UserOp::Post { text }, ErrorCode::UnknownPost) => parent_of(text).is_some_and(|parent| is_gone(&parent)),
            (UserOp::Join(whom), ErrorCode::AlreadyJoined) => me.joined.contains_key(whom) || !me.edges_certain,
            (UserOp::Leave(whom), ErrorCode::NotJoined) => !me.joined.contains_key(whom) || !me.edges_certain,
            (UserOp::Post { .. }, ErrorCode::OverBudget) => self.spammer == Some(person),
            // The cluster is not upgraded yet.
            // The other user may not have registered yet.
            (UserOp::Join(whom) | UserOp::Leave(whom), ErrorCode::UnknownUser) => !me.joined.contains_key(whom),
            _ => false,
        };
        // With a reduced token, the host may not know this user yet.
        let expected = expected || (depends_on_state && asked.reduced.is_some());
        let promise = if depends_on_state { READ_YOUR_WRITES } else { Guarantee::P8 };
        never(!expected, promise, || format!("person{person} is refused {asked:?}: {refusal:?}"))
    }

    /// Checks the result of a query.
    pub(crate) fn on_answer(&mut self, person: usize, asked: &CallFacts, answer: &QueryResponse) -> Verdict {
        match (&asked.want, answer) {
            (UserOp::Timeline, QueryResponse::Posts { posts, cursor, .. }) => {
                self.on_timeline(person, asked, posts, cursor, Extent::of(answer))
            }
            (UserOp::Page { of, .. }, QueryResponse::Posts { posts, cursor, .. }) => {
                self.on_page(person, asked, *of, posts, cursor, Extent::of(answer))
            }
            (UserOp::Users, QueryResponse::Names { names, .. }) => {
                let listed = names.iter().any(|name| self.goes_by(name, person));
                never(!listed && asked.reduced.is_none(), READ_YOUR_WRITES, || {
                    format!("person{person} is not in the list of users: {names:?}")
                })
            }
            (_, answer) => never(true, Guarantee::Rules, || format!("{asked:?} is answered by {answer:?}")),
        }
    }

    fn on_timeline(
        &mut self,
        person: usize,
        asked: &CallFacts,
        posts: &[PostView],
        cursor: &VersionVector,
        extent: Extent,
    ) -> Verdict {
        let ids = self.check_list(person, posts)?;
        let me = &self.people[person];
        let back = me.removed.iter().find(|post| ids.contains(post)).filter(|_| asked.reduced.is_none());
        if let (Some(post), true) = (back, me.edges_certain) {
            never(true, READ_YOUR_WRITES, || format!("person{person} is shown {post:?}, which it had deleted"))?;
        }
        let unfollowed = posts.iter().find(|post| {
            let author = self.posts.get(&post.id).map(|facts| facts.author);
            author != Some(person) && author.is_none_or(|author| !me.joined.contains_key(&author))
        });
        if extent == Extent::All {
            self.check_kept(person, asked, &ids, cursor)?;
        }
        if let (Some(post), true) = (unfollowed, me.edges_certain) {
            never(true, Guarantee::Rules, || format!("person{person} is shown {post:?} without following its author"))?;
        }
        let orphan = posts.iter().find(|post| self.parent_lost(person, post, |parent| ids.contains(parent)));
        if let (Some(post), Extent::All) = (orphan, extent) {
            never(true, Guarantee::P4, || format!("person{person} is shown {post:?}, but not its parent"))?;
        }
        self.remember(person, posts.iter());
        Ok(())
    }

    /// Checks that a list's posts are genuine, unique, sorted and covered by the user's token. Returns their ids.
    pub(super) fn check_list<'a>(
        &self,
        person: usize,
        posts: &'a [PostView],
    ) -> Result<BTreeSet<&'a RequestId>, Violation> {
        self.check_posts(person, posts)?;
        let ids: BTreeSet<&RequestId> = posts.iter().map(|post| &post.id).collect();
        never(ids.len() != posts.len(), Guarantee::P2, || format!("person{person}'s timeline holds a post twice"))?;
        never(!posts.is_sorted_by_key(|post| post.timestamp), Guarantee::Rules, || {
            format!("person{person}'s timeline is not in order")
        })?;
        if let Some(post) = posts.iter().find(|post| !self.token_knows(person, post)) {
            let what = || format!("person{person} is shown {:?}, and its token lacks it", entry_of(post));
            never(true, MONOTONIC_READS, what)?;
        }
        Ok(ids)
    }

    /// P3: a complete timeline contains every post that the user has seen or written.
    fn check_kept(
        &self,
        person: usize,
        asked: &CallFacts,
        ids: &BTreeSet<&RequestId>,
        cursor: &VersionVector,
    ) -> Verdict {
        let me = &self.people[person];
        // If the user's follows are uncertain, only the user's own posts are required.
        let lost = me.seen.iter().find(|(id, (author, entry))| {
            let certain = me.edges_certain || *author == person;
            let excused = || self.trimmed(id) || self.precedes_join(person, *author, id);
            certain && asked.token.vector.holds(*entry) && !ids.contains(id) && !excused()
        });
        let Some((id, (author, entry))) = lost else { return Ok(()) };
        let (promise, what) =
            if *author == person { (READ_YOUR_WRITES, "its own") } else { (MONOTONIC_READS, "a seen") };
        never(true, promise, || {
            let token = &asked.token;
            format!(
                "person{person} misses {what} post {id:?} ({entry:?}) in a timeline up to {cursor:?}, asked with {token:?}"
            )
        })
    }

    /// Records that the user has seen these posts.
    pub(super) fn remember<'a>(&mut self, person: usize, posts: impl Iterator<Item = &'a PostView>) {
        let me = &mut self.people[person];
        for post in posts {
            let Some(facts) = self.posts.get(&post.id) else { continue };
            me.seen.insert(post.id.clone(), (facts.author, entry_of(post)));
            me.saw = me.saw.max(post.timestamp.hlc);
        }
    }

    /// Whether a post's earliest entry is older than the follow of its author. A user can see a retry of a post on one
    /// host before the original entry arrives. The post then takes the earlier timestamp and leaves the timeline.
    fn precedes_join(&self, person: usize, author: usize, id: &RequestId) -> bool {
        let first = self.posts.get(id).and_then(|facts| facts.entries.values().min());
        let joined = self.people[person].joined.get(&author);
        first.zip(joined).is_some_and(|(first, joined)| first.hlc < *joined)
    }

    /// Whether `post` replies to a post that belongs in the user's timeline but is not `shown`.
    pub(super) fn parent_lost(&self, person: usize, post: &PostView, shown: impl Fn(&RequestId) -> bool) -> bool {
        let me = &self.people[person];
        let facts = self.posts.get(&post.id).filter(|facts| !facts.orphaned);
        let Some(parent) = facts.and_then(|facts| facts.parent.as_ref()) else { return false };
        let Some(facts) = self.posts.get(parent) else { return false };
        let Some(first) = facts.entries.values().min() else { return false };
        let visible = facts.author == person || me.joined.get(&facts.author).is_some_and(|since| *since < first.hlc);
        visible && me.edges_certain && !self.trimmed(parent) && !shown(parent)
    }
}
