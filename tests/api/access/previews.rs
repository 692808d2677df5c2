//! OpenGraph tags, RSS feeds and oEmbed.

use serde_json::json;

use crate::site::Site;
use gaggle_testkit::http::browser::Browser;
use gaggle_testkit::processes::app::text;

fn post(user: &mut Browser, status: &str, visibility: &str, warning: &str) -> String {
    let form = json!({"status": status, "visibility": visibility, "spoiler_text": warning});
    text(&user.post("/api/v1/statuses", form).ok()["url"])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_public_site_describes_only_what_anonymous_clients_may_read() {
    let site = Site::with("");
    let mut ann = Browser::at(&site.gateway());
    let mut anonymous = Browser::at(&site.gateway());
    ann.sign_up("ann", json!({})).ok();
    let public = post(&mut ann, "tea & \"><script>", "public", "");
    let folded = post(&mut ann, "the butler did it", "public", "spoiler");
    let unlisted = post(&mut ann, "quiet", "unlisted", "");
    let restricted = ["private", "direct"].map(|visibility| post(&mut ann, "secret", visibility, ""));

    let page = anonymous.get(&public);
    page.is(200, r#"<meta property="og:description" content="tea &amp; &quot;&gt;&lt;script&gt;">"#);
    page.is(200, r#"<meta property="og:title" content="@ann">"#);
    anonymous.get(&unlisted).is(200, r#"content="quiet""#);
    let page = anonymous.get(&folded);
    assert!(page.body.contains("Content warning: spoiler") && !page.body.contains("butler"), "{page:?}");
    anonymous.get("/@ann").is(200, &format!("href=\"{}/@ann.rss\"", ann.base));
    let embed = anonymous.get(&format!("/api/oembed?url={public}&maxwidth=300&maxheight=90")).ok();
    assert_eq!(
        json!([embed["type"], embed["author_name"], embed["width"], embed["height"]]),
        json!(["rich", "@ann", 300, 90])
    );
    assert!(text(&embed["html"]).contains("tea &amp;") && !text(&embed["html"]).contains("<script"), "{embed}");
    for url in &restricted {
        assert_eq!(anonymous.get(url), anonymous.get("/@ann/1"));
        assert_eq!(
            ann.get(&format!("/api/oembed?url={url}")),
            ann.get(&format!("/api/oembed?url={}/@ann/1", ann.base))
        );
    }
    let foreign = public.replace(&ann.base, "https://other.example");
    assert_eq!(
        [anonymous.get(&format!("/api/oembed?url={foreign}")).status, anonymous.get("/@bob.rss").status],
        [404, 404]
    );

    let feed = ann.get("/@ann.rss");
    feed.is(200, "<description>&lt;p&gt;tea &amp;amp; ");
    let links: Vec<&str> =
        feed.body.split("<link>").skip(2).map(|rest| rest.split("</link>").next().unwrap()).collect();
    assert_eq!(links, [&folded, &public]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_private_site_reveals_nothing() {
    let site = Site::with("[people]\npublic = false\n");
    let mut ann = Browser::at(&site.gateway());
    let mut anonymous = Browser::at(&site.gateway());
    ann.sign_up("ann", json!({})).ok();
    let url = post(&mut ann, "tea", "public", "");
    for path in [&url, "/@ann", "/@bob"] {
        assert_eq!(anonymous.get(path), anonymous.get("/"), "{path}");
    }
    for path in ["/@ann.rss", &format!("/api/oembed?url={url}")] {
        anonymous.get(path).is(404, "Record not found");
        assert_eq!(ann.get(path), anonymous.get("/@bob.rss"));
    }
}
