//! Administration. The primary serves operators, and staff through a gateway.

use super::read::{Read, decoder};
use crate::model::collection::Collection;
use crate::model::requests::admin_views::{AccountView, EventView, Listing, ModeratedPost, ReportView, SiteInfo};
use crate::model::requests::operation::Operation;
use crate::model::requests::query::{AdminQuery, Query, Related, TimeRange};
use crate::model::requests::response::PostView;
use crate::model::users::admin::{AccountFilter, ReportFilter};
use crate::model::users::bulk::BulkView;
use crate::model::users::metrics::{Metric, Series};
use crate::model::users::selection::{Invitation, Selection};
use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, Wall};

/// The site's settings and announcements.
pub fn site() -> Read<SiteInfo> {
    Read::tagged(Query::Admin(AdminQuery::Site))
}

/// The account with this name, even if it is suspended.
pub fn account(name: String) -> Read<AccountView> {
    Read::tagged(Query::Admin(AdminQuery::Account(name)))
}

/// One page of accounts, by the time of their registration.
pub fn accounts(filter: AccountFilter, range: TimeRange) -> Read<Listing<AccountView>> {
    Read::tagged(Query::Admin(AdminQuery::Accounts(filter, range)))
}

/// The names of the suspended accounts.
pub fn suspended() -> Read<Vec<String>> {
    Read::new(Query::related(Related::Of(None, Collection::Suspend), u32::MAX), decoder!(Names { names, .. } => names))
}

/// One page of reports, with the evidence that has not expired at a time.
pub fn reports_at(filter: ReportFilter, range: TimeRange, now: Wall) -> Read<Listing<ReportView>> {
    Read::tagged(Query::Admin(AdminQuery::ReportsAt(filter, range, now)))
}

/// One page of the audit log.
pub fn log(range: TimeRange) -> Read<Listing<EventView>> {
    Read::tagged(Query::Admin(AdminQuery::Log(range)))
}

/// One page of the removed posts that a moderator may see.
pub fn removed(moderator: UserId, range: TimeRange) -> Read<Listing<PostView>> {
    Read::tagged(Query::Admin(AdminQuery::Removed(moderator, range)))
}

/// The post with a timestamp, removed or not, if a moderator may see it.
pub fn post(moderator: UserId, at: Hlc) -> Read<ModeratedPost> {
    Read::tagged(Query::Admin(AdminQuery::Post(moderator, at)))
}

/// A bulk action, and the time at which it was ordered.
pub fn bulk_action(id: UserId) -> Read<Option<(Hlc, BulkView)>> {
    Read::tagged(Query::Admin(AdminQuery::BulkAction(id)))
}

/// One page of bulk actions, or of those with a subject.
pub fn bulk_actions(subject: Option<UserId>, range: TimeRange) -> Read<Listing<BulkView>> {
    Read::tagged(Query::Admin(AdminQuery::BulkActions(subject, range)))
}

/// One page of local and remote accounts, by the time at which the site first stored them.
pub fn selected(selection: Selection, range: TimeRange) -> Read<Listing<AccountView>> {
    Read::tagged(Query::Admin(AdminQuery::Selected(Box::new(selection), range)))
}

/// The ids of one page of [`selected`].
pub fn selected_ids(selection: Selection, range: TimeRange) -> Read<Listing<UserId>> {
    Read::tagged(Query::Admin(AdminQuery::SelectedIds(Box::new(selection), range)))
}

/// The invite that each of these accounts registered with.
pub fn invitations(users: Vec<UserId>) -> Read<Vec<Option<Invitation>>> {
    Read::tagged(Query::Admin(AdminQuery::Invitations(users)))
}

/// The first applicant after an id, and when it signed up, even if that is decided by now.
pub fn applicant(after: UserId) -> Read<Option<(Hlc, UserId)>> {
    Read::tagged(Query::Admin(AdminQuery::Applicant(after)))
}

/// One page of what staff have done about an account.
pub fn history(user: UserId, range: TimeRange) -> Read<Listing<EventView>> {
    Read::tagged(Query::Admin(AdminQuery::History(user, range)))
}

/// Counts about a domain or the site, from one day since 1970 to another.
pub fn metrics(metrics: Vec<Metric>, domain: Option<String>, days: (u64, u64)) -> Read<Vec<Series>> {
    Read::tagged(Query::Admin(AdminQuery::Metrics(metrics, domain, days)))
}

/// The newest public and unlisted posts of a domain.
pub fn server_posts(domain: String) -> Read<Listing<ModeratedPost>> {
    Read::tagged(Query::Admin(AdminQuery::ServerPosts(domain)))
}

/// Some of the writes that end an account's follows with a domain; none unless it blocks that.
pub fn blocked_follows(user: UserId, domain: String) -> Read<Vec<Operation>> {
    Read::tagged(Query::Admin(AdminQuery::BlockedFollows(user, domain)))
}
