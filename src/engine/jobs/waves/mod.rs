//! Finds spam waves among the posts of newcomers. Losing a detector loses nothing: its successor reads the log again.

mod evidence;
#[cfg(test)]
mod tests;
mod window;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::social::moderation::waves::sketch::{agreement, consensus};
use crate::social::moderation::waves::stored::{self, covers};
use evidence::Sighting;
use gaggle_base::time::{Hlc, micros};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::users::admin::Role;
use gaggle_protocol::model::users::site_notice::{Addressee, SiteNotice, Subject};
use gaggle_protocol::model::users::wave::{Contact, Cursor, Member, Scan, Wave, subject};
use window::Window;

/// The newest payloads of established members that are remembered.
const SHARED_MAX: usize = 4_096;
/// The bytes in which the sketches of two posts must agree. With fewer, ordinary chat begins to match.
const PAIR_AGREEMENT_MIN: usize = 29;
/// The bytes in which the first posts must agree with their consensus. Later posts need fewer to join the wave.
const FOUNDING_AGREEMENT_MIN: usize = 32;
/// The lists of posts in one transaction, which must fit in a frame.
const PARTS_AT_ONCE: usize = 8;

/// What the gateway that looks for waves has seen.
#[derive(Default)]
pub struct WaveDetector {
    cursor: Cursor,
    window: Window,
    /// The waves, and whether each is dismissed.
    waves: Vec<(Wave, bool)>,
    /// The posts that have joined each wave during this scan.
    joined: BTreeMap<Hlc, BTreeSet<Member>>,
    /// What established members have published. It begins no wave.
    shared: VecDeque<u32>,
}

impl WaveDetector {
    /// Where the next scan begins.
    pub fn cursor(&self) -> Cursor {
        self.cursor.clone()
    }

    /// Returns the transactions that must be stored, in order, before the next scan. A wave follows its first posts.
    pub fn handle_scan(&mut self, scan: Scan) -> Vec<Vec<Operation>> {
        let contacts = scan.contacts.unwrap_or_default();
        self.cursor = scan.next;
        self.shared.extend(scan.shared.into_iter().flatten());
        self.shared.drain(..self.shared.len().saturating_sub(SHARED_MAX));
        if contacts.is_empty() {
            return Vec::new();
        }
        for (wave, _) in &scan.waves {
            if self.waves.iter().all(|(known, _)| known != wave) {
                self.collect(wave);
            }
        }
        self.waves = scan.waves;
        let found = Vec::from_iter(contacts.into_iter().filter_map(|post| self.on_post(post)));
        let joined = std::mem::take(&mut self.joined).into_iter();
        let joined = Vec::from_iter(joined.map(|(wave, members)| (wave, Vec::from_iter(members))));
        let parts = Vec::from_iter(joined.iter().flat_map(|(wave, members)| stored::write_members(*wave, members)));
        parts.chunks(PARTS_AT_ONCE).map(<[_]>::to_vec).chain(found).collect()
    }

    /// Returns the writes of the waves that a post completes.
    fn on_post(&mut self, post: Contact) -> Option<Vec<Operation>> {
        let matching = self.waves.iter().filter(|(wave, _)| covers(wave, &post));
        if let Some((wave, is_dismissed)) = matching.min_by_key(|(_, is_dismissed)| *is_dismissed) {
            if !is_dismissed {
                self.joined.entry(wave.id).or_default().insert((post.at, post.author));
            }
            return None;
        }
        let with_only = |feature| Contact { features: vec![feature], ..post.clone() };
        let sightings = post.features.iter().map(|feature| Sighting { post: with_only(*feature), feature: *feature });
        let found = Vec::from_iter(sightings.filter_map(|sighting| self.on_sighting(sighting)));
        // An edit must not replace the wave that an earlier version of its post has completed.
        let is_new = self.waves.iter().all(|(known, _)| known.id != post.at);
        (is_new && !found.is_empty()).then(|| self.open(post.at, &found))
    }

    /// Remembers a feature, and returns the wave that it completes.
    fn on_sighting(&mut self, new: Sighting) -> Option<Wave> {
        let mut all = self.window.similar(&new.feature.sketch, |other| {
            other.post.date.0.abs_diff(new.post.date.0) <= micros(stored::WINDOW)
                && agreement(&other.feature.sketch, &new.feature.sketch) >= PAIR_AGREEMENT_MIN
        });
        // Repeats would push the other posts out of the chains.
        if new.repeats(&all) {
            self.window.push_unindexed(new);
            return None;
        }
        self.window.push(new.clone());
        all.push(new.clone());
        if !evidence::is_wave(&new, &all) || self.shared.contains(&new.feature.payload) {
            return None;
        }
        let sketch = consensus(&Vec::from_iter(all.iter().map(|one| one.feature.sketch)));
        all.retain(|one| agreement(&sketch, &one.feature.sketch) >= FOUNDING_AGREEMENT_MIN);
        let is_remote = all.iter().all(|one| one.post.is_remote).then_some(true);
        evidence::is_wave(&new, &all).then_some(Wave { id: new.post.at, found: new.post.date, sketch, is_remote })
    }

    /// A variant of a known wave becomes part of its case, so staff are not notified again.
    fn open(&mut self, id: Hlc, found: &[Wave]) -> Vec<Operation> {
        let mut undismissed = self.waves.iter().filter(|(_, is_dismissed)| !is_dismissed);
        let is_variant = undismissed.any(|(known, _)| found.iter().any(|wave| stored::is_variant(known, wave)));
        found.iter().for_each(|wave| self.collect(wave));
        self.waves.extend(found.iter().map(|wave| (*wave, false)));
        let senders = BTreeSet::from_iter(self.joined.get(&id).into_iter().flatten().map(|(_, author)| author));
        let accounts = u32::try_from(senders.len()).unwrap_or(u32::MAX);
        let notice = SiteNotice { to: Addressee::Staff(Role::Moderator), subject: Subject::Wave { accounts } };
        let writes = found.iter().zip(0..).map(|(wave, index)| stored::write(wave, index));
        writes.chain((!is_variant).then(|| notice.operation(subject(id)))).collect()
    }

    /// Moves the posts that came before a wave was known into it.
    fn collect(&mut self, wave: &Wave) {
        let earlier = self.window.take(|one| covers(wave, &one.post));
        self.joined.entry(wave.id).or_default().extend(earlier.iter().map(|one| (one.post.at, one.post.author)));
    }
}
