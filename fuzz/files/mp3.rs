//! MP3. A stripped file is valid, has the same tracks, and has nothing left to strip.

#![no_main]
#![expect(dead_code, reason = "the included files have items that only their crate uses")]

#[path = "../../src/media/model.rs"]
mod model;
#[path = "../../src/media/mp3.rs"]
mod mp3;
#[path = "../../src/media/stream.rs"]
mod stream;
mod stripping;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| stripping::check(bytes, mp3::strip));
