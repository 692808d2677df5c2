//! Spam waves. The primary serves operators, and staff through a gateway.

use super::read::Read;
use crate::model::requests::admin_views::Listing;
use crate::model::requests::query::{AdminQuery, Query};
use crate::model::users::wave::{Case, Cursor, Scan, Selection, Sender, WaveQuery};
use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, Wall};

/// Cases, the newest first.
pub fn cases(selection: Selection) -> Read<Vec<Case>> {
    Read::tagged(Query::Admin(AdminQuery::Waves(WaveQuery::Cases(selection))))
}

/// Some senders of the case that has this wave, each with the timestamp of its first post, in descending order.
pub fn sender_page(wave: Hlc, before: Option<Hlc>) -> Read<Listing<Sender>> {
    Read::tagged(Query::Admin(AdminQuery::WaveSenders(wave, before)))
}

/// The senders whom a suspension of that case would affect now.
pub fn senders(wave: Hlc) -> Read<Vec<UserId>> {
    Read::tagged(Query::Admin(AdminQuery::Waves(WaveQuery::Senders(wave))))
}

/// For the detector: the next posts by newcomers.
pub fn scan(cursor: Cursor, now: Wall) -> Read<Scan> {
    Read::tagged(Query::Admin(AdminQuery::Waves(WaveQuery::Scan(cursor, now))))
}
