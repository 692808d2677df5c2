//! When rows with a prefix last changed, as far as a table of fixed size remembers. The [cache](super::cache) validates its
//! values against it.
//!
//! Prefixes are spread over buckets by their hash. A bucket holds its last few prefixes, and the step at which it last forgot
//! one. That step stands for all other prefixes, so the table may report a change that did not happen, but never misses one.

/// Counts the times that the cache has followed the store.
pub(crate) type Step = u32;

/// The prefixes in a bucket, which then fills one line of the processor's cache.
const WAYS: usize = 7;

#[derive(Debug, Clone, Copy, Default)]
#[repr(align(64))]
struct Bucket {
    /// The most recently changed come first.
    hashes: [u32; WAYS],
    steps: [Step; WAYS],
    /// No other prefix has changed after this step.
    others: Step,
}

/// The table. The number of its buckets is a power of two.
#[derive(Debug)]
pub(crate) struct RecentChanges(Vec<Bucket>);

impl RecentChanges {
    pub(crate) fn new() -> Self {
        Self(vec![Bucket::default()])
    }

    /// Grows to at most so many bytes.
    pub(crate) fn grow_to(&mut self, bytes: usize) {
        while 2 * size_of_val(&self.0[..]) <= bytes {
            // A hash now leads to its old bucket, or to a copy of it.
            self.0.extend_from_within(..);
        }
    }

    fn index(&self, hash: u32) -> usize {
        hash as usize & (self.0.len() - 1)
    }

    /// Records a change. Steps must not decrease.
    pub(crate) fn record(&mut self, hash: u32, step: Step) {
        let index = self.index(hash);
        let bucket = &mut self.0[index];
        let known = bucket.hashes.iter().position(|other| *other == hash);
        if known.is_none() {
            bucket.others = bucket.steps[WAYS - 1];
        }
        let replaced = known.unwrap_or(WAYS - 1);
        bucket.hashes.copy_within(..replaced, 1);
        bucket.steps.copy_within(..replaced, 1);
        bucket.hashes[0] = hash;
        bucket.steps[0] = step;
    }

    /// A step after which no row with this prefix has changed.
    pub(crate) fn last_change(&self, hash: u32) -> Step {
        let bucket = &self.0[self.index(hash)];
        bucket.hashes.iter().position(|other| *other == hash).map_or(bucket.others, |way| bucket.steps[way])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn no_change_is_missed_and_the_last_ones_are_exact(changes in proptest::collection::vec((0..40_u32, 0..300_usize), 0..200)) {
            let mut table = RecentChanges::new();
            let mut last = [0; 40];
            for (step, (hash, bytes)) in (1..).zip(changes) {
                table.grow_to(bytes.min(2 * step as usize));
                table.record(hash, step);
                last[hash as usize] = step;
                for (hash, changed) in (0..).zip(last) {
                    assert!((changed..=changed.max(step.saturating_sub(7))).contains(&table.last_change(hash)));
                }
            }
        }
    }
}
