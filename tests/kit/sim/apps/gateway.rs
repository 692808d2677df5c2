//! Gateways: each turns an app's HTTP request into calls to a primary, by the rules of the real one.
//!
//! A gateway prefers its own host, and fails over to those that it can reach. It runs a user's requests on one toggle in
//! order, and lets the real [`Attempts`] decide about each write. Before it reads notifications, it stores a checkpoint if the
//! primary asks for one. Some calls are delayed for seconds on their way, so they run after their app has given up.
//!
//! Some requests are late: they lie unread, and then wait for their host to catch up. That is likelier on a host that is cut
//! off, which may find its peers only after the wait.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use gaggle_base::error::{Advice, ErrorCode, Reason, Refusal};
use gaggle_base::id::{ClientId, EntryId, PublicKey, RequestId, Seq, SessionToken};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall, micros};
use gaggle_client::v2::{
    Action, Collection, InboxState, KEYED_PREFIX, NewPost, Operation, PersonalQuery, PostId, PostRef, Query,
    QueryResponse, Scope, Value, Visibility,
};
use gaggle_client::{Attempts, Timing};
use gaggle_engine::mesh::io::{Input, Rank};
use gaggle_engine::service::{Write, WriteId};
use gaggle_engine::wire::client::{ActTerms, Attempt, Command, Request, RequestBody, Response, ServerFrame};
use gaggle_engine::wire::heartbeat::Duty;
use gaggle_protocol::model::requests::act::Predecessors;

use super::super::Mutant;
use super::super::history::apps::{Ack, Intent, Page, Sent, Toggle};
use super::super::world::{Event, World};
use super::{AppEvent, Apps, HttpResponse, key, name};

/// Of 1,000 writes, so many are delayed, and by how many microseconds.
const DELAYED: u64 = 30;
const DELAY: (u64, u64) = (100_000, 4_000_000);
/// The bounds of a gateway's wait for a response, before it tries again.
const PATIENCE: (u64, u64) = (150_000, 1_200_000);
/// Of 1,000 writes, so many lose their connection at once, so that two hosts commit them at nearly the same time.
const INTERRUPTED: u64 = 60;
/// Of 1,000 toggles, so many are late, at a host that reaches all others and at one that does not.
const LATE: [u64; 2] = [20, 250];
/// How long they lie unread.
const UNREAD: (u64, u64) = (300_000, 900_000);

/// A known bug in what gateways and primaries do for apps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AppBug {
    /// A write is stamped when it commits, so an abandoned one can overtake later acts.
    NoLease,
    /// An act that changes nothing on its host is acknowledged and not stored.
    SkipsRepeats,
    /// Each retry with an `Idempotency-Key` gets a new request id.
    IgnoresKeys,
    /// Notifications are shown without a checkpoint, so late ones are never moved up.
    NoCheckpoint,
    /// A post that is sent again is not marked, so its first attempt decides its id.
    UnmarkedResend,
    /// A user's overlapping requests on one toggle run at the same time.
    NoQueue,
    /// A late request whose host has not caught up takes effect when it is committed.
    LateWins,
}

impl AppBug {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::NoLease => "no-lease",
            Self::SkipsRepeats => "skips-repeats",
            Self::IgnoresKeys => "ignores-keys",
            Self::NoCheckpoint => "no-checkpoint",
            Self::UnmarkedResend => "unmarked-resend",
            Self::NoQueue => "no-queue",
            Self::LateWins => "late-wins",
        }
    }
}

/// The session of one gateway, which all its apps share.
#[derive(Debug, Default)]
pub(super) struct Gateway {
    pub(super) token: SessionToken,
    /// How far the time in the last response was ahead of this machine's clock, in microseconds.
    host_ahead: i64,
    /// Its connections, by process and life.
    connections: BTreeMap<(usize, u32), ClientId>,
}

/// The call that a request needs next.
#[derive(Debug, Clone)]
enum Step {
    Write,
    /// The query for the acknowledged post, if its primary did not return it.
    Render(Query, Box<Ack>),
    /// The state of the inbox with its first page, for an app that reloads. That is enough unless a checkpoint is needed.
    Top,
    Inbox,
    Checkpoint(InboxState),
    /// The notifications up to this position.
    Page(Hlc),
}

/// An HTTP request at a gateway.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(super) struct HttpRequest {
    gateway: usize,
    act: usize,
    id: RequestId,
    step: Step,
    arrived_at: u64,
    read_at: u64,
    attempts: Attempts,
    /// See [`World::act_terms`].
    terms: Option<(ActTerms, u64)>,
    /// The writes of the requests that it has waited for.
    follows: Option<Predecessors>,
    /// The host and the number of the last call.
    host: usize,
    number: u64,
    /// Whether that call has had no response.
    is_pending: bool,
    is_abandoned: bool,
    /// See [`Page::is_degraded`].
    is_degraded: bool,
}

impl HttpRequest {
    /// Notes that a host may have stored the write.
    fn mark_resend(&mut self) {
        if let Some((terms, _)) = self.terms.as_mut().filter(|(terms, _)| terms.attempt == Attempt::First) {
            terms.attempt = Attempt::Resend;
        }
    }
}

/// The write that an intent asks for.
fn write_body(app: usize, intent: &Intent, id: RequestId) -> RequestBody {
    let value = |is_on: &bool| if *is_on { Value::On } else { Value::Off };
    let mark = |post: &PostId, collection, is_on| {
        Action::Mark(PostRef::Permanent(post.clone()), Scope::All, collection, value(is_on)).into()
    };
    let command = match intent {
        Intent::Register | Intent::Poll => {
            return RequestBody::Execute { id, op: Operation::register(name(app).parse().unwrap()), ack: None };
        }
        Intent::Set(Toggle::Follow(other), is_on) => {
            Command::write(vec![Operation::set_account(Collection::Follow, name(*other), value(is_on))])
        }
        Intent::Set(Toggle::Like(_, post), is_on) => mark(post, Collection::Like, is_on),
        Intent::Set(Toggle::Bookmark(post), is_on) => mark(post, Collection::Bookmark, is_on),
        Intent::Post { text, to, is_direct } => {
            let mut post = NewPost::new(text.parse().unwrap());
            post.visibility = Some(if *is_direct { Visibility::Direct } else { Visibility::Public });
            post.to.extend(is_direct.then(|| name(*to)));
            Command::publish(post)
        }
    };
    RequestBody::Perform { id, command, ack: None }
}

impl World {
    fn has_bug(&self, bug: AppBug) -> bool {
        self.is(Mutant::App(bug))
    }

    /// The writes as a mutant's store performs them: without its terms, a write that changes nothing is skipped.
    pub(crate) fn with_app_mutant(&self, mut writes: Vec<(WriteId, Write)>, wall: Wall) -> Vec<(WriteId, Write)> {
        for (_, write) in writes.iter_mut().filter(|_| self.has_bug(AppBug::SkipsRepeats)) {
            if let Write::Command(request) = write
                && matches!(*request.command.0, Action::Operations(_) | Action::Mark(..))
            {
                request.terms.take_if(|terms| terms.not_after >= Some(wall));
            }
        }
        writes
    }

    fn http_request(&mut self, request: u64) -> &mut HttpRequest {
        self.apps.requests.get_mut(&request).unwrap()
    }

    /// A gateway gets the request of an act.
    pub(super) fn accept_request(&mut self, gateway: usize, request: u64, act: usize) {
        let known = &self.history.apps.acts[act];
        let id = if known.has_key && !self.has_bug(AppBug::IgnoresKeys) {
            format!("{KEYED_PREFIX}{act:032x}").parse().unwrap()
        } else {
            let mut random = [0; 10];
            random[2..].copy_from_slice(&request.to_be_bytes());
            uuid::Builder::from_unix_timestamp_millis(self.wall().0 / 1_000, &random).into_uuid().into()
        };
        // In every other run, half of the polls are reloads.
        let poll = if self.options.seed % 2 == 1 && act % 2 == 1 { Step::Top } else { Step::Inbox };
        let step = if known.intent == Intent::Poll { poll } else { Step::Write };
        let is_cut_off = (0..self.disks.len()).any(|host| !self.reaches(gateway, host));
        let timing = match known.intent {
            Intent::Set(..) if self.faults.active && self.apps.dice.chance(LATE[usize::from(is_cut_off)]) => {
                Timing::Late
            }
            Intent::Set(..) => Timing::Prompt,
            Intent::Register | Intent::Post { .. } | Intent::Poll => Timing::Independent,
        };
        let accepted = HttpRequest {
            gateway,
            act,
            id,
            step,
            arrived_at: self.clock,
            read_at: self.clock,
            attempts: Attempts::new(timing),
            terms: None,
            follows: None,
            host: gateway,
            number: 0,
            is_pending: false,
            is_abandoned: false,
            is_degraded: false,
        };
        self.apps.requests.insert(request, accepted);
        if timing == Timing::Late {
            self.delay_request(request);
        } else {
            self.call_primary(request);
        }
    }

    /// Lets a request lie unread and wait for its host, while its user may undo it at another gateway.
    fn delay_request(&mut self, request: u64) {
        let unread = self.apps.dice.between(UNREAD.0, UNREAD.1);
        self.http_request(request).read_at += unread;
        let HttpRequest { act, attempts, .. } = *self.http_request(request);
        let wait = micros(attempts.catch_up_wait(Duration::from_micros(unread), || true));
        self.after(unread + wait, Event::App(AppEvent::Retry { request, number: 0 }));

        let Apps { dice, apps, gateways, .. } = &mut self.apps;
        let app = &mut apps[self.history.apps.acts[act].user];
        if app.roaming > 0 {
            app.gateway = dice.index(gateways.len());
            let after = dice.between(1_000, unread);
            self.after(after, Event::App(AppEvent::Undo { act }));
        }
    }

    /// The app closes its connection. Returns the request's act, unless it has had its response.
    pub(super) fn abandon_request(&mut self, request: u64) -> Option<usize> {
        let found = self.apps.requests.get_mut(&request)?;
        found.is_abandoned = true;
        Some(found.act)
    }

    fn reaches(&self, gateway: usize, host: usize) -> bool {
        let is_cut = self.faults.cut.contains(&(gateway, host)) || self.faults.cut.contains(&(host, gateway));
        !is_cut && !self.faults.dark.contains(&gateway) && !self.faults.dark.contains(&host)
    }

    pub(super) fn on_gateway_retry(&mut self, request: u64, number: u64) {
        let Some(found) = self.apps.requests.get_mut(&request).filter(|found| found.number == number) else { return };
        if found.is_pending {
            found.mark_resend();
            self.draw_host(request);
        }
        self.call_primary(request);
    }

    /// Chooses the host for the next call of a request that has failed.
    fn draw_host(&mut self, request: u64) {
        let gateway = self.http_request(request).gateway;
        let hosts = Vec::from_iter((0..self.disks.len()).filter(|host| self.reaches(gateway, *host)));
        let other = self.apps.dice.pick(&hosts).filter(|_| self.apps.dice.chance(700));
        self.http_request(request).host = other.unwrap_or(gateway);
    }

    /// Makes the request's next call after a pause.
    fn call_later(&mut self, request: u64) {
        let number = self.fresh_id();
        let after = self.apps.dice.between(10_000, 80_000);
        let found = self.http_request(request);
        found.number = number;
        found.is_pending = false;
        self.after(after, Event::App(AppEvent::Retry { request, number }));
    }

    /// Sends the request's step to a process that takes itself for the primary of the request's host.
    fn call_primary(&mut self, request: u64) {
        let HttpRequest { gateway, act, host, is_abandoned, .. } = *self.http_request(request);
        let step = self.http_request(request).step.clone();
        if is_abandoned && !matches!(step, Step::Write) {
            self.apps.requests.remove(&request);
            return;
        }
        if self.queued_with(request).iter().any(|other| *other < request) {
            return self.call_later(request);
        }
        let serves = |proc: &usize| {
            let proc = &self.procs[*proc];
            proc.host == host && proc.node.as_ref().is_some_and(|node| node.snapshot().duties.contains(&Duty::Serve))
        };
        let primaries = Vec::from_iter((0..self.procs.len()).filter(serves));
        let Some(proc) = self.apps.dice.pick(&primaries).filter(|_| self.reaches(gateway, host)) else {
            self.draw_host(request);
            return self.call_later(request);
        };
        let number = self.fresh_id();
        let client = self.connect_gateway(gateway, proc);
        let life = self.procs[proc].life;
        let found = self.http_request(request);
        found.number = number;
        found.is_pending = true;
        let id = found.id.clone();
        let app = self.history.apps.acts[act].user;
        let body = self.call_body(act, &step, id.clone());
        let token = self.apps.gateways[gateway].token.clone();
        let call = Request { number, token, key: Some(key(app)), body };
        let mut delay = self.apps.dice.between(100, 1_000) + if host == gateway { 0 } else { self.faults.distance };
        let input = if matches!(step, Step::Write) {
            let (terms, not_after) = self.act_terms(request);
            let unread = self.unread(request, &terms);
            let terms = self.unless_caught_up(request, terms);
            let attempt = terms.attempt;
            let sent =
                Sent { number, id, host, request, sent_at: self.clock, not_after, unread, is_abandoned, attempt };
            self.history.apps.acts[act].attempts.push(sent);
            if self.faults.active && self.apps.dice.chance(DELAYED) {
                delay += self.apps.dice.between(DELAY.0, DELAY.1);
            }
            Input::Act { client, request: call, terms }
        } else {
            if !matches!(step, Step::Render(..)) {
                self.history.apps.inboxes.entry(app).or_default().hosts.insert(host);
            }
            Input::Client { client, request: call }
        };
        self.after(delay, Event::Input { proc, life, input: Box::new(input) });
        let is_interrupted = self.faults.active && matches!(step, Step::Write) && self.apps.dice.chance(INTERRUPTED);
        let patience = if is_interrupted { 500 } else { self.apps.dice.between(PATIENCE.0, PATIENCE.1) };
        self.after(patience, Event::App(AppEvent::Retry { request, number }));
    }

    fn connect_gateway(&mut self, gateway: usize, proc: usize) -> ClientId {
        let life = self.procs[proc].life;
        if let Some(client) = self.apps.gateways[gateway].connections.get(&(proc, life)) {
            return *client;
        }
        let client = ClientId(self.fresh_id());
        let key = Some(PublicKey([0x9a; 32]));
        let addr = Ipv4Addr::LOCALHOST.into();
        self.apps.gateways[gateway].connections.insert((proc, life), client);
        self.reach(proc, life, Input::ClientOpened { client, key, rank: Rank::Operator, addr });
        client
    }

    fn call_body(&self, act: usize, step: &Step, id: RequestId) -> RequestBody {
        let act = &self.history.apps.acts[act];
        match step {
            Step::Write => write_body(act.user, &act.intent, id),
            Step::Render(query, _) => RequestBody::Query(query.clone()),
            Step::Inbox => RequestBody::Query(Query::Personal(PersonalQuery::Inbox(Hlc::ZERO))),
            Step::Checkpoint(state) => {
                RequestBody::Perform { id, command: Action::CheckpointInbox(state.stable).into(), ack: None }
            }
            Step::Top | Step::Page(_) => RequestBody::Query(Query::Personal(PersonalQuery::InboxPage(
                None,
                limits::ANSWER_NOTIFICATIONS_MAX,
                None,
            ))),
        }
    }

    /// The terms of a request's write, and the true time of their `not_after`. A session keeps them when it fails over.
    fn act_terms(&mut self, request: u64) -> (ActTerms, u64) {
        let found = &self.apps.requests[&request];
        let machine = self.clocks[found.gateway].wall(self.clock).0;
        let now = machine.saturating_add_signed(self.apps.gateways[found.gateway].host_ahead.max(0));
        let age = Duration::from_micros(self.clock - found.arrived_at);
        let mut new = found.attempts.terms(Wall(now), age, || !found.is_abandoned);
        new.is_keyed = found.id.as_str().starts_with(KEYED_PREFIX);
        new.follows = found.follows;
        let end = self.clock + (new.not_after.unwrap().0 - now);
        let (mut terms, end) = *self.http_request(request).terms.get_or_insert((new, end));
        terms.not_after.take_if(|_| self.has_bug(AppBug::NoLease));
        if self.has_bug(AppBug::UnmarkedResend) {
            terms.attempt = Attempt::First;
        }
        (terms, end)
    }

    /// When a late request has arrived and was read, if its write must lose to the acts between.
    fn unread(&self, request: u64, terms: &ActTerms) -> Option<(u64, u64)> {
        let HttpRequest { arrived_at, read_at, .. } = self.apps.requests[&request];
        (terms.effect_at.is_some() && terms.follows.is_none()).then_some((arrived_at, read_at))
    }

    /// A late write is not backdated if every host has responded to its gateway, and its own host holds all that they do.
    fn unless_caught_up(&self, request: u64, mut terms: ActTerms) -> ActTerms {
        let HttpRequest { gateway, host, .. } = self.apps.requests[&request];
        let held = self.disks[host].vector();
        let is_covered = |other: usize| self.reaches(gateway, other) && held.covers(&self.disks[other].vector());
        if (0..self.disks.len()).all(is_covered) || self.has_bug(AppBug::LateWins) {
            terms.effect_at = None;
        }
        terms
    }

    /// The other requests of the same user on the same toggle at the same gateway.
    fn queued_with(&self, request: u64) -> Vec<u64> {
        let subject = |found: &HttpRequest| {
            let act = &self.history.apps.acts[found.act];
            if let Intent::Set(toggle, _) = &act.intent { Some((found.gateway, act.user, toggle)) } else { None }
        };
        let own = subject(&self.apps.requests[&request]).filter(|_| !self.has_bug(AppBug::NoQueue));
        let same = self.apps.requests.iter().filter(|(_, other)| own.is_some() && subject(other) == own);
        same.map(|(other, _)| *other).filter(|other| *other != request).collect()
    }

    /// The gateway that has this connection.
    pub(crate) fn gateway_of(&self, client: ClientId) -> Option<usize> {
        self.apps.gateways.iter().position(|gateway| gateway.connections.values().any(|known| *known == client))
    }

    /// A process sends a frame to a gateway.
    pub(crate) fn reply_to_gateway(&mut self, proc: usize, gateway: usize, frame: ServerFrame) {
        let host = self.procs[proc].host;
        let delay = self.apps.dice.between(100, 1_000) + if host == gateway { 0 } else { self.faults.distance };
        self.after(delay, Event::App(AppEvent::Frame { gateway, host, frame: Box::new(frame) }));
    }

    pub(super) fn on_gateway_frame(&mut self, gateway: usize, host: usize, frame: ServerFrame) {
        let ServerFrame::Response { number, token, result } = frame else { return };
        let is_expired =
            result.as_ref().is_err_and(|error| matches!(error.reason, Some(Reason::LeaseExpired | Reason::Overtaken)));
        self.history.apps.tally.expired += u64::from(is_expired);
        if !self.reaches(gateway, host) {
            return;
        }
        let session = &mut self.apps.gateways[gateway];
        if token.hlc != Hlc::ZERO {
            session.host_ahead = token.hlc.wall().0.wrapping_sub(self.clocks[gateway].wall(self.clock).0).cast_signed();
        }
        let Some((&request, _)) = self.apps.requests.iter().find(|(_, found)| found.number == number) else { return };
        if !matches!(result, Ok(Response::Missing { .. })) {
            session.token.merge(&token);
        }
        match result {
            Ok(Response::Missing { gaps }) => {
                self.withdraw_attempt(request);
                if self.apps.dice.chance(500) {
                    self.draw_host(request);
                } else {
                    gaps.iter().for_each(|(first, _)| self.forget_entries(gateway, *first));
                }
                self.call_later(request);
            }
            Ok(response) => self.on_call_response(request, response),
            Err(error) => self.on_call_error(request, &error),
        }
    }

    /// The session continues without the entries of an origin from this one on, because no host in reach has them.
    fn forget_entries(&mut self, gateway: usize, first: EntryId) {
        let vector = &mut self.apps.gateways[gateway].token.vector;
        vector.set(first.origin, vector.get(first.origin).min(Seq(first.seq.0 - 1)));
        for open in self.apps.requests.values_mut().filter(|open| open.gateway == gateway) {
            open.is_degraded |= matches!(open.step, Step::Page(_));
        }
    }

    /// Reports to the checker that the request's last call has stored nothing.
    fn withdraw_attempt(&mut self, request: u64) {
        let HttpRequest { act, number, .. } = *self.http_request(request);
        self.history.apps.acts[act].attempts.retain(|sent| sent.number != number);
    }

    fn on_call_error(&mut self, request: u64, error: &Refusal) {
        let gateway = self.http_request(request).gateway;
        let is_all_full = (0..self.disks.len()).all(|host| self.disks[host].full || !self.reaches(gateway, host));
        // A primary that steps down also rejects the writes that it has begun.
        if error.code == ErrorCode::NotServing {
            self.http_request(request).mark_resend();
        } else {
            self.withdraw_attempt(request);
        }
        // A host that has lost rows may not recognise a retry until it is repaired.
        let is_unrepaired = error.code == ErrorCode::IdReused && self.rollbacks.is_forked;
        let clock = self.clock;
        let found = self.http_request(request);
        match (error.code.advice(), &found.step) {
            _ if let Some(reason @ (Reason::LeaseExpired | Reason::Overtaken)) = error.reason => {
                found.terms = None;
                let took = Duration::from_micros(clock - found.arrived_at);
                if !found.attempts.on_returned(reason, took, || !found.is_abandoned) {
                    return self.respond(request, HttpResponse::Rejected);
                }
            }
            (_, Step::Checkpoint(state)) if error.code == ErrorCode::DiskFull && is_all_full => {
                found.step = Step::Page(state.newest);
                found.is_degraded = true;
            }
            (Advice::Retry, _) => {}
            (Advice::Elsewhere, _) => self.draw_host(request),
            (Advice::Never, _) => {
                // A host may lack an account or a post that another one has acknowledged, and a new store its version.
                use ErrorCode::{NeedsUpgrade, NotRegistered, UnknownPost, UnknownUser};
                if !is_unrepaired && !matches!(error.code, NotRegistered | UnknownUser | UnknownPost | NeedsUpgrade) {
                    let what = format!("{found:?} is rejected: {error:?}");
                    self.fail(what);
                }
                return self.respond(request, HttpResponse::Rejected);
            }
        }
        self.call_later(request);
    }

    fn on_call_response(&mut self, request: u64, response: Response) {
        if let Some(written) = response.written() {
            for later in self.queued_with(request) {
                let follows = &mut self.http_request(later).follows;
                *follows = Some(Predecessors::extended(*follows, &written.accepted));
            }
        }
        let HttpRequest { act, number, is_degraded, .. } = *self.http_request(request);
        let known = &self.history.apps.acts[act];
        let at = self.clock;
        let ack = known.attempts.iter().find(|sent| sent.number == number).map(|sent| {
            let entry = response.written().map(|written| written.accepted.entry);
            Ack { at, attempt: sent.clone(), entry, given_id: None }
        });
        let is_post = matches!(known.intent, Intent::Post { .. });
        let next = match (self.http_request(request).step.clone(), response, ack) {
            (Step::Write, Response::Performed(_, outcome), Some(ack)) if is_post => match outcome.rendered {
                Some(rendered) => return self.respond_with_post(request, ack, &rendered),
                None => Step::Render(outcome.query.unwrap(), Box::new(ack)),
            },
            (Step::Write, _, Some(ack)) => return self.respond(request, HttpResponse::Acknowledged(ack)),
            (Step::Render(_, ack), Response::Queried(post), _) => return self.respond_with_post(request, *ack, &post),
            (Step::Inbox, Response::Queried(QueryResponse::Value(value)), _) => {
                let state: InboxState = value.get().unwrap();
                let is_needed = state.needs_checkpoint && !self.has_bug(AppBug::NoCheckpoint);
                if is_needed { Step::Checkpoint(state) } else { Step::Page(state.newest) }
            }
            (step @ Step::Checkpoint(_), Response::Performed(_, outcome), _) => outcome.next.map_or(step, Step::Page),
            (Step::Top, Response::Queried(QueryResponse::Notifications { inbox: Some(state), .. }), _)
                if state.needs_checkpoint =>
            {
                Step::Inbox
            }
            (
                Step::Top,
                Response::Queried(QueryResponse::Notifications {
                    mut found,
                    cursor,
                    inbox: Some(InboxState { newest, .. }),
                    ..
                }),
                _,
            )
            | (Step::Page(newest), Response::Queried(QueryResponse::Notifications { mut found, cursor, .. }), _) => {
                found.retain(|one| one.timestamp.hlc <= newest);
                let page = Page { at, subjects: Vec::new(), cursor, is_degraded };
                return self.respond(request, HttpResponse::Notifications(found, page));
            }
            (step, response, _) => return self.fail(format!("a gateway's {step:?} gets {response:?}")),
        };
        self.http_request(request).step = next;
        self.call_primary(request);
    }

    fn respond_with_post(&mut self, request: u64, ack: Ack, rendered: &QueryResponse) {
        let post = if let QueryResponse::Posts { posts, .. } = rendered { posts.first() } else { None };
        let ack = post.map(|post| Ack { given_id: Some(post.details.created), ..ack });
        self.respond(request, ack.map_or(HttpResponse::Rejected, HttpResponse::Acknowledged));
    }

    /// Ends a request. Its app gets the response if it still waits.
    fn respond(&mut self, request: u64, response: HttpResponse) {
        if let Some(HttpRequest { act, is_abandoned: false, .. }) = self.apps.requests.remove(&request) {
            self.on_http_response(act, response);
        }
    }
}
