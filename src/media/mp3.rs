//! MP3. Only the audio frames are kept, which drops ID3 and APE tags with their cover pictures.

use super::model::{Format, MediaError};
use super::stream::{Codec, Streams};

/// Kilobits per second by the index in a frame's header, for MPEG 1 and for MPEG 2 and 2.5.
const BIT_RATES: [[usize; 15]; 2] = [
    [0, 32, 40, 48, 56, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320],
    [0, 8, 16, 24, 32, 40, 48, 56, 64, 80, 96, 112, 128, 144, 160],
];
/// The sample rates of MPEG 1. MPEG 2 halves them, and MPEG 2.5 halves them again.
const SAMPLE_RATES: [usize; 3] = [44_100, 48_000, 32_000];

/// The length of the ID3 tags at the start of a file. Some programs put them before other formats too.
pub(super) fn tag_bytes(file: &[u8]) -> usize {
    let mut end = 0;
    while let Some([b'I', b'D', b'3', _, _, flags, size @ ..]) = file.get(end..end + 10) {
        let footer = if flags & 0x10 == 0 { 0 } else { 10 };
        end += 10 + footer + size.iter().fold(0, |size, byte| size << 7 | usize::from(byte & 0x7f));
    }
    end
}

/// Removes everything but the frames from a file.
pub(super) fn strip(file: &mut Vec<u8>) -> Result<Streams, MediaError> {
    let mut start = tag_bytes(file);
    start += file.iter().skip(start).take_while(|byte| **byte == 0).count();
    let mut end = start;
    let mut micros = 0;
    while let Some((bytes, duration)) = file.get(end..).and_then(frame).filter(|(bytes, _)| end + bytes <= file.len()) {
        end += bytes;
        micros += duration;
    }
    // What follows the frames must be a tag or an incomplete last frame. Anything else would be lost audio.
    let rest = file.get(end..).unwrap_or_default();
    let is_tag = [&b"TAG"[..], b"APETAGEX", b"LYRICS", b"ID3"].iter().any(|tag| rest.starts_with(tag));
    if end == start || !(is_tag || rest.len() < 2_048) {
        return Err(MediaError::damaged("an MP3 frame is invalid"));
    }
    file.truncate(end);
    file.drain(..start);
    let duration_ms = u32::try_from(micros / 1_000).ok();
    Ok(Streams { audio: vec![Codec::Playable], duration_ms, ..Streams::new(Format::Mp3, Format::Mp3) })
}

/// The bytes and the microseconds of the layer III frame that starts here.
fn frame(bytes: &[u8]) -> Option<(usize, usize)> {
    let [0xff, version, rates, _] = *bytes.first_chunk()? else { return None };
    let (table, divisor, samples) = match version & 0xfe {
        0xfa => (0, 1, 1_152),
        0xf2 => (1, 2, 576),
        0xe2 => (1, 4, 576),
        _ => return None,
    };
    let bit_rate = BIT_RATES[table].get(usize::from(rates >> 4)).filter(|rate| **rate > 0)? * 1_000;
    let sample_rate = SAMPLE_RATES.get(usize::from(rates >> 2 & 3))? / divisor;
    Some((samples / 8 * bit_rate / sample_rate + usize::from(rates >> 1 & 1), samples * 1_000_000 / sample_rate))
}
