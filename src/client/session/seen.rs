//! What has been seen, and the person's own writes that too few hosts hold.

use std::collections::{BTreeMap, VecDeque};

use crate::session::io::Ask;
use gaggle_base::id::{EntryId, HostId, Origin, PublicKey, RequestId, Seq, SessionToken, UserId, VersionVector};
use gaggle_base::topology::AckLevel;
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::response::StreamEvent;
use gaggle_protocol::wire::client::{ActTerms, Attempt, RequestBody, Response};

/// Own writes with too few copies that are remembered; beyond, the oldest is forgotten.
const DOUBTFUL_MAX: usize = 256;
/// From so many copies on, no single host's loss loses a write.
const COPIES_SAFE: u32 = 2;

/// A write of this person that was acknowledged with fewer copies than asked for.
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

/// What has been seen.
#[derive(Debug)]
pub(super) struct Seen {
    /// What requests ask for, and what later sessions begin with. What no host in reach has is forgotten: otherwise every
    /// later session would look for it again, and in vain if it is lost.
    token: SessionToken,
    /// Hosts that have said that something is missing, since one had all or nobody did.
    lacking: Vec<HostId>,
    /// Up to where missing entries have been told of.
    told: BTreeMap<Origin, Seq>,
    doubtful: VecDeque<Doubtful>,
}

impl Seen {
    pub(super) fn new(token: SessionToken) -> Self {
        Self { token, lacking: Vec::new(), told: BTreeMap::new(), doubtful: VecDeque::new() }
    }

    pub(super) fn token(&self) -> &SessionToken {
        &self.token
    }

    /// The time alone is no news, and would be saved after each answer.
    pub(super) fn merge(&mut self, token: &SessionToken) {
        if !self.token.vector.covers(&token.vector) {
            self.token.merge(token);
        }
    }

    /// A host lacks something. Says whether it had not said so yet.
    pub(super) fn note_lacking(&mut self, host: HostId) -> bool {
        let is_news = !self.lacking.contains(&host);
        if is_news {
            self.lacking.push(host);
        }
        is_news
    }

    /// Who lacks something, this host included.
    pub(super) fn lacking_with(&self, host: Option<HostId>) -> Vec<HostId> {
        self.lacking.iter().copied().chain(host).collect()
    }

    /// A host had all that was asked with.
    pub(super) fn on_satisfied(&mut self) {
        self.lacking.clear();
    }

    /// No host in reach has these entries. Says whether people do not know of these gaps yet.
    pub(super) fn forget(&mut self, gaps: &[(EntryId, EntryId)]) -> Gaps {
        self.lacking.clear();
        let mut news = Gaps::Known;
        for (first, last) in gaps {
            // If a later entry was seen meanwhile, so were these.
            if self.token.vector.get(last.origin) <= last.seq {
                self.token.vector.set(first.origin, Seq(first.seq.0.saturating_sub(1)));
            }
            let told = self.told.entry(last.origin).or_default();
            if last.seq > *told {
                *told = last.seq;
                news = Gaps::New;
            }
        }
        news
    }

    /// Remembers a write that too few hosts hold, and forgets those that enough do. `held` is what the host that answers has.
    pub(super) fn note_written(&mut self, Ask { key, body, terms }: &Ask, response: &Response, held: &VersionVector) {
        // A checkpoint describes its own host, and would crowd out the writes of users.
        let is_repeatable = !body.is_import() && !matches!(body.action(), Some(Action::CheckpointInbox(_)));
        let (key, id) = (*key, body.write_id().filter(|_| is_repeatable));
        let Some((id, written)) = id.zip(response.written()) else { return };
        self.doubtful.retain(|doubtful| (doubtful.key, &doubtful.id) != (key, id));
        if written.copies >= COPIES_SAFE {
            // Or a restore would bring back a post that had one copy, without its delete that had two.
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
        let (entry, user) = (written.accepted.entry, written.accepted.user);
        let mut body = body.clone();
        if let RequestBody::Write { ack, .. } | RequestBody::Execute { ack, .. } = &mut body {
            *ack = Some(written.ack);
        } else if let (RequestBody::Perform { command, ack, .. }, Response::Performed(_, outcome)) =
            (&mut body, response)
        {
            *ack = Some(written.ack);
            command.0.pin(outcome);
        }
        // It was acknowledged, so it needs no lease.
        let terms = terms.map(|mut terms| {
            (terms.not_after, terms.attempt) = (None, Attempt::Recovery);
            terms
        });
        self.doubtful.push_back(Doubtful { key, id: id.clone(), body, terms, entry, user });
    }

    /// Forgets posts that a feed tells to be deleted. Another device may have done that, and would not repeat it.
    pub(super) fn note_told(&mut self, items: &[StreamEvent]) {
        for item in items {
            if let StreamEvent::Deleted { post, .. } = item {
                self.doubtful.retain(|doubtful| (doubtful.user, &doubtful.id) != (post.author, &post.request));
            }
        }
    }

    /// Own writes among what is missing, oldest first.
    pub(super) fn doubtful_in(&self, gaps: &[(EntryId, EntryId)]) -> Vec<Doubtful> {
        let is_missing = |entry: EntryId| {
            gaps.iter()
                .any(|(first, last)| entry.origin == first.origin && entry.seq >= first.seq && entry.seq <= last.seq)
        };
        self.doubtful.iter().filter(|doubtful| is_missing(doubtful.entry)).cloned().collect()
    }
}

/// Whether people have been told of gaps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Gaps {
    Known,
    New,
}
