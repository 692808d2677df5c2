//! The writes that apply or undo one part of a bulk action.
//!
//! An action is one more step among an account's [causes], and its undo revokes that step.

use std::ops::Range;

use super::state::{State, accounts_under, action_of};
use crate::replica::rows::Walk;
use crate::social::moderation::causes::{self, History};
use crate::social::moderation::{self, roles};
use crate::social::tables::records::{self, RecordRow};
use crate::social::tables::view::View;
use crate::social::tables::{journal, names};
use gaggle_base::id::{RequestId, UserId};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{Record, RecordKey, Value, operator_id};
use gaggle_protocol::model::requests::credentials::step_id;
use gaggle_protocol::model::requests::query::TimeRange;
use gaggle_protocol::model::users::admin::{Category, Event, Report, Triage};
use gaggle_protocol::model::users::bulk::{Measure, PART_ACCOUNTS, Pass, Skip, part_key};
use gaggle_protocol::model::users::sanction::{Source, Step};
use gaggle_protocol::model::users::strike::{self, Strike};

/// A write of a record.
pub(crate) struct Write {
    pub(crate) owner: UserId,
    pub(crate) id: RequestId,
    pub(crate) record: Record,
}

/// The writes of an action's next part, which end with its new position. `command` is the id of the request for them.
pub(crate) fn plan(view: View<'_>, state: &State, command: &RequestId) -> Vec<Write> {
    let mut part = Part { view, state, pass: Pass::Undo, command, writes: Vec::new() };
    let Some((pass, start)) = state.next() else {
        part.handle(state.kept(view));
        return part.writes;
    };
    // A snapshot or a repair may not have brought it yet.
    let Some(accounts) = accounts_at(view, state, start) else { return Vec::new() };
    let end = start.saturating_add(PART_ACCOUNTS).min(state.action.total);
    part.pass = pass;
    if pass == Pass::Apply {
        // The action's own key has the end of the last part that was begun.
        part.progress(state.id, end);
    }
    let skipped = part.handle(accounts);
    if pass == Pass::Apply {
        part.note_skipped(start..end, &skipped);
    }
    part.progress(pass.progress_key(state.id), end);
    part.writes
}

/// Whether a member of staff, or else an operator, may decide about an account.
pub(super) fn outranks(view: View<'_>, by: Option<UserId>, user: UserId) -> bool {
    roles::of(view, user).zip(by).is_none_or(|(role, by)| Some(role) < roles::of(view, by))
}

/// Whether a write of an account's sanction belongs to an action that is undone. It may not be revoked yet: the undo of release
/// 822c9c7a wrote nothing while another cause held.
pub(crate) fn is_undone(view: View<'_>, write: &causes::Write, user: UserId) -> bool {
    let undo = action_of(write).and_then(|action| State::load(view, action)?.undo);
    undo.is_some_and(|(_, undo)| outranks(view, undo.by, user))
}

/// Whether the purge has erased the passwords of the applicants that an action has rejected.
pub(super) fn has_lost_applicants(view: View<'_>, state: &State) -> bool {
    let is_lost = |user: &UserId| {
        let writes = records::newest_writes(view.rows, *user, &RecordKey::Own.subject(Collection::Password), 2);
        matches!(&writes[..], [(_, only)] if Pass::Apply.action_of(&only.cause.request) == Some(state.id))
    };
    state.rejects() && accounts_at(view, state, 0).iter().flatten().any(is_lost)
}

fn accounts_at(view: View<'_>, state: &State, start: u32) -> Option<Vec<UserId>> {
    accounts_under(view, part_key(state.id, start))
}

struct Part<'a> {
    view: View<'a>,
    state: &'a State,
    pass: Pass,
    command: &'a RequestId,
    writes: Vec<Write>,
}

impl Part<'_> {
    /// Returns the accounts that it has skipped.
    fn handle(&mut self, accounts: Vec<UserId>) -> Vec<(UserId, Skip)> {
        let mut changed = Vec::new();
        let mut skipped = Vec::new();
        for user in accounts {
            match self.change(user) {
                Ok(()) => changed.push(user),
                Err(why) => skipped.push((user, why)),
            }
        }
        if self.imposes() && !changed.is_empty() {
            self.reports(&changed);
        }
        skipped
    }

    fn imposes(&self) -> bool {
        matches!(self.state.action.order.measure, Measure::Suspend | Measure::Silence)
    }

    fn change(&mut self, user: UserId) -> Result<(), Skip> {
        let state = self.state;
        let by =
            state.undo.as_ref().filter(|_| self.pass == Pass::Undo).map_or(state.action.order.by, |(_, undo)| undo.by);
        // An applicant may have been approved meanwhile.
        if names::registration(self.view.rows, user).is_some() == state.rejects() {
            return Err(Skip::Overruled);
        }
        if !outranks(self.view, by, user) {
            return Err(Skip::Role);
        }
        match state.sanction() {
            Some(collection) if self.pass == Pass::Undo => self.revoke(collection, user),
            Some(collection) if self.imposes() => self.impose(collection, user)?,
            Some(collection) => self.lift(collection, user)?,
            None if !state.rejects() => self.disable(user)?,
            None => {
                self.clear(user, Collection::Password, RecordKey::Own);
                self.clear(operator_id(), Collection::SignUp, RecordKey::Id(user));
            }
        }
        Ok(())
    }

    /// Stores whom a part has skipped. The last part logs their number, because the action's own entry counts them too.
    fn note_skipped(&mut self, part: Range<u32>, skipped: &[(UserId, Skip)]) {
        let State { id, action, .. } = self.state;
        for why in Skip::ALL {
            let accounts = Vec::from_iter(skipped.iter().filter(|(_, one)| *one == why).map(|(user, _)| *user));
            if !accounts.is_empty() {
                let key = RecordKey::Id(why.key(*id, part.start));
                self.push(operator_id(), Collection::BulkPart, key, Value::of(&accounts));
            }
        }
        let count = self.state.skipped.saturating_add(u32::try_from(skipped.len()).unwrap_or(u32::MAX));
        if !skipped.is_empty() {
            self.progress(Skip::count_key(*id), count);
        }
        if part.end == action.total && count > 0 {
            let event = Event { by: action.order.by, ..Event::new("skip_accounts").detail(count.to_string()) };
            self.push(operator_id(), Collection::AuditLog, RecordKey::Id(Skip::count_key(*id)), Value::of(&event));
        }
    }

    fn push(&mut self, owner: UserId, collection: Collection, key: RecordKey, value: Value) {
        let label = records::prefix(owner, collection, &key);
        // With a time in its id, a restored password or address needs no cutoff of its own later.
        let is_secret = self.state.action.order.measure == Measure::Reject && self.pass == Pass::Undo;
        let id = if is_secret { step_id(self.command, &label) } else { self.pass.request_id(self.state.id, &label) };
        self.writes.push(Write { owner, id, record: Record { collection, key, value } });
    }

    fn progress(&mut self, key: UserId, position: u32) {
        let key = RecordKey::Id(key);
        let label = [&key.subject(Collection::BulkProgress)[..], &position.to_be_bytes()].concat();
        let record = Record { collection: Collection::BulkProgress, key, value: Value::of(&position) };
        self.writes.push(Write { owner: operator_id(), id: self.pass.request_id(self.state.id, &label), record });
    }

    fn has_made(&self, row: &RecordRow) -> bool {
        Pass::Apply.action_of(&row.cause.request) == Some(self.state.id)
    }

    /// The last step that staff have decided on since the action was ordered. The action does not overrule it.
    fn later_decision(&self, history: &History) -> Option<Step> {
        let is_later = |write: &causes::Write| {
            let action = action_of(write).and_then(|id| State::load(self.view, id));
            matches!(write.step, Step::Impose(source) | Step::Lift(source) if source.is_staff())
                && action.map_or(write.at.hlc, |action| action.ordered) > self.state.ordered
        };
        history.unrevoked().rfind(is_later).map(|write| write.step)
    }

    fn impose(&mut self, collection: Collection, user: UserId) -> Result<(), Skip> {
        let rows = self.view.rows;
        let history = History::load(self.view.rows, collection, user);
        moderation::check_not_deleted(rows, user).map_err(|_| Skip::Deleted)?;
        if matches!(self.later_decision(&history), Some(Step::Lift(_))) {
            return Err(Skip::Overruled);
        }
        self.push(operator_id(), collection, RecordKey::Account(user), Value::On);
        let measure =
            if collection == Collection::Suspend { strike::Measure::Suspend } else { strike::Measure::Silence };
        // A strike would open an account that is locked because an earlier suspension has none.
        let has_earlier = history.causes().first().is_some_and(|cause| cause.source != Source::Bulk(self.state.id));
        let would_unlock = collection == Collection::Suspend && has_earlier && !history.is_explained(rows);
        if !would_unlock && !names::is_remote(rows, user) {
            let strike = Value::of(&Strike::new(user, measure, &self.state.action.order.text));
            self.push(operator_id(), Collection::Strike, RecordKey::Id(Strike::key(user, self.state.id.0)), strike);
        }
        Ok(())
    }

    fn lift(&mut self, collection: Collection, user: UserId) -> Result<(), Skip> {
        let history = History::load(self.view.rows, collection, user);
        history.by_staff_since().ok_or(Skip::Unsanctioned)?;
        if self.later_decision(&history).is_some() {
            return Err(Skip::Overruled);
        }
        if collection == Collection::Suspend && moderation::lock::is_set(self.view.rows, user, &history) {
            return Err(Skip::Locked);
        }
        self.push(operator_id(), collection, RecordKey::Account(user), Value::Off);
        Ok(())
    }

    /// Bars a login. The undo lifts that, unless staff have decided about it since.
    fn disable(&mut self, user: UserId) -> Result<(), Skip> {
        let rows = self.view.rows;
        let key = RecordKey::Account(user);
        let last = records::last(rows, operator_id(), Collection::Disabled, &key);
        let is_own = last.as_ref().is_some_and(|(_, row)| self.has_made(row));
        if self.pass == Pass::Undo {
            if is_own {
                self.push(operator_id(), Collection::Disabled, key, Value::Off);
            }
            return Ok(());
        }

        moderation::check_not_deleted(rows, user).map_err(|_| Skip::Deleted)?;
        match last.filter(|_| !is_own) {
            _ if names::is_remote(rows, user) => return Err(Skip::NoLogin),
            Some((_, row)) if row.is_on() => return Err(Skip::NoLogin),
            Some((at, _)) if at.hlc > self.state.ordered => return Err(Skip::Overruled),
            Some(_) | None => self.push(operator_id(), Collection::Disabled, key, Value::On),
        }
        Ok(())
    }

    /// Revokes the steps of all undone actions.
    fn revoke(&mut self, collection: Collection, user: UserId) {
        let view = self.view;
        let key = RecordKey::Account(user);
        if records::is_on(view.rows, operator_id(), Collection::DeletionOrder, &key) {
            return;
        }
        let mut history = History::load(view.rows, collection, user);
        let undone = history.unrevoked().filter(|write| is_undone(view, write, user));
        for write in Vec::from_iter(undone) {
            let (id, value) = history.revoke(write);
            self.writes.push(Write {
                owner: operator_id(),
                id,
                record: Record { collection, key: key.clone(), value },
            });
        }
        // The notification of its strike would still tell of the sanction.
        let strike = RecordKey::Id(Strike::key(user, self.state.id.0));
        for collection in [Collection::Warning, Collection::SiteNotice] {
            if view.value(operator_id(), collection, &strike) != Value::Off {
                self.push(operator_id(), collection, strike.clone(), Value::Off);
            }
        }
    }

    /// Deletes a record. The undo restores its value, unless it has been written since.
    fn clear(&mut self, owner: UserId, collection: Collection, key: RecordKey) {
        let writes = records::newest_writes(self.view.rows, owner, &key.subject(collection), 2);
        let value = match (self.pass, &writes[..]) {
            (Pass::Apply, [(at, last), ..]) if last.record.value != Value::Off => {
                (at.hlc < self.state.ordered).then_some(Value::Off)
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
        let view = self.view;
        let mut keys = Vec::new();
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
