//! Administration: sanctions, announcements, the site's icon and emoji, and reads.
//!
//! Only operators and gateways may send those reads, and a gateway only for itself or for staff.

mod accounts;
pub(crate) mod announcements;
pub(crate) mod branding;
mod history;
mod metrics;
mod posts;
mod reports;
pub(crate) mod sanctions;
mod selection;
mod site;
mod waves;

use crate::social::dates::annotate;
use crate::social::federation::size::fit;
use crate::social::moderation::bulk;
use crate::social::moderation::roles;
use crate::social::personal::domain_blocks;
use crate::social::tables::journal;
use crate::social::tables::names;
use crate::social::tables::view::View;
use crate::social::timelines::trends;
use gaggle_base::error::Refusal;
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{Value, operator_id};
use gaggle_protocol::model::requests::admin_views::{EventView, Listing};
use gaggle_protocol::model::requests::query::{AdminQuery, TimeRange};
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::users::admin::{Event, ISSUE_INVITE, Role};

/// Evaluates a query. `user` is the account that the request acts for.
pub(crate) fn read(view: View<'_>, user: UserId, query: &AdminQuery) -> Result<QueryResponse, Refusal> {
    if user != operator_id() && roles::of(view, user).is_none() {
        return Err(roles::needs(Role::Moderator));
    }
    // Entries about a moderator have the staff's notes, and lead to the reporters.
    let withheld = (roles::of(view, user) == Some(Role::Moderator)).then_some(user);
    Ok(QueryResponse::Value(match query {
        AdminQuery::Site => Value::of(&annotate(view.rows, site::read(view))),
        AdminQuery::Account(name) => {
            let account = accounts::read(view, names::resolve(view.rows, name)?);
            Value::of(&annotate(view.rows, account.ok_or_else(|| names::unknown(name))?))
        }
        AdminQuery::Accounts(filter, range) => Value::of(&annotate(view.rows, accounts::list(view, filter, *range))),
        AdminQuery::ReportsAt(filter, range, now) => {
            Value::of(&annotate(view.rows, fit(reports::list(view, filter, *range, *now))))
        }
        AdminQuery::Log(range) => Value::of(&log(view, *range, withheld)),
        AdminQuery::Removed(moderator, range) => {
            Value::of(&annotate(view.rows, fit(posts::removed(view, *moderator, *range))))
        }
        AdminQuery::Post(moderator, at) => Value::of(&annotate(view.rows, posts::at(view, *moderator, *at)?)),
        AdminQuery::Selected(wanted, range) => {
            Value::of(&annotate(view.rows, fit(selection::list(view, wanted, *range)?)))
        }
        AdminQuery::SelectedIds(wanted, range) => Value::of(&selection::ids(view, wanted, *range)?),
        AdminQuery::Invitations(users) => Value::of(&selection::invitations(view, users)),
        AdminQuery::Applicant(after) => Value::of(&selection::applicant(view, *after)),
        AdminQuery::History(account, _) if withheld == Some(*account) => {
            Value::of(&Listing::<EventView> { found: Vec::new(), is_full: false })
        }
        AdminQuery::History(account, range) => Value::of(&history::page(view, *account, *range)),
        AdminQuery::Metrics(all, domain, days) => Value::of(&metrics::read(view, all, domain.as_deref(), *days)),
        AdminQuery::ServerPosts(domain) => Value::of(&annotate(view.rows, fit(metrics::newest_posts(view, domain)))),
        AdminQuery::BlockedFollows(owner, domain) => {
            Value::of(&domain_blocks::follows::cuts(view, user, *owner, domain)?)
        }
        AdminQuery::BulkAction(id) => Value::of(&bulk::read(view, *id)),
        AdminQuery::BulkActions(subject, range) => Value::of(&bulk::list(view, *subject, *range)),
        AdminQuery::Waves(query) => waves::read(view, user, query)?,
        AdminQuery::WaveSenders(wave, before) => Value::of(&waves::sender_page(view, user, *wave, *before)),
        AdminQuery::Trends(kind, now, offset, limit) => {
            return Ok(trends::read_for_staff(view, *kind, *now, *offset, *limit));
        }
        AdminQuery::RejectedTrends(hashes) => Value::of(&trends::rejected(view, hashes)),
    }))
}

/// One page of the audit log, without what others have done about one account.
fn log(view: View<'_>, range: TimeRange, withheld: Option<UserId>) -> Listing<EventView> {
    let name = |user: Option<UserId>| names::shown_name(view.rows, user?);
    journal::page(view, Collection::AuditLog, range, |_, record| {
        let event: Event = record.value.get()?;
        let is_withheld = withheld.is_some() && event.account == withheld && event.by != withheld;
        if is_withheld || event.action == ISSUE_INVITE {
            return None;
        }
        Some(EventView { by: name(event.by), account: name(event.account), event })
    })
}
