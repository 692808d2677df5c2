//! How simulated users react to responses and stream frames. Each result is passed to the checker ([`super::history`]).

use gaggle_base::error::{Advice, ErrorCode, Refusal};
use gaggle_base::id::{FeedId, SessionToken};
use gaggle_engine::wire::client::{Assignment, FeedFrame, Response, ServerFrame};
use gaggle_protocol::model::requests::response::QueryResponse;

use super::history::UserOp;
use super::people::Call;
use super::world::World;

impl World {
    /// A frame arrives on a user's connection. It is dropped if the user has closed that connection.
    pub(crate) fn on_frame(&mut self, conn: u64, frame: ServerFrame) {
        let Some(person) = self.conns.get(&conn).map(|conn| conn.person) else { return };
        self.note(|| format!("person{person} <- {}", short(&frame)));
        match frame {
            ServerFrame::Hello { .. } | ServerFrame::Assigned(_) => {}
            ServerFrame::Serving { serving: true, .. } => {}
            ServerFrame::Serving { serving: false, .. } => {
                if self.people[person].home {
                    self.hang_up(person);
                    self.tick_after(person, 5_000);
                }
            }
            ServerFrame::Response { result: Ok(Response::Assigned(assignment)), .. } => {
                if !self.people[person].home {
                    self.choose_home(person, &assignment);
                }
            }
            ServerFrame::Response { number, token, result } => {
                let call = self.people[person].call.clone().filter(|call| call.number == number);
                if let Some(call) = call {
                    self.on_response(person, &call, &token, result);
                } else if !self.people[person].home {
                    self.retry_elsewhere(person);
                }
            }
        }
    }

    /// Picks a primary from a director's assignment. Most users take the first one, and the others pick at random.
    fn choose_home(&mut self, person: usize, assignment: &Assignment) {
        let serving: Vec<_> =
            assignment.hosts.iter().filter(|host| host.ready).filter_map(|host| host.serving).collect();
        let choice = if self.dice.chance(800) { serving.first().copied() } else { self.dice.pick(&serving) };
        match choice {
            Some(process) => self.go_home(person, process),
            None => self.retry_elsewhere(person),
        }
    }

    fn retry_elsewhere(&mut self, person: usize) {
        self.hang_up(person);
        let after = self.dice.between(10_000, 60_000);
        self.tick_after(person, after);
    }

    /// Completes a call, or retries it as the response advises. After `Missing`, the retry uses a reduced session
    /// token.
    fn on_response(&mut self, person: usize, call: &Call, token: &SessionToken, result: Result<Response, Refusal>) {
        match result {
            Ok(Response::Missing { gaps }) => {
                self.counts.missing += 1;
                self.note(|| format!("person{person} misses {gaps:?}"));
                if let Some(call) = self.people[person].call.as_mut() {
                    call.asked.reduced = Some(token.clone());
                }
                let verdict = self.history.on_missing(person, &call.asked, &gaps, self.clock);
                self.judge(verdict);
                self.try_call(person);
            }
            Ok(response) if call.asked.want == UserOp::Member => {
                self.history.people[person].token.merge(token);
                self.on_member_result(person, &call.asked, Ok(&response));
                self.call_done(person);
            }
            Ok(Response::Written(written)) => {
                self.counts.acknowledged += 1;
                self.history.people[person].token.merge(token);
                let verdict = self.history.on_written(person, &call.asked, &written);
                self.judge(verdict);
                self.call_done(person);
            }
            Ok(Response::Queried(answer)) => {
                self.counts.answers += 1;
                self.history.people[person].token.merge(token);
                let verdict = self.history.on_answer(person, &call.asked, &answer);
                self.judge(verdict);
                if call.asked.want == UserOp::Timeline {
                    self.maybe_begin_feed(person, &answer);
                }
                self.call_done(person);
            }
            Ok(other) => self.fail(format!("person{person} asked for {call:?} and got {other:?}")),
            Err(refusal) => match refusal.code.advice() {
                Advice::Retry => {
                    if let Some(call) = self.people[person].call.as_mut() {
                        call.tried_at = None;
                    }
                    let after = self.dice.between(10_000, 60_000);
                    self.tick_after(person, after);
                }
                Advice::Elsewhere => self.retry_elsewhere(person),
                Advice::Never if call.asked.want == UserOp::Member => {
                    self.on_member_result(person, &call.asked, Err(&refusal));
                    self.call_done(person);
                }
                Advice::Never => {
                    self.counts.answers += 1;
                    self.counts.over_budget += u64::from(refusal.code == ErrorCode::OverBudget);
                    let verdict = self.history.on_refused(person, &call.asked, &refusal);
                    self.judge(verdict);
                    self.call_done(person);
                }
            },
        }
    }

    /// Records how long the call took, and schedules the user's next one.
    fn call_done(&mut self, person: usize) {
        let me = &mut self.people[person];
        let waited = me.call.take().map_or(0, |call| self.clock - call.begun_at);
        self.counts.longest_wait = self.counts.longest_wait.max(waited);
        let think = me.think_micros / if self.load.is_busy(self.clock) { BURST_SPEEDUP } else { 1 };
        let after = me.dice.between(think / 10, think * 2);
        self.tick_after(person, after);
    }

    fn maybe_begin_feed(&mut self, person: usize, answer: &QueryResponse) {
        let QueryResponse::Posts { posts, cursor, .. } = answer else { return };
        if self.people[person].wants_feed && self.history.people[person].feed.is_none() {
            self.history.on_feed_begun(person, posts, cursor);
            self.follow(person);
        }
    }

    pub(crate) fn on_feed_frame(&mut self, feed: FeedId, frame: FeedFrame) {
        let Some((_, person)) = self.feeds.get(&feed).copied() else { return };
        if self.people[person].member.is_some() {
            return self.on_member_frame(person, feed, frame);
        }
        match frame {
            FeedFrame::Events { events: items, cursor, token } => {
                self.note(|| format!("person{person} is told {} things, up to {cursor:?}", items.len()));
                self.counts.feed_posts += items.len() as u64;
                let doing = self.people[person].call.as_ref().map(|call| &call.asked.want);
                let verdict = self.history.on_items(person, doing, items, &cursor, &token);
                self.judge(verdict);
            }
            FeedFrame::Retired(never) => match never {},
            FeedFrame::Ended(refusal) => {
                self.note(|| format!("person{person}'s feed ends: {refusal:?}"));
                self.feeds.remove(&feed);
                self.people[person].feed_open = None;
                // Without a call whose retry would reconnect, the user disconnects so that the next tick does.
                if self.people[person].call.is_none() {
                    self.hang_up(person);
                }
            }
        }
    }
}

/// The factor by which the pause between calls shrinks during a burst.
const BURST_SPEEDUP: u64 = 16;

fn short(frame: &ServerFrame) -> String {
    format!("{frame:?}").chars().take(400).collect()
}
