//! Invites and reset links end with the authority of the moderator or admin who created them.
//!
//! The audit log names that user: a command's event is stored under the request id of its first write. The rule is
//! evaluated at each use, so it also covers an invite that was created on the other side of a partition.
//!
//! Earlier releases wrote the event in a request of its own, so there it is found by its time.

use std::time::Duration;

use crate::replica::keys::Timestamp;
use crate::replica::rows::Walk;
use crate::social::moderation;
use crate::social::tables::journal;
use crate::social::tables::records;
use crate::social::tables::view::View;
use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, Wall, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{RecordKey, key_of, operator_id};
use gaggle_protocol::model::requests::query::TimeRange;
use gaggle_protocol::model::users::access::InviteTerms;
use gaggle_protocol::model::users::admin::{Event, Role};

/// The longest time between a record and an event that was written separately.
const EVENT_DISTANCE_MAX: Duration = Duration::from_secs(60);

/// Whether the staff member who created the invite with this hash has been demoted since, or is suspended.
pub(super) fn is_invite_void(view: View<'_>, hash: UserId) -> bool {
    is_void(view, Collection::InviteTerms, hash, Role::Moderator)
}

/// The same for the reset link that came with the last lockout of an account.
pub(super) fn is_reset_link_void(view: View<'_>, user: UserId) -> bool {
    is_void(view, Collection::Invite, user, Role::Admin)
}

/// The staff member who created the invite that an account registered with. The registration's id holds its hash.
pub(crate) fn inviter(view: View<'_>, user: UserId) -> Option<UserId> {
    let (_, row) = view.registration(user)?;
    let hash = row.cause.request.as_str().strip_prefix("invite-")?.parse().ok()?;
    issuer(view, Collection::InviteTerms, hash).map(|(issuer, _)| issuer)
}

fn is_void(view: View<'_>, collection: Collection, key: UserId, needed: Role) -> bool {
    let Some((issuer, issued)) = issuer(view, collection, key) else { return false };
    let grant = records::last(view.rows, operator_id(), Collection::Role, &RecordKey::Account(issuer));
    let is_authorized = grant.is_some_and(|(granted, row)| {
        let role = row.record.value.get::<Role>();
        // A later grant of the same role follows a demotion, and must not revive what that has ended.
        role > Some(needed) || (role == Some(needed) && granted < issued)
    });
    !is_authorized || moderation::is_suspended(view.rows, issuer)
}

/// The staff member whose command began with this record, and when. `None` for an operator.
fn issuer(view: View<'_>, collection: Collection, key: UserId) -> Option<(UserId, Timestamp)> {
    let last = |collection, key| records::last(view.rows, operator_id(), collection, &RecordKey::Id(key));
    let (at, row) = last(collection, key)?;
    let event = match last(Collection::AuditLog, key_of(row.cause.request.as_str())) {
        Some((_, event)) => event.record.value.get::<Event>(),
        None if collection == Collection::InviteTerms => {
            // The event of a link lies between its terms and its invite. That of an e-mail belongs to the job.
            let is_mailed = row.record.value.get::<InviteTerms>()?.note.contains('@');
            let written = at.hlc..last(Collection::Invite, key)?.0.hlc;
            let events = || events_near(view, at.hlc, "create_invite");
            let of_mail = || events().find(|(_, event)| is_mailed && event.detail.as_deref() == Some("by e-mail"));
            events().find(|(logged, _)| written.contains(logged)).or_else(of_mail).map(|(_, event)| event)
        }
        None => {
            let earlier = view.record_before(operator_id(), collection, &RecordKey::Id(key), Some(at));
            let written = earlier.map_or(Hlc::ZERO, |(earlier, _)| earlier.hlc)..at.hlc;
            let mut events = events_near(view, at.hlc, "create_reset_link");
            events.find(|(logged, event)| written.contains(logged) && event.account == Some(key)).map(|found| found.1)
        }
    };
    Some((event?.by?, at))
}

/// The events of an action around a timestamp, the nearest first.
fn events_near(view: View<'_>, at: Hlc, action: &str) -> impl Iterator<Item = (Hlc, Event)> {
    let distance = Hlc::at(Wall(micros(EVENT_DISTANCE_MAX))).0;
    let after = Some(Hlc(at.0.saturating_sub(distance)));
    let before = Some(Hlc(at.0.saturating_add(distance)));
    let range = TimeRange { before, after, from_oldest: true, ..TimeRange::ALL };
    let mut found = Vec::new();
    journal::walk(view, Collection::AuditLog, range, &mut |item, record| {
        let event = record.value.get::<Event>().filter(|event| event.action == action);
        found.extend(event.map(|event| (item.timestamp.hlc, event)));
        Walk::On
    });
    found.sort_by_key(|(logged, _)| logged.0.abs_diff(at.0));
    found.into_iter()
}
