//! Spam waves. The primary serves operators, and staff through a gateway.

use super::read::Read;
use crate::model::requests::query::{AdminQuery, Query};
use crate::model::users::wave::{Case, Cursor, Scan, Selection, WaveQuery};
use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, Wall};

/// Cases, the newest first.
pub fn cases(selection: Selection) -> Read<Vec<Case>> {
    Read::tagged(Query::Admin(AdminQuery::Waves(WaveQuery::Cases(selection)))).or_empty()
}

/// The senders of the case that has this wave.
pub fn senders(wave: Hlc) -> Read<Vec<UserId>> {
    Read::tagged(Query::Admin(AdminQuery::Waves(WaveQuery::Senders(wave))))
}

/// For the detector: the next posts by newcomers.
pub fn scan(cursor: Cursor, now: Wall) -> Read<Scan> {
    Read::tagged(Query::Admin(AdminQuery::Waves(WaveQuery::Scan(cursor, now))))
}
