//! Commits a command: all of its steps, or none.
//!
//! Each step is admitted on the rows that the earlier ones have left, so limits and dependencies hold within a command as
//! they do between requests. If one is rejected, the commit returns to its savepoint.
//!
//! The acknowledgement waits for the replicas of the last entry. The primary then evaluates the result as a normal
//! query, outside the writer thread, and sends both together. If readers cannot see the entry yet, it sends the query
//! instead, for the client to run.

use super::Writer;
use crate::dispatch::admission::{Accepted, OperationRequest};
use crate::dispatch::commands::inbox::{self, Sender};
use crate::dispatch::commands::plan::{Condition, Plan};
use crate::dispatch::commands::stored::{CommandRequest, Performed, StoredFacts};
use crate::replica::fork::Conflict;
use crate::replica::requests::RequestRow;
use crate::social::context::Source;
use crate::social::federation::{orphans, settle};
use crate::social::standing::strikes;
use crate::social::tables::view::View;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{EntryId, Seq, UserId};
use gaggle_base::limits;
use gaggle_protocol::model::federation::Received;
use gaggle_protocol::model::payload::{Kind, Payload};
use gaggle_protocol::model::record::operator_id;
use gaggle_protocol::model::remote::remote_key;
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::rejection::no_such_post;

impl Writer<'_> {
    /// Commits a client's single operation. The planner decides the audience of a boost, whichever way it is requested.
    pub(super) fn operation(&mut self, request: &OperationRequest) -> Result<Accepted, Refusal> {
        if request.op.boosted().is_none() || request.rules.source == Source::Import {
            return self.request(&self.with_current_id(request));
        }
        let Performed { accepted, outcome, .. } = self.command(&CommandRequest::of_operation(request))?;
        match (outcome.unchanged, accepted) {
            (None, Some(accepted)) => Ok(accepted),
            (error, _) => Err(error.unwrap_or_else(no_such_post)),
        }
    }

    pub(super) fn command(&mut self, request: &CommandRequest) -> Result<Performed, Refusal> {
        if let Action::Receive(Received::Return(actor)) = &*request.command.0
            && request.key == remote_key(&actor.uri)
        {
            return self.restore_account(actor);
        }
        let user = request.authorize(&self.commit.rows, &self.commit.meta().vector)?;
        let mut plan = if let Action::Receive(received) = &*request.command.0 {
            let StoredFacts { view, now, .. } = self.facts(user);
            inbox::plan(Sender { view, user, now, is_cut_off: request.rules.is_cut_off }, &request.id, received)?
        } else if let Action::ExpireRemote(_, before) = *request.command.0 {
            return self.expire_remote(before, &request.rules);
        } else if let Action::AdvanceBulk(action) = *request.command.0 {
            return self.advance_bulk(request, action);
        } else if let Action::EndFollows(account, suspended) = *request.command.0 {
            return self.end_follows(account, suspended);
        } else if let Action::TakeOver(pass, batch) = &*request.command.0 {
            return self.take_over(*pass, batch);
        } else if let Action::CheckpointInbox(stable) = *request.command.0 {
            return self.checkpoint_inbox(user, stable);
        } else {
            self.plan_with_current_id(user, request)?
        };
        if let Action::Moderate(_, ops) = &*request.command.0 {
            // These come first, so that no host holds an approval without its effect.
            for (id, op) in ops.iter().flat_map(|op| strikes::revocations(self.facts(user).view, op)).rev() {
                plan.push_as(id, op, Condition::UnlessDone);
                plan.steps.rotate_right(1);
            }
        }
        if plan.steps.len() > 1 && self.wasted.get(&Some(user)) > Some(&limits::REFUSED_ROWS_MAX) {
            return Err(Refusal::new(ErrorCode::Busy, "this host is overloaded: try again in a moment"));
        }
        let entries = self.commit.meta().entries();
        let lookups = self.lookups;
        // A single step is rejected before it writes.
        let savepoint = (plan.steps.len() > 1).then(|| self.commit.savepoint());
        let mut result = self.steps(request, user, &mut plan);
        if let (Action::Receive(received), Ok(Some(accepted))) = (&*request.command.0, &mut result) {
            self.settle(user, received, &plan, accepted);
        }
        let created = self.commit.meta().entries() - entries;
        match savepoint {
            Some(savepoint) if result.is_err() => {
                let undone = self.commit.roll_back(savepoint);
                *self.wasted.entry(Some(user)).or_default() += undone + self.lookups - lookups;
            }
            Some(_) | None => self.commit.rows.keep_changes(),
        }
        Ok(Performed { accepted: result?, created, outcome: Box::new(plan.outcome) })
    }

    fn steps(&mut self, request: &CommandRequest, user: UserId, plan: &mut Plan) -> Result<Option<Accepted>, Refusal> {
        if plan.outcome.has_more {
            let job = request.deletion_job(user, self.commit.wall);
            // The purge may have removed the job of an earlier deletion.
            if self.facts(operator_id()).earlier(&job.id).is_none()
                && let Err(error) = self.request(&job)
                && error.code != gaggle_base::error::ErrorCode::IdReused
            {
                return Err(error);
            }
        }
        let mut all: Vec<Accepted> = plan.omitted.iter().filter_map(|id| self.facts(user).earlier(id)).collect();
        for step in &plan.steps {
            let is_first = step.id == plan.id;
            // An earlier attempt may have computed another value for a derived id.
            if !is_first && let Some(earlier) = self.facts(user).earlier(&step.id) {
                all.push(earlier);
            } else if plan.applies(&mut self.facts(user), step)? {
                let mut of_step = request.of_step(step);
                if let Some(terms) = of_step.terms.as_mut().filter(|_| plan.rewrites(step)) {
                    // The earlier step has passed the check for later acts, and is none itself.
                    terms.acted_at = None;
                }
                match self.request(&of_step) {
                    Ok(accepted) => all.insert(if is_first { 0 } else { all.len() }, accepted),
                    Err(error) if !step.is_skipped_by(&error) => return Err(error),
                    Err(error) if is_first => plan.outcome.unchanged = Some(error),
                    Err(_) => {}
                }
            }
        }
        let latest = all.iter().max_by_key(|accepted| accepted.hlc).map(|accepted| accepted.entry);
        Ok(all.into_iter().next().zip(latest).map(|(first, entry)| Accepted { entry, ..first }))
    }

    /// Corrects the record or the thread that a received activity concerns. The acknowledgement covers the correction.
    fn settle(&mut self, user: UserId, received: &Received, plan: &Plan, accepted: &mut Accepted) {
        let conflicts = Vec::from_iter(plan.steps.iter().filter_map(|step| {
            let row =
                RequestRow::<Payload>::get(&self.commit.rows, user, &step.id).filter(|row| row.kind == Kind::Record)?;
            Conflict::of(user, &step.id, &row.with_payload(&self.commit.rows, user).payload?)
        }));
        let before = self.commit.next_id();
        settle::after(&mut self.commit, &conflicts);
        if let Received::Post(draft) = received {
            orphans::after_arrival(&mut self.commit, user, draft);
        }
        if let Some(next) = self.commit.next_id().filter(|next| Some(*next) != before) {
            accepted.entry = EntryId { seq: Seq(next.seq.0 - 1), ..next };
        }
    }

    pub(super) fn facts(&self, user: UserId) -> StoredFacts<'_> {
        StoredFacts { view: View::new(&self.commit.rows, &self.commit.meta().vector), user, now: self.commit.wall }
    }
}
