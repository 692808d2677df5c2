//! Notifications in groups: who liked or boosted one post, and who followed, in one half of a day.
//!
//! A group's key says what it holds, so no door has to remember groups.

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::Path;
use axum::http::Uri;
use serde_json::{Value as Json, json};

use crate::client::{Notification, NotificationKind};
use crate::convert::to_usize;
use crate::time::{Hlc, Wall};
use crate::web::caller::{self, Caller};
use crate::web::entities;
use crate::web::error::{ApiError, ApiResult};
use crate::web::ids;
use crate::web::notifications::{self, LIMIT_MAX};
use crate::web::page::{self, Page};
use crate::web::params::Params;

/// The time that one group spans, in microseconds.
const SPAN_US: u64 = 12 * 3_600 * 1_000_000;
/// People of a group who are named with it.
const SAMPLE: usize = 8;
/// JavaScript knows only each 1,024th of the numbers that are as large as our ids.
const NUMBER_STEP: u64 = 1_024;

/// The group to which a notification belongs.
pub(super) fn key(one: &Notification) -> String {
    let (kind, span) = (entities::notification_kind(one.kind), one.timestamp.hlc.wall().0 / SPAN_US);
    match (one.kind, &one.post) {
        (NotificationKind::Join, _) => format!("{kind}-{span}"),
        (NotificationKind::Like | NotificationKind::Boost, Some(post)) => {
            format!("{kind}-{}-{span}", ids::of_clock(post.details.made))
        }
        (_, _) => alone(one),
    }
}

/// The group of a notification that stands for itself.
pub(super) fn alone(one: &Notification) -> String {
    format!("ungrouped-{}", ids::of_clock(one.timestamp.hlc))
}

/// An id as a number, which apps expect in one place. It must not come before its notification, though JavaScript prints it up to half a
/// step lower.
pub(super) fn number(one: &Notification) -> u64 {
    (one.timestamp.hlc.0 + NUMBER_STEP / 2).next_multiple_of(NUMBER_STEP)
}

/// Whether an app means this notification's [`number`]. JavaScript ends it with zeros.
pub(super) fn has_number(one: &Notification, told: u64) -> bool {
    number(one) == told || (told.is_multiple_of(100) && number(one).abs_diff(told) <= NUMBER_STEP / 2)
}

/// The part of the notifications in which a group is.
fn place(key: &str) -> Option<Page> {
    let (kind, number) = key.rsplit_once('-')?;
    let number: u64 = number.parse().ok()?;
    let (from, to) = match kind {
        "ungrouped" => (Hlc(number), Hlc(number.checked_add(1)?)),
        _ => (Hlc::at(Wall(number.checked_mul(SPAN_US)?)), Hlc::at(Wall(number.checked_add(1)?.checked_mul(SPAN_US)?))),
    };
    Some(Page::between(Hlc(from.0.checked_sub(1)?), to, LIMIT_MAX))
}

/// `GET /api/v2/notifications`
pub(super) async fn list(caller: Caller, uri: Uri, params: Params) -> ApiResult {
    caller.me()?;
    let kinds = params.list("grouped_types");
    let is_grouped =
        |one: &Notification| kinds.is_empty() || kinds.iter().any(|kind| kind == entities::notification_kind(one.kind));
    let key_of = |one: &Notification| if is_grouped(one) { key(one) } else { alone(one) };
    let (mut found, ends) = notifications::page(&caller, &params, key_of).await?;
    // Some apps go on before the number of their last group.
    let is_told = |one: &&Notification| params.number("max_id").is_some_and(|before| has_number(one, before));
    let told: BTreeSet<String> = found.iter().filter(is_told).map(key_of).collect();
    found.retain(|one| !told.contains(&key_of(one)));
    let answer = results(&caller, &found, key_of).await?;
    Ok(page::with_links(caller::json(&answer)?, &caller, &uri, ends))
}

/// The notifications of a group, newest first.
async fn find(caller: &Caller, wanted: &str) -> ApiResult<Vec<Notification>> {
    caller.me()?;
    let page = place(wanted).ok_or_else(ApiError::not_found)?;
    let is_alone = wanted.starts_with("ungrouped-");
    let (found, _) = notifications::collect(caller, &page, |one| is_alone || key(one) == wanted, key).await?;
    if found.is_empty() { Err(ApiError::not_found()) } else { Ok(found) }
}

/// `GET /api/v2/notifications/:group_key`
pub(super) async fn read(caller: Caller, Path(wanted): Path<String>) -> ApiResult {
    let found = find(&caller, &wanted).await?;
    caller::json(&results(&caller, &found, |_| wanted.clone()).await?)
}

/// `GET /api/v2/notifications/:group_key/accounts`
pub(super) async fn accounts(caller: Caller, Path(wanted): Path<String>) -> ApiResult {
    let mut found = find(&caller, &wanted).await?;
    found.truncate(to_usize(LIMIT_MAX));
    caller::json(&results(&caller, &found, alone).await?["accounts"])
}

/// `GET /api/v2/notifications/unread_count`
pub(super) async fn unread(caller: Caller, params: Params) -> ApiResult {
    let groups: BTreeSet<String> = notifications::unread_ones(&caller, &params).await?.iter().map(key).collect();
    caller::json(&json!({"count": groups.len()}))
}

/// Notifications with all that they refer to, each once.
async fn results(caller: &Caller, found: &[Notification], key_of: impl Fn(&Notification) -> String) -> ApiResult<Json> {
    let mut groups: Vec<(String, Vec<&Notification>)> = Vec::new();
    for one in found {
        let key = key_of(one);
        match groups.iter_mut().find(|(known, _)| *known == key) {
            Some((_, members)) => members.push(one),
            None => groups.push((key, vec![one])),
        }
    }
    let named = groups.iter().flat_map(|(_, members)| members.iter().take(SAMPLE).copied());
    let people = caller.people(notifications::names(named)).await?;
    let (mut accounts, mut statuses, mut shown) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
    for (key, members) in &groups {
        let mut sample = Vec::new();
        for one in members.iter().take(SAMPLE) {
            let Some(Some(person)) = people.get(&one.by.to_lowercase()) else { continue };
            sample.push(person.id());
            accounts.insert(person.id(), &person.json);
            if let Some(post) = &one.post {
                statuses.insert(ids::of_clock(post.details.made), entities::original(post, &people, &caller.base));
            }
        }
        shown.extend(group(key, members, &sample).filter(|_| !sample.is_empty()));
    }
    Ok(json!({
        "accounts": accounts.values().collect::<Vec<_>>(),
        "statuses": statuses.values().flatten().collect::<Vec<_>>(),
        "notification_groups": shown,
    }))
}

/// A group, its newest notification first, with the ids of those who are named.
fn group(key: &str, members: &[&Notification], sample: &[String]) -> Option<Json> {
    let (newest, oldest) = members.first().zip(members.last())?;
    let clock = newest.timestamp.hlc;
    let mut group = json!({
        "group_key": key,
        "notifications_count": members.len(),
        "type": entities::notification_kind(newest.kind),
        "most_recent_notification_id": number(newest),
        "page_min_id": ids::of_clock(oldest.timestamp.hlc),
        "page_max_id": ids::of_clock(clock),
        "latest_page_notification_at": entities::time(clock),
        "sample_account_ids": sample,
    });
    if let Some(post) = &newest.post {
        group["status_id"] = ids::of_clock(post.details.made).into();
    }
    Some(group)
}
