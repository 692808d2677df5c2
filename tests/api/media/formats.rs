//! What processing makes of each format.

use std::io::Cursor;
use std::path::Path;

use image::codecs::gif::GifDecoder;
use image::{AnimationDecoder, ImageFormat, RgbaImage};
use serde_json::json;

use crate::site::Site;
use gaggle_testkit::http::uploads::{download, fetch, send_form, upload};
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::{App, skip};
use gaggle_testkit::samples::media::{self as samples, BLUE, RED, has_secret};

#[test]
fn pictures_and_audio_are_cleaned_or_rejected() {
    let site = Site::start();
    let [app] = &site.users(["ann"]);
    check_orientations(app);
    check_pictures(app);
    check_rejections(app);
    check_audio(app);
}

#[test]
#[ignore = "needs ffmpeg"]
fn heic_pictures_and_videos_are_cleaned() {
    let site = Site::start();
    let [app] = &site.users(["ann"]);
    check_heic(app, &site.path(""));
    check_videos(app, &site.path(""));
}

fn stored(app: &App, file: &[u8]) -> RgbaImage {
    let bytes = download(&upload(app, file)["url"]);
    assert!(!has_secret(&bytes));
    image::load_from_memory(&bytes).unwrap().into_rgba8()
}

fn is_near(picture: &RgbaImage, (x, y): (u32, u32), colour: [u8; 3]) -> bool {
    picture.get_pixel(x, y).0.iter().zip(colour).all(|(found, wanted)| found.abs_diff(wanted) <= 5)
}

fn check_orientations(app: &App) {
    // The quarter in which the stored top left corner is displayed.
    let corners = [(0, 0), (1, 0), (1, 1), (0, 1), (0, 0), (1, 0), (1, 1), (0, 1)];
    for (orientation, corner) in (1..).zip(corners) {
        let picture = stored(app, &samples::jpeg((64, 32), orientation, None));
        let (width, height) = picture.dimensions();
        assert_eq!((width, height), if orientation <= 4 { (64, 32) } else { (32, 64) });
        for quarter @ (x, y) in [(0, 0), (1, 0), (0, 1), (1, 1)] {
            let centre = (width / 4 + x * width / 2, height / 4 + y * height / 2);
            assert!(is_near(&picture, centre, if quarter == corner { RED } else { BLUE }), "{orientation} {quarter:?}");
        }
    }
}

fn check_pictures(app: &App) {
    // By the matrix from Display P3 to sRGB, (200, 60, 40) is (217, 42, 23).
    let profile = moxcms::ColorProfile::new_display_p3().encode().unwrap();
    let picture = stored(app, &samples::jpeg((64, 32), 1, Some(profile)));
    assert!(is_near(&picture, (8, 8), [217, 42, 23]), "{:?}", picture.get_pixel(8, 8));
    for format in [ImageFormat::Png, ImageFormat::WebP] {
        assert_eq!(stored(app, &samples::transparent(format)).get_pixel(0, 0).0, [10, 20, 30, 128]);
    }

    let large = upload(app, &samples::jpeg((1_000, 500), 6, None));
    assert_eq!([&large["meta"]["original"]["size"], &large["meta"]["small"]["size"]], ["500x1000", "447x894"]);
    assert_eq!(image::load_from_memory(&download(&large["preview_url"])).unwrap().width(), 447);
    assert!(blurhash::decode(&text(&large["blurhash"]), 4, 4, 1.0).is_ok());

    let animation = download(&upload(app, &samples::gif(3))["url"]);
    assert!(!has_secret(&animation));
    assert_eq!(GifDecoder::new(Cursor::new(animation)).unwrap().into_frames().collect_frames().unwrap().len(), 3);
}

fn check_rejections(app: &App) {
    let photo = samples::jpeg((256, 256), 1, None);
    for (file, status, cause) in [
        (b"<svg xmlns='http://www.w3.org/2000/svg'/>".to_vec(), 422, "not supported"),
        (Vec::new(), 422, "empty"),
        (photo[..photo.len() * 3 / 4].to_vec(), 422, "damaged"),
        (b"\0\0\0\x18ftypheic\0\0\0\0mif1heic".to_vec(), 422, "as JPEG"),
        (b"\0\0\0\x18ftypisom\0\0\0\0isommp41\0\0\x10\0moov".to_vec(), 422, "damaged"),
        (samples::huge_jpeg(), 413, "60000 x 60000 pixels"),
        (samples::gif(1_001), 413, "1000 frames"),
        ([photo.clone(), vec![0; 20 << 20]].concat(), 413, "A picture can have at most"),
    ] {
        let (found, error) = send_form(app, "POST", "/api/v2/media", &[("file", &file)], &[]);
        assert!(found == status && text(&error["error"]).contains(cause), "{cause}: {found} {error}");
    }
    for (name, value) in [("focus", "2,0".to_owned()), ("description", "x".repeat(10_001))] {
        assert_eq!(send_form(app, "POST", "/api/v1/media", &[("file", &photo)], &[(name, &value)]).0, 422, "{name}");
    }
    let anonymous = App::at(app.gateways.clone(), "");
    assert_eq!(send_form(&anonymous, "POST", "/api/v1/media", &[("file", &photo)], &[]).0, 401);
}

fn check_audio(app: &App) {
    let audio = upload(app, &samples::mp3());
    assert_eq!([&audio["type"], &audio["meta"]["original"]["duration"]], [&json!("audio"), &json!(2.612)]);
    let whole = fetch(&audio["url"], &[]);
    assert!(whole.body().len() == 41_700 && !has_secret(whole.body()));
    assert_eq!(whole.headers()["content-type"], "audio/mpeg");
    assert_eq!(whole.headers()["x-content-type-options"], "nosniff");
    assert!(whole.headers()["content-security-policy"].to_str().unwrap().ends_with("sandbox"));
    for (range, bytes) in [("417-420", 417..421), ("41000-", 41_000..41_700), ("-10", 41_690..41_700)] {
        let part = fetch(&audio["url"], &[("range", &format!("bytes={range}"))]);
        assert_eq!(part.status(), 206);
        assert_eq!(part.headers()["content-range"], format!("bytes {}-{}/41700", bytes.start, bytes.end - 1));
        assert_eq!(part.body()[..], whole.body()[bytes]);
    }
    // A file of this size is streamed from the disk.
    let long = upload(app, &[samples::mp3(), whole.body().repeat(110)].concat());
    assert!(download(&long["url"]) == whole.body().repeat(111));
    assert_eq!(fetch(&long["url"], &[("range", "bytes=41710-41799")]).body()[..], whole.body()[10..100]);
    assert_eq!(fetch(&audio["url"], &[("range", "bytes=41700-")]).status(), 416);
    assert_eq!(fetch(&audio["url"], &[("if-none-match", whole.headers()["etag"].to_str().unwrap())]).status(), 304);
    assert_eq!(fetch(&text(&audio["url"]).replace(".mp3", ".html").into(), &[]).status(), 404);

    let path = format!("/api/v1/media/{}", text(&audio["id"]));
    let (status, covered) = send_form(app, "PUT", &path, &[("thumbnail", &samples::photo())], &[]);
    assert_eq!(status, 200, "{covered}");
    assert_eq!(image::load_from_memory(&download(&covered["preview_url"])).unwrap().width(), 64);
    let mixed = json!({"media_ids": [audio["id"], upload(app, &samples::photo())["id"]]});
    assert_eq!(app.ask("POST", "/api/v1/statuses", &mixed.to_string()).0, 422);
}

fn check_heic(app: &App, folder: &Path) {
    let Some(file) = samples::heic(folder) else { return skip("HEIC: ffmpeg with libx265 is not installed") };
    let picture = stored(app, &file);
    assert_eq!(picture.dimensions(), (60, 120));
    assert!(is_near(&picture, (30, 30), RED) && is_near(&picture, (30, 90), BLUE), "{:?}", picture.get_pixel(30, 30));
}

fn check_videos(app: &App, folder: &Path) {
    for (name, codec, stored_codec) in [
        ("a.mp4", "libx264", "avc1"),
        ("b.mov", "libx265", "avc1"),
        ("c.webm", "libvpx", "V_VP8"),
        ("d.webm", "libvpx -c:a libvorbis", "avc1"),
    ] {
        let Some(file) = samples::video(folder, name, codec) else {
            return skip(&format!("videos: ffmpeg with {codec} is not installed"));
        };
        let video = upload(app, &file);
        assert_eq!([&video["type"], &video["meta"]["original"]["size"]], ["video", "64x48"], "{name}");
        assert_eq!(image::load_from_memory(&download(&video["preview_url"])).unwrap().width(), 64);
        let bytes = download(&video["url"]);
        assert!(has_secret(&file) && !has_secret(&bytes), "{name}");
        assert!(bytes.windows(stored_codec.len()).any(|part| part == stored_codec.as_bytes()), "{name}");
    }
    // If `ffmpeg` cannot convert Vorbis, the file passes through, as it does without `ffmpeg`.
    let mut vorbis = std::fs::read(folder.join("d.webm")).unwrap();
    let setup_header = vorbis.windows(7).position(|part| part == b"\x05vorbis").unwrap();
    vorbis[setup_header + 1] = b'x';
    let bytes = download(&upload(app, &vorbis)["url"]);
    assert!(!has_secret(&bytes) && bytes.windows(8).any(|part| part == b"A_VORBIS"));
}
