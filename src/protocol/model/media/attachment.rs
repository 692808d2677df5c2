//! A picture, video or audio file with its metadata. A post holds a copy of each, so rendering needs no lookup.

use minicbor::{Decode, Encode};

use super::files::MediaFiles;
use crate::model::tagged;
use gaggle_base::limits;

/// The characters of a blurhash besides letters and digits.
const BLURHASH_SYMBOLS: &[u8] = b"#$%*+,-.:;=?@[]^_{|}~";
/// The longest blurhash: 9 by 9 components.
const BLURHASH_BYTES_MAX: usize = 166;

/// A picture, video or audio file.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(map)]
pub struct Attachment {
    /// Its id and its files.
    #[n(0)]
    pub files: MediaFiles,
    /// The width and height of the original, in pixels; `None` for audio.
    #[n(1)]
    pub size: Option<(u32, u32)>,
    /// The width and height of the preview.
    #[n(2)]
    pub preview_size: Option<(u32, u32)>,
    /// The length of a video or of audio, if it is known.
    #[n(3)]
    pub duration_ms: Option<u32>,
    /// A blurred placeholder, in the format of the blurhash library.
    #[n(4)]
    pub blurhash: Option<String>,
    /// The alt text.
    #[n(5)]
    pub description: Option<String>,
    /// The point that a cropped view keeps, in hundredths: from -100 (left, bottom) to 100 (right, top).
    #[n(6)]
    pub focus: Option<(i8, i8)>,
    /// Set in the record of an upload that has no files yet.
    #[n(7)]
    pub processing: Option<Processing>,
    /// Set for a short video without sound, which is played in a loop.
    #[n(8)]
    pub is_loop: Option<bool>,
}

/// The state of an upload that is being processed, or whose processing has failed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(map)]
pub struct Processing {
    /// The time after which it has failed, in microseconds since 1970.
    #[n(0)]
    pub deadline: u64,
    /// The reason of the failure, for the user.
    #[n(1)]
    pub failure: Option<String>,
}

impl Attachment {
    /// An attachment without metadata.
    pub fn new(files: MediaFiles) -> Self {
        Self {
            files,
            size: None,
            preview_size: None,
            duration_ms: None,
            blurhash: None,
            description: None,
            focus: None,
            processing: None,
            is_loop: None,
        }
    }

    /// `image`, `video` or `audio`; `unknown` while it is being processed.
    pub fn kind(&self) -> &'static str {
        let content_type = self.files.original.as_ref().and_then(|file| file.content_type.split('/').next());
        ["image", "video", "audio"].into_iter().find(|kind| content_type == Some(kind)).unwrap_or("unknown")
    }

    /// An upper bound of its encoded size, without encoding it.
    pub fn content_bytes(&self) -> usize {
        512 + self.description.as_ref().map_or(0, String::len)
    }

    /// Whether its alt text is too long for a process before version 16.
    pub(crate) fn is_large(&self) -> bool {
        self.description
            .as_ref()
            .is_some_and(|text| text.chars().count() > 1_000 || tagged::encode(self).len() > limits::RECORD_BYTES_MAX)
    }

    /// Whether its alt text is too long for a process before version 17.
    pub(crate) fn has_wide_description(&self) -> bool {
        self.description.as_ref().is_some_and(|text| {
            text.chars().count() > limits::DESCRIPTION_CHARS_MAX
                || tagged::encode(self).len() > limits::ATTACHMENT_BYTES_MAX
        })
    }

    /// Rejects invalid metadata.
    pub fn check(&self) -> Result<(), &'static str> {
        self.files.check()?;
        let description = self.description.as_deref().unwrap_or_default();
        if description.chars().count() > limits::WIDE_DESCRIPTION_CHARS_MAX
            || tagged::encode(self).len() > description.len() + limits::ATTACHMENT_BYTES_MAX
        {
            return Err("the description of an attachment is too long: the limit is 10,000 characters");
        }
        let is_blurhash = |text: &String| {
            text.len() <= BLURHASH_BYTES_MAX
                && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || BLURHASH_SYMBOLS.contains(&byte))
        };
        let is_valid = !description.contains(|char: char| char.is_control() && char != '\n')
            && self.blurhash.as_ref().is_none_or(is_blurhash)
            && self.focus.is_none_or(|(x, y)| x.unsigned_abs().max(y.unsigned_abs()) <= 100);
        if is_valid { Ok(()) } else { Err("an attachment has invalid metadata") }
    }
}

/// Rejects attachments that cannot be in one post.
pub(crate) fn check_all(attachments: &[Attachment]) -> Result<(), &'static str> {
    if attachments.len() > limits::WIDE_ATTACHMENTS_MAX {
        return Err("a post can have at most 16 attachments");
    }
    let descriptions = attachments.iter().filter_map(|attachment| attachment.description.as_ref());
    if descriptions.map(String::len).sum::<usize>() > limits::DESCRIPTIONS_BYTES_MAX {
        return Err("the descriptions of the attachments are too long together: shorten one of them");
    }
    for (at, attachment) in attachments.iter().enumerate() {
        attachment.check()?;
        if attachment.files.original.is_none() || attachment.processing.is_some() {
            return Err("an attachment has not finished processing: try again in a moment");
        }
        if attachments[..at].iter().any(|earlier| earlier.files.id == attachment.files.id) {
            return Err("a file is attached twice");
        }
    }
    Ok(())
}

/// Whether a process before version 16 rejects these attachments, in a post whose other variable parts take `other_bytes`.
pub(crate) fn are_large(attachments: &[Attachment], other_bytes: usize) -> bool {
    attachments.iter().any(Attachment::is_large)
        || tagged::encode(&attachments).len() + other_bytes > limits::POST_BYTES_MAX
}

/// Whether a video or audio file is not alone among them, as it must be in a new post.
pub fn are_mixed(attachments: &[Attachment]) -> bool {
    attachments.len() > 1 && attachments.iter().any(|attachment| attachment.kind() != "image")
}

/// Whether a process before version 17 rejects these attachments.
pub(crate) fn need_version_17(attachments: &[Attachment]) -> bool {
    let is_new = |attachment: &Attachment| attachment.is_loop.is_some() || attachment.has_wide_description();
    attachments.len() > limits::POST_ATTACHMENTS_MAX || are_mixed(attachments) || attachments.iter().any(is_new)
}
