//! Video and audio pass through without their metadata. If `ffmpeg` is installed, it converts what browsers cannot play,
//! and decodes a frame for the preview.

use std::fs;
use std::io::{self, Write};
use std::path::Path;

use super::detect::Container;
use super::ffmpeg::{self, Outcome};
use super::model::{Format, INPUT, Limits, MediaError, OUTPUT, Processed, Rendition};
use super::stream::{Codec, Streams};
use super::{mp3, mp4, picture, webm};

/// The most pixels in a frame of a video: 4K, in either of its widths.
pub(crate) const VIDEO_PIXELS_MAX: u64 = 4_096 * 2_304;

/// The bytes of the output that are synced at once.
const SYNC_BYTES: usize = 512 << 10;

/// The arguments of `ffmpeg` that write H.264 and AAC in MP4, at most 1,280 pixels on a side.
const CONVERT: &str = "-map 0:v:0? -map 0:a:0? -map_metadata -1 -map_chapters -1 \
    -vf scale='min(1280,iw)':'min(1280,ih)':force_original_aspect_ratio=decrease:force_divisible_by=2 \
    -c:v libx264 -preset veryfast -pix_fmt yuv420p -threads 2 -c:a aac -ac 2 -movflags +faststart -f mp4 output";
/// The arguments of `ffmpeg` that write the first frame as a PNG.
const FRAME: &str = "-map 0:v:0 -frames:v 1 -c:v png -compression_level 0 -pix_fmt rgb24 -threads 1 -f image2 frame";

/// Writes the output of a video or audio file into `folder`, and a preview if it can.
pub(super) fn process(
    bytes: Vec<u8>,
    mut container: Container,
    limits: &Limits,
    folder: &Path,
) -> Result<Processed, MediaError> {
    let mut streams = write_stripped(bytes, container, folder)?;
    let codec = streams.worst_codec();
    let is_converted = match codec {
        Codec::Playable => false,
        Codec::Other => ffmpeg(folder, INPUT, container, CONVERT)?,
        Codec::Dated => convert_or_keep(folder, container)?,
    };
    if codec == Codec::Other && !is_converted {
        return Err(MediaError::invalid(
            "This server cannot convert the file's codec, such as HEVC. Export it as H.264 with AAC (on an iPhone, \
             \"Most Compatible\"), or ask an operator to install ffmpeg",
        ));
    }
    if is_converted {
        container = Container::Mp4;
        container.check_bytes(fs::metadata(folder.join(OUTPUT))?.len(), limits)?;
        streams = write_stripped(fs::read(folder.join(OUTPUT))?, container, folder)?;
    }
    let has_frame = !streams.video.is_empty() && ffmpeg(folder, OUTPUT, container, FRAME)?;
    let frame = has_frame.then(|| fs::read(folder.join("frame")).ok()).flatten();
    let preview = frame.map(|png| picture::preview_of_frame(&png, VIDEO_PIXELS_MAX, folder)).transpose()?;
    let (preview, blurhash) = preview.map_or((None, None), |(preview, blurhash)| (Some(preview), blurhash));
    let output = Rendition { format: streams.format(), size: streams.size };
    Ok(Processed { output, preview, blurhash, duration_ms: streams.duration_ms })
}

/// Converts a file that most browsers can play as it is. If that fails, the output is the stripped input again.
fn convert_or_keep(folder: &Path, container: Container) -> Result<bool, MediaError> {
    ffmpeg(folder, INPUT, container, CONVERT)
        .or_else(|_| write_stripped(fs::read(folder.join(INPUT))?, container, folder).map(|_| false))
}

fn write_stripped(mut bytes: Vec<u8>, container: Container, folder: &Path) -> Result<Streams, MediaError> {
    let streams = match container {
        Container::WebM => webm::strip(&mut bytes)?,
        Container::Mp3 => mp3::strip(&mut bytes)?,
        Container::Mp4 | Container::Picture(_) => mp4::strip(&mut bytes)?,
    };
    let (width, height) = streams.size;
    let pixels = u64::from(width) * u64::from(height);
    if pixels > VIDEO_PIXELS_MAX {
        let message = format!("The video has {width} x {height} pixels. The limit is {VIDEO_PIXELS_MAX} pixels (4K)");
        return Err(MediaError::TooLarge(message));
    }
    if streams.video.is_empty() && streams.audio.is_empty() || !streams.video.is_empty() && pixels == 0 {
        return Err(MediaError::damaged("it has neither video nor audio"));
    }
    if streams.video.is_empty() && streams.format() == Format::WebM {
        return Err(MediaError::invalid("WebM without video is not supported. Save the audio as MP3 or M4A"));
    }
    write_synced(&folder.join(OUTPUT), &bytes)?;
    Ok(streams)
}

/// Writes a large file in synced pieces. Syncing it at once would hold up the journal, and so every post, on the same disk.
fn write_synced(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = fs::File::create(path)?;
    bytes.chunks(SYNC_BYTES).try_for_each(|piece| file.write_all(piece).and_then(|()| file.sync_data()))
}

/// Runs `ffmpeg` on a video or audio file in `folder`. Returns false if it is not installed.
fn ffmpeg(folder: &Path, input: &str, container: Container, arguments: &str) -> Result<bool, MediaError> {
    let demuxer = if container == Container::WebM { "matroska" } else { "mov" };
    match ffmpeg::run(folder, demuxer, input, arguments)? {
        Outcome::Done => Ok(true),
        Outcome::NotInstalled => Ok(false),
        Outcome::Failed => Err(MediaError::invalid(
            "The file is damaged, or too long to convert. Export it as H.264 with AAC and upload that",
        )),
    }
}
