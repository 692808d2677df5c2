//! Which writes are stored although they change nothing on this host.

use crate::social::context::{Context, Intent};
use crate::social::tables::policy::{Declared, Flag};
use crate::social::tables::records;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_protocol::model::record::Record;

/// Whether an [act](gaggle_protocol::model::requests::act) is stored although the owner's record has that value already.
pub(crate) fn is_stored(cx: Context<'_>, owner: UserId, record: &Record) -> bool {
    let is_incidental = record.collection.has(Flag::Incidental);
    let is_at_limit = || {
        let subject = record.key.subject(record.collection);
        let writes = records::newest_writes(cx.rows, owner, &subject, limits::ACT_REPEATS_MAX);
        writes.iter().filter(|(_, row)| row.record.value == record.value).count() == limits::ACT_REPEATS_MAX
    };
    cx.intent == Intent::Act && !is_incidental && (cx.rules.is_cut_off || !is_at_limit())
}
