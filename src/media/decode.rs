//! Decodes the first frame of a picture, after checking its size against the limit.

use std::io::Cursor;

use image::metadata::Orientation;
use image::{ColorType, DynamicImage, ImageDecoder, ImageFormat, ImageReader, RgbaImage};
use moxcms::{ColorProfile, DataColorSpace, Layout, TransformOptions};
use zune_jpeg::zune_core::bytestream::ZCursor;
use zune_jpeg::zune_core::colorspace::ColorSpace;
use zune_jpeg::zune_core::options::DecoderOptions;
use zune_jpeg::{JpegDecoder, JpegScale};

use super::model::MediaError;

/// The longest side of a picture, which is the limit of JPEG and GIF.
const SIDE_MAX: u32 = 65_535;

/// Pixels as the file stores them. Rotation and colour conversion are cheaper after scaling.
pub(super) struct Decoded {
    pub(super) pixels: RgbaImage,
    pub(super) orientation: Orientation,
    /// The RGB colour profile; `None` means sRGB.
    pub(super) profile: Option<ColorProfile>,
}

/// Decodes a picture of at most `pixels_max`. The result may be scaled down, but not below `pixels_needed`.
pub(super) fn decode(
    bytes: &[u8],
    format: ImageFormat,
    pixels_max: u64,
    pixels_needed: u64,
) -> Result<Decoded, MediaError> {
    if format == ImageFormat::Jpeg {
        return jpeg(bytes, pixels_max, pixels_needed);
    }
    let mut decoder = ImageReader::with_format(Cursor::new(bytes), format).into_decoder()?;
    check_size(decoder.dimensions(), pixels_max)?;
    let profile = profile(decoder.icc_profile().ok().flatten(), DataColorSpace::Rgb);
    let orientation = decoder.orientation().unwrap_or(Orientation::NoTransforms);
    Ok(Decoded { pixels: rgba(decoder)?, orientation, profile })
}

/// Decodes to RGBA within one buffer. For the largest pictures, a second one would take 250 MB.
fn rgba(decoder: impl ImageDecoder) -> Result<RgbaImage, MediaError> {
    let (width, height) = decoder.dimensions();
    let colour = decoder.color_type();
    let channels = usize::from(colour.channel_count());
    let pixel_bytes = usize::from(colour.bytes_per_pixel());
    let count = width as usize * height as usize;
    let sample_bytes = pixel_bytes / channels;
    if colour == ColorType::Rgba8 || sample_bytes > 2 {
        return Ok(DynamicImage::from_decoder(decoder)?.into_rgba8());
    }
    // Narrower pixels are read into the buffer's end, so that none is overwritten before it is converted.
    let mut buffer = vec![0; count * pixel_bytes.max(4)];
    let start = buffer.len() - count * pixel_bytes;
    decoder.read_image(&mut buffer[start..])?;
    let highest = if cfg!(target_endian = "little") { sample_bytes - 1 } else { 0 };
    let [red, green, blue] = if colour.has_color() { [0, 1, 2] } else { [0; 3] };
    let alpha = colour.has_alpha().then_some(channels - 1);
    for index in 0..count {
        let sample = |channel: usize| buffer[start + index * pixel_bytes + channel * sample_bytes + highest];
        let pixel = [sample(red), sample(green), sample(blue), alpha.map_or(u8::MAX, sample)];
        buffer[index * 4..][..4].copy_from_slice(&pixel);
    }
    buffer.truncate(count * 4);
    RgbaImage::from_raw(width, height, buffer).ok_or_else(|| MediaError::damaged("pixels are missing"))
}

/// Rejects a picture that is empty or too large.
pub(super) fn check_size((width, height): (u32, u32), pixels_max: u64) -> Result<(), MediaError> {
    let pixels = u64::from(width) * u64::from(height);
    if pixels == 0 {
        return Err(MediaError::damaged("it has no pixels"));
    }
    if pixels > pixels_max || width.max(height) > SIDE_MAX {
        return Err(MediaError::TooLarge(format!(
            "The picture has {width} x {height} pixels. The limit is {pixels_max} pixels, and {SIDE_MAX} on a side"
        )));
    }
    Ok(())
}

/// An embedded profile for this colour space. Like browsers, we ignore one that is unreadable or does not match.
pub(super) fn profile(icc: Option<Vec<u8>>, space: DataColorSpace) -> Option<ColorProfile> {
    ColorProfile::new_from_slice(&icc?).ok().filter(|profile| profile.color_space == space)
}

/// Uses the JPEG decoder directly: through `image` it cannot scale, hides CMYK and paints a truncated file grey.
fn jpeg(bytes: &[u8], pixels_max: u64, pixels_needed: u64) -> Result<Decoded, MediaError> {
    // Cameras write odd headers, so only the image data is read strictly.
    let options = DecoderOptions::default().set_strict_mode(false).set_max_width(1 << 16).set_max_height(1 << 16);
    let mut decoder = JpegDecoder::new_with_options(ZCursor::new(bytes), options);
    decoder.decode_headers().map_err(MediaError::damaged)?;
    let size = |dimensions: Option<(usize, usize)>| {
        let side = |side| u32::try_from(side).unwrap_or(u32::MAX);
        dimensions.map_or((0, 0), |(width, height)| (side(width), side(height)))
    };
    check_size(size(decoder.dimensions()), pixels_max)?;
    let orientation = decoder.exif().and_then(|exif| Orientation::from_exif_chunk(exif));
    let icc = decoder.icc_profile();
    let stored = decoder.input_colorspace();
    let scale = [JpegScale::Eighth, JpegScale::Quarter, JpegScale::Half].into_iter().find(|scale| {
        let (width, height) = size(decoder.scaled_dimensions(*scale));
        u64::from(width) * u64::from(height) >= pixels_needed
    });
    let is_cmyk = matches!(stored, Some(ColorSpace::CMYK | ColorSpace::YCCK));
    let space = if is_cmyk { ColorSpace::CMYK } else { ColorSpace::RGBA };
    decoder.set_options(options.set_strict_mode(true).jpeg_set_out_colorspace(space).jpeg_set_scale(scale));
    let samples = decoder.decode().map_err(MediaError::damaged)?;
    let (width, height) = size(decoder.output_dimensions());
    let (samples, profile) = match is_cmyk {
        true => (cmyk_to_srgb(samples, profile(icc, DataColorSpace::Cmyk)), None),
        false => (samples, profile(icc, DataColorSpace::Rgb)),
    };
    let pixels =
        RgbaImage::from_raw(width, height, samples).ok_or_else(|| MediaError::damaged("pixels are missing"))?;
    Ok(Decoded { pixels, orientation: orientation.unwrap_or(Orientation::NoTransforms), profile })
}

/// Converts CMYK as JPEG stores it, where 255 means no ink, to opaque sRGB.
fn cmyk_to_srgb(mut samples: Vec<u8>, profile: Option<ColorProfile>) -> Vec<u8> {
    let with_profile = profile.and_then(|profile| {
        let inks: Vec<u8> = samples.iter().map(|sample| !sample).collect();
        to_srgb(&profile, &inks)
    });
    let Some(mut converted) = with_profile else {
        for [cyan, magenta, yellow, black] in samples.as_chunks_mut().0 {
            for ink in [cyan, magenta, yellow] {
                *ink = u8::try_from(u16::from(*ink) * u16::from(*black) / 255).unwrap_or(u8::MAX);
            }
            *black = u8::MAX;
        }
        return samples;
    };
    converted.iter_mut().skip(3).step_by(4).for_each(|alpha| *alpha = u8::MAX);
    converted
}

/// Converts pixels of four samples to sRGB with alpha; `None` if the profile is unusable.
pub(super) fn to_srgb(profile: &ColorProfile, samples: &[u8]) -> Option<Vec<u8>> {
    let srgb = ColorProfile::new_srgb();
    let transform =
        profile.create_transform_8bit(Layout::Rgba, &srgb, Layout::Rgba, TransformOptions::default()).ok()?;
    let mut converted = vec![0; samples.len()];
    transform.transform(samples, &mut converted).ok().map(|()| converted)
}

impl From<image::ImageError> for MediaError {
    fn from(error: image::ImageError) -> Self {
        Self::damaged(error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_pixel_format_of_png_becomes_the_same_rgba_as_with_a_copy() {
        let source = DynamicImage::from(RgbaImage::from_raw(7, 9, (0..252).collect()).unwrap());
        let formats: [DynamicImage; 7] = [
            source.to_luma8().into(),
            source.to_luma_alpha8().into(),
            source.to_rgb8().into(),
            DynamicImage::from(source.to_luma8()).to_luma16().into(),
            DynamicImage::from(source.to_luma_alpha8()).to_luma_alpha16().into(),
            source.to_rgb16().into(),
            source.to_rgba16().into(),
        ];
        for picture in formats {
            let mut png = Cursor::new(Vec::new());
            picture.write_to(&mut png, ImageFormat::Png).unwrap();
            let decoded = decode(png.get_ref(), ImageFormat::Png, 63, 63).unwrap();
            assert_eq!(decoded.pixels, picture.to_rgba8(), "{:?}", picture.color());
        }
    }
}
