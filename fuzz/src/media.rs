//! Our own parsers of uploaded files.

#[path = "../../src/media/boxes.rs"]
mod boxes;
#[path = "../../src/media/heif.rs"]
mod heif;
#[path = "../../src/media/model.rs"]
mod model;
#[path = "../../src/media/mp3.rs"]
mod mp3;
#[path = "../../src/media/mp4.rs"]
mod mp4;
#[path = "../../src/media/stream.rs"]
mod stream;
#[path = "../../src/media/webm.rs"]
mod webm;

use model::MediaError;
use stream::Streams;

/// HEIC and AVIF. The streams for `ffmpeg` are bounded, and the crop lies within the picture.
pub(crate) fn heif(bytes: &[u8]) {
    let Some(picture) = heif::primary(bytes) else { return };
    for tiles in picture.alpha.iter().chain([&picture.colour]) {
        assert!(tiles.stream.len() <= 2 * bytes.len() + (1 << 20));
        assert!((1..=4_096).contains(&(tiles.grid.0 * tiles.grid.1)));
    }
    if let Some([left, top, width, height]) = heif::crop(&picture) {
        assert!(left + width <= picture.size.0 && top + height <= picture.size.1);
    }
}

pub(crate) fn mp3(bytes: &[u8]) {
    strip_twice(bytes, mp3::strip);
}

pub(crate) fn mp4(bytes: &[u8]) {
    strip_twice(bytes, |file| mp4::strip(file));
}

pub(crate) fn webm(bytes: &[u8]) {
    strip_twice(bytes, |file| webm::strip(file));
}

/// A stripped file is valid, has the same tracks, and has nothing left to strip.
fn strip_twice(bytes: &[u8], strip: impl Fn(&mut Vec<u8>) -> Result<Streams, MediaError>) {
    let describe =
        |streams: Streams| (streams.size_shaped_like(None), streams.duration_ms, streams.video, streams.audio);
    let mut once = bytes.to_vec();
    let Ok(first) = strip(&mut once).map(describe) else { return };
    assert!(once.len() <= bytes.len());
    let mut twice = once.clone();
    assert_eq!(strip(&mut twice).map(describe), Ok(first));
    assert!(once == twice, "the first pass left something to strip");
}
