//! Grouped notifications (version 2 of the API).

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::Path;
use axum::http::Uri;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Value, json};

use crate::common::inbox::{self, Filter, Grouping};
use crate::common::paging::{Links, Page, PageParams, PageSize, with_links};
use gaggle_base::convert::to_usize;
use gaggle_client::v2::{GROUP_SAMPLE, GroupDetail, InboxSelection, Notification};
use gaggle_web::entities::account::{Accounts, named};
use gaggle_web::entities::dates::wall_time;
use gaggle_web::entities::notification::{
    group_bounds, group_key, has_numeric_id, kinds, names, numeric_id, shares_numeric_id_after, type_name,
    ungrouped_key,
};
use gaggle_web::entities::site_notice::{details, sign_ups, with_applicants};
use gaggle_web::entities::status::{Status, original};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::ids;
use gaggle_web::params::Params;
use gaggle_web::response::{empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::{Caller, User};

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/v2/notifications", Scope("read:notifications"), list)
        .in_one_call()
        .get("/api/v2/notifications/unread_count", Scope("read:notifications"), unread_count)
        .get("/api/v2/notifications/{group}", Scope("read:notifications"), read)
        .get("/api/v2/notifications/{group}/accounts", Scope("read:notifications"), accounts)
        .post("/api/v2/notifications/{group}/dismiss", Scope("write:notifications"), dismiss)
}

#[derive(Deserialize)]
struct GroupParams {
    /// The types to group. Empty means all.
    #[serde(default)]
    grouped_types: Vec<String>,
    #[serde(default, deserialize_with = "gaggle_web::params::if_known")]
    expand_accounts: Option<Expansion>,
}

/// Which accounts a response holds in full.
#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Expansion {
    Full,
    /// Only the newest of each group.
    PartialAvatars,
}

async fn list(User(caller): User, uri: Uri, Params(params): Params<(PageParams, Filter, GroupParams)>) -> ApiResult {
    let (page, filter, GroupParams { grouped_types, expand_accounts }) = params;
    let grouping = Grouping::of(&grouped_types);
    let (found, links) = read_page(&caller, page, &filter, &grouping).await?;
    let groups = groups(&found, |one| grouping.key_of(one));
    let known = sampled_accounts(&caller, &groups).await?;
    let results = Results::new(&groups, &known, &caller.base, expand_accounts.unwrap_or(Expansion::Full));
    Ok(with_links(json(&results)?, &caller, &uri, links))
}

/// One page of groups.
///
/// Some apps pass the numeric id of their last group as `max_id`, and the notifications of one commit share that number.
/// So a page has all of them or none, even if it then exceeds its limit.
async fn read_page(
    caller: &Caller,
    mut params: PageParams,
    filter: &Filter,
    grouping: &Grouping,
) -> ApiResult<(Vec<Notification>, Links)> {
    let key_of = |one: &Notification| grouping.key_of(one);
    let number = params.max_id.0;
    let page = params.page(PageSize::NOTIFICATIONS);
    let mut delivered = BTreeSet::new();
    let is_delivered = |one: &Notification| number.is_some_and(|number| has_numeric_id(one, number));
    loop {
        let (mut found, mut links) = inbox::page(caller, &params, filter, grouping).await?;
        if let Some(last) = found.last().filter(|_| !page.is_upwards())
            && let Some(after) = shares_numeric_id_after(last)
        {
            let mut commit = PageParams::largest();
            commit.since_id.0 = Some(after.0);
            commit.max_id.0 = Some(last.timestamp.hlc.0);
            let (mut rest, _) = inbox::page(caller, &commit, filter, grouping).await?;
            rest.retain(|one| page.contains(one.timestamp.hlc));
            links.oldest = rest.last().map(|one| ids::of_timestamp(one.timestamp.hlc)).or(links.oldest);
            found.extend(rest);
        }
        params.max_id.0 = found.last().map(|one| one.timestamp.hlc.0);
        delivered.extend(found.iter().filter(|one| is_delivered(one)).map(key_of));
        found.retain(|one| !delivered.contains(&key_of(one)));
        // An app would take an empty page for the end.
        if !found.is_empty() || params.max_id.0.is_none() {
            return Ok((found, links));
        }
        caller.gateway.rate_limits.request(caller.principal)?;
    }
}

/// The notifications in a group, newest first. The limit counts them one by one, unless they are grouped.
async fn find(caller: &Caller, key: &str, grouping: &Grouping, limit: u32) -> ApiResult<Vec<Notification>> {
    let (since, max) = group_bounds(key).ok_or_else(ApiError::not_found)?;
    let is_ungrouped = key.starts_with("ungrouped-");
    let kinds = (!is_ungrouped).then(|| kinds(|name| key.split('-').next() == Some(name)));
    let selection = InboxSelection { kinds, grouped: grouping.with(GroupDetail::Counted), ..InboxSelection::default() };
    let is_member = |one: &Notification| is_ungrouped || group_key(one) == key;
    let found = inbox::collect(caller, &Page::between(since, max, limit), &selection, grouping, is_member).await?;
    if found.is_empty() { Err(ApiError::not_found()) } else { Ok(found) }
}

async fn read(User(caller): User, Path(key): Path<String>) -> ApiResult {
    let found = find(&caller, &key, &Grouping::default(), u32::MAX).await?;
    let groups = groups(&found, |_| key.clone());
    json(&Results::new(&groups, &sampled_accounts(&caller, &groups).await?, &caller.base, Expansion::Full))
}

async fn dismiss(User(caller): User, Path(key): Path<String>) -> ApiResult {
    inbox::dismiss(&caller, &find(&caller, &key, &Grouping::NONE, u32::MAX).await?).await.map(|()| empty_object())
}

async fn accounts(User(caller): User, Path(key): Path<String>) -> ApiResult {
    let found = find(&caller, &key, &Grouping::NONE, PageSize::ACCOUNTS.max).await?;
    let groups = groups(&found, ungrouped_key);
    json(&Results::new(&groups, &sampled_accounts(&caller, &groups).await?, &caller.base, Expansion::Full).accounts)
}

async fn unread_count(User(caller): User, Params(params): Params<(PageParams, Filter, GroupParams)>) -> ApiResult {
    let (page, filter, groups) = params;
    json(&json!({"count": inbox::unread_count(&caller, &page, &filter, &Grouping::of(&groups.grouped_types)).await?}))
}

/// The key of a group, and its members.
type Group<'a> = (String, Vec<&'a Notification>);

fn groups(found: &[Notification], key_of: impl Fn(&Notification) -> String) -> Vec<Group<'_>> {
    let mut groups: Vec<Group<'_>> = Vec::new();
    for one in found {
        let key = key_of(one);
        match groups.iter_mut().find(|(known, _)| *known == key) {
            Some((_, members)) => members.push(one),
            None => groups.push((key, vec![one])),
        }
    }
    groups
}

async fn sampled_accounts(caller: &Caller, groups: &[Group<'_>]) -> ApiResult<Accounts> {
    let names = names(groups.iter().flat_map(|(_, members)| members.iter().take(GROUP_SAMPLE).copied()));
    let accounts = caller.accounts(names).await?;
    with_applicants(accounts, groups.iter().flat_map(|(_, members)| members.iter().copied()), &caller.base)
}

/// The `GroupedNotificationsResults` entity: the groups, and each account and status that they refer to, once.
#[derive(Serialize)]
struct Results<'a> {
    accounts: Vec<&'a RawValue>,
    statuses: Vec<Status<'a>>,
    notification_groups: Vec<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    partial_accounts: Option<Vec<Value>>,
}

impl<'a> Results<'a> {
    fn new(groups: &[Group<'a>], known: &'a Accounts, base: &str, expansion: Expansion) -> Self {
        let mut accounts = BTreeMap::new();
        let mut posts = BTreeMap::new();
        let mut shown = Vec::new();
        for (key, members) in groups {
            let mut sample = Vec::new();
            for one in members.iter().take(GROUP_SAMPLE) {
                let Some(user) = named(known, &one.by) else { continue };
                let (_, is_full) = accounts.entry(user.id()).or_insert((&*user.json, expansion == Expansion::Full));
                *is_full |= sample.is_empty();
                sample.push(user.id());
                posts.extend(one.post.as_ref().map(|post| (post.details.created, post)));
            }
            shown.extend(group(key, members, &sample, known).filter(|_| !sample.is_empty()));
        }
        let (full, others): (Vec<_>, Vec<_>) = accounts.into_values().partition(|(_, is_full)| *is_full);
        let keys = ["id", "acct", "url", "avatar", "avatar_static", "avatar_description", "locked", "bot"];
        let strip = |account: Value| keys.into_iter().map(|key| (key, account[key].clone())).collect();
        Self {
            accounts: full.into_iter().map(|(account, _)| account).collect(),
            statuses: posts.into_values().filter_map(|post| original(post, known, base)).collect(),
            notification_groups: shown,
            partial_accounts: (expansion != Expansion::Full)
                .then(|| others.iter().map(|(one, _)| strip(json!(one))).collect()),
        }
    }
}

/// The `NotificationGroup` entity. `members` are newest first, and `sample` holds account ids.
fn group(key: &str, members: &[&Notification], sample: &[String], accounts: &Accounts) -> Option<Value> {
    let (newest, oldest) = members.first().zip(members.last())?;
    let timestamp = newest.timestamp.hlc;
    let sign_ups = sign_ups(newest).filter(|_| *key == group_key(newest)).map_or(0, to_usize);
    let omitted: usize = members.iter().filter_map(|one| one.omitted).map(to_usize).sum();
    let mut group = json!({
        "group_key": key,
        "notifications_count": (members.len() + omitted).max(sign_ups),
        "type": type_name(newest),
        "most_recent_notification_id": numeric_id(newest),
        "page_min_id": ids::of_timestamp(oldest.timestamp.hlc),
        "page_max_id": ids::of_timestamp(timestamp),
        "latest_page_notification_at": wall_time(newest.created_at()),
        "sample_account_ids": sample,
    });
    if let Some(post) = &newest.post {
        group["status_id"] = ids::of_timestamp(post.details.created).into();
    }
    group.as_object_mut()?.extend(details(newest, accounts)?);
    Some(group)
}
