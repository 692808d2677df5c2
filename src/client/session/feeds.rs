//! Feeds: each survives its servers, continues at its cursor, and tells everything once.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use crate::session::context::Context;
use crate::session::io::{ConnId, FeedKey, Output, Outputs, StreamId};
use gaggle_base::id::{SessionToken, VersionVector};
use gaggle_base::time::{Hlc, Instant, Wall, micros};
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::requests::query::Scope;
use gaggle_protocol::model::requests::response::{NotificationKind, StreamEvent};
use gaggle_protocol::order::Timestamp;
use gaggle_protocol::wire::client::{ClientFrame, Followed, StreamRequest};

/// The pause before a feed is opened again at the same server; it doubles.
const REOPEN_PAUSE: Duration = Duration::from_millis(20);
/// It doubles at most this many times, to 0.64 s.
const REOPEN_DOUBLINGS_MAX: u32 = 5;
/// So often a feed is opened again without a word.
const QUIET_TRIES: u32 = 3;
/// Posts and notifications remembered. A write that was lost with its host and repeated is another entry, but does the
/// same. It comes soon after the first, if at all.
const RECENT_MAX: usize = 4_096;
/// The same for all streams of a session together, or a gateway would keep gigabytes. It leaves 128 to each of 4,096.
const ALL_RECENT_MAX: usize = 1 << 19;
/// Whoever joins, likes or boosts once more after this has done it again: no request is repeated for so long.
const DONE_AGAIN: Duration = Duration::from_secs(60);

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

/// What is told once, whatever entry it came by.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Told {
    Post(PostId),
    Boost(Timestamp),
    /// A post with the text of its last edit.
    Text(PostId, Hlc),
    Delete(PostId),
    Notification(NotificationKind, String, Option<PostId>),
}

impl Told {
    /// None: it may come again.
    fn of(item: &StreamEvent) -> Option<Self> {
        match item {
            // It may have been undone and made again.
            StreamEvent::Post(post) if post.details.boosted_by.is_some() => Some(Self::Boost(post.timestamp)),
            StreamEvent::Post(post) => Some(Self::Post(post.post_id())),
            StreamEvent::Notification { notification, .. } => {
                let post = notification.post.as_ref().map(|post| post.post_id());
                Some(Self::Notification(notification.kind, notification.by.clone(), post))
            }
            StreamEvent::Deleted { post, .. } => Some(Self::Delete(post.clone())),
            StreamEvent::Edited(post) => Some(Self::Text(post.post_id(), post.details.edited?)),
            StreamEvent::Gone { .. } | _ => None,
        }
    }
}

/// What was told last.
#[derive(Debug, Default)]
struct Recent {
    order: VecDeque<Told>,
    /// With the time of a notification, and the connection that brought it.
    told: BTreeMap<Told, (Wall, ConnId)>,
}

impl Recent {
    /// Remembers the item; says whether it is new.
    fn insert(&mut self, item: &StreamEvent, conn: ConnId) -> bool {
        let Some(told) = Told::of(item) else { return true };
        let at =
            if let StreamEvent::Notification { notification, .. } = item { notification.created_at() } else { Wall(0) };
        let before = self.told.insert(told.clone(), (at, conn));
        // Operators may take a removal back, and the post may go again.
        let is_gone_again = |on: ConnId| matches!(told, Told::Delete(_)) && on == conn;
        if before.is_some_and(|(time, on)| at.0.abs_diff(time.0) < micros(DONE_AGAIN) && !is_gone_again(on)) {
            return false;
        }
        // It comes with its newest text, and the edits that led there may follow.
        if let (StreamEvent::Post(post), Told::Post(_)) = (item, &told)
            && post.details.edited.is_some()
        {
            self.insert(&StreamEvent::Edited(post.clone()), conn);
        }
        if before.is_none() {
            self.order.push_back(told);
        }
        true
    }

    fn keep_newest(&mut self, count: usize) {
        for oldest in self.order.drain(..self.order.len().saturating_sub(count)) {
            self.told.remove(&oldest);
        }
    }
}

/// All feeds that somebody reads.
#[derive(Debug, Default)]
pub(super) struct Feeds {
    all: BTreeMap<FeedKey, Feed>,
    /// Those in each state but `Open`. A gateway has thousands, and no request may visit them all.
    waiting: BTreeSet<FeedKey>,
    paused: BTreeSet<(Instant, FeedKey)>,
    last_stream: u64,
    /// The connection of the last server that they had.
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

    /// Opens every feed that waits for a server.
    pub(super) fn open_waiting(&mut self, cx: &mut Context, conn: ConnId, token: &SessionToken) {
        self.waiting.retain(|key| {
            let Some(feed) = self.all.get_mut(key) else { return false };
            let StreamRequest { key: asker, kind, scope } = feed.list.clone();
            let (token, since) = (token.clone(), feed.cursor.clone());
            let frame = if scope == Scope::All && cx.connections.is_tagged(conn) {
                ClientFrame::Subscribe { key: asker, kind, token, since }
            } else {
                // A kind that an older server lacks has nothing to deliver until the cluster is upgraded. It waits.
                let Some(list) = kind.into_v1() else { return true };
                ClientFrame::Follow { list: Followed { key: asker, list }, token, since }
            };
            self.last_stream += 1;
            let stream = StreamId(self.last_stream);
            feed.state = FeedState::Open { conn, stream };
            cx.out.push(Output::OpenFeed { conn, feed: *key, stream, frame });
            false
        });
    }

    /// They go to this connection from now on. Says whether they had another one before.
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

    /// The connection that this stream of the feed is on; none if the feed has another stream by now.
    pub(super) fn conn_of(&self, key: FeedKey, stream: StreamId) -> Option<ConnId> {
        match self.all.get(&key)?.state {
            FeedState::Open { conn, stream: present } if present == stream => Some(conn),
            FeedState::Open { .. } | FeedState::Waiting | FeedState::Paused(_) => None,
        }
    }

    /// Tells the feed's reader what is new to it. The cursor does not show that: a post that was made after a join, but
    /// before the join arrived here, is told late.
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

    /// Whether the feed has just failed so often in a row that people should know.
    pub(super) fn begins_to_last(&self, key: FeedKey) -> bool {
        self.all.get(&key).is_some_and(|feed| feed.tries == QUIET_TRIES)
    }

    /// The feed is opened again after a pause.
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

    /// This connection is gone, or not the server's any more: its feeds wait for another.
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
