//! Live streams (*feeds*) that survive failovers without gaps or duplicates (P8).
//!
//! A feed is `Waiting` until there is a server, and then `Open` on one QUIC stream. It returns to `Waiting` when the
//! session leaves that server. If its stream fails, it is first `Paused` for an exponential backoff.
//!
//! A feed always reopens at its cursor, which only advances, so it has no gaps. Frames of its earlier streams are
//! ignored. The same event can still arrive through two log entries, so each feed also filters out recent duplicates.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use crate::session::context::Context;
use crate::session::io::{ConnId, FeedKey, Output, Outputs, StreamId};
use gaggle_base::id::{SessionToken, VersionVector};
use gaggle_base::time::{Hlc, Instant, Wall, micros};
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::requests::response::{NotificationKind, StreamEvent};
use gaggle_protocol::order::Timestamp;
use gaggle_protocol::wire::client::{ClientFrame, StreamRequest};

/// The first pause before a failed feed is reopened. Each further pause is twice as long.
const REOPEN_PAUSE: Duration = Duration::from_millis(20);
/// The pause doubles at most this many times, to 0.64 s.
const REOPEN_DOUBLINGS_MAX: u32 = 5;
/// So many feeds open together, and the next ones after a pause. After a failover, thousands would delay all requests.
const BATCH_FEEDS: u32 = 32;
const BATCH_PAUSE: Duration = Duration::from_millis(25);
/// How often a feed is reopened before the application gets a notice.
const QUIET_TRIES: u32 = 3;
/// How many events one feed remembers to detect duplicates. A write that was lost with its host and repeated has a
/// second entry with the same effect, which arrives soon after the first, if at all.
const RECENT_MAX: usize = 4_096;
/// The limit for all feeds of a session together, without which a gateway would keep gigabytes. With 4,096 feeds, each
/// remembers 128 events.
const ALL_RECENT_MAX: usize = 1 << 19;
/// Equal notifications that are this far apart stem from separate actions, because no request is retried for so long.
const DUPLICATE_WINDOW: Duration = Duration::from_secs(60);
/// The most follow requests of one account that a feed delivers while they arrive within that window of each other.
const FOLLOW_REQUESTS_MAX: u8 = 3;

#[derive(Debug)]
struct Feed {
    list: StreamRequest,
    cursor: VersionVector,
    state: FeedState,
    tries: u32,
    recent: Recent,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum FeedState {
    Waiting,
    Paused(Instant),
    Open { conn: ConnId, stream: StreamId },
}

/// The identity of an event for deduplication, independent of the entry that carried it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum EventKey {
    Post(PostId),
    Boost(Timestamp),
    /// A version of a post, identified by the timestamp of its edit.
    Text(PostId, Hlc),
    Delete(PostId),
    Notification(NotificationKind, String, Option<PostId>),
}

impl EventKey {
    /// The key of an event, or `None` if the event may be delivered repeatedly.
    fn of(item: &StreamEvent) -> Option<Self> {
        match item {
            // A boost can be undone and made again, so its timestamp identifies it.
            StreamEvent::Post(post) if post.details.boosted_by.is_some() => Some(Self::Boost(post.timestamp)),
            StreamEvent::Post(post) => Some(Self::Post(post.post_id())),
            StreamEvent::Notification { notification, .. } => {
                let post = notification.post.as_ref().map(|post| post.post_id());
                Some(Self::Notification(notification.kind, notification.by.clone(), post))
            }
            StreamEvent::Deleted { post, .. } => Some(Self::Delete(post.clone())),
            StreamEvent::Edited(post) => Some(Self::Text(post.post_id(), post.details.edited?)),
            StreamEvent::Gone { .. } => None,
        }
    }
}

/// The events that a feed has delivered recently.
#[derive(Debug, Default)]
struct Recent {
    order: VecDeque<EventKey>,
    delivered: BTreeMap<EventKey, Arrival>,
}

/// The last arrival of an event.
#[derive(Debug, Clone, Copy)]
struct Arrival {
    /// The time of a notification, and zero for other events.
    at: Wall,
    conn: ConnId,
    /// How many equal events had arrived before it, each shortly before the next.
    repeats: u8,
}

impl Recent {
    /// Remembers an event, and returns whether it is new.
    fn insert(&mut self, item: &StreamEvent, conn: ConnId) -> bool {
        let Some(key) = EventKey::of(item) else { return true };
        let at =
            if let StreamEvent::Notification { notification, .. } = item { notification.created_at() } else { Wall(0) };
        let before = self.delivered.get(&key).copied();
        let repeated = before.filter(|last| at.0.abs_diff(last.at.0) < micros(DUPLICATE_WINDOW));
        let repeats = repeated.map_or(0, |last| last.repeats.saturating_add(1));
        self.delivered.insert(key.clone(), Arrival { at, conn, repeats });
        let is_new_again = |last: Arrival| match key {
            // Operators can restore a removed post.
            EventKey::Delete(_) => last.conn == conn,
            // A rejected account can ask again. One that asks in a loop must not flood its target.
            EventKey::Notification(NotificationKind::FollowRequest, ..) => {
                last.conn == conn && repeats < FOLLOW_REQUESTS_MAX
            }
            EventKey::Post(_) | EventKey::Boost(_) | EventKey::Text(..) | EventKey::Notification(..) => false,
        };
        if !repeated.is_none_or(is_new_again) {
            return false;
        }
        // A post arrives with its newest text. Suppress the events of the edits that led to that text.
        if let (StreamEvent::Post(post), EventKey::Post(_)) = (item, &key)
            && post.details.edited.is_some()
        {
            self.insert(&StreamEvent::Edited(post.clone()), conn);
        }
        if before.is_none() {
            self.order.push_back(key);
        }
        true
    }

    fn keep_newest(&mut self, count: usize) {
        for oldest in self.order.drain(..self.order.len().saturating_sub(count)) {
            self.delivered.remove(&oldest);
        }
    }
}

/// All feeds of the session.
#[derive(Debug, Default)]
pub(super) struct Feeds {
    all: BTreeMap<FeedKey, Feed>,
    /// This and `paused` index the feeds that are not open. A gateway has thousands, too many to scan per request.
    waiting: BTreeSet<FeedKey>,
    paused: BTreeSet<(Instant, FeedKey)>,
    last_stream: u64,
    /// The connection of the feeds' last server.
    server: Option<ConnId>,
}

impl Feeds {
    pub(super) fn begin(&mut self, key: FeedKey, list: StreamRequest, since: VersionVector) {
        let feed = Feed { list, cursor: since, state: FeedState::Waiting, tries: 0, recent: Recent::default() };
        self.all.insert(key, feed);
        self.waiting.insert(key);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub(super) fn next_timeout(&self) -> Option<Instant> {
        self.paused.first().map(|(until, _)| *until)
    }

    /// Opens one batch of the feeds that wait for a server, and schedules the others.
    pub(super) fn open_waiting(&mut self, cx: &mut Context, conn: ConnId, token: &SessionToken) {
        let mut count = 0;
        self.waiting.retain(|key| {
            let Some(feed) = self.all.get_mut(key) else { return false };
            let StreamRequest { key: asker, kind } = feed.list.clone();
            let frame = ClientFrame::Subscribe { key: asker, kind, token: token.clone(), since: feed.cursor.clone() };
            let batch = count / BATCH_FEEDS;
            count += 1;
            if batch > 0 {
                let until = cx.at + BATCH_PAUSE * batch;
                feed.state = FeedState::Paused(until);
                self.paused.insert((until, *key));
                return false;
            }
            self.last_stream += 1;
            let stream = StreamId(self.last_stream);
            feed.state = FeedState::Open { conn, stream };
            cx.out.push(Output::OpenFeed { conn, feed: *key, stream, frame });
            false
        });
    }

    /// Records the feeds' server. Returns whether it replaces a different one.
    pub(super) fn move_to(&mut self, conn: ConnId) -> bool {
        self.server.replace(conn).is_some_and(|before| before != conn)
    }

    pub(super) fn end_pauses(&mut self, at: Instant) {
        for (_, key) in self.paused.extract_if(..=(at, FeedKey(u64::MAX)), |_| true) {
            if let Some(feed) = self.all.get_mut(&key) {
                feed.state = FeedState::Waiting;
                self.waiting.insert(key);
            }
        }
    }

    /// The connection of this stream, or `None` if it is no longer the feed's current stream.
    pub(super) fn conn_of(&self, key: FeedKey, stream: StreamId) -> Option<ConnId> {
        match self.all.get(&key)?.state {
            FeedState::Open { conn, stream: present } if present == stream => Some(conn),
            FeedState::Open { .. } | FeedState::Waiting | FeedState::Paused(_) => None,
        }
    }

    /// Delivers the events that are not duplicates, and advances the cursor. The cursor cannot serve as the filter: a
    /// post that was written after a follow, but reached the host before that follow did, is delivered late.
    pub(super) fn on_items(&mut self, cx: &mut Context, key: FeedKey, items: Vec<StreamEvent>, cursor: &VersionVector) {
        let remembered = RECENT_MAX.min(ALL_RECENT_MAX / self.all.len().max(1));
        let Some(feed @ &mut Feed { state: FeedState::Open { conn, .. }, .. }) = self.all.get_mut(&key) else {
            return;
        };
        let items = items.into_iter().filter(|item| feed.recent.insert(item, conn)).collect();
        feed.recent.keep_newest(remembered);
        feed.cursor.merge(cursor);
        feed.tries = 0;
        cx.out.push(Output::FeedItems { feed: key, items, cursor: feed.cursor.clone() });
    }

    /// Whether the feed's consecutive failures have just reached the threshold for a notice.
    pub(super) fn needs_notice(&self, key: FeedKey) -> bool {
        self.all.get(&key).is_some_and(|feed| feed.tries == QUIET_TRIES)
    }

    /// Reopens a feed after its next backoff.
    pub(super) fn pause(&mut self, at: Instant, key: FeedKey) {
        if let Some(feed) = self.all.get_mut(&key) {
            let until = at + REOPEN_PAUSE * (1 << feed.tries.min(REOPEN_DOUBLINGS_MAX));
            feed.state = FeedState::Paused(until);
            self.paused.insert((until, key));
            feed.tries += 1;
        }
    }

    /// Forgets the feed, and closes its stream.
    pub(super) fn end(&mut self, key: FeedKey, out: &mut Outputs) {
        match self.all.remove(&key).map(|feed| feed.state) {
            Some(FeedState::Open { stream, .. }) => out.push(Output::CloseFeed { feed: key, stream }),
            Some(FeedState::Paused(until)) => _ = self.paused.remove(&(until, key)),
            Some(FeedState::Waiting) | None => _ = self.waiting.remove(&key),
        }
    }

    /// Closes the streams on a connection that was lost or left. Their feeds wait for the next server.
    pub(super) fn leave(&mut self, left: ConnId, out: &mut Outputs) {
        for (key, feed) in &mut self.all {
            if let FeedState::Open { conn, stream } = feed.state
                && conn == left
            {
                out.push(Output::CloseFeed { feed: *key, stream });
                feed.state = FeedState::Waiting;
                self.waiting.insert(*key);
            }
        }
    }
}
