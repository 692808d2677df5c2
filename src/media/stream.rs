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

/// The longest animation. A longer silent video may well be in sign language, and needs its controls.
const LOOP_MS_MAX: u32 = 20_000;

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

    /// Whether it is an animation, which apps play in a loop.
    pub(super) fn is_loop(&self) -> bool {
        !self.video.is_empty() && self.audio.is_empty() && self.duration_ms.is_some_and(|ms| ms <= LOOP_MS_MAX)
    }

    /// The displayed size. A decoded frame overrules the container, because the codec or a rotation may set the shape too.
    pub(super) fn size_shaped_like(&self, frame: Option<(u32, u32)>) -> (u32, u32) {
        let (width, height) = self.stretched_to(self.aspect);
        // Scaling has rounded each side of the frame to a pixel.
        let fits = |(across, down): (u32, u32), (width, height): (u32, u32)| {
            let [across, down, width, height] = [across, down, width, height].map(u64::from);
            (across * height).abs_diff(down * width) <= width + height
        };
        let Some(frame) = frame else { return (width, height) };
        [(width, height), (height, width)]
            .into_iter()
            .find(|size| fits(frame, *size))
            .unwrap_or_else(|| self.stretched_to(frame))
    }

    fn stretched_to(&self, (across, down): (u32, u32)) -> (u32, u32) {
        let (width, height) = self.size;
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_video_has_the_shape_of_its_decoded_frame() {
        let streams = Streams { size: (1_920, 1_080), ..Streams::new(Format::Mp4, Format::M4a) };
        let frames = [None, Some((400, 226)), Some((225, 400)), Some((300, 400))];
        assert_eq!(
            frames.map(|frame| streams.size_shaped_like(frame)),
            [(1_920, 1_080), (1_920, 1_080), (1_080, 1_920), (810, 1_080)]
        );
    }
}
