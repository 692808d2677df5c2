//! Decodes a HEIC or AVIF picture with `ffmpeg`. Its versions before 7.1 cannot open all such files, so it gets the bare
//! frames.

use std::fs;
use std::path::Path;

use image::metadata::Orientation;
use image::{DynamicImage, RgbaImage};
use moxcms::{ColorProfile, DataColorSpace};

use super::decode::{Decoded, check_size, profile};
use super::ffmpeg::{self, Outcome};
use super::heif::{Primary, Reader, Tiles, crop, primary};
use super::model::MediaError;

/// The codes of ITU-T H.273 for colour primaries and for matrices.
const BT_709: u32 = 1;
const BT_2020: u32 = 9;
const DISPLAY_P3: u32 = 12;

fn unreadable() -> MediaError {
    MediaError::invalid("The HEIC or AVIF picture is damaged, or of a kind that is not supported. Export it as JPEG")
}

/// Decodes a picture of at most `pixels_max`. The result may be scaled down, but not below `pixels_needed`.
pub(super) fn decode(bytes: &[u8], pixels_max: u64, pixels_needed: u64, folder: &Path) -> Result<Decoded, MediaError> {
    let picture = primary(bytes).ok_or_else(unreadable)?;
    check_size(picture.size, pixels_max)?;
    let [left, top, width, height] = crop(&picture).ok_or_else(unreadable)?;
    let divisor = u32::try_from((u64::from(width) * u64::from(height) / pixels_needed).isqrt()).unwrap_or(1).max(1);
    let scaled_width = width.div_ceil(divisor);
    let scaled_height = height.div_ceil(divisor);
    let samples = |tiles: &Tiles, options: &str, format: &str| {
        let (columns, rows) = tiles.grid;
        let arguments = format!(
            "-xerror -vf tile={columns}x{rows},crop={width}:{height}:{left}:{top}:exact=1,\
             scale={scaled_width}:{scaled_height}:flags=bicubic+accurate_rnd+full_chroma_int{options} \
             -frames:v 1 -pix_fmt {format} -f rawvideo frame"
        );
        fs::write(folder.join("tiles"), &tiles.stream)?;
        match ffmpeg::run(folder, tiles.demuxer, "tiles", &arguments)? {
            Outcome::Done => Ok(fs::read(folder.join("frame"))?),
            Outcome::Failed => Err(unreadable()),
            Outcome::NotInstalled => Err(MediaError::needs_ffmpeg("HEIC and AVIF", "JPEG")),
        }
    };
    let (options, profile) = colours(&picture);
    let mut rgba = samples(&picture.colour, &options, "rgba")?;
    // A picture whose transparency cannot be decoded stays opaque.
    let alpha = picture.alpha.as_ref().and_then(|tiles| samples(tiles, "", "gray").ok());
    rgba.iter_mut().skip(3).step_by(4).zip(alpha.unwrap_or_default()).for_each(|(sample, alpha)| *sample = alpha);
    let mut pixels =
        DynamicImage::ImageRgba8(RgbaImage::from_raw(scaled_width, scaled_height, rgba).ok_or_else(unreadable)?);
    for (kind, content) in &picture.properties {
        // The angle counts quarter turns anticlockwise. An EXIF orientation only repeats these properties.
        pixels.apply_orientation(match (kind, content.first().map(|value| value & 3)) {
            (b"irot", Some(1)) => Orientation::Rotate270,
            (b"irot", Some(2)) => Orientation::Rotate180,
            (b"irot", Some(3)) => Orientation::Rotate90,
            (b"imir", Some(0)) => Orientation::FlipVertical,
            (b"imir", Some(1)) => Orientation::FlipHorizontal,
            _ => Orientation::NoTransforms,
        });
    }
    Ok(Decoded { pixels: pixels.into_rgba8(), orientation: Orientation::NoTransforms, profile })
}

/// The options with which `ffmpeg` converts to RGB, and the profile of the result. Without options it follows the frames.
fn colours(picture: &Primary<'_>) -> (String, Option<ColorProfile>) {
    let of_type = |wanted: &[u8]| {
        let mut colours = picture.properties.iter().filter(|(kind, _)| kind == b"colr");
        colours.find_map(|(_, content)| content.strip_prefix(wanted))
    };
    let embedded = profile(of_type(b"prof").or_else(|| of_type(b"rICC")).map(Vec::from), DataColorSpace::Rgb);
    let codes = of_type(b"nclx").and_then(|codes| {
        let mut reader = Reader(codes);
        Some([reader.number(2)?, reader.number(2)?, reader.number(2)?, reader.number(1)?])
    });
    let Some([primaries, _transfer, matrix, flags]) = codes else { return (String::new(), embedded) };
    let matrix = match matrix {
        BT_709 => "bt709",
        BT_2020 => "bt2020",
        _ => "bt601",
    };
    let named = match primaries {
        DISPLAY_P3 => Some(ColorProfile::new_display_p3()),
        BT_2020 => Some(ColorProfile::new_bt2020()),
        _ => None,
    };
    let range = if flags & 0x80 == 0 { "tv" } else { "pc" };
    (format!(":in_color_matrix={matrix}:in_range={range}"), embedded.or(named))
}
