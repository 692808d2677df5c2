//! Retention: which expiring effects are removed, identically at every host.
//!
//! A [`Trim`] names a timestamp, and the largest one counts. The state stays a function of the set of entries, because
//! a row and the trim alone decide whether the row is kept:
//! - An **expiring effect** is removed if the smallest timestamp of its request is below the trim. The row of the
//!   request stays, so a retry gets its response and a late entry with the same id restores nothing.
//! - The **row of a request** is removed once its id is [forgotten](super::request_age::forgotten): it is a UUIDv7, and
//!   the time *in the id* is so far below the trim that no host accepts it. Entry timestamps could not decide this,
//!   because two entries with one id may lie on both sides of a cutoff. Dependent effects go at the same time.
//!
//! Ids that users chose hold no time, so they are kept for ever, as are the ids of permanent effects.

use uuid::Uuid;

use crate::replica::expired_ids::each_forgotten;
use crate::replica::keys;
use crate::replica::payload::Payload;
use crate::replica::rows::{Rows, Walk};
use gaggle_base::convert::to_usize;
use gaggle_base::id::RequestId;
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall, micros};
pub use gaggle_protocol::order::Trim;

/// What a trim must keep.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RetentionLimits {
    /// Keep what has this timestamp or a later one; zero keeps any age.
    pub since: Hlc,
    /// Keep this number of the newest expiring effects; `None` keeps any number.
    pub posts: Option<u64>,
    /// Do nothing if fewer rows than this would be removed.
    pub rows_min: usize,
}

/// The trim that is due now, if there are enough rows for it. One trim removes about `TRIM_ROWS_MAX` rows.
///
/// A wrong clock may have dated effects in the future. They stay: a trim that removed them would forget today's ids.
pub(crate) fn due<P: Payload>(rows: &dyn Rows, trim: Hlc, keep: &RetentionLimits, wall: Wall) -> Option<Hlc> {
    let end = Hlc::at(Wall(wall.0.saturating_add(micros(limits::REQUEST_MEMORY_MARGIN))));
    let excess = to_usize(keep.posts.map_or(0, |max| rows.count(P::EXPIRING_TABLE).saturating_sub(max)));
    if keep.since <= trim && excess < keep.rows_min.max(1) {
        return None;
    }

    // The timestamp of each row to remove. Every trim above it removes the row.
    let mut times = Vec::new();
    rows.ascend(P::EXPIRING_TABLE, &[], &[], &mut |key, _| {
        let Some((at, _)) = keys::parse_listed(key) else { return Walk::On };
        let expires = at.hlc < end && (at.hlc < keep.since || times.len() < excess);
        if !expires || times.len() == limits::TRIM_ROWS_MAX {
            return Walk::Stop;
        }
        times.push(at.hlc);
        Walk::On
    });
    let cutoff = keep.since.max(times.last().copied().map_or(Hlc::ZERO, after));
    if cutoff <= trim {
        return None;
    }

    // The requests that this trim would forget count towards its size too.
    for form in RequestId::FORMS {
        // Requests are visited in order of time, so those beyond the limit cannot belong to this trim.
        let most = times.len() + limits::TRIM_ROWS_MAX;
        each_forgotten::<P>(rows, form, trim..cutoff, &mut |_, _, _, at| {
            times.push(Hlc(at.0.saturating_sub(1)));
            if times.len() < most { Walk::On } else { Walk::Stop }
        });
    }

    times.sort_unstable();
    if times.len() < keep.rows_min.max(1) {
        return None;
    }
    Some(times.get(limits::TRIM_ROWS_MAX - 1).copied().map_or(cutoff, after).min(cutoff))
}

/// The id for a [cutoff](super::cutoff) that goes part of the way, if the last millisecond that a trim would forget has
/// more than `TRIM_ROWS_MAX` ids.
pub(crate) fn partial<P: Payload>(rows: &dyn Rows, before: Hlc) -> Option<Uuid> {
    let mut ids = Vec::new();
    for form in RequestId::FORMS {
        let most = ids.len() + limits::TRIM_ROWS_MAX;
        each_forgotten::<P>(rows, form, Hlc(before.0.saturating_sub(1))..before, &mut |_, id, _, _| {
            ids.extend(id.uuid());
            if ids.len() <= most { Walk::On } else { Walk::Stop }
        });
    }
    ids.sort_unstable();
    (ids.len() > limits::TRIM_ROWS_MAX).then(|| ids[limits::TRIM_ROWS_MAX - 1])
}

/// The smallest trim above a timestamp.
fn after(hlc: Hlc) -> Hlc {
    Hlc(hlc.0.saturating_add(1))
}
