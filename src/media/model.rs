//! What processing takes and returns. These types cross the pipe to the child process as JSON.

use std::fmt::Display;

use serde::{Deserialize, Serialize};

/// The name of the untrusted file in a job's folder.
pub(super) const INPUT: &str = "input";
/// The name of the file to store.
pub(super) const OUTPUT: &str = "output";
/// The name of its preview.
pub(super) const PREVIEW: &str = "preview";

/// What a file is for, which decides its size and whether it may move.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Purpose {
    /// An attachment of a post: a picture, a video or audio.
    Attachment,
    /// A still picture that replaces the preview of a video or of audio.
    Thumbnail,
    /// A square picture, or a small animation with a square preview.
    Avatar,
    /// A banner, which may be a small animation.
    Header,
    /// A still, square PNG that represents the site.
    Icon,
    /// A small picture, which may be animated.
    Emoji,
}

/// The limits on one input file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limits {
    /// The most bytes in a picture.
    pub picture_bytes: u64,
    /// The most pixels in a picture.
    pub picture_pixels: u64,
    /// The most bytes in a video or audio file.
    pub video_bytes: u64,
}

/// The format of a file that processing wrote.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Format {
    Jpeg,
    Png,
    Gif,
    WebP,
    Mp4,
    WebM,
    Mp3,
    M4a,
}

impl Format {
    const ALL: [Self; 8] = [Self::Jpeg, Self::Png, Self::Gif, Self::WebP, Self::Mp4, Self::WebM, Self::Mp3, Self::M4a];

    /// The format with this media type.
    pub fn of(content_type: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|format| format.content_type() == content_type)
    }

    pub fn content_type(self) -> &'static str {
        self.names().0
    }

    pub fn extension(self) -> &'static str {
        self.names().1
    }

    fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Jpeg => ("image/jpeg", "jpg"),
            Self::Png => ("image/png", "png"),
            Self::Gif => ("image/gif", "gif"),
            Self::WebP => ("image/webp", "webp"),
            Self::Mp4 => ("video/mp4", "mp4"),
            Self::WebM => ("video/webm", "webm"),
            Self::Mp3 => ("audio/mpeg", "mp3"),
            Self::M4a => ("audio/mp4", "m4a"),
        }
    }
}

/// A file that processing wrote.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rendition {
    pub format: Format,
    /// The width and height as displayed; zero for audio.
    pub size: (u32, u32),
}

/// The result of processing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Processed {
    pub output: Rendition,
    /// `None` if the output serves as its own preview, or if no frame of a video could be decoded.
    pub preview: Option<Rendition>,
    pub blurhash: Option<String>,
    /// The length of a video or of audio, if its container states it.
    pub duration_ms: Option<u32>,
    /// Whether it is a short video without sound.
    #[serde(default)]
    pub is_loop: bool,
}

/// Why a file was not processed. Each message is a sentence for the user, without the final full stop.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum MediaError {
    /// The file exceeds a limit.
    #[error("{0}")]
    TooLarge(String),
    /// The file is damaged, or of a type that is not supported.
    #[error("{0}")]
    Invalid(String),
    /// This machine failed, whatever the file was.
    #[error("The file could not be processed: {0}")]
    Failed(String),
}

impl MediaError {
    pub(super) fn damaged(reason: impl Display) -> Self {
        let reason = reason.to_string();
        Self::Invalid(format!("The file is damaged ({}). Save or export it again", reason.trim()))
    }

    /// The error for `what`, which only `ffmpeg` converts. `instead` names formats that work without it.
    pub(super) fn needs_ffmpeg(what: &str, instead: &str) -> Self {
        Self::Invalid(format!(
            "This server needs ffmpeg to convert {what}. Export the file as {instead}, or ask an operator to install ffmpeg"
        ))
    }

    pub(super) fn invalid(message: &str) -> Self {
        Self::Invalid(message.to_owned())
    }
}

impl From<std::io::Error> for MediaError {
    fn from(error: std::io::Error) -> Self {
        match error.kind() == std::io::ErrorKind::UnexpectedEof {
            true => Self::damaged("it ends too early"),
            false => Self::Failed(error.to_string()),
        }
    }
}
