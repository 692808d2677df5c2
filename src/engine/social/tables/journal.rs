//! Pages through the collections that are indexed by time across all owners: reports, the audit log and removals.

use minicbor::Encode;

use crate::replica::keys;
use crate::replica::rows::{self, Table, Walk};
use crate::social::tables::item::Item;
use crate::social::tables::records::RecordRow;
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use gaggle_base::convert::to_usize;
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{Record, operator_id};
use gaggle_protocol::model::requests::admin_views::Listing;
use gaggle_protocol::model::requests::query::TimeRange;
use gaggle_protocol::model::tagged;

/// Fills a page up to the limit of its range, or of a response.
pub(crate) struct Pager<T> {
    range: TimeRange,
    listing: Listing<T>,
    bytes: usize,
}

impl<T: Encode<()>> Pager<T> {
    pub(crate) fn new(range: TimeRange) -> Self {
        Self { range, listing: Listing { found: Vec::new(), is_full: false }, bytes: 0 }
    }

    /// Adds the next item in the direction of the range. Returns whether another one fits.
    pub(crate) fn push(&mut self, at: Hlc, item: T) -> bool {
        self.bytes += tagged::encode(&item).len();
        self.listing.found.push((at, item));
        self.listing.is_full =
            self.listing.found.len() >= to_usize(self.range.limit) || self.bytes >= limits::ANSWER_BYTES_MAX;
        !self.listing.is_full
    }

    pub(crate) fn finish(mut self) -> Listing<T> {
        if self.range.from_oldest {
            self.listing.found.reverse();
        }
        self.listing
    }
}

/// Visits the writes in a range that no later write has replaced.
pub(crate) fn walk(
    view: View<'_>,
    collection: Collection,
    range: TimeRange,
    visit: &mut dyn FnMut(&Item, Record) -> Walk,
) {
    let list = Topic::Marked(operator_id(), collection).key();
    let position = |at: Hlc| [&list[..], &keys::timestamp_of(at)].concat();
    let from = range.after.map_or_else(|| list.clone(), |at| keys::end(&position(at)));
    let to = range.before.map_or_else(|| keys::end(&list), position);
    if from >= to {
        return;
    }
    let current = |item: &Item| {
        let record = rows::decode::<RecordRow>(&item.row(view.rows)?)?.record;
        let (last, _) = view.record(item.user, collection, &record.key)?;
        (last == item.timestamp).then_some(record)
    };
    let mut on_row = |key: &[u8], value: &[u8]| {
        let Some(item) = view.item(Table::Topics, key, value) else { return Walk::On };
        current(&item).map_or(Walk::On, |record| visit(&item, record))
    };
    if range.from_oldest {
        view.rows.ascend(Table::Topics, &from, &to, &mut on_row);
    } else {
        view.rows.descend(Table::Topics, &from, &to, &mut on_row);
    }
}

/// One page of the writes that `load` accepts.
pub(crate) fn page<T: Encode<()>>(
    view: View<'_>,
    collection: Collection,
    range: TimeRange,
    load: impl Fn(&Item, Record) -> Option<T>,
) -> Listing<T> {
    let mut pager = Pager::new(range);
    walk(view, collection, range, &mut |item, record| {
        let has_room = load(item, record).is_none_or(|loaded| pager.push(item.timestamp.hlc, loaded));
        if has_room { Walk::On } else { Walk::Stop }
    });
    pager.finish()
}
