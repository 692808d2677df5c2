//! What concerns a person, and up to where it was read.

use std::collections::BTreeSet;

use axum::extract::Path;
use axum::http::{HeaderMap, Uri, header};
use serde_json::{Map, Value as Json, json};

use crate::client::{Client, Notification, ReadOnes, Setting};
use crate::convert::to_usize;
use crate::id::Language;
use crate::limits;
use crate::time::Hlc;
use crate::web::accounts::set_text;
use crate::web::caller::{self, Caller};
use crate::web::entities::{self, Preferences};
use crate::web::error::{ApiError, ApiResult};
use crate::web::page::{self, Page};
use crate::web::params::Params;
use crate::web::{grouped, ids};

/// After so many answers a page ends with what it has, if most kinds are left out. An empty one goes on, as with posts.
const ANSWERS_MAX: usize = 10;

/// What apps call the kinds that there are here.
const KINDS: [&str; 4] = ["mention", "follow", "favourite", "reblog"];

/// Notifications of a page, unless asked otherwise, and at most.
const LIMIT: u64 = 40;
pub(super) const LIMIT_MAX: u32 = 80;

/// `GET /api/v1/notifications`
pub(super) async fn list(caller: Caller, uri: Uri, params: Params) -> ApiResult {
    caller.me()?;
    let (found, ends) = page(&caller, &params, grouped::alone).await?;
    let people = caller.people(names(&found)).await?;
    let shown: Vec<Json> = found.iter().filter_map(|one| entities::notification(one, &people, &caller.base)).collect();
    Ok(page::with_links(caller::json(&shown)?, &caller, &uri, ends))
}

/// The names of all people who appear in notifications.
pub(super) fn names<'a>(found: impl IntoIterator<Item = &'a Notification>) -> BTreeSet<String> {
    found.into_iter().flat_map(|one| entities::names(&one.post).into_iter().chain([one.by.clone()])).collect()
}

/// Whether a request asks for this kind.
fn wants(params: &Params, kind: &str) -> bool {
    let has = |name| params.list(name).iter().any(|one| one == kind);
    (params.list("types").is_empty() || has("types")) && !has("exclude_types")
}

/// The page that a request asks for, newest first, and the ids at its ends. Its limit counts groups.
pub(super) async fn page(
    caller: &Caller,
    params: &Params,
    group: impl Fn(&Notification) -> String + Copy,
) -> ApiResult<(Vec<Notification>, Ends)> {
    let of = match params.filled("account_id").and_then(ids::person) {
        Some(name) => Some(caller.client.profile(Some(name)).await?.name),
        None => None,
    };
    let is_kind = |kind| wants(params, kind);
    if !KINDS.into_iter().any(is_kind) {
        // To look for a poll would take all that there ever was.
        return Ok((Vec::new(), (None, None)));
    }
    let is_wanted = |one: &Notification| {
        is_kind(entities::notification_kind(one.kind)) && of.as_ref().is_none_or(|of| *of == one.by)
    };
    let page = Page::of_at_most(params, LIMIT, LIMIT_MAX.into());
    let at = |one: &Notification| one.timestamp.hlc;
    let (mut found, mut looked) = collect(caller, &page, is_wanted, group).await?;
    if let Some(page) = page.after_late_ones(found.first().map(at)).await {
        (found, looked) = collect(caller, &page, is_wanted, group).await?;
    }
    let ends = (found.first().map(at), looked.or(found.last().map(at)));
    let ends = (ends.0.map(ids::of_clock), ends.1.map(ids::of_clock));
    Ok((found, ends))
}

/// The ids from which the pages before and after this one go on.
type Ends = (Option<String>, Option<String>);

/// Those of a part of the notifications that are wanted, newest first. Where hardly any is, the page ends early, and the next one goes on
/// before the clock that is returned.
pub(super) async fn collect(
    caller: &Caller,
    page: &Page,
    is_wanted: impl Fn(&Notification) -> bool,
    group: impl Fn(&Notification) -> String,
) -> ApiResult<(Vec<Notification>, Option<Hlc>)> {
    let (limit, cleared) = (to_usize(page.limit), clock_of(&caller.client, Setting::NotificationsCleared).await?);
    let (mut found, mut before) = (Vec::new(), page.before());
    for answers in 1.. {
        if answers > 1 {
            caller.door.budgets.request(caller.payer)?;
        }
        let answer = caller.client.notifications(ReadOnes::Included, before.and_then(crate::client::first_of)).await?.0;
        let is_last = answer.len() < to_usize(limits::ANSWER_NOTIFICATIONS_MAX);
        before = answer.last().map(|last| last.timestamp.hlc);
        let is_in = |one: &Notification| one.timestamp.hlc > cleared && page.holds(one.timestamp.hlc);
        found.extend(answer.into_iter().filter(|one| is_in(one) && is_wanted(one)));
        if page.is_upwards() {
            // The oldest are wanted, and the newest are read first.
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
        if !page.is_upwards() && answers >= ANSWERS_MAX && !found.is_empty() {
            return Ok((found, before));
        }
    }
    Ok((found, None))
}

/// How many of the notifications with these groups fit on a page of so many groups.
fn fitting(groups: impl Iterator<Item = String>, limit: usize) -> usize {
    let mut known = BTreeSet::new();
    let fits = |group: &String| {
        known.insert(group.clone());
        known.len() <= limit
    };
    groups.take(ANSWERS_MAX * to_usize(limits::ANSWER_NOTIFICATIONS_MAX)).take_while(fits).count()
}

/// `GET /api/v1/notifications/:id`
pub(super) async fn read_one(caller: Caller, Path(id): Path<String>) -> ApiResult {
    caller.me()?;
    let clock = ids::clock(&id).ok_or_else(ApiError::not_found)?;
    let one = named(&caller, clock).await?.ok_or_else(ApiError::not_found)?;
    let people = caller.people(names([&one])).await?;
    caller::json(&entities::notification(&one, &people, &caller.base))
}

/// The notification that an app names by its id, or by the number of its group.
async fn named(caller: &Caller, clock: Hlc) -> ApiResult<Option<Notification>> {
    let before = crate::client::first_of(Hlc(clock.0.saturating_add(1)));
    let found = caller.client.notifications(ReadOnes::Included, before).await?.0;
    let one = found.first().filter(|one| one.timestamp.hlc == clock);
    Ok(one.or_else(|| found.iter().find(|one| grouped::has_number(one, clock.0))).cloned())
}

/// Those of the kinds asked for that were neither read nor cleared.
pub(super) async fn unread_ones(caller: &Caller, params: &Params) -> ApiResult<Vec<Notification>> {
    caller.me()?;
    let cleared = clock_of(&caller.client, Setting::NotificationsCleared).await?;
    let mut found = caller.client.notifications(ReadOnes::LeftOut, None).await?.0;
    found.retain(|one| one.timestamp.hlc > cleared && wants(params, entities::notification_kind(one.kind)));
    Ok(found)
}

/// `GET /api/v1/notifications/unread_count`
pub(super) async fn unread(caller: Caller, params: Params) -> ApiResult {
    caller::json(&json!({"count": unread_ones(&caller, &params).await?.len()}))
}

/// `GET /api/v2/notifications/policy`: nothing is held back.
pub(super) async fn policy(caller: Caller) -> ApiResult {
    caller.me()?;
    let mut policy = json!({"summary": {"pending_requests_count": 0, "pending_notifications_count": 0}});
    for whose in ["not_following", "not_followers", "new_accounts", "private_mentions", "limited_accounts"] {
        policy[format!("for_{whose}")] = "accept".into();
        // Its name in the first version of the API.
        policy[format!("filter_{whose}")] = false.into();
    }
    caller::json(&policy)
}

/// `POST /api/v1/notifications/clear`: those of now are not listed any more.
pub(super) async fn clear(caller: Caller) -> ApiResult {
    caller.me()?;
    if let Some(newest) = caller.client.notifications(ReadOnes::Included, None).await?.0.first() {
        set_text(&caller.client, Setting::NotificationsCleared, &ids::of_clock(newest.timestamp.hlc)).await?;
    }
    Ok(caller::empty())
}

/// A clock that a person has set.
async fn clock_of(client: &Client, setting: Setting) -> ApiResult<Hlc> {
    Ok(ids::clock(&client.own_text(setting).await?).unwrap_or(Hlc::ZERO))
}

/// The markers, by their names.
const MARKERS: [(&str, Setting); 2] = [("home", Setting::HomeRead), ("notifications", Setting::NotificationsRead)];

/// `GET /api/v1/markers`
pub(super) async fn markers(caller: Caller, params: Params) -> ApiResult {
    caller.me()?;
    let mut found = Map::new();
    for (name, setting) in MARKERS {
        if params.list("timeline").iter().any(|wanted| wanted == name) {
            let read = clock_of(&caller.client, setting).await?;
            found.extend((read > Hlc::ZERO).then(|| (name.to_owned(), marker(read))));
        }
    }
    caller::json(&found)
}

fn marker(read: Hlc) -> Json {
    json!({"last_read_id": ids::of_clock(read), "version": 1, "updated_at": entities::time(read)})
}

/// `POST /api/v1/markers`
pub(super) async fn set_markers(caller: Caller, params: Params) -> ApiResult {
    caller.me()?;
    let mut found = Map::new();
    for (name, setting) in MARKERS {
        if let Some(id) = params.filled(&format!("{name}[last_read_id]")) {
            let mut read = ids::clock(id).ok_or_else(|| ApiError::unprocessable("last_read_id is no id"))?;
            let before = clock_of(&caller.client, setting).await?;
            // Some apps count up to the notification with exactly this id.
            if setting == Setting::NotificationsRead && read != before {
                read = named(&caller, read).await?.map_or(read, |one| one.timestamp.hlc);
            }
            // A device that has slept knows less than the others. But a place in the future was a mistake, and must not stay.
            let is_kept = setting == Setting::NotificationsRead && before.wall() <= caller.client.time();
            let read = if is_kept { read.max(before) } else { read };
            // Each change is kept, and apps tell the same place again and again.
            if read != before {
                set_text(&caller.client, setting, &ids::of_clock(read)).await?;
            }
            found.insert(name.to_owned(), marker(read));
        }
    }
    caller::json(&found)
}

/// The first language that a person's browser or app asks for, without its region; else English.
fn asked_language(headers: &HeaderMap) -> &str {
    let languages = headers.get(header::ACCEPT_LANGUAGE).and_then(|languages| languages.to_str().ok());
    let first = languages.and_then(|languages| languages.split([',', ';', '-']).next());
    first.filter(|first| first.parse::<Language>().is_ok()).unwrap_or("en")
}

/// `GET /api/v1/preferences`
pub(super) async fn preferences(caller: Caller, headers: HeaderMap) -> ApiResult {
    let preferences = Preferences::of(caller.me()?);
    // Some apps end if there is none.
    let language = preferences.language.as_deref().unwrap_or(asked_language(&headers));
    caller::json(&json!({
        "posting:default:visibility": preferences.privacy,
        "posting:default:sensitive": preferences.sensitive,
        "posting:default:language": language,
        "posting:default:quote_policy": "nobody",
        "reading:expand:media": "default",
        "reading:expand:spoilers": false,
        "reading:autoplay:gifs": false,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_language_is_found_for_everybody() {
        for (asked, expected) in [("de-AT,de;q=0.9,en;q=0.8", "de"), ("fr;q=0.5", "fr"), ("*", "en"), ("", "en")] {
            let headers = HeaderMap::from_iter([(header::ACCEPT_LANGUAGE, asked.parse().unwrap())]);
            assert_eq!(asked_language(&headers), expected, "{asked}");
        }
    }
}
