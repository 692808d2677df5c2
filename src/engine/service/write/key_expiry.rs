//! Gives a write a new id once its `Idempotency-Key` has expired, so that it is no longer taken for a retry.

use std::borrow::Cow;

use super::Writer;
use crate::dispatch::admission::OperationRequest;
use crate::dispatch::commands;
use crate::dispatch::commands::plan::Plan;
use crate::dispatch::commands::stored::CommandRequest;
use crate::social::auth::devices;
use crate::social::graph;
use crate::social::tables::{names, posts};
use gaggle_base::error::Refusal;
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::time::Wall;
use gaggle_protocol::model::requests::act::{ActTerms, KeyPeriods};
use gaggle_protocol::model::requests::credentials::step_id;
use gaggle_protocol::model::requests::operation::Operation;

impl Writer<'_> {
    /// Plans a command under the id that its key has now.
    pub(super) fn plan_with_current_id(&self, user: UserId, request: &CommandRequest) -> Result<Plan, Refusal> {
        let plan = |id: &RequestId| commands::plan(&mut self.facts(user), id, &request.command.0);
        let used_at = |id: &RequestId| {
            plan(id).ok()?.steps.iter().filter_map(|step| self.stored_at(user, &step.id, &step.op)).min()
        };
        plan(self.renewed_id(&request.id, request.terms, used_at).as_ref().unwrap_or(&request.id))
    }

    /// A single operation under the id that its key has now.
    pub(super) fn with_current_id<'r>(&self, request: &'r OperationRequest) -> Cow<'r, OperationRequest> {
        let used_at = |id: &RequestId| {
            let user = devices::authenticate_writer(&self.commit.rows, &request.key, request.rules.source).ok()?;
            self.stored_at(user, id, &request.op)
        };
        self.renewed_id(&request.id, request.terms, used_at)
            .map_or(Cow::Borrowed(request), |id| Cow::Owned(OperationRequest { id, ..request.clone() }))
    }

    /// The id that replaces an expired one. `used_at` finds when the request was stored under an id.
    fn renewed_id(
        &self,
        id: &RequestId,
        terms: Option<ActTerms>,
        used_at: impl Fn(&RequestId) -> Option<Wall>,
    ) -> Option<RequestId> {
        let periods = KeyPeriods { now: self.commit.wall, lifetime: terms?.key_lifetime? };
        let id_in = |period: u64| step_id(id, &period.to_be_bytes());
        periods.has_expired(used_at(id)?).then(|| id_in(periods.choose(used_at(&id_in(periods.previous())))))
    }

    /// When a user's operation was stored under an id.
    fn stored_at(&self, user: UserId, id: &RequestId, op: &Operation) -> Option<Wall> {
        let rows = &self.commit.rows;
        let hlc = if let Operation::Revision(revision) = op {
            posts::request(rows, &revision.post)?.revisions.iter().find(|known| known.request == *id)?.entry.hlc
        } else if let Operation::RemoveFollower(name) = op {
            self.facts(names::resolve_name(rows, name)?).earlier(&graph::removal_id(user, id))?.hlc
        } else {
            self.facts(user).earlier(id)?.hlc
        };
        Some(self.calendar.date(hlc))
    }
}
