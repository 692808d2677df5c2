//! Connects the primary to its client streams (feeds), which follow its high watermark.

use super::Primary;
use crate::mesh::io::{Output, Outputs, ReadId};
use crate::mesh::requests::feeds::NewFeed;
use crate::mesh::share::Share;
use crate::social::timelines::streams::StreamStep;
use crate::wire::client::FeedFrame;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{ClientId, FeedId, PublicKey, UserId, VersionVector};
use gaggle_base::time::Instant;

impl Primary {
    /// Opens a stream, unless a limit is reached.
    pub(crate) fn open_feed(&mut self, now: Instant, new: NewFeed, key: PublicKey, share: Share, out: &mut Outputs) {
        let feed = new.id;
        if !self.feeds.has_room(share) {
            let message = "too many streams: close one, or try another host";
            let frame = FeedFrame::Ended(Refusal::new(ErrorCode::Busy, message));
            return out.push(Output::Feed { feed, frame });
        }

        // A stream that must wait counts as anonymous, because only its first read shows whether the key has an
        // account.
        let shown = self.progress.high_watermark();
        let would_wait = !shown.covers(&new.seen) || !shown.covers(&new.since);
        if would_wait && !self.feeds.has_room_for_anonymous() {
            return out.push(Output::Feed { feed, frame: FeedFrame::Ended(self.behind()) });
        }

        self.feeds.open(now, new, UserId::of(&key), share);
        self.feeds.advance_one(feed, self.progress.high_watermark(), out);
    }

    /// Continues a stream after one of its frames has been written.
    pub(crate) fn on_feed_written(&mut self, feed: FeedId, out: &mut Outputs) {
        self.feeds.on_written(feed);
        self.feeds.advance_one(feed, self.progress.high_watermark(), out);
    }

    pub(crate) fn on_feed_closed(&mut self, feed: FeedId) {
        self.feeds.on_closed(feed);
    }

    /// Delivers the events of a finished read, and starts the next reads.
    pub(crate) fn on_feeds_read(
        &mut self,
        now: Instant,
        read: ReadId,
        result: Result<(Vec<StreamStep>, VersionVector), Refusal>,
        out: &mut Outputs,
    ) {
        let seen = self.token();
        self.feeds.on_read(read, result, &seen, out);
        self.feeds.announce_cursor(now, &seen, out);
        self.feeds.advance(.., self.progress.high_watermark(), out);
    }

    /// Whether a client has an open stream.
    pub(crate) fn has_feeds_of(&self, client: ClientId) -> bool {
        self.feeds.has_any_of(client)
    }
}
