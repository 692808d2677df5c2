//! Recognises a file by its first bytes. Its name and its declared type are never used.

use image::ImageFormat;

use super::model::{Limits, MediaError, Purpose};

/// How many bytes [`detect`] needs.
pub(super) const HEAD_BYTES: usize = 12;

/// Stands for HEIC and AVIF, which share a container. The `image` crate has a name only for AVIF.
pub(super) const HEIF: ImageFormat = ImageFormat::Avif;

/// The media types that apps may send. HEIC and AVIF need `ffmpeg`, so they are left out, and apps convert them
/// themselves. Apps do not convert audio, so all its types are listed.
pub const ACCEPTED_TYPES: &[&str] = &[
    "image/jpeg",
    "image/png",
    "image/gif",
    "image/webp",
    "video/mp4",
    "video/quicktime",
    "video/webm",
    "audio/mpeg",
    "audio/mp4",
    "audio/x-m4a",
    "audio/aac",
    "audio/ogg",
    "audio/opus",
    "audio/webm",
    "audio/flac",
    "audio/wav",
    "audio/wave",
    "audio/x-wav",
    "audio/vnd.wave",
    "audio/aiff",
    "audio/x-aiff",
    "video/ogg",
];

/// The container of an input file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Container {
    Picture(ImageFormat),
    /// MP4, MOV or M4A.
    Mp4,
    WebM,
    Mp3,
    /// A container that only `ffmpeg` reads, by the name of its demuxer.
    Foreign(&'static str),
}

/// The container of a file that starts with these bytes, if it is accepted for this purpose.
pub(super) fn detect(head: &[u8], purpose: Purpose) -> Result<Container, MediaError> {
    let container = match head {
        [0xff, 0xd8, 0xff, ..] => Container::Picture(ImageFormat::Jpeg),
        [0x89, b'P', b'N', b'G', ..] => Container::Picture(ImageFormat::Png),
        [b'G', b'I', b'F', b'8', ..] => Container::Picture(ImageFormat::Gif),
        [b'R', b'I', b'F', b'F', _, _, _, _, b'W', b'E', b'B', b'P', ..] => Container::Picture(ImageFormat::WebP),
        [0x1a, 0x45, 0xdf, 0xa3, ..] => Container::WebM,
        [b'I', b'D', b'3', ..] | [0xff, 0xe2 | 0xe3 | 0xf2 | 0xf3 | 0xfa | 0xfb, ..] => Container::Mp3,
        [b'O', b'g', b'g', b'S', ..] => Container::Foreign("ogg"),
        [b'f', b'L', b'a', b'C', ..] => Container::Foreign("flac"),
        [0xff, 0xf0 | 0xf1 | 0xf8 | 0xf9, ..] => Container::Foreign("aac"),
        [b'R', _, _, _, _, _, _, _, b'W', b'A', b'V', b'E', ..] => Container::Foreign("wav"),
        [b'F', b'O', b'R', b'M', _, _, _, _, b'A', b'I', b'F', ..] => Container::Foreign("aiff"),
        [] => return Err(MediaError::invalid("The file is empty")),
        _ => match (head.get(4..8), head.get(8..12)) {
            (Some(b"ftyp"), Some(b"heic" | b"heix" | b"hevc" | b"mif1" | b"msf1" | b"avif" | b"avis")) => {
                Container::Picture(HEIF)
            }
            (Some(b"ftyp" | b"moov" | b"mdat" | b"wide"), _) => Container::Mp4,
            _ if purpose != Purpose::Attachment => return Err(no_picture()),
            _ => {
                return Err(MediaError::invalid(
                    "This type of file is not supported. Use JPEG, PNG, WebP, GIF, MP4, MOV, WebM, MP3 or M4A",
                ));
            }
        },
    };
    if purpose != Purpose::Attachment && !matches!(container, Container::Picture(_)) {
        return Err(no_picture());
    }
    Ok(container)
}

fn no_picture() -> MediaError {
    MediaError::invalid("This must be a picture. Use JPEG, PNG, WebP or GIF")
}

impl Container {
    /// The name under which `ffmpeg` reads it.
    pub(super) fn demuxer(self) -> &'static str {
        match self {
            Self::Mp4 | Self::Picture(_) => "mov",
            Self::WebM => "matroska",
            Self::Mp3 => "mp3",
            Self::Foreign(demuxer) => demuxer,
        }
    }

    /// Rejects a file of this container that has so many bytes.
    pub(super) fn check_bytes(self, bytes: u64, limits: &Limits) -> Result<(), MediaError> {
        let (what, max) = match self {
            Self::Picture(_) => ("A picture", limits.picture_bytes),
            Self::Mp4 | Self::WebM | Self::Mp3 | Self::Foreign(_) => ("A video or audio file", limits.video_bytes),
        };
        if bytes <= max {
            return Ok(());
        }
        Err(MediaError::TooLarge(format!("{what} can have at most {} MB", max / 1_000_000)))
    }
}
