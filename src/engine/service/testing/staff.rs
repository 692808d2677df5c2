//! The writes that a gateway makes for moderation.

use super::federation::{DAY, connected, current, indexed};
use super::host::{Host, key, user};
use crate::dispatch::commands::stored::CommandRequest;
use crate::replica::request_age;
use crate::service::{Write, WriteOutcome};
use crate::social::compaction::CompactionStep;
use crate::social::context::{AdmissionRules, Source};
use crate::social::moderation;
use gaggle_base::id::{RequestId, UserId};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{RecordKey, Value, key_of, operator_key};
use gaggle_protocol::model::requests::act::ActTerms;
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::users::bulk::{BulkAction, BulkOrder, BulkUndo, Measure, part_key};
use gaggle_protocol::model::users::sanction::Step;

/// Two hosts of [`connected`].
pub(crate) fn hosts() -> [Host; 2] {
    let first = connected();
    let second = current("b", Some(&first));
    [first, second].map(indexed)
}

pub(crate) fn suspension(account: UserId, value: Value) -> Operation {
    Operation::set_account(Collection::Suspend, format!("~{account}"), value)
}

impl Host {
    /// An id that lets compaction remove its write.
    pub(crate) fn timed_id(&mut self) -> RequestId {
        request_age::timed(self.wall, key_of(self.fresh_id()))
    }

    /// Sends a decision of staff, or else of operators. Returns whether it is stored.
    pub(crate) fn moderate_as(&mut self, by: Option<u8>, id: RequestId, ops: Vec<Operation>) -> bool {
        let key = by.map_or(operator_key(), key);
        let rules = AdmissionRules { source: Source::Gateway, ..self.rules.clone() };
        let request = CommandRequest {
            site: Default::default(),
            terms: Some(ActTerms::default()),
            key,
            id,
            command: Action::Moderate(Vec::new(), ops).into(),
            rules,
        };
        matches!(self.write(Write::Command(request)), WriteOutcome::Command(Ok(_)))
    }

    pub(crate) fn moderate(&mut self, by: Option<u8>, ops: Vec<Operation>) -> bool {
        let id = self.timed_id();
        self.moderate_as(by, id, ops)
    }

    /// Takes a step of an account's suspension as an operator.
    pub(crate) fn take_step(&mut self, account: UserId, step: Step) {
        let value = if matches!(step, Step::Impose(_)) { Value::On } else { Value::Off };
        let id = step.request_id(&self.timed_id());
        assert!(self.moderate_as(None, id, vec![suspension(account, value)]));
    }

    /// Stores a bulk action without running it.
    pub(crate) fn order_bulk(&mut self, by: Option<u8>, measure: Measure, accounts: &[UserId]) -> UserId {
        let id = key_of(self.fresh_id());
        for (start, part) in (0..).step_by(100).zip(accounts.chunks(100)) {
            let key = RecordKey::Id(part_key(id, start));
            self.run_as_operator(Operation::set(Collection::BulkPart, key, Value::of(&part.to_vec())));
        }
        let order = BulkOrder { measure, by: by.map(user), text: String::new(), subject: None };
        let action = BulkAction { order, total: accounts.len().try_into().unwrap() };
        self.run_as_operator(Operation::set(Collection::BulkAction, RecordKey::Id(id), Value::of(&action)));
        id
    }

    pub(crate) fn bulk(&mut self, by: Option<u8>, measure: Measure, accounts: &[UserId]) -> UserId {
        let id = self.order_bulk(by, measure, accounts);
        self.run_bulk(id);
        id
    }

    /// Returns whether the undo is stored.
    pub(crate) fn undo_bulk(&mut self, by: Option<u8>, id: UserId) -> bool {
        let undo = Operation::set(Collection::BulkUndo, RecordKey::Id(id), Value::of(&BulkUndo { by: by.map(user) }));
        let is_stored = self.moderate(None, vec![undo]);
        self.run_bulk(id);
        is_stored
    }

    fn run_bulk(&mut self, id: UserId) {
        while self.perform(operator_key(), Action::AdvanceBulk(id)).unwrap().outcome.has_more {}
    }

    /// Lets days pass, and compacts what this host holds.
    pub(crate) fn compact_after(&mut self, days: u64) {
        self.wall.0 += days * DAY;
        for first in [CompactionStep::first, CompactionStep::first_of_purge] {
            let mut outcome = WriteOutcome::Compacting(first(self.wall, self.store_state().vector));
            while let WriteOutcome::Compacting(step) = outcome {
                outcome = self.write(Write::Compact(step));
            }
        }
    }

    pub(crate) fn suspends(&self, account: UserId) -> bool {
        moderation::is_suspended(&self.rows, account)
    }
}
