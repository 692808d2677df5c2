//! Remote posts for which their server responds with 404.
//!
//! That may be a delete, or a fault of a proxy. So the post is only hidden, by a removal in its author's name, which is
//! independent of a moderator's. It returns when it is served or edited again, and otherwise expires as usual.

use std::collections::BTreeSet;
use std::ops::Range;

use crate::replica::rows;
use crate::social::tables::item::Item;
use crate::social::tables::lists::{Merged, Source};
use crate::social::tables::records::RecordRow;
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall, micros};
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::RecordKey;

/// The posts whose next fetch is due in a period. The schedule follows from the time of the removal, so it needs no state.
pub(super) fn due(view: View<'_>, period: Range<Wall>) -> Vec<PostId> {
    let still_missing = |item: Item| {
        let record = rows::decode::<RecordRow>(&item.row(view.rows)?)?.record;
        view.record(item.user, record.collection, &record.key).filter(|(last, _)| *last == item.timestamp)?;
        if let RecordKey::Post(post) = record.key { Some(post) } else { None }
    };
    let mut found = BTreeSet::new();
    for age in (0..limits::MISSING_POST_FETCHES).map(|doublings| micros(limits::MISSING_POST_PAUSE) << doublings) {
        let [from, to] = [period.start, period.end].map(|time| Hlc::at(Wall(time.0.saturating_sub(age))));
        let hidden = Merged::rising(view, &[Source::all(Topic::Missing)], from);
        let hidden = hidden.take_while(|item| item.timestamp.hlc < to).take(limits::FEDERATION_ACCOUNTS_SCANNED);
        found.extend(hidden.filter_map(still_missing).take(limits::ANSWER_PEOPLE_MAX));
    }
    found.into_iter().collect()
}
