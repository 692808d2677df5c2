//! The rules for what one reader receives.
//!
//! A leak is any of these about a post outside the reader's audience: the post, its id as a parent or in a delete event, its
//! timestamp or that of a boost, its hashtag, a count that includes it, or another result than for a missing post. The other
//! direction is checked too: a list of an author's posts must hold each one that the reader is sure to have access to.

use std::collections::{BTreeMap, BTreeSet};

use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{UserId, VersionVector};
use gaggle_base::time::Hlc;
use gaggle_client::v2::{
    Notification, Payload, PostId, PostView, Profile, Query, QueryResponse, Related, StreamEvent, Timeline, Visibility,
};

use super::super::{Guarantee, Verdict, never};
use super::graph::{Follow, Relation};
use super::{HostState, Intent, KnownPost, Privacy, SECRET_TAG, Tally};

/// An account that reads.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Reader {
    pub(crate) user: UserId,
}

/// What a reader learns of a post.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Need {
    /// The reader learns that the post exists, which requires being in its audience.
    Existence,
    /// The reader gets the post's text, which also requires that the author does not block the reader.
    Content,
}

impl Reader {
    fn has_access(self, need: Need, author: UserId, visibility: Visibility, role: Role, relation: Relation) -> bool {
        let is_follower = relation.follow == Follow::InEffect && !relation.is_blocked;
        let is_in_audience =
            author == self.user || role == Role::Recipient || (visibility == Visibility::Private && is_follower);
        let may_know = !visibility.is_restricted() || is_in_audience;
        may_know && (need == Need::Existence || !relation.is_blocked)
    }
}

/// Whether a post is addressed to the reader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Role {
    Recipient,
    Other,
}

impl Privacy {
    /// A reader gets the result of a query. `query` is `None` if the reader no longer waits for it.
    pub(crate) fn on_response(
        &mut self,
        reader: Reader,
        host: &HostState,
        query: Option<&Query>,
        result: Result<&QueryResponse, &Refusal>,
    ) -> Verdict {
        let host = &self.discounted(host);
        // Gateways share these profiles among their users.
        let anonymous = Reader { user: UserId::NOBODY };
        let mut check =
            Check::new(self, if matches!(query, Some(Query::Profiles(_))) { anonymous } else { reader }, host);
        result.iter().try_for_each(|response| check.response(response))?;
        query.map_or(Ok(()), |query| check.outcome(query, result))?;
        self.tally += check.tally;
        Ok(())
    }

    /// A reader gets the events of a stream.
    pub(crate) fn on_events(&mut self, reader: Reader, host: &HostState, events: &[StreamEvent]) -> Verdict {
        let host = &self.discounted(host);
        let mut check = Check::new(self, reader, host);
        events.iter().try_for_each(|event| check.event(event))?;
        self.tally += Tally { permitted: 0, streamed: check.tally.permitted, ..check.tally };
        Ok(())
    }
}

/// The check of one read.
pub(super) struct Check<'a> {
    history: &'a Privacy,
    reader: Reader,
    host: &'a HostState,
    /// The relations to each author that the host may have had.
    relations: BTreeMap<UserId, Option<BTreeSet<Relation>>>,
    tally: Tally,
}

impl<'a> Check<'a> {
    pub(super) fn new(history: &'a Privacy, reader: Reader, host: &'a HostState) -> Self {
        Self { history, reader, host, relations: BTreeMap::new(), tally: Tally::default() }
    }

    fn relations_between(&self, author: UserId, sure: &VersionVector) -> Option<BTreeSet<Relation>> {
        self.history.graph.between(self.reader.user, author, sure, &self.host.possible)
    }

    /// Whether the reader is not enough of a member for a post.
    fn is_kept_out(&self, author: UserId, intent: &Intent) -> bool {
        let is_visitor = self.reader.user == UserId::NOBODY;
        is_visitor && (intent.is_for_members || self.history.choices.hides(self.host, author, intent.visibility))
    }

    /// Whether the host shows the reader's registration. After a loss of data, it may take the reader for a visitor.
    fn has_account(&self) -> bool {
        let mut own = self.history.archive.values().filter(|entry| entry.user == self.reader.user);
        own.any(|entry| matches!(entry.payload, Payload::Register(_)) && self.host.visible.holds(entry.id))
    }

    /// Checks that a followers-only boost reaches only followers.
    fn boost(&mut self, post: &PostView) -> Verdict {
        let booster = post.details.boosted_by.as_ref().and_then(|name| self.history.members.get(name));
        let is_private = |by: &&UserId| self.history.choices.restricts(self.host, **by, &post.post_id());
        let Some(by) = booster.filter(is_private).filter(|_| !post.visibility().is_restricted()) else { return Ok(()) };
        let follows = |relation: &Relation| relation.follow == Follow::InEffect;
        let may_follow = self.relations_between(*by, &self.host.sure).is_none_or(|all| all.iter().any(follows));
        let is_allowed = *by == self.reader.user || may_follow;
        self.tally.private_boosts += u64::from(*by != self.reader.user);
        never(!is_allowed, Guarantee::P12, || format!("{:?} gets the followers-only boost {post:?}", self.reader))
    }

    /// Whether any state that the host may have had gives the reader access.
    fn may(&mut self, id: &PostId, need: Need) -> bool {
        let Some(KnownPost { intent, carriers, .. }) = self.history.posts.get(id) else { return false };
        // Retention removes the mark of a post together with its text.
        let is_forgotten = need == Need::Existence && carriers.iter().any(|carrier| carrier.hlc < self.host.trim);
        if self.is_kept_out(id.author, intent) && !is_forgotten {
            return false;
        }
        if !self.relations.contains_key(&id.author) {
            let relations = self.relations_between(id.author, &self.host.sure);
            self.tally.unjudged += u64::from(relations.is_none() && self.history.falsified.is_none());
            self.relations.insert(id.author, relations);
        }
        let role = if intent.recipients.contains(&self.reader.user) { Role::Recipient } else { Role::Other };
        let gives = |relation: &Relation| self.reader.has_access(need, id.author, intent.visibility, role, *relation);
        match &self.relations[&id.author] {
            Some(relations) => relations.iter().any(gives),
            None => gives(&Relation { follow: Follow::InEffect, ..Relation::default() }),
        }
    }

    pub(super) fn require(&mut self, id: &PostId, need: Need, route: &str) -> Verdict {
        let is_leak = !self.may(id, need);
        never(is_leak, Guarantee::P12, || {
            let intent = self.history.posts.get(id).map(|post| &post.intent);
            let relations = self.relations.get(&id.author);
            format!("{route} leaks {id:?} to {:?}: {intent:?}, {relations:?}, at {:?}", self.reader, self.host)
        })
    }

    fn response(&mut self, response: &QueryResponse) -> Verdict {
        #[expect(clippy::wildcard_enum_match_arm, reason = "the other responses say nothing about posts")]
        match response {
            QueryResponse::Posts { posts, .. } => posts.iter().try_for_each(|post| self.post(post, "a timeline")),
            QueryResponse::Notifications { found, .. } => found.iter().try_for_each(|one| self.notification(one)),
            QueryResponse::Conversations { found, .. } => {
                found.iter().try_for_each(|conversation| self.post(&conversation.last, "a conversation"))
            }
            QueryResponse::Profiles { profiles, .. } => profiles.iter().try_for_each(|profile| self.profile(profile)),
            QueryResponse::Totals { posts, .. } => {
                let all = self.history.posts.values().filter(|post| post.may_be_at(self.host));
                let known =
                    all.filter(|post| !post.intent.visibility.is_restricted() && !post.intent.is_for_members).count();
                self.count("the total of posts", *posts, known)
            }
            QueryResponse::Names { names, .. } => {
                never(names.iter().any(|name| name == SECRET_TAG), Guarantee::P12, || {
                    format!("a search gives {:?} a hashtag that only restricted posts have", self.reader)
                })
            }
            QueryResponse::OnlyHidden { upto, .. } => self.timestamp(*upto, "the end of a scan"),
            _ => Ok(()),
        }
    }

    fn event(&mut self, event: &StreamEvent) -> Verdict {
        match event {
            StreamEvent::Post(post) | StreamEvent::Edited(post) => self.post(post, "a stream"),
            StreamEvent::Deleted { post, .. } => self.require(post, Need::Existence, "a delete event"),
            StreamEvent::Gone { created, .. } => self.timestamp(*created, "a gone event"),
            StreamEvent::Notification { notification, .. } => self.notification(notification),
        }
    }

    fn post(&mut self, post: &PostView, route: &str) -> Verdict {
        let id = post.post_id();
        self.require(&id, Need::Content, route)?;
        self.boost(post)?;
        let KnownPost { intent, replies, .. } = &self.history.posts[&id];
        let is_written = intent.texts.contains(&post.text);
        let has_other_text = self.history.is_member(id.author) && !is_written;
        never(post.visibility() != intent.visibility || has_other_text, Guarantee::P12, || {
            format!("{route} shows {intent:?} as {post:?}")
        })?;
        self.tally.permitted += u64::from(intent.visibility.is_restricted() && id.author != self.reader.user);
        if let Some(parent) = &post.details.reply_to {
            self.require(parent, Need::Existence, "the parent of a reply")?;
        }
        post.details.reply_to_created.map_or(Ok(()), |created| self.timestamp(created, "the time of a parent"))?;
        self.count("a count of replies", post.details.replies.into(), self.count_unrestricted(replies.iter()))
    }

    fn notification(&mut self, notification: &Notification) -> Verdict {
        notification.post.iter().try_for_each(|post| self.post(post, "a notification"))?;
        self.timestamp(notification.timestamp.hlc, "a notification")
    }

    fn timestamp(&mut self, hlc: Hlc, route: &str) -> Verdict {
        let Some(posts) = self.history.timestamps.get(&hlc) else { return Ok(()) };
        if posts.iter().any(|post| self.may(post, Need::Existence)) {
            return Ok(());
        }
        self.require(&posts[0], Need::Existence, route)
    }

    fn profile(&mut self, profile: &Profile) -> Verdict {
        let host = self.host;
        let stored = self.posts_of(profile.user).filter(|(_, post)| post.may_be_at(host));
        let counted = stored.filter(|(_, post)| post.intent.visibility != Visibility::Direct);
        let known = counted.filter(|(id, _)| self.may(id, Need::Existence)).count();
        self.count("a profile's count of posts", profile.posts.into(), known)?;
        profile.last_post.map_or(Ok(()), |last| self.timestamp(last, "the time of a profile's last post"))
    }

    fn posts_of(&self, author: UserId) -> impl Iterator<Item = (&'a PostId, &'a KnownPost)> + use<'a> {
        self.history.posts.iter().filter(move |(id, _)| id.author == author)
    }

    /// Counts those of the posts that are unrestricted, are not kept from the reader, and that the host may have held.
    fn count_unrestricted(&self, ids: impl Iterator<Item = &'a PostId>) -> usize {
        let posts =
            ids.filter_map(|id| self.history.posts.get(id).filter(|post| !self.is_kept_out(id.author, &post.intent)));
        posts.filter(|post| !post.intent.visibility.is_restricted() && post.may_be_at(self.host)).count()
    }

    fn count(&self, route: &str, shown: u64, known: usize) -> Verdict {
        never(shown > known as u64, Guarantee::P12, || {
            format!("{route} is {shown}, and {:?} may know of {known}, at {:?}", self.reader, self.host)
        })
    }

    /// The rules that depend on what was asked.
    fn outcome(&mut self, query: &Query, result: Result<&QueryResponse, &Refusal>) -> Verdict {
        if let Query::Related { accounts: Related::ToPost(id, _), .. } = query {
            return self.lookup(id, result);
        }
        let Query::Posts(query) = query else { return Ok(()) };
        match (&query.of, result) {
            (Timeline::One(id) | Timeline::Thread(id) | Timeline::Versions(id), _) => self.lookup(id, result),
            (Timeline::By(name), Ok(QueryResponse::Posts { posts, more: false, .. }))
                if query.since.is_none() && posts.len() < query.limit as usize =>
            {
                self.history.members.get(name).map_or(Ok(()), |author| self.complete(*author, posts))
            }
            (_, _) => Ok(()),
        }
    }

    /// A query about a post outside the reader's audience has the result of one about a missing post.
    fn lookup(&mut self, id: &PostId, result: Result<&QueryResponse, &Refusal>) -> Verdict {
        let is_missing = |error: &Refusal| matches!(error.code, ErrorCode::UnknownPost | ErrorCode::NotRegistered);
        if !result.is_err_and(is_missing) {
            return self.require(id, Need::Existence, "the result of a lookup");
        }
        if let Some(post) = self.history.posts.get(id).filter(|post| post.must_be_at(self.host)) {
            self.count_withheld(id, post);
        }
        Ok(())
    }

    fn count_withheld(&mut self, id: &PostId, post: &KnownPost) {
        if self.is_kept_out(id.author, &post.intent) && !post.intent.visibility.is_restricted() {
            let Tally { kept_for_members, kept_from_visitors, .. } = &mut self.tally;
            *if post.intent.is_for_members { kept_for_members } else { kept_from_visitors } += 1;
        }
        let is_withheld = post.intent.visibility.is_restricted() && !self.may(id, Need::Content);
        self.tally.withheld += u64::from(is_withheld);
    }

    /// Checks that a complete list of an author's posts hides nothing. It must contain each post that the reader may
    /// read in every state that the host may have had.
    fn complete(&mut self, author: UserId, shown: &[PostView]) -> Verdict {
        let host = self.host;
        let reader = self.reader;
        if host.visible.is_empty() {
            return Ok(());
        }
        let Some(relations) = self.relations_between(author, &host.visible) else { return Ok(()) };
        for (id, post) in self.posts_of(author).filter(|(_, post)| post.must_be_at(host)) {
            let is_recipient = post.carriers.iter().all(|carrier| carrier.recipients.contains(&reader.user));
            let visibility = post.intent.visibility;
            let role = if is_recipient { Role::Recipient } else { Role::Other };
            let has_access =
                |relation: &Relation| reader.has_access(Need::Content, author, visibility, role, *relation);
            // A choice to hide may already count at a host that is not sure to have it.
            if reader.user == UserId::NOBODY
                || self.is_kept_out(author, &post.intent)
                || !relations.iter().all(has_access)
            {
                self.count_withheld(id, post);
                continue;
            }
            let is_missing = shown.iter().all(|found| found.id != id.request);
            never(is_missing && self.has_account(), Guarantee::P12, || {
                format!("{id:?} does not reach {reader:?}: {:?}, {relations:?}, at {host:?}", post.intent)
            })?;
            self.tally.required += u64::from(visibility.is_restricted() && author != reader.user);
        }
        Ok(())
    }
}
