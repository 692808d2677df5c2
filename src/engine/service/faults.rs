//! What the simulator and tests need to make a replica lose requests, and to see that none stays lost.

use crate::replica::digest::Digested;
use crate::replica::memory_tables::Tables;
use crate::replica::meta::Meta;
use crate::replica::requests::RequestRow;
use crate::replica::rows::Table;
use crate::replica::{entry, keys, merge};
use gaggle_protocol::model::payload::Payload;

/// Removes the request with this key and all that derives from it, as if its entries had never been applied.
pub fn lose_request(rows: &mut Tables, key: &[u8]) {
    let Some((user, id)) = keys::parse_request(key) else { return };
    let Some(row) = RequestRow::<Payload>::get(rows, user, &id) else { return };
    let before = Meta::load(rows);
    let mut digested = Digested::new(rows, Table::Posts);
    merge::remove(&mut digested, user, &id, &row);
    Meta { digest: digested.after(before.digest), ..before.clone() }.save(&before, &mut digested);
}

/// Describes the first of these entries that would still change the tables.
pub fn first_unmerged<'a>(mut rows: Tables, entries: impl IntoIterator<Item = &'a Vec<u8>>) -> Option<String> {
    let Meta { mut trim, digest, .. } = Meta::load(&rows);
    let mut digested = Digested::new(&mut rows, Table::Posts);
    entries.into_iter().filter_map(|bytes| entry::parse::<Payload>(bytes).ok()).find_map(|entry| {
        merge::apply(&mut digested, &mut trim, &entry);
        (digested.after(digest) != digest).then(|| format!("{entry:?}"))
    })
}

/// The texts of all stored posts.
#[cfg(test)]
pub(crate) fn post_texts(rows: &Tables) -> Vec<String> {
    use crate::replica::payload::Payload as _;
    let posts = rows.range(Table::Posts, &[], &[]).filter_map(|(_, row)| Payload::from_row(Payload::EXPIRING, row));
    posts
        .filter_map(|post| if let Payload::Post(post) = post { Some(post.text.as_str().to_owned()) } else { None })
        .collect()
}
