//! The writes that apply or undo one part of a bulk action.
//!
//! A sanction is stored even if the account has it already, so its record lists every decision that upholds it. An undo
//! lifts it only if none of those remains.

use super::state::{Pass, State};
use crate::replica::rows::Walk;
use crate::social::tables::records::{self, RecordRow};
use crate::social::tables::view::View;
use crate::social::tables::{journal, names, remote};
use crate::social::{moderation, roles};
use gaggle_base::id::{RequestId, UserId};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{DOMAIN_SANCTION, DomainRule, Severity};
use gaggle_protocol::model::record::{Record, RecordKey, Value, key_of, operator_id};
use gaggle_protocol::model::requests::credentials::{derived_id, step_id};
use gaggle_protocol::model::requests::query::TimeRange;
use gaggle_protocol::model::users::admin::{Category, Report, Triage};
use gaggle_protocol::model::users::bulk::{Measure, PART_ACCOUNTS, part_key};
use gaggle_protocol::model::users::strike::{self, Strike};

/// A write of a record.
pub(crate) struct Write {
    pub(crate) owner: UserId,
    pub(crate) id: RequestId,
    pub(crate) record: Record,
}

/// The writes of an action's next part, which end with its new position. `command` is the id of the request for them.
pub(crate) fn plan(view: View<'_>, state: &State, command: &RequestId) -> Vec<Write> {
    let Some((pass, start)) = state.next() else { return Vec::new() };
    let part = view.value(operator_id(), Collection::BulkPart, &RecordKey::Id(part_key(state.id, start)));
    // A snapshot or a repair may not have brought it yet.
    let Some(mut accounts) = part.get::<Vec<UserId>>() else { return Vec::new() };
    let mut step = Step { view, state, pass, command, writes: Vec::new() };
    let end = start.saturating_add(PART_ACCOUNTS).min(state.action.total);
    if pass == Pass::Apply {
        // The action's own key has the end of the last part that was begun.
        step.progress(RecordKey::Id(state.id), end);
    }
    accounts.retain(|user| step.may_decide_about(*user));
    for &user in &accounts {
        match state.action.order.measure {
            Measure::Suspend => step.sanction(Collection::Suspend, user),
            Measure::Silence => step.sanction(Collection::Silence, user),
            Measure::Unsuspend => step.unsuspend(user),
            Measure::Unsilence => step.clear(operator_id(), Collection::Silence, RecordKey::Account(user)),
            Measure::Reject => {
                step.clear(user, Collection::Password, RecordKey::Own);
                step.clear(operator_id(), Collection::SignUp, RecordKey::Id(user));
            }
        }
    }
    if matches!(state.action.order.measure, Measure::Suspend | Measure::Silence) {
        step.reports(&accounts);
    }
    step.progress(pass.progress_key(state.id), end);
    step.writes
}

struct Step<'a> {
    view: View<'a>,
    state: &'a State,
    pass: Pass,
    command: &'a RequestId,
    writes: Vec<Write>,
}

impl Step<'_> {
    /// Whether the measure fits an account, and whoever has decided outranks it.
    fn may_decide_about(&self, user: UserId) -> bool {
        let (view, order) = (self.view, &self.state.action.order);
        let by = self.state.undo.as_ref().filter(|_| self.pass == Pass::Undo).map_or(order.by, |(_, undo)| undo.by);
        let is_protected = roles::of(view, user).zip(by).is_some_and(|(role, by)| Some(role) >= roles::of(view, by));
        let is_applicant = names::registration(view.rows, user).is_none();
        is_applicant == (order.measure == Measure::Reject) && !is_protected
    }

    fn push(&mut self, owner: UserId, collection: Collection, key: RecordKey, value: Value) {
        let label = records::prefix(owner, collection, &key);
        // Compaction can erase a restored password or address only if its id has a time.
        let is_secret = self.state.action.order.measure == Measure::Reject && self.pass == Pass::Undo;
        let id = if is_secret { step_id(self.command, &label) } else { self.pass.request_id(self.state.id, &label) };
        self.writes.push(Write { owner, id, record: Record::from_parts(collection, key, value) });
    }

    fn progress(&mut self, key: RecordKey, position: u32) {
        let label = [&key.subject(Collection::BulkProgress)[..], &position.to_be_bytes()].concat();
        let record = Record::from_parts(Collection::BulkProgress, key, Value::of(&position));
        self.writes.push(Write { owner: operator_id(), id: self.pass.request_id(self.state.id, &label), record });
    }

    fn has_made(&self, row: &RecordRow) -> bool {
        Pass::Apply.action_of(&row.cause.request) == Some(self.state.id)
    }

    /// Whether a moderator has decided on this record alone since the action was ordered.
    fn is_overruled(&self, owner: UserId, collection: Collection, key: &RecordKey) -> bool {
        records::last(self.view.rows, owner, collection, key).is_some_and(|(at, row)| {
            let other = Pass::Apply.action_of(&row.cause.request).and_then(|id| State::load(self.view, id));
            other.map_or(at.hlc, |other| other.ordered) > self.state.ordered
                && Pass::Undo.action_of(&row.cause.request).is_none()
                && !is_by_domain(&row)
        })
    }

    fn sanction(&mut self, collection: Collection, user: UserId) {
        if self.pass == Pass::Undo {
            return self.lift(collection, user);
        }
        let (rows, key) = (self.view.rows, RecordKey::Account(user));
        let is_on = records::is_on(rows, operator_id(), collection, &key);
        let is_lifted = !is_on && self.is_overruled(operator_id(), collection, &key);
        if is_lifted || moderation::check_not_deleted(rows, user).is_err() {
            return;
        }
        self.push(operator_id(), collection, key, Value::On);
        if !is_on {
            let measure =
                if collection == Collection::Suspend { strike::Measure::Suspend } else { strike::Measure::Silence };
            self.inform(Strike::new(user, measure, &self.state.action.order.text));
        }
    }

    fn inform(&mut self, strike: Strike) {
        if !names::is_remote(self.view.rows, strike.account) {
            let key = RecordKey::Id(Strike::key(strike.account, self.state.id.0));
            self.push(operator_id(), Collection::Strike, key, Value::of(&strike));
        }
    }

    /// The undo begins a new suspension, which needs a strike unless the lifted one was a lock.
    fn unsuspend(&mut self, user: UserId) {
        let (rows, key) = (self.view.rows, RecordKey::Account(user));
        let lifted = records::last(rows, operator_id(), Collection::Suspend, &key).map(|(at, _)| at);
        let planned = self.writes.len();
        self.clear(operator_id(), Collection::Suspend, key);
        if self.pass == Pass::Undo && self.writes.len() > planned && !moderation::lock::is_locked(rows, user, lifted) {
            self.inform(Strike::new(user, strike::Measure::Suspend, ""));
        }
    }

    fn lift(&mut self, collection: Collection, user: UserId) {
        let (view, key) = (self.view, RecordKey::Account(user));
        let writes = records::newest_writes(view.rows, operator_id(), &key.subject(collection), usize::MAX);
        let is_undone = |row: &RecordRow| {
            let action = Pass::Apply.action_of(&row.cause.request).and_then(|id| State::load(view, id));
            action.is_some_and(|action| action.undo.is_some())
        };
        // An action that lifted the sanction, and its undo, cancel out.
        let is_void = |row: &RecordRow| {
            if row.is_on() { Pass::Undo.action_of(&row.cause.request).is_some() } else { is_undone(row) }
        };
        let writes = writes.into_iter().map(|(_, row)| row).filter(|row| !is_void(row));
        let decisions = Vec::from_iter(writes.take_while(RecordRow::is_on));
        if !decisions.iter().any(|row| self.has_made(row))
            || !decisions.iter().all(|row| is_undone(row) || is_by_domain(row))
            || records::is_on(view.rows, operator_id(), Collection::DeletionOrder, &key)
        {
            return;
        }
        let severity = if collection == Collection::Suspend { Severity::Suspend } else { Severity::Silence };
        if decisions.iter().any(is_by_domain) || domain_severity(view, user) == Some(severity) {
            // From now on, the sanction ends with the domain's rule.
            let id = derived_id(DOMAIN_SANCTION.trim_end_matches('-'), key_of([self.state.id.0, user.0].concat()));
            self.writes.push(Write {
                owner: operator_id(),
                id,
                record: Record::from_parts(collection, key, Value::On),
            });
        } else {
            self.push(operator_id(), collection, key, Value::Off);
        }
    }

    /// Deletes a record. The undo restores its value, unless it has been written since.
    fn clear(&mut self, owner: UserId, collection: Collection, key: RecordKey) {
        let writes = records::newest_writes(self.view.rows, owner, &key.subject(collection), 2);
        let value = match (self.pass, &writes[..]) {
            (Pass::Apply, [(_, last), ..]) if last.record.value != Value::Off && !is_by_domain(last) => {
                (!self.is_overruled(owner, collection, &key)).then_some(Value::Off)
            }
            (Pass::Undo, [(_, last), (_, earlier)]) if self.has_made(last) => Some(earlier.record.value.clone()),
            (_, _) => None,
        };
        if let Some(value) = value {
            self.push(owner, collection, key, value);
        }
    }

    /// Resolves the open reports about these accounts, except legal ones. The undo reopens those that nobody has changed since.
    fn reports(&mut self, accounts: &[UserId]) {
        let (view, mut keys) = (self.view, Vec::new());
        journal::walk(view, Collection::Report, TimeRange::ALL, &mut |item, record| {
            if let (RecordKey::Id(key), Some(report)) = (&record.key, record.value.get::<Report>())
                && accounts.contains(&report.account)
            {
                keys.push((RecordKey::Id(Triage::key(item.user, *key)), report.classification));
            }
            Walk::On
        });
        for (key, reported_as) in keys {
            let last = records::last(view.rows, operator_id(), Collection::ReportTriage, &key).map(|(_, row)| row);
            let triage: Triage = last.as_ref().and_then(|row| row.record.value.get()).unwrap_or_default();
            let is_legal = triage.classification.as_ref().unwrap_or(&reported_as).category == Category::Legal;
            let resolved = match self.pass {
                Pass::Apply if triage.resolved.is_none() && !is_legal => {
                    Some((self.state.action.order.by.unwrap_or_else(operator_id), self.state.ordered))
                }
                Pass::Undo if last.as_ref().is_some_and(|row| self.has_made(row)) => None,
                Pass::Apply | Pass::Undo => continue,
            };
            self.push(operator_id(), Collection::ReportTriage, key, Value::of(&Triage { resolved, ..triage }));
        }
    }
}

fn is_by_domain(row: &RecordRow) -> bool {
    row.cause.request.as_str().starts_with(DOMAIN_SANCTION)
}

/// What the rule for the domain of a remote account's handle says.
fn domain_severity(view: View<'_>, user: UserId) -> Option<Severity> {
    let handle = remote::actor(view.rows, user)?.handle;
    let rule =
        |name| view.value(operator_id(), Collection::DomainRule, &RecordKey::Id(key_of(name))).get::<DomainRule>();
    DomainRule::covering(handle.split_once('@')?.1).find_map(rule).map(|rule| rule.severity)
}
