//! The `Notification` entity, and the keys of notification groups.
//!
//! A group holds the likes of one post, the boosts of one post, the follows or the sign-ups, within half a day. Its key describes its
//! content, so a gateway does not need to store groups.

use std::collections::BTreeSet;

use serde::Serialize;
use serde_json::value::RawValue;
use serde_json::{Map, Value};

use crate::entities::account::{Accounts, named};
use crate::entities::dates::wall_time;
use crate::entities::site_notice::{applicant, details, sign_ups};
use crate::entities::status::{self, Status, original};
use crate::ids;
use gaggle_base::id::Origin;
use gaggle_base::time::{Hlc, Wall};
use gaggle_client::v2::site_notice::GROUP_SPAN_US as SPAN_US;
use gaggle_client::v2::{Notification, NotificationKind, PostView};

/// The API's names for the types of notification that Gaggle has, each with a kind that can have it.
const TYPES: [(&str, NotificationKind); 20] = [
    ("status", NotificationKind::Status),
    ("mention", NotificationKind::Mention),
    ("mention", NotificationKind::Reply),
    ("follow", NotificationKind::Follow),
    ("follow_request", NotificationKind::FollowRequest),
    ("favourite", NotificationKind::Like),
    ("reblog", NotificationKind::Boost),
    ("poll", NotificationKind::Poll),
    ("quote", NotificationKind::Quote),
    ("moderation_warning", NotificationKind::Warning),
    ("moderation_warning", NotificationKind::Site),
    ("update", NotificationKind::Update),
    ("severed_relationships", NotificationKind::Site),
    ("admin.report", NotificationKind::Site),
    ("admin.sign_up", NotificationKind::Site),
    ("admin.wave", NotificationKind::Site),
    ("admin.appeal", NotificationKind::Site),
    ("scheduled_status.failed", NotificationKind::Site),
    ("email.failed", NotificationKind::Site),
    ("takeover.narrowed", NotificationKind::Site),
];
/// The types that form groups.
pub const GROUPED_TYPES: [&str; 4] = ["favourite", "reblog", "follow", "admin.sign_up"];
/// At the size of our ids, JavaScript can represent only every 1,024th integer.
const NUMBER_STEP: u64 = 1_024;

/// The API's name for the type of a notification.
pub fn type_name(one: &Notification) -> &'static str {
    match &one.notice {
        Some(notice) => notice.subject.type_name(),
        None => TYPES.iter().find(|(_, kind)| *kind == one.kind).map_or("unknown", |(name, _)| name),
    }
}

/// The types of the site's notices.
pub fn notice_types() -> impl Iterator<Item = &'static str> {
    TYPES.into_iter().filter(|(_, kind)| *kind == NotificationKind::Site).map(|(name, _)| name)
}

/// The kinds that can have one of the wanted types.
pub fn kinds(is_wanted: impl Fn(&str) -> bool) -> Vec<NotificationKind> {
    let wanted = TYPES.into_iter().filter(|(name, _)| is_wanted(name)).map(|(_, kind)| kind);
    BTreeSet::from_iter(wanted).into_iter().collect()
}

/// The names of all accounts that these notifications refer to.
pub fn names<'a>(found: impl IntoIterator<Item = &'a Notification>) -> BTreeSet<String> {
    found.into_iter().flat_map(|one| status::names(&one.post).into_iter().chain(parties(one))).collect()
}

/// The names of the account that a notification comes from, and of a reported one.
pub fn parties(one: &Notification) -> impl Iterator<Item = String> {
    let reported = one.notice.as_ref().filter(|notice| notice.report.is_some()).map(|notice| notice.about.clone());
    applicant(one).is_none().then(|| one.by.clone()).into_iter().chain(reported)
}

/// The `Notification` entity.
#[derive(Serialize)]
pub struct Entity<'a, S> {
    group_key: String,
    id: String,
    r#type: &'static str,
    created_at: String,
    account: &'a RawValue,
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<S>,
    #[serde(flatten)]
    details: Map<String, Value>,
}

/// A notification. Its id is its timestamp.
pub fn notification<'a>(one: &'a Notification, accounts: &'a Accounts, base: &str) -> Option<Entity<'a, Status<'a>>> {
    with_status(one, accounts, one.post.as_ref().and_then(|post| original(post, accounts, base)))
}

/// The post of a notification as timelines have it, so that both share its cached status.
pub fn listed_post(one: &Notification) -> Option<PostView> {
    let mut post = one.post.clone()?;
    post.timestamp.hlc = post.details.created;
    post.details.boosted_by = None;
    post.details.boost_visibility = None;
    Some(post)
}

/// [`notification`], given the status of its post.
pub fn with_status<'a, S>(one: &Notification, accounts: &'a Accounts, status: Option<S>) -> Option<Entity<'a, S>> {
    Some(Entity {
        group_key: group_key(one),
        id: ids::of_timestamp(one.timestamp.hlc),
        r#type: type_name(one),
        created_at: wall_time(one.created_at()),
        account: &named(accounts, &one.by)?.json,
        status: if one.post.is_some() { Some(status?) } else { None },
        details: details(one, accounts)?,
    })
}

/// The key of a notification's group.
pub fn group_key(one: &Notification) -> String {
    let kind = type_name(one);
    let span = one.timestamp.hlc.wall().0 / SPAN_US;
    match (one.kind, &one.post) {
        (NotificationKind::Follow, _) => format!("{kind}-{span}"),
        (NotificationKind::Site, _) if sign_ups(one).is_some() => format!("{kind}-{span}"),
        (NotificationKind::Like | NotificationKind::Boost, Some(post)) => {
            format!("{kind}-{}-{span}", ids::of_timestamp(post.details.created))
        }
        (_, _) => ungrouped_key(one),
    }
}

/// The key of a group that holds only this notification.
pub fn ungrouped_key(one: &Notification) -> String {
    format!("ungrouped-{}", ids::of_timestamp(one.timestamp.hlc))
}

/// The timestamps that bound a group, both exclusive.
pub fn group_bounds(key: &str) -> Option<(Hlc, Hlc)> {
    let (kind, number) = key.rsplit_once('-')?;
    let number: u64 = number.parse().ok()?;
    let (from, to) = match kind {
        "ungrouped" => (Hlc(number), Hlc(number.checked_add(1)?)),
        _ => (Hlc::at(Wall(number.checked_mul(SPAN_US)?)), Hlc::at(Wall(number.checked_add(1)?.checked_mul(SPAN_US)?))),
    };
    Some((Hlc(from.0.checked_sub(1)?), to))
}

/// The id as a JSON number, which one field of the API requires. It is rounded up, because it must not precede the
/// notification even when JavaScript prints it up to half a step lower.
pub fn numeric_id(one: &Notification) -> u64 {
    (one.timestamp.hlc.0 + NUMBER_STEP / 2).next_multiple_of(NUMBER_STEP)
}

/// The timestamp after which earlier notifications have the same [`numeric_id`]; `None` for the first entry of a commit.
pub fn shares_numeric_id_after(one: &Notification) -> Option<Hlc> {
    let at = one.timestamp.hlc;
    let is_first = at.0 - Hlc::at(at.wall()).0 < u64::from(Origin::LANES);
    (!is_first).then(|| Hlc(numeric_id(one).saturating_sub(NUMBER_STEP + NUMBER_STEP / 2)))
}

/// Whether a number from an app is this notification's [`numeric_id`]. JavaScript replaces its last digits with zeros.
pub fn has_numeric_id(one: &Notification, number: u64) -> bool {
    numeric_id(one) == number || (number.is_multiple_of(100) && numeric_id(one).abs_diff(number) <= NUMBER_STEP / 2)
}
