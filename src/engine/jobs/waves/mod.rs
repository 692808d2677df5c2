//! Finds spam waves among the posts of newcomers. Losing a detector loses nothing: its successor reads the log again.

#[cfg(test)]
mod tests;
mod window;

use std::collections::BTreeMap;

use crate::social::waves::sketch::{agreement, consensus};
use crate::social::waves::stored::{self, covers};
use gaggle_base::convert::to_usize;
use gaggle_base::time::{Hlc, micros};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::users::admin::Role;
use gaggle_protocol::model::users::site_notice::{Addressee, SiteNotice, Subject};
use gaggle_protocol::model::users::wave::{Candidate, Cursor, Member, Scan, Wave, subject};
use window::Window;

/// The accounts that make a wave.
const ACCOUNTS_MIN: u32 = 5;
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
    joined: BTreeMap<Hlc, Vec<Member>>,
}

impl WaveDetector {
    /// Where the next scan begins.
    pub fn cursor(&self) -> Cursor {
        self.cursor.clone()
    }

    /// Returns the transactions that must be stored, in order, before the next scan. A wave follows its first posts.
    pub fn handle_scan(&mut self, scan: Scan) -> Vec<Vec<Operation>> {
        self.cursor = scan.next;
        if scan.candidates.is_empty() {
            return Vec::new();
        }
        for (wave, _) in &scan.waves {
            if self.waves.iter().all(|(known, _)| known.id != wave.id) {
                self.collect(wave);
            }
        }
        self.waves = scan.waves;
        let found = Vec::from_iter(scan.candidates.into_iter().filter_map(|post| self.on_post(post)));
        let joined = std::mem::take(&mut self.joined);
        let parts = Vec::from_iter(joined.iter().flat_map(|(wave, members)| stored::write_members(*wave, members)));
        parts.chunks(PARTS_AT_ONCE).map(<[_]>::to_vec).chain(found).collect()
    }

    /// Returns the writes of the wave that a post completes.
    fn on_post(&mut self, post: Candidate) -> Option<Vec<Operation>> {
        let matching = self.waves.iter().filter(|(wave, _)| covers(wave, post.date, &post.sketch));
        if let Some((wave, is_dismissed)) = matching.min_by_key(|(_, is_dismissed)| *is_dismissed) {
            if !is_dismissed {
                self.joined.entry(wave.id).or_default().push((post.at, post.author));
            }
            return None;
        }
        let similar = self.window.similar(&post.sketch, |other| {
            other.date.0.abs_diff(post.date.0) <= micros(stored::WINDOW)
                && agreement(&other.sketch, &post.sketch) >= PAIR_AGREEMENT_MIN
        });
        let mut by_author = BTreeMap::from_iter(similar.into_iter().map(|other| (other.author, other)));
        // One account's repeats would push the other accounts out of the chains.
        match by_author.insert(post.author, post) {
            Some(_) => self.window.push_unindexed(post),
            None => self.window.push(post),
        }
        if by_author.len() < to_usize(ACCOUNTS_MIN) {
            return None;
        }
        let sketch = consensus(&Vec::from_iter(by_author.values().map(|one| one.sketch)));
        let wave = Wave { id: post.at, found: post.date, sketch };
        let authors =
            by_author.values().filter(|one| agreement(&sketch, &one.sketch) >= FOUNDING_AGREEMENT_MIN).count();
        // An edit must not replace the wave that an earlier version of its post has completed.
        let is_new = self.waves.iter().all(|(known, _)| known.id != wave.id);
        (authors >= to_usize(ACCOUNTS_MIN) && is_new).then(|| self.open(wave))
    }

    /// A variant of a known wave becomes part of its case, so staff are not notified again.
    fn open(&mut self, wave: Wave) -> Vec<Operation> {
        let is_variant =
            self.waves.iter().any(|(known, is_dismissed)| !is_dismissed && stored::is_variant(known, &wave));
        self.collect(&wave);
        self.waves.push((wave, false));
        let notice =
            SiteNotice { to: Addressee::Staff(Role::Moderator), subject: Subject::Wave { accounts: ACCOUNTS_MIN } };
        [stored::write(&wave)].into_iter().chain((!is_variant).then(|| notice.operation(subject(wave.id)))).collect()
    }

    /// Moves the posts that came before a wave was known into it.
    fn collect(&mut self, wave: &Wave) {
        let earlier = self.window.take(|post| covers(wave, post.date, &post.sketch));
        self.joined.entry(wave.id).or_default().extend(earlier.iter().map(|post| (post.at, post.author)));
    }
}
