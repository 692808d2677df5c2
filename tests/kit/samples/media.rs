//! Files as cameras and phones save them, generated here. Each carries [`SECRET`] in its metadata.

use std::io::Cursor;
use std::path::Path;
use std::process::Command;

use image::codecs::gif::GifEncoder;
use image::codecs::jpeg::JpegEncoder;
use image::{Frame, ImageEncoder, ImageFormat, Rgb, RgbImage, Rgba, RgbaImage};

/// Stands for a location or any other metadata.
pub const SECRET: &str = "+48.8577+002.2950";
pub const RED: [u8; 3] = [200, 60, 40];
pub const BLUE: [u8; 3] = [30, 60, 200];

/// A blue picture whose top left quarter is red.
fn marked(width: u32, height: u32) -> RgbImage {
    RgbImage::from_fn(width, height, |x, y| Rgb(if x < width / 2 && y < height / 2 { RED } else { BLUE }))
}

/// The marked picture as a JPEG with an EXIF orientation and perhaps a colour profile.
pub fn jpeg((width, height): (u32, u32), orientation: u8, profile: Option<Vec<u8>>) -> Vec<u8> {
    let entry = [0x01, 0x12, 0, 3, 0, 0, 0, 1, 0, orientation, 0, 0];
    let exif = [b"MM\0*\0\0\0\x08\0\x01", &entry[..], &[0; 4], SECRET.as_bytes()].concat();
    let mut bytes = Vec::new();
    let mut encoder = JpegEncoder::new_with_quality(&mut bytes, 95);
    encoder.set_exif_metadata(exif).unwrap();
    if let Some(profile) = profile {
        encoder.set_icc_profile(profile).unwrap();
    }
    marked(width, height).write_with_encoder(encoder).unwrap();
    bytes
}

/// A small, upright JPEG.
pub fn photo() -> Vec<u8> {
    jpeg((64, 32), 1, None)
}

/// A JPEG whose header claims 60,000 pixels on each side.
pub fn huge_jpeg() -> Vec<u8> {
    let mut bytes = photo();
    let frame = bytes.windows(2).position(|marker| marker == [0xff, 0xc0]).unwrap();
    bytes[frame + 5..frame + 9].copy_from_slice(&[0xea, 0x60, 0xea, 0x60]);
    bytes
}

/// A half transparent picture.
pub fn transparent(format: ImageFormat) -> Vec<u8> {
    let mut bytes = Cursor::new(Vec::new());
    RgbaImage::from_pixel(8, 8, Rgba([10, 20, 30, 128])).write_to(&mut bytes, format).unwrap();
    bytes.into_inner()
}

/// An animated GIF with a comment.
pub fn gif(frames: usize) -> Vec<u8> {
    let mut bytes = Vec::new();
    let frame = |at| Frame::new(RgbaImage::from_pixel(4, 4, Rgba([if at % 2 == 0 { 255 } else { 0 }, 0, 0, 255])));
    GifEncoder::new_with_speed(&mut bytes, 30).encode_frames((0..frames).map(frame)).unwrap();
    let trailer = bytes.pop().unwrap();
    [&bytes, &[0x21, 0xfe, SECRET.len().try_into().unwrap()][..], SECRET.as_bytes(), &[0, trailer]].concat()
}

/// An MP3 of 100 silent frames, which is 2.6 seconds, after an ID3 tag.
pub fn mp3() -> Vec<u8> {
    let tag = [&b"ID3\x03\0\0\0\0\0"[..], &[SECRET.len().try_into().unwrap()], SECRET.as_bytes()].concat();
    [tag, [&[0xff, 0xfb, 0x90, 0][..], &[0; 413]].concat().repeat(100)].concat()
}

/// A video of 64 by 48 pixels with sound, in this codec and in the container of this file name. `None` without `ffmpeg`
/// or its encoder.
pub fn video(folder: &Path, name: &str, codec: &str) -> Option<Vec<u8>> {
    let mut ffmpeg = Command::new("ffmpeg");
    ffmpeg.args("-nostdin -f lavfi -i testsrc=d=1:s=64x48:r=5 -f lavfi -i sine=d=1 -pix_fmt yuv420p".split(' '));
    ffmpeg.args(["-metadata", &format!("location={SECRET}/"), "-metadata", &format!("title={SECRET}")]);
    let made = ffmpeg.arg("-c:v").args(codec.split(' ')).arg(name).current_dir(folder).output().ok()?;
    made.status.success().then(|| std::fs::read(folder.join(name)).unwrap())
}

/// An MP4 video without an audio track, as Mastodon makes of a GIF. `None` without `ffmpeg` or its encoder.
pub fn silent_video(folder: &Path, seconds: u32) -> Option<Vec<u8>> {
    let arguments =
        format!("-nostdin -y -f lavfi -i testsrc=d={seconds}:s=64x48:r=2 -pix_fmt yuv420p -movflags +faststart");
    let made = Command::new("ffmpeg").args(arguments.split(' ')).arg("silent.mp4").current_dir(folder).output().ok()?;
    made.status.success().then(|| std::fs::read(folder.join("silent.mp4")).unwrap())
}

pub fn has_secret(bytes: &[u8]) -> bool {
    bytes.windows(SECRET.len()).any(|part| part == SECRET.as_bytes())
}

/// A HEIC picture as phones write it: a grid that is larger than the picture, with a rotation. Its two tiles of 64 by 64
/// pixels are red and blue. It is 120 by 60 pixels before a quarter turn clockwise. `None` without `ffmpeg` or its encoder.
pub fn heic(folder: &Path) -> Option<Vec<u8>> {
    let atom = |kind: &str, parts: &[&[u8]]| {
        let content = parts.concat();
        [&u32::try_from(content.len() + 8).unwrap().to_be_bytes(), kind.as_bytes(), &content].concat()
    };
    let numbers = |numbers: &[usize]| -> Vec<u8> {
        numbers.iter().flat_map(|number| u16::try_from(*number).unwrap().to_be_bytes()).collect()
    };
    // The decoder configuration and the frame of a one-frame video.
    let tile = |[red, green, blue]: [u8; 3]| {
        let source = format!("color=0x{red:02x}{green:02x}{blue:02x}:s=64x64");
        let arguments = format!("-nostdin -y -f lavfi -i {source} -frames:v 1 -c:v libx265 -qp 4 tile.mp4");
        let made = Command::new("ffmpeg").args(arguments.split(' ')).current_dir(folder).output().ok()?;
        let video = made.status.success().then(|| std::fs::read(folder.join("tile.mp4")).unwrap())?;
        Some([b"hvcC", b"mdat"].map(|kind| {
            let at = video.windows(4).position(|found| found == kind).unwrap();
            let size = u32::from_be_bytes(video[at - 4..at].try_into().unwrap());
            video[at + 4..][..usize::try_from(size).unwrap() - 8].to_vec()
        }))
    };
    let [configuration, red] = tile(RED)?;
    let [_, blue] = tile(BLUE)?;
    let grid = numbers(&[0, 1, 120, 60]);
    let head = [atom("ftyp", &[b"heic\0\0\0\0mif1"]), atom("mdat", &[&red, &blue, SECRET.as_bytes()])].concat();
    let locations =
        [[1, 1, 0, 1, 0, grid.len()], [2, 0, 0, 1, 28, red.len()], [3, 0, 0, 1, 28 + red.len(), blue.len()]];
    let properties =
        [atom("hvcC", &[&configuration]), atom("ispe", &[&numbers(&[0, 0, 0, 120, 0, 60])]), atom("irot", &[&[3]])];
    let associations = atom("ipma", &[&numbers(&[0, 0, 0, 3]), &[0, 1, 2, 2, 3], &[0, 2, 1, 0x81], &[0, 3, 1, 0x81]]);
    let meta = [
        atom("pitm", &[&numbers(&[0, 0, 1])]),
        atom("iloc", &[&numbers(&[0x100, 0, 0x2200, 3]), &numbers(&locations.concat())]),
        atom("iref", &[&[0; 4], &atom("dimg", &[&numbers(&[1, 2, 2, 3])])]),
        atom("iprp", &[&atom("ipco", &[&properties.concat()]), &associations]),
        atom("idat", &[&grid]),
    ];
    Some([head, atom("meta", &[&[0; 4], &meta.concat()])].concat())
}
