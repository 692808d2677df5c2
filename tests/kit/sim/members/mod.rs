//! Members: the users who write restricted posts, to exercise the checker for P12 ([`super::history::privacy`]).
//!
//! They connect, retry and fail over like the other users ([`super::people`]), but follow only each other. So the other
//! users' timelines stay as the checks for P1 to P8 model them. Members have their own random streams, so they do not
//! affect a run that has none.

mod commands;
mod draw;

use std::rc::Rc;

use gaggle_base::error::{Advice, ErrorCode, Refusal};
use gaggle_base::id::{ClientId, FeedId, UserId, VersionVector};
use gaggle_client::v2::{PostId, PostsQuery, Query, StreamKind, Timeline};
use gaggle_engine::mesh::io::{Input, Output};
use gaggle_engine::wire::client::{FeedFrame, RequestBody, Response, ServerFrame, Written};

use super::history::privacy::{Edge, HostState, Reader};
use super::history::{CallFacts, Guarantee, Violation};
use super::people::User;
use super::world::World;
use super::{LOOK_EVERY, WHOLE_WITHIN};

/// One request of a member.
#[derive(Debug, Clone)]
pub(crate) struct Action {
    body: RequestBody,
    /// The change of a follow, a lock or a block that it asks for.
    edge: Option<Edge>,
}

/// A member's stream, across connections.
#[derive(Debug)]
struct Stream {
    kind: StreamKind,
    cursor: VersionVector,
    open: Option<FeedId>,
}

/// The state that a member has in addition to that of a [`User`].
#[derive(Debug, Default)]
pub(crate) struct Member {
    /// The call under way.
    action: Option<Action>,
    /// The same call as a command, if it is sent as one.
    compound: Option<commands::Compound>,
    streams: Vec<Stream>,
    /// The authors whose posts it has yet to read at the end of the run.
    pub(crate) unread: Vec<String>,
}

impl Member {
    /// Forgets the open streams, because their connection is gone. Returns them.
    pub(crate) fn disconnect(&mut self) -> impl Iterator<Item = FeedId> {
        self.streams.iter_mut().filter_map(|stream| stream.open.take())
    }
}

/// What a read is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ReadFor {
    Query(ClientId, u64),
    Stream(FeedId),
}

/// The query for all posts of an author.
fn all_posts_of(name: String) -> Action {
    let limit = gaggle_base::limits::ANSWER_POSTS_MAX;
    Action { body: RequestBody::Query(Query::Posts(PostsQuery::newest(Timeline::By(name), limit))), edge: None }
}

impl World {
    pub(crate) fn user(&self, person: usize) -> UserId {
        UserId::of(&self.history.people[person].key)
    }

    /// The body of a member's call.
    pub(crate) fn member_body(&self, person: usize) -> RequestBody {
        let member = self.people[person].member.as_ref().unwrap();
        member.compound.as_ref().map_or(&member.action.as_ref().unwrap().body, |compound| &compound.body).clone()
    }

    /// A member's call has its final result. What a read contains was checked when it was sent.
    pub(crate) fn on_member_result(&mut self, person: usize, asked: &CallFacts, result: Result<&Response, &Refusal>) {
        let action = self.people[person].member.as_mut().and_then(|member| member.action.take());
        let compound = self.people[person].member.as_mut().and_then(|member| member.compound.take());
        let is_expected = |error: &Refusal| {
            use ErrorCode::{AlreadyJoined, BadRequest, Blocked, NeedsUpgrade, NotJoined, UnknownPost, UnknownUser};
            matches!(error.code, AlreadyJoined | NotJoined | UnknownUser | UnknownPost | Blocked | NeedsUpgrade)
                // Members try to boost restricted posts.
                || (error.code == BadRequest && error.message.contains("boost"))
                || (error.code == ErrorCode::NotRegistered && asked.reduced.is_some())
        };
        let verdict = match result {
            Ok(Response::Written(Written { accepted, .. })) => {
                self.history.privacy.on_written(accepted.entry, action.and_then(|action| action.edge))
            }
            Ok(Response::Performed(written, _)) => {
                let post = PostId { author: self.user(person), request: asked.id.clone() };
                let entry = written.as_ref().map(|written| written.accepted.entry);
                self.history.privacy.on_performed(&post, entry, compound.and_then(|compound| compound.last))
            }
            Err(error) if !is_expected(error) => {
                Err(Violation { promise: Guarantee::P8, what: format!("person{person}'s {action:?} fails: {error:?}") })
            }
            Ok(_) | Err(_) => Ok(()),
        };
        self.judge(verdict);
        self.open_streams(person);
    }

    /// Opens those of a member's streams that are closed, each from its cursor.
    pub(crate) fn open_streams(&mut self, person: usize) {
        let Some(conn) = self.people[person].conn.filter(|_| self.people[person].home) else { return };
        let count = self.people[person].member.as_ref().map(|me| me.streams.len());
        for index in 0..count.unwrap_or(0) {
            let client = ClientId(conn);
            let feed = FeedId(self.fresh_id());
            let token = self.history.people[person].token.clone();
            let stream = &mut self.people[person].member.as_mut().unwrap().streams[index];
            if stream.open.is_some() {
                continue;
            }
            let since = stream.cursor.clone();
            let input = Input::StreamOpened { client, feed, key: None, kind: stream.kind.clone(), token, since };
            stream.open = Some(feed);
            self.feeds.insert(feed, (conn, person));
            self.send_on_conn(conn, |_| input);
        }
    }

    /// A frame of a member's stream arrives. Its events were checked when it was sent.
    pub(crate) fn on_member_frame(&mut self, person: usize, feed: FeedId, frame: FeedFrame) {
        let mut streams = self.people[person].member.iter_mut().flat_map(|member| &mut member.streams);
        let Some(stream) = streams.find(|stream| stream.open == Some(feed)) else { return };
        match frame {
            FeedFrame::Retired(never) => match never {},
            FeedFrame::Events { cursor, token, .. } => {
                stream.cursor = cursor;
                self.history.people[person].token.merge(&token);
            }
            FeedFrame::Ended(_) => {
                stream.open = None;
                self.feeds.remove(&feed);
            }
        }
    }

    /// Records what a host holds during a read, for the check of what the node then sends.
    pub(crate) fn note_holding(&mut self, host: usize, read: &Output) {
        if !self.has_members() {
            return;
        }
        #[expect(clippy::wildcard_enum_match_arm, reason = "no other output reads for a user")]
        let (high_watermark, reads) = match read {
            Output::Evaluate { client, number, request, .. } => {
                (&request.high_watermark, vec![ReadFor::Query(*client, *number)])
            }
            Output::ReadStreams { high_watermark, streams, .. } => {
                (high_watermark, streams.iter().map(|stream| ReadFor::Stream(stream.feed)).collect())
            }
            _ => return,
        };
        self.note_reads(host, high_watermark, reads);
    }

    /// Evaluates a member's query for a visitor too, and checks the result.
    pub(crate) fn read_as_visitor(&mut self, host: usize, read: &Output) {
        let Output::Evaluate { request, .. } = read else { return };
        let Some(state) = self.disks[host].store_state.as_ref().filter(|_| self.has_members()) else { return };
        let holding = HostState::at_read(state, &request.high_watermark);
        let mut request = request.clone();
        request.key = UserId::NOBODY;
        let result = request.evaluate(&self.seen_rows(host));

        let visitor = Reader { user: UserId::NOBODY };
        let verdict = self.history.privacy.on_response(visitor, &holding, Some(&request.query), result.as_ref());
        self.judge(verdict);
    }

    /// Notes what a host holds while it reads for these queries or streams.
    pub(crate) fn note_reads(&mut self, host: usize, high_watermark: &VersionVector, reads: Vec<ReadFor>) {
        let Some(state) = self.disks[host].store_state.as_ref().filter(|_| self.has_members()) else { return };
        let holding = Rc::new(HostState::at_read(state, high_watermark));
        self.holdings.extend(reads.into_iter().map(|read| (read, holding.clone())));
    }

    pub(crate) fn has_members(&self) -> bool {
        !self.history.privacy.members.is_empty()
    }

    /// Checks a frame that a node sends to any user.
    pub(crate) fn check_response(&mut self, person: usize, client: ClientId, frame: &ServerFrame) {
        let ServerFrame::Response { number, result, .. } = frame else { return };
        let holding = self.holdings.remove(&ReadFor::Query(client, *number));
        let me = &self.people[person];
        let is_awaited = me.call.as_ref().is_some_and(|call| call.number == *number);
        let action = me.member.as_ref().and_then(|member| member.action.as_ref()).filter(|_| is_awaited);
        let query = action.and_then(|action| action.body.query()).cloned();
        let result = match result {
            _ if !self.has_members() => return,
            Ok(Response::Queried(response)) => Ok(response),
            Ok(Response::Performed(_, outcome)) if let Some(response) = &outcome.rendered => Ok(response),
            Err(error) if holding.is_some() && error.code.advice() == Advice::Never => Err(error),
            Ok(_) | Err(_) => return,
        };
        let Some(holding) = holding else { return self.fail(format!("no read was made for {frame:?}")) };
        let reader = Reader { user: self.user(person) };
        let verdict = self.history.privacy.on_response(reader, &holding, query.as_ref(), result);
        self.judge(verdict);
    }

    /// Checks a frame that a node sends on any user's stream.
    pub(crate) fn check_events(&mut self, person: usize, feed: FeedId, frame: &FeedFrame) {
        let FeedFrame::Events { events, .. } = frame else { return };
        if !self.has_members() {
            return;
        }

        let reader = Reader { user: self.user(person) };
        match self.holdings.remove(&ReadFor::Stream(feed)) {
            Some(holding) => {
                let verdict = self.history.privacy.on_events(reader, &holding, events);
                self.judge(verdict);
            }
            None if events.is_empty() => {}
            None => self.fail(format!("no read was made for {frame:?}")),
        }
    }

    /// At the end, each member reads all posts of each member, at a host that shows every entry. So each post must reach its
    /// whole audience, and nobody else.
    pub(crate) fn audit(&mut self) {
        let names = Vec::from_iter(self.history.privacy.members.keys().cloned());
        let held = self.disks[0].vector();
        for (person, memory) in self.people.iter_mut().zip(&mut self.history.people) {
            if let Some(member) = person.member.as_mut().filter(|_| memory.registered) {
                member.unread.clone_from(&names);
                memory.token.vector.merge(&held);
                person.think_micros = 0;
            }
        }
        let deadline = self.clock + WHOLE_WITHIN;
        let is_reading =
            |person: &User| person.member.as_ref().is_some_and(|me| person.call.is_some() || !me.unread.is_empty());
        while self.failure.is_none() && self.people.iter().any(is_reading) {
            let until = self.clock + LOOK_EVERY / 4;
            while self.step(until) {}
            if self.clock >= deadline {
                let what = "the members' last reads are not answered".to_owned();
                self.judge(Err(Violation { promise: Guarantee::P7, what }));
            }
        }
    }
}
