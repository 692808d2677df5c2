//! Strikes, which tell a user of a decision, and the appeals against them.
//!
//! Eve is suspended for spam, and then for threats. Each decision is a [cause](causes) with its own strike. If her appeal
//! against the first is approved, that cause ends, and she stays suspended. A strike is *in force* exactly while its cause
//! holds, so an undo that restores a cause also returns its appeal to the queue.
//!
//! A user reads only the reason in a strike, never the audit log, where earlier releases kept a suspension's text as a private
//! note. A suspension without a strike is a [lock](moderation::lock).

use std::cmp::Reverse;

use crate::social::context::{Context, bad_request};
use crate::social::dates;
use crate::social::moderation::appeals::{self, stored};
use crate::social::moderation::causes::{self, History, Write};
use crate::social::moderation::{self, bulk};
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::view::View;
use crate::social::tables::{journal, names};
use gaggle_base::error::Refusal;
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{Record, RecordKey, Value, key_of, operator_id};
use gaggle_protocol::model::requests::admin_views::Listing;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::TimeRange;
use gaggle_protocol::model::users::admin::{Role, Sanction, Warning};
use gaggle_protocol::model::users::site_notice::{Addressee, SiteNotice, Subject};
use gaggle_protocol::model::users::strike::{Appeal, Decision, Measure, Strike, StrikeView};

/// The most strikes that a user sees. With their texts, posts and appeals they fit in one response.
const STRIKES_MAX: usize = 50;

/// The newest strikes of an account. Those of its current suspension come first.
pub(super) fn newest(view: View<'_>, user: UserId) -> Vec<StrikeView> {
    let keys = |of| causes::strike_keys(view.rows, of, user);
    let load = |key| (key, appeals::strike(view, user, key));
    let mut all = Vec::from_iter(keys(Collection::Strike).chain(keys(Collection::Appeal)).map(load));
    all.retain(|(_, (_, strike))| strike.account == user);
    let since = History::load(view.rows, Collection::Suspend, user).by_staff_since();
    let is_current =
        |(at, strike): &(Hlc, Strike)| strike.measure == Measure::Suspend && since.is_some_and(|since| since <= *at);
    all.sort_by_key(|(key, found)| Reverse((is_current(found), found.0, *key)));
    all.dedup_by_key(|(key, _)| *key);
    all.into_iter().take(STRIKES_MAX).map(|(key, found)| describe(view, key, found)).collect()
}

fn describe(view: View<'_>, key: UserId, (at, strike): (Hlc, Strike)) -> StrikeView {
    let rows = view.rows;
    let is_approved = appeals::is_approved(view, key);
    let is_in_force = is_approved != Some(true) && appeals::sanction_holds(view, at, &strike);
    // Only its author gets this, and moderators once the author has appealed.
    let post = strike.post.as_ref().filter(|post| post.author == strike.account);
    let post = post.and_then(|post| posts::find(rows, post));
    StrikeView {
        key,
        date: dates::of(rows, at),
        name: names::shown_or_id(rows, strike.account),
        is_in_force,
        post_text: post.and_then(|(_, row)| PostRow::decode(&row).map(|post| post.text.to_owned())),
        appeal: stored::<Appeal>(view, Collection::Appeal, key).map(|(at, appeal)| (dates::of(rows, at), appeal.text)),
        is_approved,
        strike,
    }
}

/// One page of appeals. One is pending while it is undecided and its sanction holds.
pub(super) fn appeals(view: View<'_>, is_pending: Option<bool>, range: TimeRange) -> Listing<StrikeView> {
    journal::page(view, Collection::Appeal, range, |_, record| {
        let (RecordKey::Id(key), Some(Appeal { account, .. })) = (&record.key, record.value.get()) else { return None };
        moderation::check_not_deleted(view.rows, account).ok()?;
        let found = describe(view.unbounded(), *key, appeals::strike(view.unbounded(), account, *key));
        is_pending.is_none_or(|wanted| wanted == (found.is_in_force && found.is_approved.is_none())).then_some(found)
    })
}

/// The sanction, the account and the timestamp of the strike that an appeal is against, if that suspends or silences.
pub(crate) fn appealed_sanction(view: View<'_>, key: UserId) -> Option<(Collection, UserId, Hlc)> {
    let (_, Appeal { account, .. }) = stored(view, Collection::Appeal, key)?;
    let (at, strike) = appeals::strike(view, account, key);
    strike.sanction(account).filter(|(of, _)| causes::SANCTIONS.contains(of)).map(|(of, _)| (of, account, at))
}

/// The writes that end a cause, if an operation approves the appeal against it.
pub(crate) fn revocations(view: View<'_>, op: &Operation) -> Vec<(RequestId, Operation)> {
    let Operation::Record(Record { collection: Collection::AppealDecision, key: RecordKey::Id(key), value, .. }) = op
    else {
        return Vec::new();
    };
    let approves = |value: &Value| value.get().is_some_and(|decision: Decision| decision.is_approved);
    let is_due = approves(value);
    let Some((collection, user, at)) = appealed_sanction(view, *key).filter(|_| is_due) else { return Vec::new() };
    let mut history = History::load(view.rows, collection, user);
    // Earlier releases could add a second strike without a second write.
    let is_overturned = |strike| {
        strike == *key || approves(&view.value(operator_id(), Collection::AppealDecision, &RecordKey::Id(strike)))
    };
    let strikes = history.strikes(view.rows);
    let Some(own) = history.explained_by(at) else { return Vec::new() };
    // The strike that comes with an unlock explains the same decision, so it needs no appeal of its own.
    let is_restated =
        collection == Collection::Suspend && moderation::lock::unlocked(view.rows, user, &history) == Some(own);
    let is_void = |write: &Write| (is_restated && *write == own) || bulk::step::is_undone(view, write, user);
    let void = Vec::from_iter(history.unrevoked().filter(is_void).map(|write| write.key));
    let is_upheld =
        |write| !void.contains(&write) && strikes.iter().any(|(strike, of)| *of == write && !is_overturned(*strike));
    if is_upheld(own.key) {
        return Vec::new();
    }
    // A cause without a strike, such as a former lock, has no appeal of its own. It ends with the last that has one.
    let holding = Vec::from_iter(history.causes().into_iter().map(|cause| cause.key));
    let is_last = holding.contains(&own.key) && !holding.iter().any(|write| is_upheld(*write));
    let ended =
        Vec::from_iter(history.unrevoked().filter(|write| *write == own || (is_last && holding.contains(&write.key))));
    let revoked = ended.into_iter().map(|write| history.revoke(write));
    revoked.map(|(id, value)| (id, Operation::set_account(collection, format!("~{user}"), value))).collect()
}

/// Admits one appeal against each of an account's strikes that is in force.
pub(super) fn admit_appeal(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let Some(appeal) = record.value.get::<Appeal>().filter(|_| !cx.is_import()) else { return Ok(()) };
    match newest(cx.view(), appeal.account).into_iter().find(|strike| RecordKey::Id(strike.key) == record.key) {
        Some(StrikeView { appeal: Some(_), .. }) => Err(bad_request("You have already appealed against this decision")),
        Some(StrikeView { is_in_force: true, .. }) => Ok(()),
        Some(_) | None => Err(bad_request("This decision is no longer in force")),
    }
}

/// The operators' record that notifies the subject of a new strike, or the staff of an appeal.
pub(super) fn notice(cx: Context<'_>, record: &Record) -> Option<Record> {
    let RecordKey::Id(key) = record.key else { return None };
    if record.collection == Collection::Appeal {
        let subject = Subject::Appeal { account: record.value.get::<Appeal>()?.account };
        return Some(SiteNotice { to: Addressee::Staff(Role::Moderator), subject }.record(key_of(key.0)));
    }
    let is_new =
        record.collection == Collection::Strike && stored::<Strike>(cx.view(), Collection::Strike, key).is_none();
    let Strike { account, measure, text, post, .. } = is_new.then(|| record.value.get::<Strike>())??;
    // Clients of 0.1.17 know these two as warnings.
    let sanction = match measure {
        Measure::Warn => Sanction::None,
        Measure::Silence => Sanction::Silence,
        Measure::Suspend | Measure::RemovePost => {
            let posts = Vec::from_iter(post.and_then(|post| posts::find(cx.rows, &post)).map(|(at, _)| at.hlc));
            let subject = Subject::Warning { action: measure.name().to_owned(), text, posts };
            return Some(SiteNotice { to: Addressee::Account(account), subject }.record(key));
        }
    };
    Some(Record {
        collection: Collection::Warning,
        key: RecordKey::Id(key),
        value: Value::of(&Warning { account, sanction, text }),
    })
}
