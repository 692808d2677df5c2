//! The purge: truncates this host's log after the entries whose text has left the tables.
//!
//! A busy site's log drops them by itself, but a quiet one would keep them for years. An entry cannot be blanked, because
//! hosts compare the digests of their logs. Truncation loses no data, since a host that lacks the entries gets a snapshot.
//! So the purge waits neither for absent hosts nor for agreement on the time.

use crate::replica::commit::Commit;
use crate::replica::entry::{self, Entry};
use crate::replica::keys;
use crate::replica::rows::{Rows, Table, Walk};
use crate::social::moderation;
use crate::social::tables::policy::Declared;
use crate::social::tables::{calendar, posts};
use gaggle_base::id::{Seq, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, micros};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::Value;

/// Checks some of the `held` entries from a key on. Returns where to continue.
pub(super) fn step(commit: &mut Commit<'_, Payload>, from: &[u8], held: &VersionVector) -> Option<Vec<u8>> {
    let calendar = calendar::load(&commit.rows);
    let is_old = |hlc| calendar.date(hlc).0.saturating_add(micros(limits::DELETED_TEXT_KEPT)) <= commit.wall.0;
    let mut scanned = 0;
    let mut next = None;
    let mut cut = VersionVector::new();
    commit.rows.ascend(Table::Log, from, &[], &mut |key, bytes| {
        let Ok(entry) = entry::parse::<Payload>(bytes) else { return Walk::On };
        let origin = entry.id.origin;
        scanned += 1;
        next = (scanned == limits::PURGE_SCAN_ENTRIES).then(|| keys::after(key));
        if !held.holds(entry.id) || !is_old(entry.hlc) {
            // The rest of this origin is newer still.
            next = Some(keys::end(&keys::origin(origin)));
        } else if removed_since(&commit.rows, &entry).is_some_and(is_old) {
            let farthest = Seq(commit.meta().cut.get(origin).0 + limits::CUT_ENTRIES_MAX);
            cut.raise(origin, entry.id.seq.min(farthest));
            if entry.id.seq > farthest {
                next = Some(key.to_vec());
            }
        }
        if next.is_some() { Walk::Stop } else { Walk::On }
    });
    commit.truncate(&cut);
    next
}

/// If an entry has text that has left the tables: the timestamp of its post's delete, or else the entry's own.
fn removed_since(rows: &dyn Rows, entry: &Entry<Payload>) -> Option<Hlc> {
    let post = match &entry.payload {
        Payload::Post(_) => PostId { author: entry.user, request: entry.request.clone() },
        Payload::Revision(revision) if !revision.change.is_delete() => revision.post.clone(),
        Payload::Record(record) => {
            let has_text = record.collection.holds_text() && record.value != Value::Off;
            let is_removed = rows.get(Table::Requests, &keys::request(entry.user, &entry.request)).is_none();
            return (is_removed && (has_text || moderation::deleted_at(rows, entry.user).is_some()))
                .then_some(entry.hlc);
        }
        Payload::Register(_) | Payload::Trim(_) | Payload::Revision(_) => return None,
    };
    posts::gone_since(rows, &post, entry.hlc)
}
