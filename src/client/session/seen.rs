//! The session token, and the client's own writes that too few hosts hold.
//!
//! The token is a version vector of everything that the session has read or written. Requests carry it, and a server
//! catches up to it before responding, which provides the session guarantees (P3). It only grows, except when no
//! reachable host holds some of its entries.
//!
//! A write that was acknowledged with one copy can be lost with its host. The session remembers it until a later
//! acknowledgement shows that it has been replicated, and repeats it if it is reported missing before then.

use std::collections::{BTreeMap, VecDeque};

use crate::session::io::Ask;
use gaggle_base::id::{EntryId, HostId, Origin, PublicKey, RequestId, Seq, SessionToken, UserId, VersionVector};
use gaggle_base::topology::AckLevel;
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::response::StreamEvent;
use gaggle_protocol::wire::client::{ActTerms, Attempt, RequestBody, Response};

/// The most under-replicated writes that are remembered. Beyond this, the oldest is forgotten.
const DOUBTFUL_MAX: usize = 256;
/// The number of copies with which a write survives the loss of any one host.
const COPIES_SAFE: u32 = 2;

/// A write of this session that was acknowledged with one copy, although it asked for more.
#[derive(Debug, Clone)]
pub(super) struct Doubtful {
    pub(super) key: Option<PublicKey>,
    pub(super) id: RequestId,
    /// The request that repeats it.
    pub(super) body: RequestBody,
    pub(super) terms: Option<ActTerms>,
    entry: EntryId,
    user: UserId,
}

/// What the session has read and written.
#[derive(Debug)]
pub(super) struct Seen {
    /// The token for requests and for later sessions. Entries that no reachable host holds are removed. Otherwise every
    /// later session would search for them again, in vain if they are lost.
    token: SessionToken,
    /// The hosts that have responded with `Missing` since a call last succeeded or entries were last given up.
    lacking: Vec<HostId>,
    /// For each origin, the last missing entry that has been reported to the application.
    reported: BTreeMap<Origin, Seq>,
    doubtful: VecDeque<Doubtful>,
}

impl Seen {
    pub(super) fn new(token: SessionToken) -> Self {
        Self { token, lacking: Vec::new(), reported: BTreeMap::new(), doubtful: VecDeque::new() }
    }

    pub(super) fn token(&self) -> &SessionToken {
        &self.token
    }

    /// Merges a token if it has new entries. A newer time alone is ignored, or the token would be saved after every
    /// response.
    pub(super) fn merge(&mut self, token: &SessionToken) {
        if !self.token.vector.covers(&token.vector) {
            self.token.merge(token);
        }
    }

    /// Records that a host lacks entries of the token. Returns whether that is new.
    pub(super) fn note_lacking(&mut self, host: HostId) -> bool {
        let is_news = !self.lacking.contains(&host);
        if is_news {
            self.lacking.push(host);
        }
        is_news
    }

    /// The hosts that lack entries of the token, plus `host`.
    pub(super) fn lacking_with(&self, host: Option<HostId>) -> Vec<HostId> {
        self.lacking.iter().copied().chain(host).collect()
    }

    /// Records that a host has satisfied a request's token.
    pub(super) fn on_satisfied(&mut self) {
        self.lacking.clear();
    }

    /// Removes entries that no reachable host holds from the token. Returns whether the application must be notified.
    pub(super) fn forget(&mut self, gaps: &[(EntryId, EntryId)]) -> Gaps {
        self.lacking.clear();
        let mut news = Gaps::Known;
        for (first, last) in gaps {
            // If a later entry has been seen meanwhile, some host holds these too.
            if self.token.vector.get(last.origin) <= last.seq {
                self.token.vector.set(first.origin, Seq(first.seq.0.saturating_sub(1)));
            }
            let reported = self.reported.entry(last.origin).or_default();
            if last.seq > *reported {
                *reported = last.seq;
                news = Gaps::New;
            }
        }
        news
    }

    /// Remembers an under-replicated write, and forgets earlier ones that this acknowledgement shows to be replicated.
    /// `held` is the version vector of the responding host.
    pub(super) fn note_written(
        &mut self,
        Ask { key, body, terms, .. }: &Ask,
        response: &Response,
        held: &VersionVector,
    ) {
        // A checkpoint describes its own host, and would crowd out the writes of users. A job repeats its own steps.
        let is_repeatable = !body.is_import()
            && !matches!(
                body.action(),
                Some(
                    Action::CheckpointInbox(_) | Action::AdvanceBulk(_) | Action::EndFollows(..) | Action::TakeOver(..)
                )
            );
        let key = *key;
        let id = body.write_id().filter(|_| is_repeatable);
        let Some((id, written)) = id.zip(response.written()) else { return };
        self.doubtful.retain(|doubtful| (doubtful.key, &doubtful.id) != (key, id));
        if written.copies >= COPIES_SAFE {
            // Otherwise, after a restore, a post that had one copy would be repeated without its delete that had two.
            let later = written.accepted.entry;
            let is_copied = |entry: EntryId| match entry.origin.host == written.host {
                true => entry.origin == later.origin && entry.seq < later.seq,
                false => held.holds(entry),
            };
            return self.doubtful.retain(|doubtful| !is_copied(doubtful.entry));
        }
        if written.ack == AckLevel::Host {
            return;
        }
        if self.doubtful.len() == DOUBTFUL_MAX {
            self.doubtful.pop_front();
        }
        let entry = written.accepted.entry;
        let user = written.accepted.user;
        let mut body = body.clone();
        if let RequestBody::Execute { ack, .. } = &mut body {
            *ack = Some(written.ack);
        } else if let (RequestBody::Perform { command, ack, .. }, Response::Performed(_, outcome)) =
            (&mut body, response)
        {
            *ack = Some(written.ack);
            command.0.pin(outcome);
        }
        // It was acknowledged, so it must be stored however late it is.
        let terms = terms.map(|mut terms| {
            terms.not_after = None;
            terms.attempt = Attempt::Recovery;
            terms
        });
        self.doubtful.push_back(Doubtful { key, id: id.clone(), body, terms, entry, user });
    }

    /// Forgets the posts that a feed reports as deleted. Another device may have deleted them, and would not repeat the
    /// delete if this session repeated the post.
    pub(super) fn note_deletes(&mut self, items: &[StreamEvent]) {
        for item in items {
            if let StreamEvent::Deleted { post, .. } = item {
                self.doubtful.retain(|doubtful| (doubtful.user, &doubtful.id) != (post.author, &post.request));
            }
        }
    }

    /// The remembered writes that fall within these gaps, oldest first.
    pub(super) fn doubtful_in(&self, gaps: &[(EntryId, EntryId)]) -> Vec<Doubtful> {
        let is_missing = |entry: EntryId| {
            gaps.iter()
                .any(|(first, last)| entry.origin == first.origin && entry.seq >= first.seq && entry.seq <= last.seq)
        };
        self.doubtful.iter().filter(|doubtful| is_missing(doubtful.entry)).cloned().collect()
    }
}

/// Whether the application has already been notified of some gaps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Gaps {
    Known,
    New,
}
