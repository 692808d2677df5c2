//! Keeps an app's late write from overtaking what its user did afterwards.
//!
//! The latest timestamp wins a merge, so a write that was stamped at its commit would win by being slow. Four rules prevent
//! that, and none of them rejects a write for waiting on a disk:
//!
//! 1. A write is [stamped](stamps) with the time at which it was sent. It then loses to later acts that this host lacks.
//! 2. Timestamps rise within a log, so rule 1 fails if later entries got there first. If one of them is the same user's act on
//!    the same thing, the write is [`Reason::Overtaken`].
//! 3. Otherwise such an act may still exist at another host. A write that is displaced beyond its `not_after` therefore
//!    returns to its gateway with [`Reason::LeaseExpired`]. Only the gateway knows whether the app still waits.
//! 4. If the request was late, its host may have been away and may lack such an act for any length of time. So the effect of
//!    the write is [placed](place) at the request's arrival, although its entry follows all others in the log. A host that has
//!    heard from all others since the request was read has no need for that.

use crate::replica::keys::{self, Timestamp};
use crate::replica::rows::{Rows, Table, Walk};
use crate::social::context::{Context, Source};
use crate::social::dates;
use crate::social::posts::backdate::NextEntry;
use crate::social::tables::item::Item;
use crate::social::tables::policy::{Declared, Flag};
use crate::social::tables::topic::Topic;
use crate::social::tables::{backdated, calendar, posts, records};
use crate::social::transfer::dated_writes;
use gaggle_base::error::{Reason, Refusal};
use gaggle_base::id::{Origin, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::{Kind, Payload};
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::act::{ActTerms, Attempt};

/// The timestamps that are tried for the effect of a late act.
const PLACES_MAX: usize = 256;

/// The time with which each write of a commit at `wall` is stamped, given the terms of those that gateways have sent.
///
/// A write without a time of its own was queued before the next act, and takes that act's time. The time of the commit would
/// displace every act behind it.
pub(crate) fn stamps(wall: Wall, writes: impl DoubleEndedIterator<Item = Option<ActTerms>>) -> Vec<Wall> {
    let mut next = wall;
    let mut stamps = Vec::from_iter(writes.rev().map(|terms| {
        let Some(terms @ ActTerms { sent_at: Some(sent_at), not_after: Some(end), follows, attempt, .. }) = terms
        else {
            return next;
        };
        if wall.0.saturating_sub(end.0) > micros(limits::ACT_BACKDATING_MAX) {
            return wall;
        }
        let sent_at = sent_at.min(wall);
        // After a failover, an act is older than the writes before it.
        next = if attempt == Attempt::First { sent_at } else { next };
        // The act that it follows may have been stamped after this one began.
        let acted_at = terms.acted_at.map(|at| terms.effect_at.unwrap_or(at));
        acted_at.filter(|_| follows.is_none()).map_or(sent_at, |at| at.min(sent_at))
    }));
    stamps.reverse();
    stamps
}

/// Rejects an entry of `owner` with the timestamp `hlc` if it may overtake a later act.
pub(super) fn check(
    cx: Context<'_>,
    terms: &ActTerms,
    owner: UserId,
    hlc: Hlc,
    payload: &Payload,
) -> Result<(), Refusal> {
    let Some(end) = terms.not_after else { return Ok(()) };
    if is_overtaken(cx, terms, owner, payload) {
        return Err(Reason::Overtaken.into());
    }
    // Another host's fast clock advances all timestamps, which does not make a write late.
    let is_displaced = cx.wall > end && dates::of(cx.rows, hlc) > end;
    if is_displaced { Err(Reason::LeaseExpired.into()) } else { Ok(()) }
}

/// The earlier timestamp at which a late act of `owner` takes effect, if that of its entry is too late.
///
/// It follows the writes on the same thing that this host holds, since [`check`] has found that it undoes no later one, and
/// those whose meaning it would change.
pub(super) fn place(
    cx: Context<'_>,
    terms: &ActTerms,
    owner: UserId,
    entry: NextEntry,
    payload: &Payload,
) -> Option<Hlc> {
    let effect_at = terms.effect_at?;
    if cx.rules.source != Source::Gateway || !may_be_placed(payload) {
        return None;
    }
    // While timestamps are far ahead of the clock, the time of arrival would precede much that has happened before it.
    let calendar = calendar::load(cx.rows);
    if calendar.date(entry.hlc).0.saturating_sub(cx.wall.0) > micros(limits::ACT_BACKDATING_MAX) {
        return None;
    }

    let arrival = calendar.floor(effect_at);
    let earlier = dated_writes::predecessors(cx.rows, owner, payload).into_iter();
    let last = earlier.chain(newest_related(cx.rows, owner, payload, arrival)).map(|at| at.hlc).fold(arrival, Hlc::max);
    // A timestamp in this host's lane may belong to another of its entries.
    let is_free = |hlc: &Hlc| {
        hlc.0 % u64::from(Origin::LANES) != u64::from(entry.origin.lane())
            && !backdated::contains(cx.rows, Timestamp { hlc: *hlc, origin: entry.origin })
    };
    let free = (last.0.saturating_add(1)..entry.hlc.0).take(PLACES_MAX).map(Hlc).find(is_free)?;
    (free.wall() < entry.hlc.wall()).then_some(free)
}

/// The last version of the post that a record is about, or the last follow since `arrival` that a lock would turn into a
/// request.
fn newest_related(rows: &dyn Rows, owner: UserId, payload: &Payload, arrival: Hlc) -> Option<Timestamp> {
    let Payload::Record(record) = payload else { return None };
    if let RecordKey::Post(post) = &record.key {
        let row = posts::request(rows, post)?;
        let edits = row.revisions.iter().map(|edit| &edit.entry);
        return row.entries.iter().take(1).chain(edits).map(|entry| entry.timestamp()).max();
    }
    if record.collection != Collection::Locked || record.value != Value::On {
        return None;
    }

    let inbox = Topic::Inbox(owner).key();
    let from = [&inbox[..], &keys::timestamp_of(arrival)].concat();
    let is_follow =
        |item: &Item| item.kind == Kind::Record && Collection::of_key(&item.subject) == Some(Collection::Follow);
    let mut newest = None;
    rows.descend(Table::Topics, &from, &keys::end(&inbox), &mut |key, value| {
        newest = Item::parse(Table::Topics, key, value).filter(is_follow);
        if newest.is_some() { Walk::Stop } else { Walk::On }
    });
    newest.map(|item| item.timestamp)
}

/// Whether a write that replaces others by its timestamp may take effect before entries that this host holds. The writes
/// of a scheduled post have an order of their own, and a revocation must end every code that exists.
fn may_be_placed(payload: &Payload) -> bool {
    if let Payload::Record(Record { collection, .. }) = payload {
        return !collection.is_scheduled() && !collection.has(Flag::Credential);
    }
    matches!(payload, Payload::Revision(revision) if !revision.change.is_delete())
}

/// Whether a payload would undo a write that was made after its own act. New posts and deletes undo nothing.
fn is_overtaken(cx: Context<'_>, terms: &ActTerms, owner: UserId, payload: &Payload) -> bool {
    let Some(acted_at) = terms.acted_at else { return false };
    let earlier: VersionVector = terms.follows.iter().map(|acts| (acts.upto.origin, acts.upto.seq)).collect();
    let from = terms.follows.map_or(Hlc::ZERO, |acts| acts.from);
    let is_before_them = |at: Timestamp| at.hlc < from && !backdated::contains(cx.rows, at);
    let is_later = |hlc| dates::of(cx.rows, hlc) > acted_at;
    if let Payload::Record(record) = payload {
        // The previous act may have repeated a later one, so the last write alone does not decide.
        let writes =
            records::newest_writes(cx.rows, owner, &record.key.subject(record.collection), limits::ACT_REPEATS_MAX);
        let last =
            writes.iter().find(|(at, row)| is_before_them(*at) || !row.cause.entries.any_in(&earlier, at.origin));
        last.is_some_and(|(at, row)| row.record.value != record.value && is_later(at.hlc))
    } else if let Payload::Revision(revision) = payload
        && !revision.change.is_delete()
    {
        let edits = posts::request(cx.rows, &revision.post).map(|row| row.revisions).unwrap_or_default();
        let mut entries = edits.iter().map(|edit| &edit.entry);
        entries.any(|edit| (is_before_them(edit.timestamp()) || !earlier.holds(edit.id())) && is_later(edit.hlc))
    } else {
        false
    }
}
