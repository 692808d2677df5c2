//! Decides how long request ids are remembered.
//!
//! A host recognises a retry by its id, but cannot keep every id forever. A UUIDv7 contains its creation time, so hosts
//! can reject one that is too old, and then safely *forget* it. Other ids have no time, and are never forgotten.
//!
//! Hosts forget by the *trim*, the replicated timestamp before which posts have expired. Unlike their clocks, it is the
//! same at all hosts that hold the same entries.

use uuid::Uuid;

use gaggle_base::id::{RequestId, UserId};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall, micros};

/// Whether this trim has forgotten an id, allowing a margin for clock skew. Expiring entries with such an id have no
/// effect.
pub(crate) fn forgotten(id: &RequestId, trim: Hlc) -> bool {
    forgotten_at(id).is_some_and(|at| at <= trim)
}

/// The smallest trim that forgets an id.
pub(crate) fn forgotten_at(id: &RequestId) -> Option<Hlc> {
    let micros = made_at(id)?.0.saturating_add(micros(limits::REQUEST_MEMORY + limits::REQUEST_MEMORY_MARGIN));
    // An id whose expiry is beyond the range of timestamps is never forgotten.
    (micros <= Hlc(u64::MAX).wall().0).then_some(Hlc::at(Wall(micros)))
}

/// The time before which no host accepts an id, if all clocks show about `now`.
pub(crate) fn horizon(now: Wall) -> Wall {
    Wall(now.0.saturating_sub(micros(limits::REQUEST_MEMORY + limits::REQUEST_MEMORY_MARGIN)))
}

/// A UUIDv7 with this time, whose other bits come from a hash.
pub(crate) fn timed(now: Wall, UserId([unique @ .., _, _, _, _, _, _]): UserId) -> RequestId {
    uuid::Builder::from_unix_timestamp_millis(now.0 / 1_000, &unique).into_uuid().into()
}

/// When an id was made; `None` if a user chose it.
pub(crate) fn made_at(id: &RequestId) -> Option<Wall> {
    let (seconds, nanos) = id.uuid()?.get_timestamp()?.to_unix();
    Some(Wall(seconds.saturating_mul(1_000_000) + u64::from(nanos / 1_000)))
}

/// The local id for a request that is imported from another cluster.
///
/// A UUID is rewritten in plain hexadecimal, whose time trims ignore, so that an old id is not forgotten on arrival. If
/// the request `is_known` here under its original id, it keeps that and is not duplicated.
pub(crate) fn imported(id: &RequestId, is_known: impl Fn(&RequestId) -> bool) -> RequestId {
    let plain = |uuid: &Uuid| uuid.simple().to_string();
    let of_import = || Uuid::try_parse(id.as_str()).ok().filter(|uuid| plain(uuid) == id.as_str());
    let Some(uuid) = id.uuid().or_else(of_import) else { return id.clone() };
    let made_here = RequestId::FORMS.iter().map(|form| form(uuid)).find(is_known);
    made_here.or_else(|| plain(&uuid).parse().ok()).unwrap_or_else(|| id.clone())
}
