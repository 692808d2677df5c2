//! Uploads through the API and the command line: what is stored, what is rejected, and who can fetch it.

mod deleted;
mod formats;
mod pictures;
mod posts;

use crate::site::{OPEN, Site};
use gaggle_testkit::http::uploads::download;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::{App, Cluster};
use gaggle_testkit::samples::media as samples;

/// Posts and changes the avatar with the command line.
async fn check_commands(cluster: &Cluster, reader: &App) {
    std::fs::write(cluster.path("a.jpg"), samples::photo()).unwrap();
    std::fs::write(cluster.path("b.jpg"), "not a picture").unwrap();
    cluster.gaggle(&["login", "cli", "--json"]).await.json();
    // The second run is a retry.
    for _ in 0..2 {
        cluster.gaggle(&["post", "--attach", "a.jpg", "--alt", "a flag", "--id", "once", "--json"]).await.json();
    }
    let post = cluster.gaggle(&["timeline", "--user", "cli", "--json"]).await.json();
    assert_eq!([&post["text"], &post["attachments"][0]["alt"]], ["", "a flag"]);
    assert!(cluster.gaggle(&["timeline", "--user", "cli"]).await.out.contains("cli: [image: a flag]"));
    let rejected = cluster.gaggle(&["post", "text", "--attach", "b.jpg"]).await;
    assert!(rejected.status != Some(0) && rejected.err.contains("b.jpg: This type of file"), "{rejected:?}");
    cluster.gaggle(&["profile", "--avatar", "a.jpg", "--json"]).await.json();
    assert_eq!(cluster.gaggle(&["device", "list", "--json"]).await.json()["this"], true, "no other device is left");
    tokio::task::block_in_place(|| {
        download(&format!("http://{}{}", reader.gateways[0], text(&post["attachments"][0]["path"])).into());
        assert!(text(&reader.get("/api/v1/accounts/lookup?acct=cli")["avatar"]).contains("/media/"));
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn uploads_are_attached_served_and_removed() {
    let site = Site::replicated(OPEN);
    let [ann, bob] = site.users(["ann", "bob"]);
    posts::check_all(&ann, &bob);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commands_upload_attachments_avatars_emoji_and_the_icon() {
    let site = Site::start();
    let [bob] = site.users(["bob"]);
    check_commands(&site, &bob).await;
    pictures::check_all(&site, &bob).await;
}
