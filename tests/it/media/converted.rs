//! Files from phones, recorders and editors, at a gateway with `ffmpeg` and at one without it.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::Command;

use image::RgbaImage;
use serde_json::Value;
use tokio::task::block_in_place;

use gaggle_testkit::http::forms::wait_for_current_version;
use gaggle_testkit::http::uploads::{at_gateway, download, send_form, upload};
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::cli::binary;
use gaggle_testkit::processes::site::Site;
use gaggle_testkit::processes::{App, skip};
use gaggle_testkit::samples::media::{self as samples, SECRET, has_secret};

struct Uploader {
    app: App,
    /// The same user at the gateway without `ffmpeg`.
    bare: App,
    folder: PathBuf,
}

impl Uploader {
    /// Creates a file from a `lavfi` source and further arguments, of which the last is its name.
    fn make(&self, arguments: &str) -> Option<Vec<u8>> {
        let mut ffmpeg = Command::new("ffmpeg");
        ffmpeg.args("-nostdin -y -f lavfi -i".split(' ')).args(arguments.split(' ')).current_dir(&self.folder);
        let name = arguments.rsplit(' ').next().unwrap();
        if !ffmpeg.output().is_ok_and(|made| made.status.success()) {
            skip(&format!("no ffmpeg that can create {name} is installed"));
            return None;
        }
        Some(std::fs::read(self.folder.join(name)).unwrap())
    }

    fn bytes(&self, url: &Value) -> Vec<u8> {
        download(&at_gateway(&self.app, url))
    }

    fn picture(&self, url: &Value) -> RgbaImage {
        image::load_from_memory(&self.bytes(url)).unwrap().into_rgba8()
    }

    /// What `ffprobe` says about each track of a stored file.
    fn probe(&self, media: &Value, entries: &str) -> String {
        std::fs::write(self.folder.join("stored"), self.bytes(&media["url"])).unwrap();
        let arguments = ["-of", "csv=p=0", "-show_entries", &format!("stream={entries}"), "stored"];
        let output = Command::new("ffprobe").args(arguments).current_dir(&self.folder).output().unwrap();
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }

    /// Uploads a file that the gateway without `ffmpeg` must reject.
    fn convert(&self, file: &[u8]) -> Value {
        let (status, error) = send_form(&self.bare, "POST", "/api/v1/media", &[("file", file)], &[]);
        assert!(status == 422 && text(&error["error"]).contains("install ffmpeg"), "{error}");
        upload(&self.app, file)
    }

    fn check_audio(&self) {
        let covered = "-f lavfi -i color=s=16x16:d=1:r=1 -map 0 -map 1 -c:v png -disposition:v attached_pic";
        let formats = ["ogg", "opus", "wav", "aiff", "aac", "webm"].map(|extension| ("-vn", extension));
        for (options, extension) in formats.into_iter().chain([(covered, "flac")]) {
            let arguments = format!("sine=d=1 {options} -metadata title={SECRET} a.{extension}");
            let Some(file) = self.make(&arguments) else { continue };
            let audio = self.convert(&file);
            assert_eq!([text(&audio["type"]), self.probe(&audio, "codec_name")], ["audio", "aac"], "{extension}");
            assert!((audio["meta"]["original"]["duration"].as_f64().unwrap() - 1.0).abs() < 0.1, "{audio}");
            assert!(!has_secret(&self.bytes(&audio["url"])), "{extension}");
            assert_eq!(send_form(&self.app, "POST", "/api/v1/media", &[("file", &file[..16])], &[]).0, 422);
        }
    }

    fn check_tagged_audio(&self) {
        let Some(flac) = self.make("sine=d=1 tagged.flac") else { return };
        let tag = [&b"ID3\x04\0\0\0\0\0\x20"[..], &[0; 32]].concat();
        assert_eq!(upload(&self.app, &[tag, flac].concat())["type"], "audio");
    }

    fn check_pictures(&self) {
        if let Some(file) = self.make("color=s=8160x6144 -frames:v 1 phone.jpg") {
            assert_eq!(upload(&self.bare, &file)["meta"]["original"]["size"], "1996x1502");
        }
        for (options, alpha) in [("-pix_fmt yuv420p10le", 255), ("-map 0 -map 0 -filter:v:1 alphaextract", 127)] {
            let arguments = format!("color=red@0.5:s=64x48,format=yuva420p {options} -frames:v 1 -cpu-used 8 a.avif");
            let Some(file) = self.make(&arguments) else { continue };
            let picture = self.picture(&self.convert(&file)["url"]);
            assert_eq!(picture.dimensions(), (64, 48));
            assert_red(&picture);
            assert!(picture.get_pixel(8, 8)[3].abs_diff(alpha) <= 3, "{:?}", picture.get_pixel(8, 8));
        }
    }

    fn check_videos(&self) {
        for format in ["yuv444p", "yuv420p10le"] {
            let Some(file) = self.make(&format!("testsrc2=s=64x48:d=0.2 -pix_fmt {format} a.mp4")) else { continue };
            assert_eq!(self.probe(&upload(&self.app, &file), "pix_fmt"), "yuv420p");
            assert_eq!(self.probe(&upload(&self.bare, &file), "pix_fmt"), format);
        }
        for transfer in ["arib-std-b67", "smpte2084"] {
            let Some(file) = self.make(&format!(
                "color=red:s=64x64:d=0.2 -vf format=gbrp,zscale=tin=bt709:pin=bt709:t={transfer}:p=bt2020:m=bt2020nc:\
                 r=tv:npl=203,format=yuv420p10le -c:v libx265 -color_primaries bt2020 -color_trc {transfer} \
                 -colorspace bt2020nc -tag:v hvc1 hdr.mov"
            )) else {
                continue;
            };
            let video = self.convert(&file);
            assert_red(&self.picture(&video["preview_url"]));
            assert_eq!(self.probe(&video, "pix_fmt,color_transfer"), "yuv420p,bt709");
        }
        for output in ["wide.mp4", "-c:v libvpx wide.webm", "-c:v mpeg4 wide.mov"] {
            let Some(file) = self.make(&format!("testsrc2=s=240x180:d=0.2 -aspect 16:9 {output}")) else { continue };
            let video = upload(&self.app, &file);
            assert_eq!(video["meta"]["original"]["size"], "320x180", "{output}");
            assert_eq!(self.picture(&video["preview_url"]).dimensions(), (240, 135), "{output}");
        }
    }

    fn check_profile(&self) {
        let set = |name, file: &[u8]| {
            let (status, me) =
                send_form(&self.bare, "PATCH", "/api/v1/accounts/update_credentials", &[(name, file)], &[]);
            assert_eq!(status, 200, "{me}");
            [self.bytes(&me[name]), self.bytes(&me[format!("{name}_static")])]
        };
        let webp = self.make("testsrc2=s=64x64:d=1:r=3 -loop 0 avatar.webp");
        for (name, file) in webp.map(|file| ("avatar", file)).into_iter().chain([("header", samples::gif(3))]) {
            assert_eq!(set(name, &file).map(|stored| frames(&stored)), [3, 1], "{name}");
        }
        assert_eq!(set("avatar", &samples::gif(1_001)).map(|stored| frames(&stored)), [1, 1], "beyond the limits");
    }
}

fn frames(file: &[u8]) -> usize {
    use image::AnimationDecoder;
    use image::codecs::{gif::GifDecoder, webp::WebPDecoder};
    match &file[..4] {
        b"GIF8" => GifDecoder::new(std::io::Cursor::new(file)).unwrap().into_frames().count(),
        b"RIFF" => WebPDecoder::new(std::io::Cursor::new(file)).unwrap().into_frames().count(),
        _ => 1,
    }
}

fn assert_red(picture: &RgbaImage) {
    let pixel @ [red, green, blue, _] = picture.get_pixel(8, 8).0;
    assert!(red > 220 && green < 30 && blue < 30, "{pixel:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs ffmpeg"]
async fn usual_formats_are_converted_or_ask_for_ffmpeg() {
    let processes = ["A1", "A2"].map(|id| (id, Some(Ipv4Addr::LOCALHOST)));
    let mut site = Site::new(&processes, "behind_proxy = true\n[people]\nregistration = \"open\"");
    site.start(&["A1"]).await;
    site.start_with(&["env", "PATH=/nonexistent", binary()].map(str::to_owned), &["A2"]).await;
    block_in_place(|| {
        let [with, without] = ["A1", "A2"].map(|id| vec![site.gateway(id).to_string()]);
        wait_for_current_version(&App::at(without.clone(), ""));
        let app = App::register(with, "ann");
        let uploader = Uploader { bare: App { gateways: without, ..app.clone() }, app, folder: site.path("") };
        uploader.check_profile();
        uploader.check_pictures();
        uploader.check_videos();
        uploader.check_audio();
        uploader.check_tagged_audio();
    });
}
