//! Video and audio pass through without their metadata. If `ffmpeg` is installed, it converts what browsers cannot play,
//! and decodes a frame for the preview.

use std::fs;
use std::io::{self, Write};
use std::path::Path;

use super::detect::Container;
use super::ffmpeg::{self, Colours, Outcome};
use super::model::{Format, INPUT, Limits, MediaError, OUTPUT, Processed, Rendition};
use super::stream::{Codec, Streams};
use super::{mp3, mp4, picture, webm};

/// The most pixels in a frame of a video: 4K, in either of its widths.
pub const VIDEO_PIXELS_MAX: u64 = 4_096 * 2_304;

/// The bytes of the output that are synced at once.
const SYNC_BYTES: usize = 512 << 10;

/// The arguments of `ffmpeg` that write H.264 and AAC in MP4. The capital `V` omits the cover picture of an audio file.
const CONVERT: &str = "-map 0:V:0? -map 0:a:0? -map_metadata -1 -map_chapters -1 \
    -c:v libx264 -preset veryfast -pix_fmt yuv420p -threads 2 -c:a aac -ac 2 -movflags +faststart -f mp4 output";
/// The filter that limits a converted video to 1,280 pixels on a side.
const FIT: &str = "scale='min(1280,iw)':'min(1280,ih)':force_original_aspect_ratio=decrease:force_divisible_by=2";
/// The arguments of `ffmpeg` that write the first frame as a PNG.
const FRAME: &str = "-map 0:v:0 -frames:v 1 -c:v png -compression_level 0 -pix_fmt rgb24 -threads 1 -f image2 frame";
/// The filter that makes pixels square. It shrinks one side, so the frame stays within the limit.
const SQUARE_PIXELS: &str = "scale='max(1,min(iw,round(iw*sar)))':'max(1,min(ih,round(ih/sar)))'";
/// The filters that turn HDR into BT.709, and the output's tags. HDR's reference white is 203 nits, and highlights of up to
/// five times that are compressed.
const TONE_MAP: &str = "zscale=t=linear:npl=203,format=gbrpf32le,zscale=p=bt709,\
    tonemap=mobius:param=0.7:peak=5:desat=0,zscale=t=bt709:m=bt709:r=tv,format=yuv444p \
    -color_primaries bt709 -color_trc bt709 -colorspace bt709";

/// A file in the job's folder, as the input of `ffmpeg`.
struct Input<'a> {
    folder: &'a Path,
    name: &'static str,
    container: Container,
    colours: Colours,
}

impl Input<'_> {
    /// Runs `ffmpeg` with a video filter. Returns false if it is not installed.
    fn run(&self, filter: &str, arguments: &str) -> Result<bool, MediaError> {
        let run = |filters: &str| {
            ffmpeg::run(self.folder, self.container.demuxer(), self.name, &format!("-vf {filters} {arguments}"))
        };
        // Some builds lack `zscale`, and faded colours are better than an error.
        if self.colours == Colours::Hdr && run(&format!("{filter},{TONE_MAP}"))? == Outcome::Done {
            return Ok(true);
        }
        match run(filter)? {
            Outcome::Done => Ok(true),
            Outcome::NotInstalled => Ok(false),
            Outcome::Failed => Err(MediaError::invalid(
                "The file is damaged, or too long to convert. Export it as H.264 with AAC, or as MP3, and upload that",
            )),
        }
    }

    /// Writes the output as MP4 or M4A.
    fn convert(&self, limits: &Limits) -> Result<Streams, MediaError> {
        if !self.run(FIT, CONVERT)? {
            let instead = "MP3, or as MP4 with H.264 and AAC (on an iPhone, \"Most Compatible\")";
            return Err(MediaError::needs_ffmpeg("this type of video or audio", instead));
        }
        let output = self.folder.join(OUTPUT);
        Container::Mp4.check_bytes(fs::metadata(&output)?.len(), limits)?;
        write_stripped(fs::read(output)?, Container::Mp4, self.folder)
    }
}

/// Writes the output of a video or audio file into `folder`, and a preview if it can.
pub(super) fn process(
    bytes: Vec<u8>,
    container: Container,
    limits: &Limits,
    folder: &Path,
) -> Result<Processed, MediaError> {
    let streams = write_stripped(bytes, container, folder)?;
    let colours =
        if streams.video.is_empty() { Colours::Common } else { ffmpeg::colours(folder, container.demuxer(), INPUT) };
    let input = Input { folder, name: INPUT, container, colours };
    let kept = Input { name: OUTPUT, ..input };
    let converted = Input { container: Container::Mp4, colours: Colours::Common, ..kept };
    let (streams, output) = match streams.worst_codec() {
        Codec::Playable if colours == Colours::Common => (streams, kept),
        // Most browsers play these, so a file that cannot be converted stays as it is.
        Codec::Playable | Codec::Dated => match input.convert(limits) {
            Ok(streams) => (streams, converted),
            Err(_) => (write_stripped(fs::read(folder.join(INPUT))?, container, folder)?, kept),
        },
        Codec::Other => (input.convert(limits)?, converted),
    };
    let has_frame = !streams.video.is_empty() && output.run(SQUARE_PIXELS, FRAME)?;
    let frame = has_frame.then(|| fs::read(folder.join("frame")).ok()).flatten();
    let preview = frame.map(|png| picture::preview_of_frame(&png, VIDEO_PIXELS_MAX, folder)).transpose()?;
    let (preview, blurhash) = preview.map_or((None, None), |(preview, blurhash)| (Some(preview), blurhash));
    let output = Rendition { format: streams.format(), size: streams.size_shaped_like(preview.map(|one| one.size)) };
    Ok(Processed { output, preview, blurhash, duration_ms: streams.duration_ms, is_loop: streams.is_loop() })
}

/// Writes the file without its metadata as the output, unless its container always needs conversion.
fn write_stripped(mut bytes: Vec<u8>, container: Container, folder: &Path) -> Result<Streams, MediaError> {
    let unplayable = Streams { audio: vec![Codec::Other], ..Streams::new(Format::Mp4, Format::M4a) };
    let streams = match container {
        Container::Foreign(_) => return Ok(unplayable),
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
        return Ok(unplayable);
    }
    write_synced(&folder.join(OUTPUT), &bytes)?;
    Ok(streams)
}

/// Writes a large file in synced pieces. Syncing it at once would hold up the journal, and so every post, on the same disk.
fn write_synced(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = fs::File::create(path)?;
    bytes.chunks(SYNC_BYTES).try_for_each(|piece| file.write_all(piece).and_then(|()| file.sync_data()))
}
