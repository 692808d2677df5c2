//! The passes over the tables that replace a truncated log in an export.

use super::follows;
use crate::replica::keys;
use crate::replica::rows::{Table, Walk};
use crate::social::tables::item::Item;
use crate::social::tables::names;
use crate::social::tables::records::RecordRow;
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::viewer::Follows;
use gaggle_base::id::{EntryId, RequestId, VersionVector};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::{Kind, Payload};
use gaggle_protocol::model::record::{Record, RecordKey, operator_id};
use gaggle_protocol::model::requests::export::{ExportCursor, TablePlace};

/// One walk over a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Pass {
    /// In the order of the claims, so that an import gives a contested name to the same account.
    Names,
    /// Follows precede posts, so that the posts are in home timelines after an import.
    Relations,
    Posts,
    Revisions,
    PostToggles,
    /// Boosts are here too, so that each follows the record of its visibility.
    Moderation,
    /// A lock comes after the follows that are in effect and before the pending ones, so an import keeps both states.
    Locks,
    FollowRequests,
}

/// The passes in order. Cursors hold an index into this, so a new pass goes at the end.
const PASSES: [(Pass, Table); 8] = [
    (Pass::Names, Table::Names),
    (Pass::Relations, Table::Settings),
    (Pass::Posts, Table::Posts),
    (Pass::Revisions, Table::Topics),
    (Pass::PostToggles, Table::Settings),
    (Pass::Moderation, Table::Settings),
    (Pass::Locks, Table::Settings),
    (Pass::FollowRequests, Table::Settings),
];

/// The pass that exports an item.
fn pass_of(view: View<'_>, item: &Item, payload: &Payload) -> Pass {
    let Record { collection, key, .. } = match payload {
        Payload::Register(_) | Payload::Trim(_) => return Pass::Names,
        Payload::Post(_) => return Pass::Posts,
        Payload::Revision(_) => return Pass::Revisions,
        Payload::Record(record) => record,
    };
    let is_pending = |followee| {
        let follows = Follows::new(view);
        follows.is_pending(item.user, followee)
            && follows.requested_at(item.user, followee) <= Some(view.timestamp_of(item))
    };
    match (collection, key) {
        _ if item.user == operator_id() => Pass::Moderation,
        (Collection::Boost, _) => Pass::Moderation,
        (_, RecordKey::Post(_)) => Pass::PostToggles,
        (Collection::Locked | Collection::FollowApproval, _) => Pass::Locks,
        (Collection::Follow, RecordKey::Account(followee)) if is_pending(*followee) => Pass::FollowRequests,
        // A membership counts only after its follow, which may be pending.
        (Collection::ListMember, _) => Pass::FollowRequests,
        (_, _) => Pass::Relations,
    }
}

/// What to do with each exported entry, and when to stop.
pub(super) trait Sink {
    /// Counts a row, and returns whether the page was full before it.
    fn is_full_before_row(&mut self) -> bool;
    fn push_item(&mut self, item: &Item, entry: (RequestId, Payload), cursor: &ExportCursor);
}

/// Walks the tables from the cursor on, until the sink is full or all passes are done.
pub(super) fn walk(view: View<'_>, cursor: &mut ExportCursor, sink: &mut impl Sink) {
    while let Some(TablePlace { upto, list, key }) = cursor.tables.take() {
        let Some(&(pass, table)) = PASSES.get(usize::from(list)) else {
            return cursor.held.merge(&upto);
        };
        let revisions = Topic::Revisions.key();
        let (from, to) = if table == Table::Topics {
            (revisions.clone().max(key), keys::end(&revisions))
        } else {
            (key, Vec::new())
        };
        let view = View::new(view.rows, &upto);
        let mut next = None;
        view.rows.ascend(table, &from, &to, &mut |key, value| {
            if sink.is_full_before_row() {
                next = Some(key.to_vec());
                return Walk::Stop;
            }
            let new = undelivered(view, table, key, value, &cursor.held);
            if let Some((item, entry)) = new.filter(|(item, (_, payload))| pass_of(view, item, payload) == pass) {
                let tables = Some(TablePlace { upto: upto.clone(), list, key: keys::after(key) });
                sink.push_item(&item, entry, &ExportCursor { held: cursor.held.clone(), tables });
            }
            Walk::On
        });
        let is_full = next.is_some();
        let (list, key) = next.map_or((list.saturating_add(1), Vec::new()), |key| (list, key));
        cursor.tables = Some(TablePlace { upto, list, key });
        if is_full {
            return;
        }
    }
}

/// The entry behind a row, unless it was delivered before and means the same as then.
fn undelivered(
    view: View<'_>,
    table: Table,
    key: &[u8],
    value: &[u8],
    delivered: &VersionVector,
) -> Option<(Item, (RequestId, Payload))> {
    let item = if table == Table::Names {
        let (_, timestamp, user) = names::parse_claim_key(key)?;
        // An account that registered twice has the first name.
        let (_, row) = names::registration(view.rows, user).filter(|(first, _)| *first == timestamp)?;
        Item { timestamp, user, entries: row.cause.entries, kind: Kind::Register, subject: Vec::new() }
    } else if table == Table::Settings {
        let (timestamp, row) = RecordRow::parse(key, value)?;
        Item::of_record(keys::parse_user(key.get(..keys::USER)?)?, timestamp, row)
    } else {
        Item::parse(table, key, value)?
    };
    let origin = item.timestamp.origin;
    let is_delivered = item.entries.any_in(delivered, origin);
    let is_follow = item.kind == Kind::Record && Collection::of_key(&item.subject) == Some(Collection::Follow);
    if !view.sees(item.timestamp, &item.entries) || (is_delivered && !is_follow) {
        return None;
    }

    let entry = item.entry(view.rows, EntryId { origin, seq: item.entries.seq })?;
    if is_delivered && !follows::is_decided(view, delivered, &item, &entry.1) {
        return None;
    }
    Some((item, entry))
}
