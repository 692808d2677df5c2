//! Reads the candidates for waves from the log, which has the posts of all hosts in the order of their arrival.

use super::{candidate, hold, stored};
use crate::replica::log::LogReader;
use crate::replica::{entry, meta};
use crate::social::newcomers::Newcomers;
use crate::social::tables::view::View;
use gaggle_base::id::Seq;
use gaggle_base::time::{Wall, micros};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::users::wave::{Candidate, Cursor, Scan};

/// The entries of one scan.
const ENTRIES_MAX: usize = 2_000;
/// A detector that starts reads so many of each log's last entries again, to learn what its predecessor had seen.
const REPLAYED_ENTRIES: u64 = 50_000;

/// The candidates after a cursor.
pub(crate) fn read(view: View<'_>, cursor: &Cursor, now: Wall) -> Scan {
    let mut from = cursor.reached.clone();
    if from.is_empty() {
        view.upto.iter().for_each(|(origin, seq)| from.raise(origin, Seq(seq.0.saturating_sub(REPLAYED_ENTRIES))));
    }
    from.merge(&meta::cut(view.rows));
    let (newcomers, mut reached) = (Newcomers::new(view, now), from.clone());
    let mut scan = Scan { is_holding: hold::is_on(view), ..Scan::default() };
    for (count, record) in LogReader::between(view.rows, &from, view.upto).take(ENTRIES_MAX).enumerate() {
        reached.raise(record.id.origin, record.id.seq);
        scan.candidates.extend(in_entry(view, &newcomers, &record.bytes, now));
        scan.has_more = count + 1 == ENTRIES_MAX;
    }
    scan.next = Cursor { reached, has_caught_up: cursor.has_caught_up || !scan.has_more };
    if scan.candidates.is_empty() {
        return scan;
    }
    for group in stored::groups(view) {
        if !cursor.has_caught_up && scan.candidates.iter().any(|one| group.covers(one.date, &one.sketch)) {
            let recorded = group.members(view);
            scan.candidates.retain(|one| !recorded.contains(&(one.at, one.author)));
        }
        scan.waves.extend(group.waves.iter().map(|wave| (*wave, group.is_dismissed())));
    }
    scan
}

/// The post that a recent entry creates or edits, if that is a candidate.
fn in_entry(view: View<'_>, newcomers: &Newcomers<'_>, bytes: &[u8], now: Wall) -> Option<Candidate> {
    let entry = entry::parse::<Payload>(bytes).ok()?;
    if entry::backdated(&entry).is_some() || now.0.saturating_sub(newcomers.date(entry.hlc).0) > micros(stored::WINDOW)
    {
        return None;
    }
    if let Payload::Revision(revision) = &entry.payload {
        return candidate::of_stored(view, newcomers, &revision.post);
    }
    let Payload::Post(post) = &entry.payload else { return None };
    candidate::of(view, newcomers, (entry.hlc, entry.user), post)
}
