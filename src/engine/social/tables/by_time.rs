//! Finds posts and boosts by their timestamps, which are their ids in the API.

use crate::replica::requests::RequestRow;
use crate::replica::rows::Walk;
use crate::replica::{keys, log};
use crate::social::tables::item::Item;
use crate::social::tables::lists::Source;
use crate::social::tables::posts;
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::payload::Payload;

/// The posts and boosts with this timestamp, or with a retry that has it.
pub(crate) fn items_at(view: View<'_>, hlc: Hlc) -> Vec<Item> {
    // Retries that were merged before aliases existed are found in the log.
    let in_log = || {
        let entry = log::find::<Payload>(view.rows, view.upto, hlc)?;
        Some(RequestRow::<Payload>::get(view.rows, entry.user, &entry.request)?.entries.first()?.hlc)
    };
    let items = items_listed_at(view, posts::resolve_alias(view.rows, hlc).unwrap_or(hlc));
    items.is_empty().then(in_log).flatten().map_or(items, |hlc| items_listed_at(view, hlc))
}

fn items_listed_at(view: View<'_>, hlc: Hlc) -> Vec<Item> {
    let mut items = Vec::new();
    for (table, list) in [Source::POSTS, Source::all(Topic::Boosts)].iter().map(Source::place) {
        let prefix = [&list[..], &keys::timestamp_of(hlc)].concat();
        view.rows.ascend(table, &prefix, &keys::end(&prefix), &mut |key, value| {
            items.extend(view.item(table, key, value));
            Walk::On
        });
    }
    items
}
