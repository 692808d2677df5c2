//! Reads a user's notifications, for both versions of the API and for read markers.

use std::collections::BTreeSet;

use serde::Deserialize;

use crate::common::paging::{Links, Page, PageParams, PageSize};
use crate::common::users;
use gaggle_base::convert::to_usize;
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_client::ReadOnes;
use gaggle_client::v2::notification_filter::is_hidden;
use gaggle_client::v2::personal::key;
use gaggle_client::v2::{Client, Collection, InboxState, Notification, Operation, Value, first_of, reads};
use gaggle_web::entities::notification::{KINDS, has_numeric_id, type_name};
use gaggle_web::error::ApiResult;
use gaggle_web::ids;
use gaggle_web::server::caller::Caller;

/// After this many queries, a filtered page is returned incomplete, unless it is still empty.
const QUERIES_MAX: usize = 10;

/// The parameters that select notifications.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Filter {
    types: Vec<String>,
    exclude_types: Vec<String>,
    /// Only notifications caused by this account.
    account_id: Option<String>,
    include_filtered: Option<bool>,
}

impl Filter {
    fn wants(&self, kind: &str) -> bool {
        let has = |kinds: &[String]| kinds.iter().any(|one| one == kind);
        (self.types.iter().all(String::is_empty) || has(&self.types)) && !has(&self.exclude_types)
    }

    /// The name of the account that `account_id` selects.
    async fn account(&self, caller: &Caller) -> ApiResult<Option<String>> {
        match &self.account_id {
            Some(id) => Ok(Some(users::find(caller, id).await?.name)),
            None => Ok(None),
        }
    }
}

/// The positions in an inbox that an app may be shown now. Opening it moves late items to the top.
pub(crate) struct Window {
    /// Notifications up to here are cleared.
    cleared: Hlc,
    /// An item that arrives later at or below this position will be moved. Above it, nothing guarantees that.
    pub(crate) newest: Hlc,
}

impl Window {
    fn of(state: &InboxState) -> Self {
        Self { cleared: state.cleared, newest: state.newest }
    }

    pub(crate) async fn open(client: &Client) -> ApiResult<Self> {
        Ok(Self::of(&client.open_inbox().await?))
    }
}

/// The requested page, newest first. The limit counts groups, as `group` defines them.
pub(crate) async fn page(
    caller: &Caller,
    params: &PageParams,
    filter: &Filter,
    group: impl Fn(&Notification) -> String + Copy,
) -> ApiResult<(Vec<Notification>, Links)> {
    let of = filter.account(caller).await?;
    let is_kind = |kind| filter.wants(kind);
    if !KINDS.into_iter().any(is_kind) {
        // Searching for an unsupported type would scan every notification.
        return Ok((Vec::new(), Links::default()));
    }
    let is_wanted = |one: &Notification| is_kind(type_name(one)) && of.as_ref().is_none_or(|of| *of == one.by);
    let page = params.page(PageSize::NOTIFICATIONS);
    let at = |one: &Notification| one.timestamp.hlc;
    let (mut found, mut stopped_at) = collect(caller, &page, is_wanted, group).await?;
    if filter.include_filtered == Some(true) {
        let is_in = |one: &Notification| page.contains(at(one)) && Some(at(one)) > stopped_at && is_wanted(one);
        found.extend(filtered(caller).await?.into_iter().filter(is_in));
        found.sort_by_key(|one| std::cmp::Reverse(at(one)));
        let count = found.len();
        let limit = to_usize(page.limit);
        if page.is_upwards() {
            found.drain(..count - fitting(found.iter().rev().map(group), limit));
        }
        found.truncate(fitting(found.iter().map(group), limit));
        stopped_at = stopped_at.filter(|_| found.len() == count);
    }
    let links = Links::of_timestamps(found.first().map(at), stopped_at.or(found.last().map(at)));
    Ok((found, links))
}

/// The wanted notifications in a range, newest first. If few match, the scan stops early and also returns the timestamp
/// before which the next page continues.
pub(crate) async fn collect(
    caller: &Caller,
    page: &Page,
    is_wanted: impl Fn(&Notification) -> bool,
    group: impl Fn(&Notification) -> String,
) -> ApiResult<(Vec<Notification>, Option<Hlc>)> {
    // One more shows whether the last group is complete.
    let mut size = limits::ANSWER_NOTIFICATIONS_MAX.min(page.limit + 1);
    let mut top = if page.is_first() { caller.client.inbox_top(size).await? } else { None };
    let Window { cleared, newest } = match &top {
        Some((state, _)) => Window::of(state),
        None => Window::open(&caller.client).await?,
    };
    let limit = to_usize(page.limit);
    let page = &page.upto(newest);
    let mut found = Vec::new();
    let mut before = page.before();
    // Most polls find nothing new.
    if page.is_past(newest) {
        return Ok((found, None));
    }
    for queries in 0.. {
        if queries > 1 {
            caller.gateway.rate_limits.request(caller.principal)?;
        }
        let batch = match top.take() {
            Some((_, batch)) => batch,
            None => caller.client.inbox_page(before.and_then(first_of), size).await?,
        };
        let is_last = batch.len() < to_usize(std::mem::replace(&mut size, limits::ANSWER_NOTIFICATIONS_MAX));
        before = batch.last().map(|last| last.timestamp.hlc);
        let is_in = |one: &Notification| one.timestamp.hlc > cleared && page.contains(one.timestamp.hlc);
        found.extend(batch.into_iter().filter(|one| is_in(one) && is_wanted(one)));
        if page.is_upwards() {
            // The cluster returns the newest first, but this page wants the oldest.
            found.drain(..found.len() - fitting(found.iter().rev().map(&group), limit));
        }
        let fit = fitting(found.iter().map(&group), limit);
        if fit < found.len() {
            found.truncate(fit);
            break;
        }
        if is_last || before.is_none_or(|before| before <= cleared || page.is_past(before)) {
            break;
        }
        if !page.is_upwards() && queries >= QUERIES_MAX && !found.is_empty() {
            return Ok((found, before));
        }
    }
    Ok((found, None))
}

/// The newest notifications that the user's policy has filtered.
pub(crate) async fn filtered(caller: &Caller) -> ApiResult<Vec<Notification>> {
    Ok(caller.client.read(reads::notifications::filtered()).await?)
}

/// Hides these notifications permanently.
pub(crate) async fn dismiss(caller: &Caller, found: &[Notification]) -> ApiResult<()> {
    let keys = found.iter().map(|one| key(one.timestamp.hlc.0, 0));
    let ops = keys.map(|key| Operation::set(Collection::DismissedNotification, key, Value::On)).collect();
    Ok(caller.client.write_in_batches(ops).await?)
}

/// How many of the notifications with these group keys fit on a page of `limit` groups.
fn fitting(groups: impl Iterator<Item = String>, limit: usize) -> usize {
    let mut known = BTreeSet::new();
    let fits = |group: &String| {
        known.insert(group.clone());
        known.len() <= limit
    };
    groups.take(QUERIES_MAX * to_usize(limits::ANSWER_NOTIFICATIONS_MAX)).take_while(fits).count()
}

/// The notification with this id, or with this numeric id.
pub(crate) async fn find(caller: &Caller, timestamp: Hlc) -> ApiResult<Option<Notification>> {
    let before = first_of(Hlc(timestamp.0.saturating_add(1)));
    let found = caller.client.notifications(ReadOnes::Included, before).await?.0;
    let one = found.first().filter(|one| one.timestamp.hlc == timestamp);
    Ok(one.or_else(|| found.iter().find(|one| has_numeric_id(one, timestamp.0))).cloned())
}

/// The number of groups among the selected notifications that are neither read nor cleared, up to the requested limit.
pub(crate) async fn unread_count(
    caller: &Caller,
    params: &PageParams,
    filter: &Filter,
    group: impl Fn(&Notification) -> String,
) -> ApiResult<usize> {
    let limit = to_usize(params.limit(PageSize::UNREAD));
    let of = filter.account(caller).await?;
    let Window { cleared, .. } = Window::open(&caller.client).await?;
    let is_wanted = |one: &&Notification| {
        one.timestamp.hlc > cleared && filter.wants(type_name(one)) && of.as_ref().is_none_or(|of| *of == one.by)
    };
    let mut groups = BTreeSet::new();
    let mut before = None;
    for _ in 0..QUERIES_MAX {
        let batch = caller.client.notifications(ReadOnes::LeftOut, before).await?.0;
        groups
            .extend(batch.iter().filter(is_wanted).filter(|one| !one.post.as_ref().is_some_and(is_hidden)).map(&group));
        if groups.len() >= limit || batch.len() < to_usize(limits::ANSWER_NOTIFICATIONS_MAX) {
            break;
        }
        before = batch.last().map(|last| last.timestamp);
        caller.gateway.rate_limits.request(caller.principal)?;
    }
    Ok(groups.len().min(limit))
}

/// The timestamp in one of the user's settings, or zero if it is not set.
pub(crate) async fn stored_timestamp(client: &Client, collection: Collection) -> ApiResult<Hlc> {
    Ok(ids::timestamp(&client.own_text(collection).await?).unwrap_or(Hlc::ZERO))
}
