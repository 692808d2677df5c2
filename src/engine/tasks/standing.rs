//! The jobs that follow from moderation.

use crate::social::auth::devices;
use crate::social::dates;
use crate::social::federation::outgoing::rejections;
use crate::social::moderation;
use crate::social::standing::severance;
use crate::social::tables::remote;
use crate::social::tables::schema::Entry;
use crate::social::tables::view::View;
use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, Wall, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::DomainRule;
use gaggle_protocol::model::job::{Job, Task};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::{RecordKey, Value, key_of, operator_id};
use gaggle_protocol::model::users::sanction::{Source, Step};
use gaggle_protocol::model::users::standing::{Cause, Severance};
use gaggle_protocol::model::users::strike::{Appeal, Decision, Measure, Strike};

/// The page of the web UI that shows strikes.
const STANDING_PATH: &str = "/settings/standing";
const DAY_US: u64 = 24 * 3_600 * 1_000_000;

/// The job that an entry causes.
pub(super) fn job(view: View<'_>, entry: &Entry) -> Option<Job> {
    let Payload::Record(record) = &entry.payload else { return None };
    let task = match (record.collection, &record.key) {
        (Collection::DomainBlock, _) => {
            let domain = record.value.get()?;
            Task::AnnounceSeverance(Severance { cause: Cause::OwnBlock, account: entry.user, domain, at: entry.hlc })
        }
        (Collection::Suspend, RecordKey::Account(account))
            if Step::of(&entry.request, record.value == Value::On) == Step::Impose(Source::Block) =>
        {
            Task::AnnounceSeverance(site_block(view, *account, entry.hlc)?)
        }
        (Collection::Suspend, RecordKey::Account(account)) if record.value == Value::On => {
            let due = Wall(dates::of(view.rows, entry.hlc).0.saturating_add(micros(rejections::GRACE)));
            let is_needed = !rejections::overdue(view, *account, entry.hlc).is_empty();
            return is_needed.then(|| Job::new(Task::EndFollows(*account, entry.hlc), due));
        }
        (Collection::Strike, _) => strike_letter(view, record.value.get()?, entry.hlc)?,
        (Collection::AppealDecision, key) => {
            let appeal: Appeal = view.value(operator_id(), Collection::Appeal, key).get()?;
            let Decision { is_approved, base } = record.value.get()?;
            let subject = if is_approved { "Your appeal was approved" } else { "Your appeal was rejected" };
            let body = if can_log_in(view, appeal.account) {
                format!("{subject}. See {base}{STANDING_PATH}\n")
            } else {
                Strike::letter_without_login(subject, &base)
            };
            Task::letter(appeal.account, entry.hlc, subject, &body)
        }
        (_, _) => return None,
    };
    Some(Job::new(task, dates::of(view.rows, entry.hlc)))
}

/// The reason comes last, because a long letter is cut.
fn strike_letter(view: View<'_>, Strike { account, measure, text, mail, .. }: Strike, at: Hlc) -> Option<Task> {
    let (subject, options) = match measure {
        Measure::Warn => ("The moderators have warned you", "appeal"),
        Measure::Silence => ("The moderators have silenced your account", "appeal"),
        Measure::Suspend => {
            ("The moderators have suspended your account", "appeal, download your data or delete the account")
        }
        Measure::RemovePost => ("The moderators have removed a post of yours", "see the post or appeal"),
    };
    let reason = if text.is_empty() { text } else { format!("\nTheir reason:\n\n{text}\n") };
    let base = mail?;
    let start = if can_log_in(view, account) {
        format!("{subject}. Log in to {options}:\n\n{base}{STANDING_PATH}\n")
    } else {
        Strike::letter_without_login(subject, &base)
    };
    Some(Task::letter(account, at, subject, &(start + &reason)))
}

fn can_log_in(view: View<'_>, account: UserId) -> bool {
    !devices::is_barred(view.rows, account) && !moderation::lock::is_locked(view.rows, account)
}

/// The block that has suspended a remote account, if that has follows here.
fn site_block(view: View<'_>, account: UserId, suspended: Hlc) -> Option<Severance> {
    severance::tied_to(view, account).next()?;
    let domain = remote::actor(view.rows, account)?.handle.rsplit_once('@')?.1.to_owned();
    let rule = |name| view.record(operator_id(), Collection::DomainRule, &RecordKey::Id(key_of(name)));
    let written = DomainRule::covering(&domain).filter_map(rule).map(|(at, _)| at.hlc).max();
    // An allow list blocks without a rule. The suspensions of one day then count as one block.
    let at = written.unwrap_or(Hlc::at(Wall(suspended.wall().0 / DAY_US * DAY_US)));
    Some(Severance { cause: Cause::SiteBlock, account, domain, at })
}
