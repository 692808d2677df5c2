//! Retention of the posts whose timestamps are ahead of their dates.
//!
//! A trim cannot remove them in time, because its cutoff would also forget the request ids of today. So they are deleted
//! one by one, and a later trim collects the deletes.

use crate::replica::keys;
use crate::replica::payload::Cause;
use crate::replica::rows::{self, Rows, Table, Walk};
use crate::replica::trim::RetentionLimits;
use crate::social::tables::calendar;
use gaggle_base::convert::to_usize;
use gaggle_base::limits;
use gaggle_base::time::{Wall, micros};
use gaggle_protocol::model::posts::post::PostId;

/// The request id of these deletes. Exports omit them, as they omit trims.
pub(crate) const REQUEST: &str = "expired-by-retention";

/// The oldest posts, as far as they have expired and no trim can reach them.
pub(crate) fn expired(rows: &dyn Rows, keep: &RetentionLimits, now: Wall) -> Vec<PostId> {
    let mut calendar = calendar::load(rows);
    let mut found = Vec::new();
    if calendar.0.is_empty() {
        return found;
    }
    // A clock that was behind has made posts look old.
    calendar.0.retain(|correction| correction.is_retroactive);
    let excess = to_usize(keep.posts.map_or(0, |max| rows.count(Table::Posts).saturating_sub(max)));
    let reach = Wall(now.0.saturating_add(micros(limits::REQUEST_MEMORY_MARGIN)));
    rows.ascend(Table::Posts, &[], &[], &mut |key, value| {
        let Some(((at, author), cause)) = keys::parse_listed(key).zip(rows::decode_first::<Cause>(value)) else {
            return Walk::On;
        };
        let is_old = at.hlc >= keep.since && calendar.date(at.hlc) < keep.since.wall();
        let is_excess = at.hlc.wall() >= reach && found.len() < excess;
        if !(is_old || is_excess) || found.len() == limits::EXPIRED_AT_ONCE {
            return Walk::Stop;
        }
        found.push(PostId { author, request: cause.request });
        Walk::On
    });
    found
}
