//! The compression of a [group](super::group): LZ77, adapted to a few short rows.
//!
//! A row mostly repeats the one before it, between random ids. So a copy from a recent distance takes one byte, and request
//! ids, which are base 32, take five bits per digit. General codecs need far longer input to do as well.
//!
//! The output is a sequence of operations. The upper three bits of an operation's first byte are its kind, and the lower five
//! are its length minus one. Numbers are little-endian. Copies may reach into [`RUN`] zeros before the text.
//!
//! | kind | followed by | yields |
//! |---|---|---|
//! | 0 | the bytes | those |
//! | 1 | five bits per digit, in whole bytes | the digits `0`–`9` and `a`–`v` |
//! | 2, 3 | nothing | a copy from the last distance, or from the one before it |
//! | 4, 5 | a distance, in one or two bytes | a copy |

/// The longest operation. The decoder always moves so many bytes, which is faster than moving an exact number.
pub(super) const RUN: usize = 32;
const BYTES: u8 = 0;
const DIGITS: u8 = 1;
const SAME: u8 = 2;
const OTHER: u8 = 3;
const NEAR: u8 = 4;
const FAR: u8 = 5;
/// Fewer digits are not worth an operation of their own.
const DIGITS_MIN: usize = 8;
const HASH_BITS: u32 = 11;

/// Appends the compressed form of a text.
pub(super) fn compress(text: &[u8], out: &mut Vec<u8>) {
    let end = RUN + text.len();
    let text = [&[0; RUN], text, &[0; RUN]].concat();
    // The last position of each hash of four bytes, modulo 2^16.
    let mut seen = [0_u16; 1 << HASH_BITS];
    let mut at = RUN;
    let mut written = RUN;
    let mut distances = [RUN; 2];
    while at < end {
        let next = word(&text, at);
        let slot = &mut seen[((next << 32).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (64 - HASH_BITS)) as usize];
        let position = u16::from_le_bytes([at.to_le_bytes()[0], at.to_le_bytes()[1]]);
        let found = usize::from(position.wrapping_sub(std::mem::replace(slot, position)));
        let starts_alike = |distance: usize| (word(&text, at - distance) ^ next) << 40 == 0;
        if !(starts_alike(distances[0]) | starts_alike(distances[1]) | starts_alike(found)) {
            at += 1;
            continue;
        }
        let new = if found < 256 { (NEAR, found, 1) } else { (FAR, found, 2) };
        let [same, other, new] =
            [(SAME, distances[0], 0), (OTHER, distances[1], 0), new].map(|(kind, distance, cost)| {
                let length = equal_bytes(&text, at - distance, at).min(distance).min(end - at);
                (length.saturating_sub(cost), std::cmp::Reverse(kind), length, distance, cost)
            });
        let (gain, kind, length, distance, cost) = same.max(other).max(new);
        if gain < 3 {
            at += 1;
            continue;
        }
        push_literals(&text[written..at], out);
        out.push(head(kind.0, length));
        out.extend_from_slice(&distance.to_le_bytes()[..cost]);
        if kind.0 != SAME {
            distances = [distance, distances[0]];
        }
        at += length;
        written = at;
    }
    push_literals(&text[written..end], out);
}

fn word(bytes: &[u8], at: usize) -> u64 {
    bytes[at..].first_chunk().copied().map_or(0, u64::from_le_bytes)
}

/// The number of equal bytes at two positions, up to [`RUN`].
fn equal_bytes(text: &[u8], one: usize, other: usize) -> usize {
    for offset in (0..RUN).step_by(8) {
        let difference = word(text, one + offset) ^ word(text, other + offset);
        if difference != 0 {
            return offset + difference.trailing_zeros() as usize / 8;
        }
    }
    RUN
}

fn head(kind: u8, length: usize) -> u8 {
    kind << 5 | (length - 1).to_le_bytes()[0]
}

fn is_digit(byte: u8) -> bool {
    (byte.wrapping_sub(b'0') < 10) | (byte.wrapping_sub(b'a') < 22)
}

fn push_literals(mut rest: &[u8], out: &mut Vec<u8>) {
    while !rest.is_empty() {
        let mut run = 0;
        let reached = rest.iter().position(|byte| {
            run = (run + 1) * usize::from(is_digit(*byte));
            run == DIGITS_MIN
        });
        let (bytes, after) = rest.split_at(reached.map_or(rest.len(), |last| last + 1 - DIGITS_MIN));
        for chunk in bytes.chunks(RUN) {
            out.push(head(BYTES, chunk.len()));
            out.extend_from_slice(chunk);
        }
        let digits;
        (digits, rest) = after.split_at(after.iter().take(RUN).take_while(|byte| is_digit(**byte)).count());
        out.extend((!digits.is_empty()).then(|| head(DIGITS, digits.len())));
        for eight in digits.chunks(8) {
            let value = |digit: u8| u64::from(digit - b'0' - u8::from(digit > b'9') * (b'a' - b'9' - 1));
            let bits = eight.iter().rfold(0, |bits, digit| bits << 5 | value(*digit));
            out.extend_from_slice(&bits.to_le_bytes()[..(eight.len() * 5).div_ceil(8)]);
        }
    }
}

/// The eight digits in the lower 40 bits, computed in parallel.
fn digits(bits: u64) -> [u8; 8] {
    const EACH: u64 = 0x0101_0101_0101_0101;
    let halves = (bits & 0xf_ffff) | (bits & 0xff_fff0_0000) << 12;
    let quarters = (halves & 0x0000_03ff_0000_03ff) | (halves & 0x000f_fc00_000f_fc00) << 6;
    let values = (quarters & 0x001f_001f_001f_001f) | (quarters & 0x03e0_03e0_03e0_03e0) << 3;
    let letters = ((values + 22 * EACH) >> 5) & EACH;
    (values + u64::from(b'0') * EACH + letters * u64::from(b'a' - b'9' - 1)).to_le_bytes()
}

/// Decompresses a text of a known length. Any [`RUN`] bytes must follow the input, and as many precede the result.
pub(super) fn decompress(mut input: &[u8], length: usize) -> Option<Vec<u8>> {
    let end = RUN + length.min(input.len() * RUN);
    let mut text = vec![0; end + RUN];
    let mut at = RUN;
    let mut distances = [RUN; 2];
    while at < end {
        let (head, rest) = input.split_first()?;
        let kind = head >> 5;
        let count = usize::from(head & 31) + 1;
        let mut run = *rest.first_chunk::<RUN>()?;
        let used = match kind {
            BYTES => count,
            DIGITS => {
                run = *[0, 5, 10, 15].map(|at| digits(word(rest, at))).as_flattened().first_chunk()?;
                (count * 5).div_ceil(8)
            }
            _ => {
                let [near, far] = [rest[0].into(), u16::from_le_bytes([rest[0], rest[1]]).into()];
                let distance = *[distances[0], distances[1], near, far].get(usize::from(kind - SAME))?;
                distances = [distance, if kind == SAME { distances[1] } else { distances[0] }];
                run = *text.get(at.checked_sub(distance)?..)?.first_chunk()?;
                usize::from(kind.saturating_sub(OTHER))
            }
        };
        *text.get_mut(at..)?.first_chunk_mut()? = run;
        input = &rest[used..];
        at += count;
    }
    text.truncate(end);
    (at - RUN == length && input.len() == RUN).then_some(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;

    fn restored(compressed: &[u8], length: usize) -> Option<Vec<u8>> {
        decompress(&[compressed, &[0; RUN]].concat(), length).map(|text| text[RUN..].to_vec())
    }

    /// A change needs a new disk format.
    #[test]
    fn each_operation_keeps_its_meaning() {
        let compressed = b"\x02ann\x21\xe9\x03\x41\x82\x07\x60\xa1\x08\x00";
        assert_eq!(restored(compressed, 13).unwrap(), b"ann9v\0\0ann\x009v");
    }

    proptest! {
        #[test]
        fn any_text_is_restored(
            parts in vec(prop_oneof![vec(any::<u8>(), 0..50), vec(0..2_u8, 0..90), "[0-9a-w]{0,70}".prop_map(Vec::from)], 9),
            order in prop_oneof![20 => vec(0..9_usize, 0..60), 1 => vec(0..9_usize, 4_000)],
        ) {
            let text = Vec::from_iter(order.iter().flat_map(|at| parts[*at].clone()));
            let mut compressed = Vec::new();
            compress(&text, &mut compressed);
            assert_eq!(restored(&compressed, text.len()), Some(text));
        }

        #[test]
        fn garbage_gives_the_stated_length_or_nothing(bytes in vec(any::<u8>(), 0..20), length in 0..200_usize) {
            assert!(restored(&bytes, length).is_none_or(|text| text.len() == length));
        }
    }
}
