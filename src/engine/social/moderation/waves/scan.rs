//! Reads contacts from the log, which has the posts of all hosts in the order of their arrival.

use super::{contact, hold, rules, stored};
use crate::replica::log::LogReader;
use crate::replica::{entry, meta};
use crate::social::moderation::newcomers::Newcomers;
use crate::social::tables::schema::Entry;
use crate::social::tables::view::View;
use gaggle_base::id::Seq;
use gaggle_base::time::{Wall, micros};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::users::wave::{Contact, Cursor, Scan};

/// The entries of one scan. Their contacts fit in a response.
const ENTRIES_MAX: usize = 1_000;
/// A detector that starts reads so many of each log's last entries again, to learn what its predecessor had seen.
const REPLAYED_ENTRIES: u64 = 50_000;

/// The contacts after a cursor.
pub(crate) fn read(view: View<'_>, cursor: &Cursor, now: Wall) -> Scan {
    let mut from = cursor.reached.clone();
    if from.is_empty() {
        view.upto.iter().for_each(|(origin, seq)| from.raise(origin, Seq(seq.0.saturating_sub(REPLAYED_ENTRIES))));
    }
    from.merge(&meta::cut(view.rows));
    let newcomers = Newcomers::new(view, now);
    let mut reached = from.clone();
    let mut scan = Scan { is_holding: hold::is_on(view), ..Scan::default() };
    let mut contacts = Vec::new();
    let mut shared = Vec::new();
    let since = rules::since(view.rows);
    let mut earlier = Vec::new();
    let is_recent = |entry: &Entry| {
        let is_imported = entry::backdated(entry).is_some() && !entry.is_late_act;
        !is_imported && now.0.saturating_sub(newcomers.date(entry.hlc).0) <= micros(stored::WINDOW)
    };
    for (count, record) in LogReader::between(view.rows, &from, view.upto).take(ENTRIES_MAX).enumerate() {
        reached.raise(record.id.origin, record.id.seq);
        if let Some(entry) = entry::parse::<Payload>(&record.bytes).ok().filter(is_recent) {
            let found = if entry.hlc >= since { &mut contacts } else { &mut earlier };
            found.extend(contact_in(view, &newcomers, &entry));
            shared.extend(shared_in(view, &newcomers, &entry));
        }
        scan.has_more = count + 1 == ENTRIES_MAX;
    }
    scan.next = Cursor { reached, has_caught_up: cursor.has_caught_up || !scan.has_more };
    for group in if contacts.is_empty() && earlier.is_empty() { Vec::new() } else { stored::groups(view) } {
        // The last posts of a wave before an upgrade were held as they arrived, but may not be on its list yet.
        if earlier.iter().any(|one| group.covers(one)) {
            let listed = group.members(view).last().map(|(at, _)| *at);
            contacts.extend(earlier.extract_if(.., |one| group.covers(one) && Some(one.at) > listed));
        }
        if !cursor.has_caught_up && contacts.iter().any(|one| group.covers(one)) {
            let recorded = group.members(view);
            contacts.retain(|one| !recorded.contains(&(one.at, one.author)));
        }
        scan.waves.extend(group.waves.iter().map(|wave| (*wave, group.is_dismissed())));
    }
    Scan { contacts: Some(contacts), shared: Some(shared), ..scan }
}

/// The post that an entry creates or edits, if that is a contact.
fn contact_in(view: View<'_>, newcomers: &Newcomers<'_>, entry: &Entry) -> Option<Contact> {
    if let Payload::Revision(revision) = &entry.payload {
        return contact::of_stored(view, newcomers, &revision.post);
    }
    let Payload::Post(post) = &entry.payload else { return None };
    contact::of(view, newcomers, (entry.hlc, entry.user), post)
}

/// The payloads of an established member's public post.
fn shared_in(view: View<'_>, newcomers: &Newcomers<'_>, entry: &Entry) -> Vec<u32> {
    let Payload::Post(post) = &entry.payload else { return Vec::new() };
    let has_payload = post.text.as_str().contains("://") || post.extension.attachments.is_some();
    if !has_payload
        || post.extension.restriction.is_some()
        || post.extension.is_remote()
        || !newcomers.is_established(entry.user)
    {
        return Vec::new();
    }
    contact::features(view.rows, entry.user, post).iter().map(|feature| feature.payload).collect()
}
