//! Animated GIF, WebP and PNG. Encoding them again would cost quality and much time, so every frame is decoded as a
//! check, and the blocks that hold frames are copied. All other blocks, which may hold metadata, are dropped.

use std::io::Cursor;

use image::codecs::gif::GifDecoder;
use image::codecs::png::PngDecoder;
use image::codecs::webp::WebPDecoder;
use image::{AnimationDecoder, Frames, ImageFormat};

use super::model::{Format, MediaError};

/// The most frames in an animation.
const FRAMES_MAX: usize = 1_000;
/// The most pixels in all frames together, which bounds the time to decode them here and in every reader's browser.
const PIXELS_MAX: u64 = 500_000_000;

/// Copies the blocks of a file that are kept; `None` if one is incomplete.
type Copier = fn(&[u8]) -> Option<Vec<u8>>;

/// The animation without its metadata; `None` for a still picture. The caller has checked the size of one frame.
#[expect(clippy::wildcard_enum_match_arm, reason = "no other format is animated")]
pub(super) fn strip(bytes: &[u8], format: ImageFormat) -> Result<Option<(Format, Vec<u8>)>, MediaError> {
    let input = Cursor::new(bytes);
    let (format, frames, copy): (_, _, Copier) = match format {
        ImageFormat::Gif => (Format::Gif, GifDecoder::new(input)?.into_frames(), copy_gif),
        ImageFormat::WebP => match WebPDecoder::new(input)? {
            decoder if decoder.has_animation() => (Format::WebP, decoder.into_frames(), copy_webp),
            _ => return Ok(None),
        },
        ImageFormat::Png => match PngDecoder::new(input)? {
            decoder if decoder.is_apng()? => (Format::Png, decoder.apng()?.into_frames(), copy_png),
            _ => return Ok(None),
        },
        _ => return Ok(None),
    };
    if count(frames)? < 2 {
        return Ok(None);
    }
    Ok(Some((format, copy(bytes).ok_or_else(|| MediaError::damaged("a block of the animation is incomplete"))?)))
}

fn count(frames: Frames<'_>) -> Result<usize, MediaError> {
    let mut count = 0;
    let mut pixels = 0;
    for frame in frames {
        let (width, height) = frame?.buffer().dimensions();
        count += 1;
        pixels += u64::from(width) * u64::from(height);
        if count > FRAMES_MAX || pixels > PIXELS_MAX {
            return Err(MediaError::TooLarge(format!(
                "An animation can have at most {FRAMES_MAX} frames, and {PIXELS_MAX} pixels in all. Upload it as a video"
            )));
        }
    }
    Ok(count)
}

/// Keeps the header, the frames with their timing, and the loop count.
fn copy_gif(bytes: &[u8]) -> Option<Vec<u8>> {
    let palette = |flags: u8| if flags & 0x80 == 0 { 0 } else { 6_usize << (flags & 7) };
    let (header, mut rest) = bytes.split_at_checked(13 + palette(*bytes.get(10)?))?;
    let mut copy = header.to_vec();
    loop {
        let (mut length, is_kept) = match rest {
            [0x2c, ..] => (11 + palette(*rest.get(9)?), true),
            [0x21, label, data @ ..] => (2, *label == 0xf9 || data.starts_with(b"\x0bNETSCAPE2.0")),
            [0x3b, ..] | [] => break,
            _ => return None,
        };
        while let size @ 1.. = *rest.get(length)? {
            length += 1 + usize::from(size);
        }
        let block = rest.split_off(..=length)?;
        if is_kept {
            copy.extend(block);
        }
    }
    copy.push(0x3b);
    Some(copy)
}

/// Keeps the chunks that affect the pixels.
fn copy_png(bytes: &[u8]) -> Option<Vec<u8>> {
    const KEPT: [&[u8]; 12] =
        [b"IHDR", b"PLTE", b"tRNS", b"gAMA", b"cHRM", b"sRGB", b"iCCP", b"acTL", b"fcTL", b"IDAT", b"fdAT", b"IEND"];
    let (signature, mut rest) = bytes.split_at_checked(8)?;
    let mut copy = signature.to_vec();
    loop {
        let length = usize::try_from(u32::from_be_bytes(*rest.first_chunk()?)).ok()?;
        let chunk = rest.split_off(..length.checked_add(12)?)?;
        if KEPT.contains(&&chunk[4..8]) {
            copy.extend(chunk);
        }
        if &chunk[4..8] == b"IEND" {
            return Some(copy);
        }
    }
}

/// Keeps the header, the colour profile and the frames.
fn copy_webp(bytes: &[u8]) -> Option<Vec<u8>> {
    /// The flags in the header that announce EXIF and XMP.
    const METADATA: u8 = 0b1100;
    let length_at = |bytes: &[u8]| usize::try_from(u32::from_le_bytes(*bytes.get(4..)?.first_chunk()?)).ok();
    let mut rest = bytes.get(12..length_at(bytes)?.checked_add(8)?)?;
    let mut chunks = b"WEBP".to_vec();
    while !rest.is_empty() {
        let chunk = rest.split_off(..length_at(rest)?.checked_add(8)?.checked_next_multiple_of(2)?)?;
        if matches!(&chunk[..4], b"VP8X" | b"ICCP" | b"ANIM" | b"ANMF") {
            chunks.extend(chunk);
        }
    }
    *chunks.get_mut(12)? &= !METADATA;
    Some([b"RIFF", &u32::try_from(chunks.len()).ok()?.to_le_bytes()[..], &chunks].concat())
}
