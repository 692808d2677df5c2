//! The client streams (feeds) of a primary. Each has a cursor, the version vector up to which it has been read, and
//! moves towards the high watermark, the entries that readers may see, with one read at a time.
//!
//! The streams that keep up form the *live group*. They share one cursor and one read, which names only the changes to
//! the group, so a commit costs nothing for a member that it does not concern. A stream that is new, or whose client
//! reads slowly, is *detached*: it has its own cursor, and its next step is read when its frames have been written.
//!
//! A detached stream joins when its cursor equals the group's. Under steady writes that would never happen by chance,
//! so streams that are nearly there are read in *rounds* with the group, to the same high watermark. The next round
//! begins when all reads of this one are done.
//!
//! A member without events gets the group's cursor now and then. Otherwise, after a failover, each idle stream would read the
//! log on its own from its last event on, which may be hours ago.
//!
//! A stream first waits until readers here see everything that its token and its cursor name. Otherwise the host would
//! deliver posts of an account that the reader has unfollowed, or repeat a post that was delivered elsewhere under
//! another entry. If no live host has those entries, the stream continues without them.
//!
//! A stream is authenticated again when a row changes that its access depends on, before its next event. Equal events
//! cross to a gateway once, and those that wait there share one write.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::RangeBounds;
use std::time::Duration;

use crate::mesh::io::{Output, Outputs, ReadId};
use crate::mesh::replication::replica_progress::Availability;
use crate::mesh::share::Share;
use crate::social::timelines::streams::{LiveRead, StreamStep, StreamSubscription};
use crate::wire::client::{FeedFrame, StreamRequest};
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{ClientId, Epoch, FeedId, SessionToken, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::rate_limit::Counts;
use gaggle_base::time::Instant;
use gaggle_base::topology::Readers;

/// The live group's members get its cursor after so many entries and so much time. Shorter intervals cost more frames, and
/// longer ones more reading after a failover.
const CURSOR_ENTRIES: u64 = 128;
const CURSOR_INTERVAL: Duration = Duration::from_secs(3);
/// With so many reads of detached streams, no further stream gets one of its own at once.
const SINGLE_READS_MAX: usize = 4;

/// The step of each stream and the cursor reached, or why all of them end.
type ReadResult = Result<(Vec<StreamStep>, VersionVector), Refusal>;

/// A stream that a client asks for.
#[derive(Debug)]
pub(crate) struct NewFeed {
    pub(crate) id: FeedId,
    pub(crate) client: ClientId,
    pub(crate) request: StreamRequest,
    /// What its client has seen.
    pub(crate) seen: VersionVector,
    /// The position after which it begins.
    pub(crate) since: VersionVector,
}

#[derive(Debug)]
struct Feed {
    client: ClientId,
    share: Share,
    subscription: StreamSubscription,
    /// The number of its frames that the shell has not written yet.
    unwritten: usize,
}

/// How far a stream, or the live group, has been read.
#[derive(Debug, Clone, Default)]
struct Position {
    cursor: VersionVector,
    /// The number of visible entries at the last read.
    read_at: Option<u64>,
}

impl Position {
    /// A read is due at first and after every commit, even if the cursor lacks nothing: only a read checks the key.
    fn is_due(&self, high_watermark: &VersionVector) -> bool {
        self.read_at != Some(entries(high_watermark)) || !self.cursor.covers(high_watermark)
    }

    /// Whether it has passed authentication, and one short read can take it exactly to the high watermark.
    fn is_near(&self, high_watermark: &VersionVector) -> bool {
        self.read_at.is_some()
            && high_watermark.covers(&self.cursor)
            && entries(high_watermark).wrapping_sub(entries(&self.cursor)) <= limits::FEED_ENTRIES_MAX as u64
    }
}

fn entries(vector: &VersionVector) -> u64 {
    vector.iter().fold(0, |sum, (_, seq)| sum.wrapping_add(seq.0))
}

/// A detached stream between two reads.
#[derive(Debug)]
struct Detached {
    position: Position,
    /// The entries that the client has seen elsewhere. The stream waits until they are visible here.
    awaits: Option<VersionVector>,
}

/// What the detached streams that share a read have in common.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct ReadStart {
    cursor: VersionVector,
    /// Whether the read belongs to a round.
    is_near: bool,
}

/// A read for the detached streams at one cursor.
#[derive(Debug)]
struct Read {
    feeds: Vec<(FeedId, Share)>,
    read_at: u64,
}

/// The streams that keep up.
#[derive(Debug, Default)]
struct LiveGroup {
    members: BTreeSet<FeedId>,
    position: Position,
    read: Option<ReadId>,
    /// The changes since the last read began.
    added: BTreeSet<FeedId>,
    removed: Vec<FeedId>,
    /// When all members last got the cursor, and the number of its entries.
    announced: Option<(Instant, u64)>,
}

impl LiveGroup {
    /// Adds a stream if it is at the group's cursor. Returns whether it did.
    fn try_add(&mut self, id: FeedId, position: &Position) -> bool {
        if self.members.is_empty() {
            self.position.clone_from(position);
            self.announced = None;
        }
        self.position.cursor == position.cursor && self.members.insert(id) && self.added.insert(id)
    }

    /// Returns whether the stream was a member.
    fn remove(&mut self, id: FeedId) -> bool {
        let was_member = self.members.remove(&id);
        if was_member && !self.added.remove(&id) {
            self.removed.push(id);
        }
        was_member
    }
}

/// All streams of a primary. Each is in exactly one of `live`, `detached` and `reads`.
#[derive(Debug)]
pub(crate) struct Feeds {
    epoch: Epoch,
    feeds: BTreeMap<FeedId, Feed>,
    live: LiveGroup,
    detached: BTreeMap<FeedId, Detached>,
    reads: BTreeMap<ReadId, Read>,
    /// The unfinished reads of the current round.
    round: BTreeSet<ReadId>,
    /// The deadlines of the streams that may be waiting for entries seen elsewhere, earliest first.
    waiting: VecDeque<(Instant, FeedId)>,
    /// The streams of each account. A closed one counts until its read is done, or one user could queue reads without
    /// end.
    counts: Counts<Share>,
    last_read: u64,
    readers: Readers,
}

impl Feeds {
    /// Starts with no streams. Read ids include the epoch, so a late result from an earlier epoch matches no read.
    pub(crate) fn new(epoch: Epoch, readers: Readers) -> Self {
        Self {
            epoch,
            feeds: BTreeMap::new(),
            live: LiveGroup::default(),
            detached: BTreeMap::new(),
            reads: BTreeMap::new(),
            round: BTreeSet::new(),
            waiting: VecDeque::new(),
            counts: Counts::default(),
            last_read: epoch.0 << 32,
            readers,
        }
    }

    /// Whether an account may open another stream. The limit per connection applies where streams are accepted.
    pub(crate) fn has_room(&self, share: Share) -> bool {
        self.counts.total() < limits::FEEDS_MAX && self.counts.of(&share) < limits::ACCOUNT_FEEDS_MAX
    }

    /// Whether an anonymous client may open another stream.
    pub(crate) fn has_room_for_anonymous(&self) -> bool {
        self.counts.total() < limits::NAMELESS_FEEDS_MAX
    }

    /// Adds a detached stream.
    pub(crate) fn open(&mut self, now: Instant, new: NewFeed, user: UserId, share: Share) {
        let NewFeed { id: feed, client, request: StreamRequest { key, kind }, mut seen, since } = new;
        seen.merge(&since);

        let readers = if self.has_room_for_anonymous() { self.readers } else { Readers::People };
        let account = if let Share::Account(person) = share { Some(person) } else { None };
        let subscription = StreamSubscription { feed, user, account, kind, readers, is_for_app: key.is_some() };
        self.feeds.insert(feed, Feed { client, share, subscription, unwritten: 0 });
        self.counts.add(share);

        self.detached
            .insert(feed, Detached { position: Position { cursor: since, read_at: None }, awaits: Some(seen) });
        self.waiting.push_back((now + limits::TOKEN_WAIT, feed));
    }

    /// Handles streams whose wait for entries has timed out. They keep waiting if this host holds the entries, end with
    /// `behind` if other hosts do, and otherwise continue without them.
    pub(crate) fn handle_timeout(
        &mut self,
        now: Instant,
        high_watermark: &VersionVector,
        availability: impl Fn(&VersionVector) -> Availability,
        behind: &Refusal,
        out: &mut Outputs,
    ) {
        if self.waiting.front().is_none_or(|(at, _)| now < *at) {
            return;
        }

        let mut still = Vec::new();
        while let Some((_, id)) = self.waiting.pop_front_if(|(at, _)| now >= *at) {
            let Some(feed) = self.detached.get_mut(&id) else { continue };
            match feed.awaits.as_ref().map(&availability) {
                None => {}
                Some(Availability::Here) => still.push((now + limits::TOKEN_WAIT, id)),
                Some(Availability::Nowhere) => feed.awaits = None,
                Some(Availability::Elsewhere) => self.end(id, behind.clone(), out),
            }
        }
        self.waiting.extend(still);

        self.advance(.., high_watermark, out);
    }

    /// When `handle_timeout` is due.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.waiting.front().map(|(at, _)| *at)
    }

    /// [`Self::advance`] for one stream. While many reads are under way, it waits for the end of any, and then shares a read
    /// with all that have its cursor.
    pub(crate) fn advance_one(&mut self, feed: FeedId, high_watermark: &VersionVector, out: &mut Outputs) {
        if self.reads.len() < SINGLE_READS_MAX {
            self.advance(feed..=feed, high_watermark, out);
        }
    }

    /// Begins the reads that are due: for the live group, and for those of these streams that are detached.
    pub(crate) fn advance(
        &mut self,
        which: impl RangeBounds<FeedId>,
        high_watermark: &VersionVector,
        out: &mut Outputs,
    ) {
        let begins_round = self.round.is_empty();

        for (start, feeds) in self.take_due(which, high_watermark) {
            self.read_detached(start, &feeds, high_watermark, out);
        }

        if begins_round && !self.live.members.is_empty() && self.live.position.is_due(high_watermark) {
            self.read_live(high_watermark, out);
        }
    }

    /// Moves the detached streams that have caught up into the live group. Takes those whose read is due, and groups
    /// them by where it starts.
    fn take_due(
        &mut self,
        which: impl RangeBounds<FeedId>,
        high_watermark: &VersionVector,
    ) -> BTreeMap<ReadStart, Vec<FeedId>> {
        let is_in_round = !self.round.is_empty();
        let mut groups: BTreeMap<ReadStart, Vec<FeedId>> = BTreeMap::new();
        let taken = self.detached.extract_if(which, |id, Detached { position, awaits }| {
            awaits.take_if(|seen| high_watermark.covers(seen));
            let unwritten = self.feeds[id].unwritten;
            if awaits.is_some() || unwritten >= limits::STREAM_FRAMES_UNWRITTEN_MAX {
                return false;
            }

            // A stream that is nearly there moves only in step with the live group.
            let is_near = position.is_near(high_watermark);
            if is_near && is_in_round {
                return false;
            }
            if is_near && self.live.try_add(*id, position) {
                return true;
            }

            let is_due = unwritten == 0 && position.is_due(high_watermark);
            if is_due {
                groups.entry(ReadStart { cursor: position.cursor.clone(), is_near }).or_default().push(*id);
            }
            is_due
        });
        taken.for_each(drop);
        groups
    }

    fn read_detached(&mut self, start: ReadStart, ids: &[FeedId], high_watermark: &VersionVector, out: &mut Outputs) {
        self.last_read += 1;
        let read = ReadId(self.last_read);
        if start.is_near {
            self.round.insert(read);
        }

        let streams = ids.iter().map(|id| self.feeds[id].subscription.clone()).collect();
        let feeds = ids.iter().map(|id| (*id, self.feeds[id].share)).collect();
        self.reads.insert(read, Read { feeds, read_at: entries(high_watermark) });
        out.push(Output::ReadStreams { read, from: start.cursor, high_watermark: high_watermark.clone(), streams });
    }

    fn read_live(&mut self, high_watermark: &VersionVector, out: &mut Outputs) {
        self.last_read += 1;
        let read = ReadId(self.last_read);
        let live = &mut self.live;
        self.round.insert(read);
        live.read = Some(read);
        live.position.read_at = Some(entries(high_watermark));
        let step = LiveRead {
            epoch: self.epoch,
            removed: std::mem::take(&mut live.removed),
            added: std::mem::take(&mut live.added).iter().map(|id| self.feeds[id].subscription.clone()).collect(),
            from: live.position.cursor.clone(),
            high_watermark: high_watermark.clone(),
        };
        out.push(Output::ReadLiveStreams { read, step });
    }

    /// Delivers the events of a finished read and advances the cursors, or ends the streams if the read failed.
    pub(crate) fn on_read(&mut self, read: ReadId, result: ReadResult, seen: &SessionToken, out: &mut Outputs) {
        self.round.remove(&read);
        if self.live.read.take_if(|live| *live == read).is_some() {
            return self.on_live_read(result, seen, out);
        }

        let Some(Read { feeds, read_at }) = self.reads.remove(&read) else { return };
        for (id, share) in feeds {
            match &result {
                Ok((_, cursor)) if self.feeds.contains_key(&id) => {
                    self.detach(id, Position { cursor: cursor.clone(), read_at: Some(read_at) });
                }
                Ok(_) => self.counts.remove(&share),
                Err(error) => {
                    self.end(id, error.clone(), out);
                    self.counts.remove(&share);
                }
            }
        }

        if let Ok((steps, cursor)) = result {
            steps.into_iter().for_each(|step| self.deliver(step, &cursor, seen, out));
        }
    }

    /// Delivers a read of the live group. A member whose client is too slow is detached at the old cursor, so it misses
    /// nothing.
    fn on_live_read(&mut self, result: ReadResult, seen: &SessionToken, out: &mut Outputs) {
        let (steps, cursor) = match result {
            Ok(read) => read,
            Err(error) => return self.live.members.clone().into_iter().for_each(|id| self.end(id, error.clone(), out)),
        };

        for step in steps {
            let Some(feed) = self.feeds.get(&step.feed) else { continue };
            if step.events.is_ok() && feed.unwritten >= limits::STREAM_FRAMES_UNWRITTEN_MAX {
                self.live.remove(step.feed);
                self.detach(step.feed, self.live.position.clone());
            } else {
                self.deliver(step, &cursor, seen, out);
            }
        }
        self.live.position.cursor = cursor;
    }

    /// Sends the live group's cursor to its members, if that is due. A member whose client is still reading has a recent one.
    pub(crate) fn announce_cursor(&mut self, now: Instant, seen: &SessionToken, out: &mut Outputs) {
        let reached = entries(&self.live.position.cursor);
        let (at, announced) = *self.live.announced.get_or_insert((now, reached));
        if now < at + CURSOR_INTERVAL || reached.abs_diff(announced) < CURSOR_ENTRIES {
            return;
        }
        self.live.announced = Some((now, reached));

        let is_idle = |id: &FeedId| self.feeds[id].unwritten == 0;
        let idle = Vec::from_iter(self.live.members.iter().copied().filter(is_idle));
        let cursor = self.live.position.cursor.clone();
        for feed in idle {
            self.deliver(StreamStep { feed, events: Ok(Vec::new()) }, &cursor, seen, out);
        }
    }

    fn detach(&mut self, id: FeedId, position: Position) {
        self.detached.insert(id, Detached { position, awaits: None });
    }

    fn deliver(&mut self, step: StreamStep, cursor: &VersionVector, seen: &SessionToken, out: &mut Outputs) {
        let Some(feed) = self.feeds.get_mut(&step.feed) else { return };
        match step.events {
            Ok(events) => {
                feed.unwritten += 1;
                // The token covers only entries that the stream has passed and that are visible here. A cursor comes
                // from the client, and may name entries that do not exist.
                let token = SessionToken { vector: cursor.common(&seen.vector), hlc: seen.hlc };
                let frame = FeedFrame::Events { events, cursor: cursor.clone(), token };
                out.push(Output::Feed { feed: step.feed, frame });
            }
            Err(error) if error.code == ErrorCode::NotRegistered && feed.subscription.readers != self.readers => {
                let message = "this host has too many anonymous streams: try again later";
                self.end(step.feed, Refusal::new(ErrorCode::Busy, message), out);
            }
            Err(error) => self.end(step.feed, error, out),
        }
    }

    fn end(&mut self, feed: FeedId, error: Refusal, out: &mut Outputs) {
        if self.feeds.contains_key(&feed) {
            self.on_closed(feed);
            out.push(Output::Feed { feed, frame: FeedFrame::Ended(error) });
        }
    }

    /// One of a stream's frames has been written.
    pub(crate) fn on_written(&mut self, feed: FeedId) {
        if let Some(feed) = self.feeds.get_mut(&feed) {
            feed.unwritten = feed.unwritten.saturating_sub(1);
        }
    }

    pub(crate) fn on_closed(&mut self, id: FeedId) {
        let Some(feed) = self.feeds.remove(&id) else { return };
        if self.live.remove(id) || self.detached.remove(&id).is_some() {
            self.counts.remove(&feed.share);
        }
    }

    pub(crate) fn has_any_of(&self, client: ClientId) -> bool {
        self.feeds.values().any(|feed| feed.client == client)
    }

    pub(crate) fn on_client_closed(&mut self, client: ClientId) {
        let gone: Vec<FeedId> =
            self.feeds.iter().filter(|(_, feed)| feed.client == client).map(|(id, _)| *id).collect();
        gone.into_iter().for_each(|id| self.on_closed(id));
    }

    /// Ends all streams, so that they continue elsewhere.
    pub(crate) fn end_all(&mut self, error: &Refusal, out: &mut Outputs) {
        while let Some(id) = self.feeds.keys().next().copied() {
            self.end(id, error.clone(), out);
        }
    }
}

#[cfg(test)]
mod tests;
