//! Simulated users. Each is a closed-loop client: it makes one call, waits for the result, pauses, and makes the next.
//!
//! A user without a connection asks a random process for an assignment, and then connects to a primary, its *home*. If
//! the primary fails or stays silent, the user starts over and retries with the same request id.
//!
//! [`super::answers`] handles the responses. The checker ([`super::history`]) keeps what each user has written and
//! seen.

use gaggle_protocol::model::posts::post::NewPost;
use gaggle_protocol::model::requests::query::PostsQuery;
use gaggle_protocol::model::requests::query::Timeline;
use std::net::Ipv4Addr;

use gaggle_base::id::{ClientId, FeedId, ProcessId, PublicKey, RequestId, SessionToken, UserId};
use gaggle_base::topology::AckLevel;
use gaggle_engine::mesh::io::{Input, Rank};
use gaggle_engine::wire::client::{FeedFrame, Request, RequestBody, ServerFrame};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{ListPart, Query, StreamKind};

use super::dice::SeededRng;
use super::history::{self, CallFacts, UserOp};
use super::members::Member;
use super::world::{Event, State, World, micros};
use super::{Mutant, pages, shape};

/// A user's connection to a process.
#[derive(Debug)]
pub(crate) struct Conn {
    pub(crate) person: usize,
    pub(crate) proc: usize,
    pub(crate) life: u32,
    /// When the last message to the process arrives. Later ones are scheduled after it, which keeps them in order.
    up: u64,
    /// When the last frame to the user arrives.
    down: u64,
}

/// A call under way.
#[derive(Debug, Clone)]
pub(crate) struct Call {
    pub(crate) asked: CallFacts,
    pub(crate) begun_at: u64,
    pub(crate) ack: Option<AckLevel>,
    /// The number of the last attempt, and when it was sent.
    pub(crate) number: u64,
    pub(crate) tried_at: Option<u64>,
}

/// What a connection is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// The user asks which primary to use.
    Ask,
    /// The user sends its calls there.
    Stay,
}

/// The most edits of one post. Each retry may count as an edit, and the service limits their number.
const EDITS_MAX: usize = 5;

/// How a connection ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Disconnect {
    Closing,
    /// The user sends nothing, so the process notices only at the idle timeout.
    Silence,
}

/// Whether a user that vanishes remembers its pending call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Memory {
    Kept,
    Lost,
}

/// The client state of one user. The checker keeps what it has written and seen ([`super::history::Memory`]).
#[expect(clippy::struct_excessive_bools, reason = "independent facts of one person, each read by its name")]
#[derive(Debug)]
pub(crate) struct User {
    pub(crate) conn: Option<u64>,
    /// Whether the connection leads to the user's primary, rather than to a process that is asked for an assignment.
    pub(crate) home: bool,
    pub(crate) call: Option<Call>,
    pub(crate) feed_open: Option<FeedId>,
    pub(crate) wants_feed: bool,
    pub(crate) think_micros: u64,
    /// The random stream for pagination, if this run has any.
    pub(crate) pages: Option<SeededRng>,
    /// The user's own random stream, from which no other user or fault draws.
    pub(crate) dice: SeededRng,
    pub(crate) tick_token: u64,
    /// Set for the users who write restricted posts. They come after all others.
    pub(crate) member: Option<Member>,
}

impl World {
    /// Creates the users, and schedules the first call of those who take part.
    pub(crate) fn create_users(&mut self) {
        let count = self.dice.between(2, 8);
        let count = self.options.people.unwrap_or(count);
        for person in 0..count + shape::members(&self.options) {
            let is_member = person >= count;
            // Stream 0 belongs to the world.
            let mut dice = SeededRng::of(self.options.seed, 1 + person);
            let mut key = [0; 32];
            key[..8].copy_from_slice(&dice.number().to_le_bytes());
            let think_micros = dice.between(20_000, if is_member { 200_000 } else { 400_000 });
            let wants_feed = dice.chance(600);
            // Some users compete for the same name.
            let wanted = if dice.chance(150) && !is_member { 0 } else { person };
            let comes_after = dice.between(100_000, 1_500_000);
            self.history.people.push(history::Memory::new(PublicKey(key), &format!("person{wanted}")));
            if is_member {
                self.history.privacy.members.insert(format!("person{person}"), UserId::of(&PublicKey(key)));
            }
            self.people.push(User {
                conn: None,
                home: false,
                call: None,
                feed_open: None,
                wants_feed,
                think_micros,
                pages: pages::dice_of(&self.options, person),
                dice,
                tick_token: 0,
                member: is_member.then(Member::default),
            });
            let index = self.people.len() - 1;
            if self.options.who.as_ref().is_none_or(|only| only.contains(&index)) {
                self.tick_after(index, comes_after);
            }
        }
    }

    /// Disconnects a user without notice to the process. The user returns after `micros`.
    pub(crate) fn drop_out(&mut self, person: usize, memory: Memory, micros: u64) {
        if self.people[person].tick_token == 0 {
            return;
        }
        self.note(|| format!("person{person} vanishes, its memory {memory:?}"));
        self.close(person, Disconnect::Silence);
        if memory == Memory::Lost
            && let Some(call) = self.people[person].call.take()
        {
            self.history.on_forgotten(person, &call.asked);
        }
        self.tick_after(person, micros);
    }

    /// Schedules a user's next wake-up, replacing any earlier one.
    pub(crate) fn tick_after(&mut self, person: usize, micros: u64) {
        self.people[person].tick_token += 1;
        let token = self.people[person].tick_token;
        self.after(micros, Event::Tick { person, token });
    }

    /// Wakes a user, who starts a call, sends the pending one, or gives up on an unresponsive process.
    pub(crate) fn on_tick(&mut self, person: usize, token: u64) {
        if self.people[person].tick_token != token {
            return;
        }
        if self.people[person].call.is_none() {
            self.begin_call(person);
        }
        if self.people[person].call.is_none() {
            self.keep_feed_open(person);
            self.tick_after(person, 100_000);
            return;
        }
        match self.people[person].conn {
            None => self.request_assignment(person),
            Some(conn) => {
                let tried = self.people[person].call.as_ref().and_then(|call| call.tried_at);
                let waited = tried.map_or(0, |at| self.clock - at);
                if (tried.is_some() && waited >= 300_000 && !self.is_responsive(conn)) || waited >= 3_000_000 {
                    self.hang_up(person);
                    self.request_assignment(person);
                } else if tried.is_none() && self.people[person].home {
                    self.try_call(person);
                }
            }
        }
        self.tick_after(person, 150_000);
    }

    /// Reconnects a user without a pending call, if its stream is closed or its process is unresponsive.
    fn keep_feed_open(&mut self, person: usize) {
        if self.history.people[person].feed.is_none() {
            return;
        }
        let is_open = self.people[person].feed_open.is_some()
            && self.people[person].conn.is_some_and(|conn| self.is_responsive(conn));
        if !is_open {
            self.hang_up(person);
            self.request_assignment(person);
        }
    }

    /// Whether the process at the other end still acknowledges packets.
    fn is_responsive(&self, conn: u64) -> bool {
        self.conns
            .get(&conn)
            .is_some_and(|conn| self.lives(conn.proc, conn.life) && self.procs[conn.proc].state == State::Running)
    }

    /// Chooses a user's next call. After `calls_until`, only the members' final reads start.
    fn begin_call(&mut self, person: usize) {
        let has_unread = self.people[person].member.as_ref().is_some_and(|member| !member.unread.is_empty());
        if self.clock >= self.calls_until && !has_unread {
            return;
        }
        let want = if self.history.people[person].registered { self.draw_op(person) } else { UserOp::Register };
        let millis = self.now_of_person() / 1_000;
        let mut random = [0; 10];
        random[..8].copy_from_slice(&self.people[person].dice.number().to_le_bytes());
        let id = RequestId::from(uuid::Builder::from_unix_timestamp_millis(millis, &random).into_uuid());
        let ack = match self.people[person].dice.between(0, 20) {
            0 => Some(AckLevel::Host),
            1 => Some(AckLevel::All),
            _ => None,
        };
        self.note(|| format!("person{person} wants {want:?} as {id:?}"));
        if want == UserOp::Member {
            self.draw_action(person, id.clone(), ack);
        }
        let asked = self.history.on_call(person, id, want);
        self.people[person].call = Some(Call { asked, begun_at: self.clock, ack, number: 0, tried_at: None });
    }

    fn now_of_person(&self) -> u64 {
        self.wall().0
    }

    fn draw_op(&mut self, person: usize) -> UserOp {
        if self.history.spammer == Some(person) {
            return UserOp::Post { text: format!("{:🦆<1000}", self.fresh_id()) };
        }
        if self.people[person].member.is_some() {
            return UserOp::Member;
        }
        let count = self.people.len() - self.history.privacy.members.len();
        let full = self.history.posts.len() >= self.load.posts_max;
        let busy = self.load.is_busy(self.clock) && !full;
        let dice = &mut self.people[person].dice;
        let other = dice.index(count);
        let throw = dice.between(0, 100);
        match throw {
            0..85 if busy => self.draw_post(person),
            0..35 if !full => self.draw_post(person),
            // A contested name could resolve to either user, so the checker could not predict a follow of it.
            35..57 if self.history.shares_name(other) => UserOp::Users,
            35..50 if other != person => UserOp::Join(other),
            50..57 if other != person => UserOp::Leave(other),
            57..62 => UserOp::Users,
            62..70 => self.draw_change(person),
            _ => self.draw_page(person),
        }
    }

    /// Chooses a change to a post that the user has seen: an edit or delete of its own, or a like or unlike of
    /// another's.
    fn draw_change(&mut self, person: usize) -> UserOp {
        let unique = self.fresh_id();
        let me = &self.history.people[person];
        let dice = &mut self.people[person].dice;
        if !me.liked.is_empty() && dice.chance(200) {
            let liked: Vec<_> = me.liked.iter().collect();
            return UserOp::Unlike(liked[dice.index(liked.len())].clone());
        }
        let posts: Vec<_> = me.seen.iter().filter(|(id, _)| !self.history.deleted.contains(*id)).collect();
        let Some(newest) = posts.len().checked_sub(1) else { return UserOp::Timeline };
        // Favour one post, the last by request id, so that changes to it overlap.
        let (id, (author, _)) = posts[if dice.chance(500) { newest } else { dice.index(posts.len()) }];
        let id = id.clone();
        match *author == person {
            true if self.history.posts[&id].texts.len() <= EDITS_MAX && dice.chance(600) => {
                UserOp::Edit { post: id, text: format!("{unique}") }
            }
            true => UserOp::Delete(id),
            false if me.liked.contains(&id) => UserOp::Unlike(id),
            false => UserOp::Like(id),
        }
    }

    fn draw_post(&mut self, person: usize) -> UserOp {
        let unique = self.fresh_id();
        let seen: Vec<&RequestId> = self.history.people[person].seen.keys().collect();
        let dice = &mut self.people[person].dice;
        if seen.is_empty() || dice.chance(500) {
            return UserOp::Post { text: format!("{unique}") };
        }
        let parent = seen[dice.index(seen.len())];
        UserOp::Post { text: format!("{unique} re:{parent}") }
    }

    /// Asks a random process which primary to use.
    pub(crate) fn request_assignment(&mut self, person: usize) {
        let proc = self.dice.index(self.procs.len());
        self.open_conn(person, proc, Purpose::Ask);
        let Some(conn) = self.people[person].conn else { return };
        let token = self.history.people[person].token.clone();
        let number = self.fresh_id();
        if let Some(call) = self.people[person].call.as_mut() {
            // Start the attempt's timeout, so that the user gives up on a process that does not respond.
            call.tried_at = Some(self.clock);
        }
        let request = Request { number, token, key: None, body: RequestBody::Assign };
        self.send_on_conn(conn, |client| Input::Client { client, request });
    }

    /// Connects to a process. If that process is dead, the user just gets no response.
    pub(crate) fn open_conn(&mut self, person: usize, proc: usize, purpose: Purpose) {
        self.hang_up(person);
        let conn = self.fresh_id();
        let life = self.procs[proc].life;
        self.conns.insert(conn, Conn { person, proc, life, up: self.clock + 1_500, down: 0 });
        self.people[person].conn = Some(conn);
        self.people[person].home = purpose == Purpose::Stay;
        let key = Some(self.history.people[person].key);
        self.send_on_conn(conn, |client| Input::ClientOpened {
            client,
            key,
            rank: Rank::User,
            addr: Ipv4Addr::LOCALHOST.into(),
        });
    }

    pub(crate) fn hang_up(&mut self, person: usize) {
        let disconnect = if self.dice.chance(800) { Disconnect::Closing } else { Disconnect::Silence };
        self.close(person, disconnect);
    }

    fn close(&mut self, person: usize, disconnect: Disconnect) {
        let Some(conn) = self.people[person].conn.take() else { return };
        self.people[person].home = false;
        if let Some(open) = self.people[person].feed_open.take() {
            self.feeds.remove(&open);
        }
        for open in self.people[person].member.iter_mut().flat_map(Member::disconnect) {
            self.feeds.remove(&open);
        }
        if let Some(call) = self.people[person].call.as_mut() {
            call.tried_at = None;
        }
        match disconnect {
            Disconnect::Closing => self.send_on_conn(conn, |client| Input::ClientClosed { client }),
            Disconnect::Silence => {
                if let Some(found) = self.conns.get(&conn) {
                    let proc = found.proc;
                    let life = found.life;
                    let input = Box::new(Input::ClientClosed { client: ClientId(conn) });
                    self.after(micros(gaggle_base::limits::CLIENT_IDLE_TIMEOUT), Event::Input { proc, life, input });
                }
            }
        }
        self.conns.remove(&conn);
    }

    /// Sends an input on a user's connection, in order and with a random delay.
    pub(crate) fn send_on_conn(&mut self, conn: u64, input: impl FnOnce(ClientId) -> Input) {
        let delay = self.dice.between(200, 1_500);
        let clock = self.clock;
        let Some(found) = self.conns.get_mut(&conn) else { return };
        found.up = (found.up + 1).max(clock + delay);
        let at = found.up;
        let proc = found.proc;
        let life = found.life;
        self.at(at, Event::Input { proc, life, input: Box::new(input(ClientId(conn))) });
    }

    /// Sends one attempt of the pending call, with the user's session token.
    pub(crate) fn try_call(&mut self, person: usize) {
        let (Some(conn), number) = (self.people[person].conn, self.fresh_id()) else { return };
        let blind = self.is(Mutant::NoToken);
        let seen = if blind { SessionToken::default() } else { self.history.people[person].token.clone() };
        let clock = self.clock;
        let Some(call) = self.people[person].call.as_mut() else { return };
        let token = call.asked.reduced.clone().unwrap_or(seen);
        call.number = number;
        call.tried_at = Some(clock);
        self.history.on_attempt(&mut call.asked, &token);
        let id = call.asked.id.clone();
        let ack = call.ack;
        let want = call.asked.want.clone();
        let body = self.body(person, want, id, ack);
        let request = Request { number, token, key: None, body };
        self.send_on_conn(conn, |client| Input::Client { client, request });
    }

    fn post_id(&self, post: &RequestId) -> PostId {
        PostId { author: self.user(self.history.posts[post].author), request: post.clone() }
    }

    fn body(&mut self, person: usize, want: UserOp, id: RequestId, ack: Option<AckLevel>) -> RequestBody {
        let name = |person: usize| self.history.people[person].name.clone();
        let op = match want {
            UserOp::Register => Operation::register(name(person).parse().unwrap()),
            UserOp::Post { text } => {
                // Only a reply to the user's own post sets `reply_to`, so that all who see it also see its parent.
                // Other replies name their parent only in their text.
                let parent = history::parent_of(&text).map(|parent| self.post_id(&parent));
                let reply_to = parent.filter(|parent| parent.author == self.user(person));
                Operation::Post(NewPost { reply_to, presentation: None, ..NewPost::new(text.parse().unwrap()) })
            }
            UserOp::Like(post) => Operation::set_post(Collection::Like, self.post_id(&post), Value::On),
            UserOp::Unlike(post) => Operation::set_post(Collection::Like, self.post_id(&post), Value::Off),
            UserOp::Edit { post, text } => Operation::edit(self.post_id(&post), text.parse().unwrap()),
            UserOp::Delete(post) => Operation::delete(self.post_id(&post)),
            UserOp::Join(whom) => Operation::follow(name(whom)),
            UserOp::Leave(whom) => Operation::unfollow(name(whom)),
            UserOp::Timeline => {
                let limit = gaggle_base::limits::ANSWER_POSTS_MAX;
                return RequestBody::Query(Query::Posts(PostsQuery {
                    of: Timeline::Home,
                    limit,
                    since: None,
                    before: None,
                    after: None,
                    floor: None,
                    selection: None,
                }));
            }
            UserOp::Member => return self.member_body(person),
            UserOp::Page { of, since } => return pages::request(name(of), since),
            UserOp::Users => {
                return RequestBody::Query(Query::Names { part: ListPart::Users, after: String::new() });
            }
        };
        RequestBody::Execute { id, op, ack }
    }

    /// A node sends a frame to a user or a gateway.
    pub(crate) fn reply(&mut self, proc: usize, client: ClientId, frame: ServerFrame) {
        let verdict = self.history.on_reply(&frame, self.clock);
        self.judge(self.check_refill_gate(proc, &frame));
        self.judge(verdict);
        if let Some(gateway) = self.gateway_of(client) {
            return self.reply_to_gateway(proc, gateway, frame);
        }
        let delay = self.dice.between(200, 1_500);
        let clock = self.clock;
        let life = self.procs[proc].life;
        let Some(conn) = self.conns.get_mut(&client.0) else { return };
        if (conn.proc, conn.life) != (proc, life) {
            let id = self.procs[proc].id;
            self.fail(format!("{id} answers {client:?}, which is not its client"));
            return;
        }
        conn.down = (conn.down + 1).max(clock + delay);
        let at = conn.down;
        let person = conn.person;
        self.check_response(person, client, &frame);
        self.at(at, Event::Frame { conn: client.0, frame: Box::new(frame) });
    }

    /// A node sends a frame on a stream. `FeedWritten` lets it send more, and is sometimes late to model backpressure.
    pub(crate) fn feed(&mut self, proc: usize, feed: FeedId, frame: FeedFrame) {
        let delay = self.dice.between(200, 1_500);
        let slow = if self.dice.chance(50) { self.dice.between(0, 200_000) } else { 100 };
        let life = self.procs[proc].life;
        self.after(slow, Event::Input { proc, life, input: Box::new(Input::FeedWritten { feed }) });
        let Some((conn, person)) = self.feeds.get(&feed).copied() else { return };
        let held = self.disks[self.procs[proc].host].vector();
        self.history.on_feed_read(person, &held);
        self.check_events(person, feed, &frame);
        let clock = self.clock;
        let Some(conn) = self.conns.get_mut(&conn) else { return };
        conn.down = (conn.down + 1).max(clock + delay);
        let at = conn.down;
        self.at(at, Event::FeedFrame { feed, frame: Box::new(frame) });
    }

    /// Opens the user's stream on the current connection, resuming from its cursor.
    pub(crate) fn follow(&mut self, person: usize) {
        let Some(conn) = self.people[person].conn.filter(|_| self.people[person].home) else { return };
        let feed = FeedId(self.fresh_id());
        let token = self.history.people[person].token.clone();
        let Some(since) = self.history.people[person].feed.as_ref().map(|feed| feed.cursor.clone()) else { return };
        if self.people[person].feed_open.is_some() {
            return;
        }
        self.people[person].feed_open = Some(feed);
        self.feeds.insert(feed, (conn, person));
        self.send_on_conn(conn, |client| Input::StreamOpened {
            client,
            feed,
            key: None,
            kind: StreamKind::Home,
            token,
            since,
        });
    }

    /// Connects a user to its assigned primary, sends the pending call, and reopens its streams.
    pub(crate) fn go_home(&mut self, person: usize, process: ProcessId) {
        let Some(proc) = self.index_of(process) else {
            self.fail(format!("people are sent to {process}, which nobody knows"));
            return;
        };
        let here = self.people[person].conn.and_then(|conn| self.conns.get(&conn)).map(|conn| conn.proc);
        if here == Some(proc) {
            self.people[person].home = true;
        } else {
            self.open_conn(person, proc, Purpose::Stay);
        }
        self.try_call(person);
        self.follow(person);
        self.open_streams(person);
    }
}
