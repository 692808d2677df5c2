//! Live feeds at a primary: each moves from its own cursor towards the high watermark, one step under way at a time.
//!
//! A feed whose client reads slowly stalls only itself: its next step is read when its last frame was written. Feeds at the
//! same cursor, as all that keep up are, share one read. A cursor is a vector, so a feed goes on at any host.
//!
//! A feed first waits until everything that its token and its cursor name is shown here. Otherwise the host would show posts
//! of a person whom the reader has left, or repeat a post that was shown elsewhere under another entry. If no host that is
//! up has it, the feed goes on with the part that can be had.

use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeBounds;

use crate::core::io::{Output, Outputs, ReadId};
use crate::core::replica_progress::Availability;
use crate::core::share::Share;
use crate::service::feed::{StreamStep, StreamSubscription};
use crate::wire::client::{FeedFrame, StreamRequest};
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{ClientId, Epoch, FeedId, SessionToken, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Instant;
use gaggle_base::topology::Readers;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Idle,
    Reading(ReadId),
    Writing,
}

#[derive(Debug)]
struct Feed {
    client: ClientId,
    share: Share,
    subscription: StreamSubscription,
    cursor: VersionVector,
    state: State,
    /// How many entries were shown at its last read. It is read at first and whenever there are more, also if its cursor lacks nothing:
    /// only a read tells whether its key may still read.
    read_at: Option<u64>,
    /// Seen elsewhere, and not known to be shown here: the feed waits for it.
    awaits: Option<VersionVector>,
}

impl Feed {
    /// The read that is under way for it, and whose it is.
    fn into_read(self) -> Option<(ReadId, Share)> {
        if let State::Reading(read) = self.state { Some((read, self.share)) } else { None }
    }
}

/// All feeds of a primary.
#[derive(Debug)]
pub(crate) struct Feeds {
    feeds: BTreeMap<FeedId, Feed>,
    /// Feeds that wait for what they have seen elsewhere, by the end of their patience.
    waiting: VecDeque<(Instant, FeedId)>,
    /// Feeds that were closed during a read. They keep their places until it is done, or one person could queue reads without end.
    closed: Vec<(ReadId, Share)>,
    last_read: u64,
    readers: Readers,
}

impl Feeds {
    /// No feeds. No epoch is taken twice, so a late answer to a read is never taken for one of another epoch.
    pub(crate) fn new(epoch: Epoch, readers: Readers) -> Self {
        Self { feeds: BTreeMap::new(), waiting: VecDeque::new(), closed: Vec::new(), last_read: epoch.0 << 32, readers }
    }

    /// Whether a person may have one more. How many a connection may have is counted where its streams are accepted.
    pub(crate) fn has_room(&self, share: Share) -> bool {
        let shares = self.feeds.values().map(|feed| feed.share).chain(self.closed.iter().map(|(_, share)| *share));
        self.places() < limits::FEEDS_MAX && shares.filter(|one| *one == share).count() < limits::PERSON_FEEDS_MAX
    }

    /// Whether one more may be of somebody without a name.
    pub(crate) fn has_room_for_nameless(&self) -> bool {
        self.places() < limits::NAMELESS_FEEDS_MAX
    }

    fn places(&self) -> usize {
        self.feeds.len() + self.closed.len()
    }

    /// A feed begins after `since`; its client has seen what the token names.
    pub(crate) fn open(
        &mut self,
        now: Instant,
        (feed, StreamRequest { kind, scope, .. }): (FeedId, StreamRequest),
        (client, user, share): (ClientId, UserId, Share),
        token: VersionVector,
        since: VersionVector,
    ) {
        let mut seen = token;
        seen.merge(&since);
        let readers = if self.has_room_for_nameless() { self.readers } else { Readers::People };
        let account = if let Share::Person(person) = share { Some(person) } else { None };
        let subscription = StreamSubscription { feed, user, account, kind, readers, scope };
        self.feeds.insert(
            feed,
            Feed { client, share, subscription, cursor: since, state: State::Idle, read_at: None, awaits: Some(seen) },
        );
        self.waiting.push_back((now + limits::TOKEN_WAIT, feed));
    }

    /// Looks at feeds that have waited long enough: those that can go on elsewhere end with this refusal.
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
            let Some(feed) = self.feeds.get_mut(&id) else { continue };
            match feed.awaits.as_ref().map(&availability) {
                None => {}
                Some(Availability::Here) => still.push((now + limits::TOKEN_WAIT, id)),
                Some(Availability::Nowhere) => feed.awaits = None,
                Some(Availability::Elsewhere) => {
                    self.feeds.remove(&id);
                    out.push(Output::Feed { feed: id, frame: FeedFrame::Ended(behind.clone()) });
                }
            }
        }
        self.waiting.extend(still);
        self.advance(.., high_watermark, out);
    }

    /// When `handle_timeout` is due.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.waiting.front().map(|(at, _)| *at)
    }

    /// Reads for those of these feeds that are idle, and behind or not read since the last commit.
    pub(crate) fn advance(
        &mut self,
        which: impl RangeBounds<FeedId>,
        high_watermark: &VersionVector,
        out: &mut Outputs,
    ) {
        let shown = Some(high_watermark.iter().fold(0, |sum: u64, (_, seq)| sum.wrapping_add(seq.0)));
        let mut groups: BTreeMap<&VersionVector, Vec<StreamSubscription>> = BTreeMap::new();
        for (_, feed) in self.feeds.range_mut(which) {
            feed.awaits.take_if(|seen| high_watermark.covers(seen));
            let is_due = feed.state == State::Idle && (feed.read_at != shown || !feed.cursor.covers(high_watermark));
            if is_due && feed.awaits.is_none() {
                feed.read_at = shown;
                groups.entry(&feed.cursor).or_default().push(feed.subscription.clone());
            }
        }
        let groups: Vec<_> = groups.into_iter().map(|(cursor, feeds)| (cursor.clone(), feeds)).collect();
        for (from, feeds) in groups {
            self.last_read += 1;
            let read = ReadId(self.last_read);
            for of in &feeds {
                if let Some(feed) = self.feeds.get_mut(&of.feed) {
                    feed.state = State::Reading(read);
                }
            }
            let high_watermark = high_watermark.clone();
            out.push(Output::ReadStreams { read, from, high_watermark, streams: feeds });
        }
    }

    /// The steps were read.
    pub(crate) fn on_read(
        &mut self,
        read: ReadId,
        result: Result<(Vec<StreamStep>, VersionVector), Refusal>,
        seen: &SessionToken,
        out: &mut Outputs,
    ) {
        self.closed.retain(|(of, _)| *of != read);
        let (steps, cursor) = match result {
            Ok(read) => read,
            Err(refusal) => {
                let ended = self.feeds.extract_if(.., |_, feed| feed.state == State::Reading(read));
                let frame = || FeedFrame::Ended(refusal.clone());
                return out.extend(ended.map(|(feed, _)| Output::Feed { feed, frame: frame() }));
            }
        };
        let mut ended = Vec::new();
        let mut steps: BTreeMap<FeedId, StreamStep> = steps.into_iter().map(|step| (step.feed, step)).collect();
        for (id, feed) in self.feeds.iter_mut().filter(|(_, feed)| feed.state == State::Reading(read)) {
            feed.cursor = cursor.clone();
            feed.state = State::Idle;
            let Some(step) = steps.remove(id) else { continue };
            let events = match step.events {
                Ok(events) => events,
                Err(mut refusal) => {
                    if refusal.code == ErrorCode::NotRegistered && feed.subscription.readers != self.readers {
                        refusal =
                            Refusal::new(ErrorCode::Busy, "this host has too many anonymous streams: try again later");
                    }
                    ended.push(*id);
                    out.push(Output::Feed { feed: *id, frame: FeedFrame::Ended(refusal) });
                    continue;
                }
            };
            feed.state = State::Writing;
            // The client has seen what this feed has shown, not what else is shown by now, nor what only its cursor names.
            let token = SessionToken { vector: cursor.common(&seen.vector), hlc: seen.hlc };
            let frame = FeedFrame::in_scope(feed.subscription.scope, events, cursor.clone(), token);
            out.push(Output::Feed { feed: *id, frame });
        }
        self.feeds.retain(|id, _| !ended.contains(id));
    }

    /// A feed can take another frame.
    pub(crate) fn on_written(&mut self, feed: FeedId) {
        if let Some(feed) = self.feeds.get_mut(&feed).filter(|feed| feed.state == State::Writing) {
            feed.state = State::Idle;
        }
    }

    /// A feed is closed.
    pub(crate) fn on_closed(&mut self, feed: FeedId) {
        self.closed.extend(self.feeds.remove(&feed).and_then(Feed::into_read));
    }

    pub(crate) fn has_any_of(&self, client: ClientId) -> bool {
        self.feeds.values().any(|feed| feed.client == client)
    }

    /// A client is gone.
    pub(crate) fn on_client_closed(&mut self, client: ClientId) {
        let gone = self.feeds.extract_if(.., |_, feed| feed.client == client);
        self.closed.extend(gone.filter_map(|(_, feed)| feed.into_read()));
    }

    /// The feeds go on elsewhere.
    pub(crate) fn end_all(&mut self, refusal: &Refusal, out: &mut Outputs) {
        for feed in std::mem::take(&mut self.feeds).into_keys() {
            out.push(Output::Feed { feed, frame: FeedFrame::Ended(refusal.clone()) });
        }
    }
}

#[cfg(test)]
mod tests;
