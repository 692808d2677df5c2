//! The cache of other servers' files.

use std::path::Path;

use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::admin::{add_rule, admin};
use super::{follow, handle, list, send, site, until, user};
use gaggle_testkit::http::actions::each;
use gaggle_testkit::http::uploads::{download, fetch, send_form, upload};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::skip;
use gaggle_testkit::samples::media as samples;

/// Posts a file, and returns the post and the attachment as a remote follower gets it.
fn share(author: &App, follower: &App, file: &[u8]) -> (Value, Value) {
    let post = send(author, "statuses", json!({"media_ids": [upload(author, file)["id"]]}));
    until(post["uri"].clone(), || follower.get("/api/v1/timelines/home")[0]["uri"].clone());
    (post, list(follower, "timelines/home")[0]["media_attachments"][0].clone())
}

fn status(url: &Value) -> u16 {
    fetch(url, &[]).status().as_u16()
}

fn size(url: &Value) -> (u32, u32) {
    let picture = image::load_from_memory(&download(url)).unwrap();
    (picture.width(), picture.height())
}

fn check_headers(copy: &Value) {
    let url = &copy["url"];
    let local = fetch(&copy["remote_url"], &[]);
    let whole = fetch(url, &[]);
    for name in ["content-type", "cache-control", "content-security-policy", "x-content-type-options"] {
        assert_eq!(whole.headers()[name], local.headers()[name]);
    }
    let part = fetch(url, &[("range", "bytes=2-5")]);
    assert_eq!((part.status().as_u16(), &part.body()[..]), (206, &whole.body()[2..6]));
    assert_eq!(fetch(url, &[("if-none-match", whole.headers()["etag"].to_str().unwrap())]).status(), 304);
    assert_eq!(status(&text(url).replace("/original", "/other").into()), 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn remote_media_is_cached_while_its_post_and_the_rules_allow_it() {
    let (mut here, mut there) = tokio::join!(site(""), site(""));
    let (ann, bob) = block_in_place(|| (admin(&here, "ann"), user(&there, "bob")));
    let (cached, unseen, account) = block_in_place(|| {
        let pictures: [(&str, &[u8]); 2] = [("avatar", &samples::photo()), ("header", &samples::photo())];
        let path = format!("/api/v1/accounts/{}", follow(&ann, &handle(&bob)));
        assert_eq!(send_form(&bob, "PATCH", "/api/v1/accounts/update_credentials", &pictures, &[]).0, 200);
        until(true, || text(&ann.get(&path)["avatar"]).contains("/remote-media/"));
        let account = ann.get(&path);
        assert_eq!(size(&account["header"]), (64, 32));

        let (post, copy) = share(&bob, &ann, &samples::photo());
        assert!(text(&copy["url"]).starts_with(&format!("http://{}/remote-media/", ann.gateways[0])));
        std::thread::scope(|scope| {
            for url in [&copy["url"], &copy["preview_url"]].repeat(2) {
                scope.spawn(move || assert_eq!(size(url), (64, 32)));
            }
        });
        check_headers(&copy);
        let rule =
            add_rule(&ann, "block", json!({"domain": bob.gateways[0], "severity": "noop", "reject_media": true}));
        assert_eq!(status(&copy["url"]), 404);
        ann.call("DELETE", &rule, "", &Value::Null);
        until(200, || status(&copy["url"]));
        bob.call("DELETE", &format!("/api/v1/statuses/{}", text(&post["id"])), "", &Value::Null);
        until([404, 404], || [status(&copy["url"]), status(&copy["preview_url"])]);

        let [cached, unseen] = [samples::mp3(), samples::photo()].map(|file| share(&bob, &ann, &file).1);
        assert_eq!(fetch(&cached["url"], &[]).headers()["content-type"], "audio/mpeg");
        (cached["url"].clone(), unseen["url"].clone(), account)
    });

    there.stop();
    block_in_place(|| {
        assert_eq!([status(&cached), status(&unseen)], [200, 502]);
        let default = format!("http://{}/avatars/{}.png", ann.gateways[0], text(&account["id"]));
        assert_eq!(download(&account["avatar"]), download(&default.into()));
    });
    there.start().await;
    assert_eq!(block_in_place(|| status(&unseen)), 502, "the failure is remembered");

    here.stop();
    std::fs::write(here.path("topology.toml"), here.topology() + "[outbound]\nallow_private = true\n").unwrap();
    here.start().await;
    block_in_place(|| {
        assert_eq!(ann.get("/api/v2/instance")["federation"]["enabled"], false);
        assert_eq!([status(&cached), status(&unseen)], [200, 404]);
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn the_files_of_removed_and_deleted_posts_leave_the_cache() {
    let (mut here, there) = tokio::join!(site(""), site(""));
    let (ann, bob) = block_in_place(|| (admin(&here, "ann"), user(&there, "bob")));
    let view = || {
        let (post, copy) = share(&bob, &ann, &samples::photo());
        assert_eq!(status(&copy["url"]), 200);
        (text(&post["id"]), copy)
    };
    block_in_place(|| follow(&ann, &handle(&bob)));
    let [_kept, (deleted, copy), _removed] = block_in_place(|| [view(), view(), view()]);
    let entries = |folder: &Path| Vec::from_iter(std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()));
    let cache =
        entries(&here.path("data")).iter().map(|host| host.join("remote-media")).find(|path| path.exists()).unwrap();
    let before = entries(&cache);
    block_in_place(|| {
        let removed = text(&list(&ann, "timelines/home")[0]["id"]);
        ann.call("PUT", &format!("/api/gaggle/admin/removed/{removed}"), "", &json!({}));
        until(2, || entries(&cache).len());
    });
    let entry = before.iter().find(|entry| !entry.exists()).unwrap();
    block_in_place(|| {
        bob.call("DELETE", &format!("/api/v1/statuses/{deleted}"), "", &Value::Null);
        until(404, || status(&copy["url"]));
    });

    // A host that was down during the removal still has the entry, here in the form of an earlier release.
    here.stop();
    std::fs::create_dir(entry).unwrap();
    std::fs::write(entry.join("original.image.jpeg"), samples::photo()).unwrap();
    here.start().await;
    block_in_place(|| until(1, || entries(&cache).len()));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ffmpeg"]
async fn only_a_short_video_without_sound_is_a_gifv_at_both_servers() {
    let (here, there) = tokio::join!(site(""), site(""));
    block_in_place(|| {
        let folder = there.path("");
        let files = [
            (samples::video(&folder, "sound.mp4", "libx264"), "video"),
            (samples::silent_video(&folder, 21), "video"),
            (samples::silent_video(&folder, 20), "gifv"),
        ];
        let ann = user(&here, "ann");
        let bob = user(&there, "bob");
        follow(&ann, &handle(&bob));
        for (file, kind) in &files {
            let Some(file) = file else { return skip("it needs ffmpeg") };
            assert_eq!(share(&bob, &ann, file).0["media_attachments"][0]["type"], *kind);
        }

        let kinds = || each(&ann.get("/api/v1/timelines/home"), "/media_attachments/0/type");
        until(["gifv", "video", "video"], kinds);
        let animation = &list(&ann, "timelines/home")[0]["media_attachments"][0];
        assert_eq!([status(&animation["url"]), status(&animation["preview_url"])], [200; 2]);
    });
}
