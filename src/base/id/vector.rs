//! Version vectors. Each is a sorted list rather than a map: it has few origins, and is copied for every post of a
//! timeline.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Deserializer, Serialize, de};

use super::entry::{EntryId, Origin, Seq};
use crate::limits;

/// The origins that a lookup tests one by one.
const SCANNED_MAX: usize = 8;

/// A set of log entries, which also serves as the cursor of a timeline or a stream.
///
/// It maps each origin to the highest sequence number that is included without a gap. Origins at zero are omitted.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize)]
pub struct VersionVector(Vec<(Origin, Seq)>);

impl VersionVector {
    /// The empty vector.
    pub const fn new() -> Self {
        Self(Vec::new())
    }

    /// The highest sequence number of `origin`; zero if the vector does not have that origin.
    #[inline]
    pub fn get(&self, origin: Origin) -> Seq {
        self.place(origin).map_or(Seq::ZERO, |at| self.0[at].1)
    }

    /// The index of an origin, or else the index at which to insert it.
    #[inline]
    fn place(&self, origin: Origin) -> Result<usize, usize> {
        // Most vectors have one origin per host, and testing those for equality is faster than a binary search.
        let among_first = self.0.iter().take(SCANNED_MAX).position(|(own, _)| *own == origin);
        among_first.map_or_else(|| self.0.binary_search_by_key(&origin, |(origin, _)| *origin), Ok)
    }

    /// Whether the vector includes this entry.
    #[inline]
    pub fn holds(&self, entry: EntryId) -> bool {
        entry.seq <= self.get(entry.origin)
    }

    /// Whether the vector includes every entry of `other`.
    pub fn covers(&self, other: &Self) -> bool {
        other.iter().all(|(origin, seq)| seq <= self.get(origin))
    }

    /// Sets the sequence number of an origin, even to a lower one.
    pub fn set(&mut self, origin: Origin, seq: Seq) {
        match (self.place(origin), seq) {
            (Ok(at), Seq::ZERO) => _ = self.0.remove(at),
            (Ok(at), _) => self.0[at].1 = seq,
            (Err(_), Seq::ZERO) => {}
            (Err(at), _) => self.0.insert(at, (origin, seq)),
        }
    }

    /// Raises the sequence number of an origin. A lower number is ignored.
    pub fn raise(&mut self, origin: Origin, seq: Seq) {
        if seq > self.get(origin) {
            self.set(origin, seq);
        }
    }

    /// Adds every entry of `other`: each origin gets the higher of the two sequence numbers.
    pub fn merge(&mut self, other: &Self) {
        // Not one by one: a peer may send very many.
        let mut new = Vec::new();
        for (origin, seq) in other.iter() {
            match self.place(origin) {
                Ok(at) => self.0[at].1 = self.0[at].1.max(seq),
                Err(_) => new.push((origin, seq)),
            }
        }
        if !new.is_empty() {
            self.0.extend(new);
            self.0.sort_unstable();
        }
    }

    /// The entries that both vectors include.
    #[must_use]
    pub fn common(&self, other: &Self) -> Self {
        self.iter().map(|(origin, seq)| (origin, seq.min(other.get(origin)))).collect()
    }

    /// The origins with their sequence numbers, sorted by origin.
    pub fn iter(&self) -> impl Iterator<Item = (Origin, Seq)> + '_ {
        self.0.iter().copied()
    }

    /// The number of origins.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether the vector includes no entries.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl FromIterator<(Origin, Seq)> for VersionVector {
    fn from_iter<I: IntoIterator<Item = (Origin, Seq)>>(items: I) -> Self {
        Self::from(Vec::from_iter(items))
    }
}

impl<'de> Deserialize<'de> for VersionVector {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let pairs = Vec::<(Origin, Seq)>::deserialize(from)?;
        if pairs.len() > limits::DECODED_ORIGINS_MAX {
            return Err(de::Error::invalid_length(pairs.len(), &"no more origins than a cluster can have"));
        }
        let mut vector = Self::from(pairs);
        vector.0.shrink_to_fit();
        Ok(vector)
    }
}

/// The input may be in any order. If an origin appears twice, the last occurrence counts.
impl From<Vec<(Origin, Seq)>> for VersionVector {
    fn from(mut pairs: Vec<(Origin, Seq)>) -> Self {
        if !pairs.is_sorted_by(|one, next| one.0 < next.0) {
            pairs = BTreeMap::from_iter(pairs).into_iter().collect();
        }
        pairs.retain(|(_, seq)| *seq != Seq::ZERO);
        Self(pairs)
    }
}

impl fmt::Debug for VersionVector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::convert::{decode, encode};

    fn origin(incarnation: u32) -> Origin {
        Origin { host: "h".parse().unwrap(), incarnation }
    }

    #[test]
    fn a_vector_covers_what_it_holds() {
        let small: VersionVector = [(origin(1), Seq(3))].into_iter().collect();
        let large: VersionVector = [(origin(1), Seq(5)), (origin(2), Seq(1))].into_iter().collect();
        assert!(large.covers(&small) && !small.covers(&large));
    }

    #[test]
    fn origins_are_found_beyond_the_scanned_ones() {
        let mut vector = VersionVector::new();
        (1..=20).rev().for_each(|number| vector.set(origin(2 * number), Seq(number.into())));
        assert!(vector.len() > SCANNED_MAX && vector.0.is_sorted());
        for number in 1..=20 {
            assert_eq!([0, 1].map(|odd| vector.get(origin(2 * number + odd))), [Seq(number.into()), Seq::ZERO]);
        }
    }

    #[test]
    fn a_long_vector_is_refused_or_takes_little_room() {
        let decoded = |count| {
            let sent: Vec<_> = (0..).take(count).map(|number| (origin(number), Seq(u64::from(number == 0)))).collect();
            decode::<VersionVector>(&encode(&sent)).map(|vector| vector.0.capacity())
        };
        assert_eq!(decoded(1_024), Ok(1));
        assert!(decoded(1_025).is_err());
    }

    #[test]
    fn what_a_peer_sends_is_put_in_order() {
        let sent = [(3, 1), (1, 9), (2, 0), (1, 4)].map(|(number, seq)| (origin(number), Seq(seq)));
        let vector: VersionVector = decode(&encode(&sent[..])).unwrap();
        assert_eq!(vector.iter().collect::<Vec<_>>(), [(origin(1), Seq(4)), (origin(3), Seq(1))]);
    }
}
