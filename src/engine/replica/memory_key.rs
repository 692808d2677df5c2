//! The key of a row in memory. Most keys fit inline, so a lookup neither follows pointers nor calls `memcmp`.

use std::cmp::Ordering;
use std::fmt;

/// The bytes that are stored inline: enough for a post or a record in any list.
const HEAD_BYTES: usize = 64;

/// A byte string, ordered as its bytes are.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Key {
    /// The first bytes, padded with zeros.
    head: [u8; HEAD_BYTES],
    whole: Whole,
}

#[derive(Clone, PartialEq, Eq)]
enum Whole {
    /// This many bytes of the head.
    Inline(usize),
    Long(Box<[u8]>),
}

impl Key {
    pub(super) fn new(bytes: &[u8]) -> Self {
        let mut head = [0; HEAD_BYTES];
        let length = bytes.len().min(HEAD_BYTES);
        head[..length].copy_from_slice(&bytes[..length]);
        Self { head, whole: if length == bytes.len() { Whole::Inline(length) } else { Whole::Long(bytes.into()) } }
    }

    pub(super) fn bytes(&self) -> &[u8] {
        match &self.whole {
            Whole::Inline(length) => &self.head[..*length],
            Whole::Long(bytes) => bytes,
        }
    }
}

impl Ord for Key {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        for (own, other) in self.head.as_chunks().0.iter().zip(other.head.as_chunks().0) {
            if own != other {
                return u64::from_be_bytes(*own).cmp(&u64::from_be_bytes(*other));
            }
        }
        self.bytes().cmp(other.bytes())
    }
}

impl PartialOrd for Key {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.bytes().fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_keep_their_bytes_and_order_around_the_inline_limit() {
        let mut all = Vec::new();
        for length in [0, 1, 7, 8, 9, HEAD_BYTES - 2, HEAD_BYTES - 1, HEAD_BYTES, 200] {
            for (fill, end) in
                [0, 1, 255].into_iter().flat_map(|fill| [&[][..], &[0], &[1], &[0, 255]].map(|end| (fill, end)))
            {
                all.push([&vec![fill; length], end].concat());
            }
        }
        for one in &all {
            assert_eq!(Key::new(one).bytes(), one);
            for other in &all {
                assert_eq!(Key::new(one).cmp(&Key::new(other)), one.cmp(other), "{one:?} and {other:?}");
            }
        }
    }
}
