//! What a container says about its video and audio.

use super::model::Format;

/// Whether browsers can play a track, from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Codec {
    Playable,
    /// Vorbis, which older Apple devices lack. It is converted if that is possible.
    Dated,
    /// HEVC, for example.
    Other,
}

/// The tracks of a file.
#[derive(Debug, Clone)]
pub(super) struct Streams {
    /// The file's format if it has video, and if it has only audio.
    pub(super) formats: (Format, Format),
    pub(super) video: Vec<Codec>,
    pub(super) audio: Vec<Codec>,
    /// The size of the first video track.
    pub(super) size: (u32, u32),
    /// The shape to which players stretch that, if the container states it separately. Otherwise zero.
    pub(super) aspect: (u32, u32),
    pub(super) duration_ms: Option<u32>,
}

impl Streams {
    /// A file without tracks.
    pub(super) fn new(video: Format, audio: Format) -> Self {
        Self {
            formats: (video, audio),
            video: Vec::new(),
            audio: Vec::new(),
            size: (0, 0),
            aspect: (0, 0),
            duration_ms: None,
        }
    }

    pub(super) fn add_video(&mut self, codec: Codec, size: (u32, u32)) {
        if self.video.is_empty() {
            self.size = size;
        }
        self.video.push(codec);
    }

    pub(super) fn displayed_size(&self) -> (u32, u32) {
        let ((width, height), (across, down)) = (self.size, self.aspect);
        let stretched = height.checked_mul(across).and_then(|area| area.checked_div(down));
        (stretched.filter(|width| (1..=u32::from(u16::MAX)).contains(width)).unwrap_or(width), height)
    }

    /// The codec that the fewest browsers play.
    pub(super) fn worst_codec(&self) -> Codec {
        self.video.iter().chain(&self.audio).copied().max().unwrap_or(Codec::Playable)
    }

    pub(super) fn format(&self) -> Format {
        if self.video.is_empty() { self.formats.1 } else { self.formats.0 }
    }
}
