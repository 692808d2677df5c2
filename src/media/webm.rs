//! WebM. Tags, attachments and the title are overwritten in place with padding, so that no offset changes.

use std::ops::Range;

use super::model::{Format, MediaError};
use super::stream::{Codec, Streams};

const SEGMENT: u64 = 0x1853_8067;
const INFO: u64 = 0x1549_a966;
const TRACKS: u64 = 0x1654_ae6b;
const TRACK: u64 = 0xae;
const VIDEO: u64 = 0xe0;
const CLUSTER: u64 = 0x1f43_b675;
const TIMESTAMP_SCALE: u64 = 0x2a_d7b1;
const DURATION: u64 = 0x4489;
const CODEC: u64 = 0x86;
const WIDTH: u64 = 0xb0;
const HEIGHT: u64 = 0xba;
const DISPLAY_WIDTH: u64 = 0x54b0;
const DISPLAY_HEIGHT: u64 = 0x54ba;
/// Tags, attachments, chapters, the title and the date.
const METADATA: [u64; 5] = [0x1254_c367, 0x1941_a469, 0x1043_a770, 0x7ba9, 0x4461];
const VOID: u8 = 0xec;

/// Removes the metadata from a file, and describes its tracks.
pub(super) fn strip(file: &mut [u8]) -> Result<Streams, MediaError> {
    strip_checked(file).ok_or_else(|| MediaError::damaged("its WebM structure is incomplete"))
}

/// Walks the elements in file order. It steps into the parents that matter, so their size may be unknown, as it is in a
/// browser's recording.
fn strip_checked(file: &mut [u8]) -> Option<Streams> {
    let mut streams = Streams::new(Format::WebM, Format::WebM);
    let mut at = 0;
    let mut clusters = 0_u64;
    let mut size = (0, 0);
    let mut scale_ns = 1_000_000;
    let mut duration = None;
    while at < file.len() {
        let (id, id_bytes) = varint(file, at)?;
        let (length, length_bytes) = varint(file, at + id_bytes)?;
        let start = at + id_bytes + length_bytes;
        if matches!(id, SEGMENT | INFO | TRACKS | TRACK | VIDEO | CLUSTER) {
            clusters += u64::from(id == CLUSTER);
            at = start;
            continue;
        }
        // The length's highest set bit only marks its width.
        let end = start.checked_add(usize::try_from(length ^ (1 << (7 * length_bytes))).ok()?)?;
        let body = file.get(start..end)?;
        match id {
            TIMESTAMP_SCALE => scale_ns = u32::try_from(integer(body)).ok()?,
            DURATION if body.len() == 4 => duration = Some(f32::from_be_bytes(*body.first_chunk()?).into()),
            DURATION => duration = body.first_chunk().copied().map(f64::from_be_bytes),
            WIDTH => size.0 = size.0.max(u32::try_from(integer(body)).ok()?),
            HEIGHT => size.1 = size.1.max(u32::try_from(integer(body)).ok()?),
            DISPLAY_WIDTH => streams.aspect.0 = u32::try_from(integer(body)).unwrap_or(0),
            DISPLAY_HEIGHT => streams.aspect.1 = u32::try_from(integer(body)).unwrap_or(0),
            CODEC => match body {
                b"V_VP8" | b"V_VP9" | b"V_AV1" => streams.video.push(Codec::Playable),
                [b'V', ..] => streams.video.push(Codec::Other),
                b"A_OPUS" => streams.audio.push(Codec::Playable),
                b"A_VORBIS" => streams.audio.push(Codec::Dated),
                _ => streams.audio.push(Codec::Other),
            },
            _ if METADATA.contains(&id) => erase(file, at..end),
            _ => {}
        }
        at = end;
    }
    let duration =
        duration.and_then(|ticks| std::time::Duration::try_from_secs_f64(ticks * f64::from(scale_ns) / 1e9).ok());
    streams.size = size;
    streams.duration_ms = duration.and_then(|duration| duration.as_millis().try_into().ok());
    (clusters > 0).then_some(streams)
}

/// A variable-length integer with its width marker, and its number of bytes.
fn varint(file: &[u8], at: usize) -> Option<(u64, usize)> {
    let bytes = usize::try_from(file.get(at).filter(|first| **first != 0)?.leading_zeros()).ok()? + 1;
    Some((integer(file.get(at..at + bytes)?), bytes))
}

fn integer(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |value, byte| value << 8 | u64::from(*byte))
}

/// Turns an element, which has at least two bytes, into padding of the same length.
fn erase(file: &mut [u8], element: Range<usize>) {
    let element = &mut file[element];
    let length_bytes = (element.len() - 1).min(8);
    let length = (element.len() - 1 - length_bytes) as u64 | 1 << (7 * length_bytes);
    element.fill(0);
    element[0] = VOID;
    element[1..=length_bytes].copy_from_slice(&length.to_be_bytes()[8 - length_bytes..]);
}
