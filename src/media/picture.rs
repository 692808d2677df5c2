//! Turns a picture into what is stored: upright, in sRGB, scaled down and encoded again, so that no metadata survives.

use std::fs;
use std::path::Path;

use fast_image_resize::images::Image;
use fast_image_resize::{FilterType, MulDiv, PixelType, ResizeAlg, ResizeOptions, Resizer};
use image::buffer::ConvertBuffer;
use image::codecs::jpeg::JpegEncoder;
use image::codecs::png::{self, PngEncoder};
use image::metadata::Orientation;
use image::{DynamicImage, ImageFormat, RgbImage, RgbaImage};

use super::decode::{Decoded, decode, to_srgb};
use super::detect::HEIF;
use super::model::{Format, MediaError, OUTPUT, PREVIEW, Processed, Purpose, Rendition};
use super::{animation, heic};

/// The most pixels in a stored picture. A 12-megapixel JPEG reaches it by decoding at half its size, which is fast.
const STORED_PIXELS: u64 = 3_000_000;
/// The most pixels in a preview.
const PREVIEW_PIXELS: u64 = 400_000;
/// The pixels from which a blurhash is computed.
const BLURHASH_PIXELS: u64 = 1_024;
const AVATAR_SIDE: u32 = 400;
/// The width and height of the site's icon. A smaller picture is enlarged, because the web UI's manifest states this size.
pub const ICON_SIDE: u32 = 512;
const EMOJI_PIXELS: u64 = 128 * 128;
/// An animation is not scaled down, and a page may show dozens of emoji.
const ANIMATED_EMOJI_BYTES_MAX: usize = 256_000;
/// A larger animated avatar or header becomes a still picture, because a timeline loads dozens of avatars.
const ANIMATED_PROFILE_BYTES_MAX: usize = 2_000_000;
const HEADER_PIXELS: u64 = 1_500 * 500;
const JPEG_QUALITY: u8 = 85;
/// An opaque picture stays lossless up to this size. Screenshots are smaller, and photos larger.
const PNG_BYTES_MAX: usize = 1 << 20;

/// Writes the output and the preview of a picture into `folder`.
pub(super) fn process(
    bytes: &[u8],
    format: ImageFormat,
    purpose: Purpose,
    pixels_max: u64,
    folder: &Path,
) -> Result<Processed, MediaError> {
    let (pixels, square) = match purpose {
        Purpose::Attachment => (STORED_PIXELS, None),
        // A square is cropped, so it needs more pixels than it keeps.
        Purpose::Avatar => (STORED_PIXELS, Some(AVATAR_SIDE)),
        Purpose::Icon => (STORED_PIXELS, Some(ICON_SIDE)),
        Purpose::Thumbnail => (PREVIEW_PIXELS, None),
        Purpose::Header => (HEADER_PIXELS, None),
        Purpose::Emoji => (EMOJI_PIXELS, None),
    };
    let mut decoded = match format == HEIF {
        true => heic::decode(bytes, pixels_max, pixels, folder)?,
        false => decode(bytes, format, pixels_max, pixels)?,
    };
    let stored_size = decoded.pixels.dimensions();
    let animation = match purpose {
        Purpose::Attachment | Purpose::Emoji => animation::strip(bytes, format)?,
        Purpose::Avatar | Purpose::Header
            if bytes.len() <= ANIMATED_PROFILE_BYTES_MAX && fit(stored_size, STORED_PIXELS) == stored_size =>
        {
            animation::strip(bytes, format).ok().flatten()
        }
        Purpose::Avatar | Purpose::Header | Purpose::Icon | Purpose::Thumbnail => None,
    };
    if let Some((_, bytes)) = &animation {
        if purpose == Purpose::Emoji && bytes.len() > ANIMATED_EMOJI_BYTES_MAX {
            let max = ANIMATED_EMOJI_BYTES_MAX / 1_000;
            return Err(MediaError::TooLarge(format!("An animated emoji can have at most {max} kB")));
        }
        // The animation loses its orientation with its metadata, and the preview must match it.
        decoded.orientation = Orientation::NoTransforms;
    }
    let side =
        square.map(|side| if purpose == Purpose::Icon { side } else { side.min(stored_size.0).min(stored_size.1) });
    let picture = normalize(decoded, side.map_or_else(|| fit(stored_size, pixels), |side| (side, side)))?;
    let small = resize(picture.clone(), fit(picture.dimensions(), PREVIEW_PIXELS))?;
    let wants_preview =
        animation.is_some() || (purpose == Purpose::Attachment && small.dimensions() != picture.dimensions());
    let output = match animation {
        Some((format, bytes)) => {
            fs::write(folder.join(OUTPUT), bytes).map(|()| Rendition { format, size: stored_size })?
        }
        None => {
            write(&picture, if purpose == Purpose::Icon { ImageFormat::Png } else { format }, &folder.join(OUTPUT))?
        }
    };
    let still = if purpose == Purpose::Header { &picture } else { &small };
    let preview = wants_preview.then(|| write(still, ImageFormat::Jpeg, &folder.join(PREVIEW))).transpose()?;
    Ok(Processed { output, preview, blurhash: blurhash(&small), duration_ms: None, is_loop: false })
}

/// Writes a frame of a video, given as a PNG, as the preview in `folder`. Returns its blurhash too.
pub(super) fn preview_of_frame(
    png: &[u8],
    pixels_max: u64,
    folder: &Path,
) -> Result<(Rendition, Option<String>), MediaError> {
    let decoded = decode(png, ImageFormat::Png, pixels_max, PREVIEW_PIXELS)?;
    let size = fit(decoded.pixels.dimensions(), PREVIEW_PIXELS);
    let small = normalize(decoded, size)?;
    Ok((write(&small, ImageFormat::Jpeg, &folder.join(PREVIEW))?, blurhash(&small)))
}

/// The largest size with this shape and at most so many pixels. Nothing is enlarged.
fn fit((width, height): (u32, u32), pixels: u64) -> (u32, u32) {
    let side = |side: u32, other: u32| {
        let scaled = (pixels * u64::from(side) / u64::from(other.max(1))).isqrt();
        u32::try_from(scaled).unwrap_or(side).min(side).max(1)
    };
    (side(width, height), side(height, width))
}

/// Scales to `size`, converts to sRGB and turns upright.
fn normalize(Decoded { pixels, orientation, profile }: Decoded, size: (u32, u32)) -> Result<RgbaImage, MediaError> {
    let mut pixels = resize(pixels, size)?;
    if let Some(converted) = profile.and_then(|profile| to_srgb(&profile, &pixels)) {
        pixels.copy_from_slice(&converted);
    }
    let mut upright = DynamicImage::ImageRgba8(pixels);
    upright.apply_orientation(orientation);
    Ok(upright.into_rgba8())
}

/// Scales a picture, and crops it around its centre if the shapes differ.
fn resize(picture: RgbaImage, (width, height): (u32, u32)) -> Result<RgbaImage, MediaError> {
    if picture.dimensions() == (width, height) {
        return Ok(picture);
    }
    // The resizer would multiply the alpha into a copy.
    let alpha = (!is_opaque(&picture)).then(MulDiv::new);
    let source = Image::from_vec_u8(picture.width(), picture.height(), picture.into_raw(), PixelType::U8x4);
    let mut source = source.map_err(MediaError::damaged)?;
    let mut scaled = Image::new(width, height, PixelType::U8x4);
    alpha.iter().try_for_each(|alpha| alpha.multiply_alpha_inplace(&mut source)).map_err(MediaError::damaged)?;
    let options = ResizeOptions::new()
        .resize_alg(ResizeAlg::Convolution(FilterType::CatmullRom))
        .fit_into_destination(None)
        .use_alpha(false);
    Resizer::new().resize(&source, &mut scaled, &options).map_err(MediaError::damaged)?;
    alpha.iter().try_for_each(|alpha| alpha.divide_alpha_inplace(&mut scaled)).map_err(MediaError::damaged)?;
    RgbaImage::from_raw(width, height, scaled.into_vec()).ok_or_else(|| MediaError::damaged("it cannot be scaled"))
}

fn is_opaque(picture: &RgbaImage) -> bool {
    picture.as_chunks().0.iter().all(|[_, _, _, alpha]| *alpha == u8::MAX)
}

/// Encodes a picture as PNG if it is transparent, or if its `source` was lossless and it stays small. Otherwise as JPEG.
fn write(picture: &RgbaImage, source: ImageFormat, path: &Path) -> Result<Rendition, MediaError> {
    let mut bytes = Vec::new();
    let png = |bytes| PngEncoder::new_with_quality(bytes, png::CompressionType::Default, png::FilterType::Adaptive);
    let format = if is_opaque(picture) {
        let opaque: RgbImage = picture.convert();
        if matches!(source, ImageFormat::Png | ImageFormat::Gif) {
            opaque.write_with_encoder(png(&mut bytes))?;
        }
        if (1..=PNG_BYTES_MAX).contains(&bytes.len()) {
            Format::Png
        } else {
            bytes.clear();
            opaque.write_with_encoder(JpegEncoder::new_with_quality(&mut bytes, JPEG_QUALITY))?;
            Format::Jpeg
        }
    } else {
        picture.write_with_encoder(png(&mut bytes))?;
        Format::Png
    };
    fs::write(path, bytes)?;
    Ok(Rendition { format, size: picture.dimensions() })
}

fn blurhash(picture: &RgbaImage) -> Option<String> {
    let tiny = resize(picture.clone(), fit(picture.dimensions(), BLURHASH_PIXELS)).ok()?;
    blurhash::encode(4, 4, tiny.width(), tiny.height(), &tiny).ok()
}
