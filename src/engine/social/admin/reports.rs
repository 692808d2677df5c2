//! The queue of reports. A report outlives its reporter and the reported account.

use super::{accounts, posts};
use crate::social::accounts::profile;
use crate::social::moderation::{self, evidence};
use crate::social::tables::journal;
use crate::social::tables::names;
use crate::social::tables::view::View;
use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{RecordKey, operator_id};
use gaggle_protocol::model::requests::admin_views::{AccountView, Listing, ReportView};
use gaggle_protocol::model::requests::query::TimeRange;
use gaggle_protocol::model::users::admin::{Report, ReportFilter, Triage};

/// One page of reports, by the time at which they were filed. They have the evidence that has not expired at `now`.
pub(super) fn list(view: View<'_>, filter: &ReportFilter, range: TimeRange, now: Wall) -> Listing<ReportView> {
    let [by, about] =
        [&filter.by, &filter.about].map(|name| name.as_ref().map(|name| names::resolve_name(view.rows, name)));
    let is = |wanted: Option<Option<UserId>>, user: UserId| wanted.is_none_or(|wanted| wanted == Some(user));
    journal::page(view, Collection::Report, range, |item, record| {
        let (RecordKey::Id(key), Some(report)) = (&record.key, record.value.get::<Report>()) else { return None };
        let key = Triage::key(item.user, *key);
        let decided = view.record(operator_id(), Collection::ReportTriage, &RecordKey::Id(key));
        let updated = decided.as_ref().map_or(item.timestamp.hlc, |(at, _)| at.hlc);
        let triage: Triage = decided.and_then(|(_, row)| row.record.value.get()).unwrap_or_default();
        let is_wanted = filter.is_resolved.is_none_or(|wanted| wanted == triage.resolved.is_some());
        if !is_wanted || !is(by, item.user) || !is(about, report.account) {
            return None;
        }
        let copy = |post| evidence::find(view.rows, &evidence::key(key, post), now);
        let posts = report.posts.iter().filter_map(|post| posts::as_reported(view, post, copy(post))).collect();
        Some(ReportView {
            key,
            updated,
            reporter: party(view, item.user)?,
            target: party(view, report.account)?,
            assigned: triage.assigned.and_then(|user| accounts::read(view, user)),
            resolved_by: triage.resolved.and_then(|(user, _)| accounts::read(view, user)),
            posts,
            is_forwarded: view.is_on(item.user, Collection::ForwardedReport, &record.key).then_some(true),
            evidence_expiry: evidence::expiry(view.rows, key, report.account).map(Hlc::at),
            report,
            triage,
        })
    })
}

/// The reporter or the reported account. Of a deleted one, only the name is left.
fn party(view: View<'_>, user: UserId) -> Option<AccountView> {
    accounts::read(view, user).or_else(|| {
        let profile = profile::blank(view, user).filter(|_| moderation::keeps_reports(view.rows, user))?;
        Some(AccountView { profile, is_suspended: true })
    })
}
