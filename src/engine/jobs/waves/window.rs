//! The features of the latest contacts that belong to no wave, with an index for similar ones (locality-sensitive hashing).
//!
//! A sketch is cut into bands, and similar sketches are likely to share one. For each band, a hash table leads to a chain
//! of the posts with that hash. The posts are in a ring, so the whole is bounded. A link to an overwritten post is
//! not removed: a walk ends where it meets another hash.

use std::collections::BTreeSet;

use super::evidence::Sighting;
use gaggle_protocol::model::users::wave::{SKETCH_BYTES, Sketch};

/// The features that are kept.
pub(super) const POSTS_MAX: u16 = 1 << 14;
/// With 21 bands of three bytes, two texts with a similarity of a half share a band with a probability of 94 %.
const BAND_BYTES: usize = 3;
const BANDS: usize = SKETCH_BYTES / BAND_BYTES;
/// The size of each band's table.
const BUCKET_BITS: u32 = 15;
/// The posts of a chain that are visited.
const CHAIN_MAX: usize = 32;
const NO_SLOT: u16 = u16::MAX;

struct Slot {
    /// `None` once the post has joined a wave.
    post: Option<Sighting>,
    /// The previous slot in each band's chain.
    previous: [u16; BANDS],
}

#[derive(Default)]
pub(super) struct Window {
    slots: Vec<Slot>,
    /// The slot that is written next.
    next: u16,
    /// The newest slot of each bucket. It is empty until a post is indexed.
    heads: Vec<u16>,
}

fn bucket(sketch: &Sketch, band: usize) -> usize {
    let bytes =
        sketch.0[band * BAND_BYTES..][..BAND_BYTES].iter().fold(0, |sum: u32, byte| (sum << 8) | u32::from(*byte));
    (band << BUCKET_BITS) | (bytes.wrapping_mul(0x9e37_79b1) >> (u32::BITS - BUCKET_BITS)) as usize
}

impl Window {
    /// The indexed posts that share a bucket with a sketch and pass a test.
    pub(super) fn similar(&self, sketch: &Sketch, is_wanted: impl Fn(&Sighting) -> bool) -> Vec<Sighting> {
        let mut found = BTreeSet::new();
        for band in 0..BANDS {
            let wanted = bucket(sketch, band);
            let mut at = self.heads.get(wanted).copied().unwrap_or(NO_SLOT);
            for _ in 0..CHAIN_MAX {
                let Some(slot) = self.slots.get(usize::from(at)) else { break };
                match &slot.post {
                    Some(post) if bucket(&post.feature.sketch, band) != wanted => break,
                    Some(post) if is_wanted(post) => _ = found.insert(usize::from(at)),
                    Some(_) | None => {}
                }
                at = slot.previous[band];
            }
        }
        found.into_iter().filter_map(|at| self.slots[at].post.clone()).collect()
    }

    /// Adds a post in place of the oldest.
    pub(super) fn push(&mut self, post: Sighting) {
        self.heads.resize(BANDS << BUCKET_BITS, NO_SLOT);
        let previous = std::array::from_fn(|band| {
            std::mem::replace(&mut self.heads[bucket(&post.feature.sketch, band)], self.next)
        });
        self.store(Slot { post: Some(post), previous });
    }

    /// Adds a post that only [`Self::take`] finds.
    pub(super) fn push_unindexed(&mut self, post: Sighting) {
        self.store(Slot { post: Some(post), previous: [NO_SLOT; BANDS] });
    }

    fn store(&mut self, slot: Slot) {
        match self.slots.get_mut(usize::from(self.next)) {
            Some(oldest) => *oldest = slot,
            None => self.slots.push(slot),
        }
        self.next = (self.next + 1) % POSTS_MAX;
    }

    /// Removes and returns all posts that pass a test.
    pub(super) fn take(&mut self, is_wanted: impl Fn(&Sighting) -> bool) -> Vec<Sighting> {
        self.slots.iter_mut().filter_map(|slot| slot.post.take_if(|post| is_wanted(post))).collect()
    }
}
