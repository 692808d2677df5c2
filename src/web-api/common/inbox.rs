//! Reads a user's notifications, for both versions of the API and for read markers.

use std::collections::BTreeSet;

use serde::Deserialize;

use crate::common::paging::{Links, Page, PageParams, PageSize};
use crate::common::users;
use gaggle_base::convert::to_usize;
use gaggle_base::time::Hlc;
use gaggle_base::{capability, limits};
use gaggle_client::ReadOnes;
use gaggle_client::v2::notification_filter::is_hidden;
use gaggle_client::v2::personal::key;
use gaggle_client::v2::{
    Client, Collection, GroupDetail, InboxSelection, InboxState, Notification, NotificationKind, Operation, Value,
    first_of, reads,
};
use gaggle_web::entities::notification::{
    GROUPED_TYPES, group_key, has_numeric_id, kinds, notice_types, type_name, ungrouped_key,
};
use gaggle_web::error::ApiResult;
use gaggle_web::ids;
use gaggle_web::server::caller::Caller;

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

    /// What the primary selects by.
    async fn selection(&self, caller: &Caller) -> ApiResult<InboxSelection> {
        let by = match &self.account_id {
            Some(id) => Some(users::find(caller, id).await.map(|profile| (profile.user, profile.name))?),
            None => None,
        };
        let wanted = Some(kinds(|name| self.wants(name))).filter(|wanted| *wanted != kinds(|_| true));
        let omitted_notices = notice_types().filter(|name| !self.wants(name)).map(str::to_owned).collect();
        Ok(InboxSelection { kinds: wanted, by, omitted_notices, ..InboxSelection::default() })
    }

    fn admits(&self, selection: &InboxSelection, one: &Notification) -> bool {
        self.wants(type_name(one)) && selection.by.as_ref().is_none_or(|(_, name)| *name == one.by)
    }
}

/// Which notifications form groups.
#[derive(Clone, Default)]
pub(crate) struct Grouping {
    /// The types that do; `None` for all.
    types: Option<Vec<String>>,
}

impl Grouping {
    /// Each notification stands alone.
    pub(crate) const NONE: Self = Self { types: Some(Vec::new()) };

    /// The types in a request. Empty means all.
    pub(crate) fn of(types: &[String]) -> Self {
        Self { types: (!types.iter().all(String::is_empty)).then(|| types.to_vec()) }
    }

    fn has(&self, name: &str) -> bool {
        self.types.as_ref().is_none_or(|types| types.iter().any(|one| one == name))
    }

    pub(crate) fn key_of(&self, one: &Notification) -> String {
        if self.has(type_name(one)) { group_key(one) } else { ungrouped_key(one) }
    }

    /// What a selection needs to group in this way.
    pub(crate) fn with(&self, detail: GroupDetail) -> Option<(Vec<NotificationKind>, GroupDetail)> {
        let kinds = kinds(|name| GROUPED_TYPES.contains(&name) && self.has(name));
        (!kinds.is_empty()).then_some((kinds, detail))
    }

    /// How many of these notifications fit on a page of `limit` groups, and how many groups those are.
    fn fitting(&self, found: &[Notification], limit: u32) -> (usize, u32) {
        let mut known = BTreeSet::new();
        let mut groups = 0;
        let fits = |one: &&Notification| {
            groups += u32::from(self.types == Self::NONE.types || known.insert(self.key_of(one)));
            groups <= limit
        };
        (found.iter().take_while(fits).count(), groups.min(limit))
    }

    /// Keeps the notifications of a page, which are given in any order, and puts the newest first.
    fn keep_page(&self, found: &mut Vec<Notification>, page: &Page) {
        let order = |at: Hlc| if page.is_upwards() { at.0 } else { u64::MAX - at.0 };
        if !found.is_sorted_by_key(|one| order(one.timestamp.hlc)) {
            found.sort_by_cached_key(|one| order(one.timestamp.hlc));
        }
        found.truncate(self.fitting(found, page.limit).0);
        if page.is_upwards() {
            found.reverse();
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

/// The requested page, newest first. The limit counts groups.
pub(crate) async fn page(
    caller: &Caller,
    params: &PageParams,
    filter: &Filter,
    grouping: &Grouping,
) -> ApiResult<(Vec<Notification>, Links)> {
    let selection = InboxSelection { grouped: grouping.with(GroupDetail::Counted), ..filter.selection(caller).await? };
    let is_wanted = |one: &Notification| filter.admits(&selection, one);
    let page = params.page(PageSize::NOTIFICATIONS);
    let at = |one: &Notification| one.timestamp.hlc;
    let mut found = collect(caller, &page, &selection, grouping, is_wanted).await?;
    if filter.include_filtered == Some(true) {
        found.extend(filtered(caller).await?.into_iter().filter(|one| page.contains(at(one)) && is_wanted(one)));
        grouping.keep_page(&mut found, &page);
    }
    let links = Links::of_timestamps(found.first().map(at), found.last().map(at));
    Ok((found, links))
}

/// The selected and wanted notifications of a page, newest first.
pub(crate) async fn collect(
    caller: &Caller,
    page: &Page,
    selection: &InboxSelection,
    grouping: &Grouping,
    is_wanted: impl Fn(&Notification) -> bool,
) -> ApiResult<Vec<Notification>> {
    let client = &caller.client;
    // A primary of 0.1.17 returns every kind, one by one and the newest first.
    let is_selective = client.supports(capability::SELECTIONS).await?;
    let mut selection = if is_selective { selection.clone() } else { InboxSelection::default() };
    selection.from_oldest = is_selective && page.is_upwards();
    let mut size = if is_selective { page.limit } else { u32::MAX }.min(limits::ANSWER_NOTIFICATIONS_MAX);

    let mut top = if page.is_first() { Some(client.inbox_page(None, size, &selection).await?) } else { None };
    top.take_if(|top| top.state.as_ref().is_none_or(|state| state.needs_checkpoint));
    let Window { cleared, newest } = match top.as_ref().and_then(|top| top.state.as_ref()) {
        Some(state) => Window::of(state),
        None => Window::open(client).await?,
    };
    let after = page.range().after.unwrap_or_default().max(cleared);
    // Most polls find nothing new.
    if newest <= after {
        return Ok(Vec::new());
    }
    let end = Hlc(newest.0.saturating_add(1)).min(page.before().unwrap_or(Hlc(u64::MAX)));
    let is_inside = |at: Hlc| after < at && at < end;
    let mut before = Some(end);
    selection.after = is_selective.then_some(after);

    let mut found = Vec::new();
    for count in 0.. {
        if count > 1 {
            caller.gateway.rate_limits.request(caller.principal)?;
        }
        let mut batch = match top.take() {
            Some(top) => top,
            None => client.inbox_page(before, size, &selection).await?,
        };
        let last = batch.found.last().filter(|_| batch.found.len() >= to_usize(size));
        let next = batch.next.or(last.map(|last| last.timestamp.hlc));
        batch.found.retain(|one| is_inside(one.timestamp.hlc) && is_wanted(one));
        if found.is_empty() {
            found = batch.found
        } else {
            found.extend(batch.found)
        }
        let is_full =
            || selection.from_oldest == page.is_upwards() && grouping.fitting(&found, page.limit).1 == page.limit;
        let Some(next) = next.filter(|next| is_inside(*next) && !is_full()) else { break };
        if selection.from_oldest {
            selection.after = Some(next)
        } else {
            before = Some(next)
        }
        size = (2 * size).min(limits::ANSWER_NOTIFICATIONS_MAX);
    }
    grouping.keep_page(&mut found, page);
    Ok(found)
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
    grouping: &Grouping,
) -> ApiResult<u32> {
    let selection = InboxSelection { grouped: grouping.with(GroupDetail::First), ..filter.selection(caller).await? };
    let is_wanted = |one: &Notification| filter.admits(&selection, one) && !one.post.as_ref().is_some_and(is_hidden);
    let read = stored_timestamp(&caller.client, Collection::NotificationsRead).await?;
    let page = Page::between(read, Hlc(u64::MAX), params.limit(PageSize::UNREAD));
    let found = collect(caller, &page, &selection, grouping, is_wanted).await?;
    Ok(grouping.fitting(&found, page.limit).1)
}

/// The timestamp in one of the user's settings, or zero if it is not set.
pub(crate) async fn stored_timestamp(client: &Client, collection: Collection) -> ApiResult<Hlc> {
    Ok(ids::timestamp(&client.own_text(collection).await?).unwrap_or(Hlc::ZERO))
}
