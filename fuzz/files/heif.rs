//! HEIC and AVIF. The streams for `ffmpeg` are bounded, and the crop lies within the picture.

#![no_main]
#![expect(dead_code, reason = "the included files have items that only their crate uses")]

#[path = "../../src/media/boxes.rs"]
mod boxes;
#[path = "../../src/media/heif.rs"]
mod heif;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let Some(picture) = heif::primary(bytes) else { return };
    for tiles in picture.alpha.iter().chain([&picture.colour]) {
        assert!(tiles.stream.len() <= 2 * bytes.len() + (1 << 20));
        assert!((1..=4_096).contains(&(tiles.grid.0 * tiles.grid.1)));
    }
    if let Some([left, top, width, height]) = heif::crop(&picture) {
        assert!(left + width <= picture.size.0 && top + height <= picture.size.1);
    }
});
