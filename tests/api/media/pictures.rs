//! The site's icon and custom emoji.

use serde_json::{Value, json};
use tokio::task::block_in_place;

use gaggle_testkit::http::uploads::{add_emoji, download, fetch, get_when};
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::{App, Cluster};
use gaggle_testkit::samples::media as samples;

fn size(url: &Value) -> (u32, u32) {
    let bytes = block_in_place(|| download(url));
    assert!(!samples::has_secret(&bytes));
    image::load_from_memory(&bytes).unwrap().to_rgb8().dimensions()
}

fn names(entity: &Value) -> Vec<String> {
    entity["emojis"].as_array().unwrap().iter().map(|emoji| text(&emoji["shortcode"])).collect()
}

pub(super) async fn check_all(cluster: &Cluster, app: &App) {
    check_emoji(cluster, app).await;
    check_icon(cluster, app).await;
}

async fn check_emoji(cluster: &Cluster, app: &App) {
    let flag = add_emoji(cluster, app, ":flag:", &samples::jpeg((512, 128), 1, None)).await;
    add_emoji(cluster, app, "blink", &samples::gif(2)).await;
    assert_eq!(cluster.gaggle(&["emoji", "list"]).await.out, ":blink:\n:flag:\n");
    let all = get_when(app, "/api/v1/custom_emojis", |all| all[1]["url"] == flag).await;
    assert_eq!((size(&flag), &all[1]["static_url"]), ((256, 64), &flag));
    assert!(text(&all[0]["url"]).ends_with(".gif") && !text(&all[0]["static_url"]).ends_with(".gif"), "{all}");
    assert_eq!([size(&all[0]["url"]), size(&all[0]["static_url"])], [(4, 4); 2]);

    let post = |key, body| block_in_place(|| app.call("POST", "/api/v1/statuses", key, &body));
    let both = post("both", json!({"status": "a :unknown:flag: and a :flag:", "spoiler_text": ":blink:"}));
    assert_eq!(both["emojis"], all);
    assert!(names(&post("none", json!({"status": "flag: blink :flag"}))).is_empty());
    let name = json!({"display_name": "Bob :flag:"});
    let account = block_in_place(|| app.call("PATCH", "/api/v1/accounts/update_credentials", "", &name));
    assert_eq!(names(&account), ["flag"]);

    cluster.gaggle(&["emoji", "remove", "flag", "--json"]).await.json();
    let path = format!("/api/v1/statuses/{}", text(&both["id"]));
    let after = get_when(app, &path, |status| names(status) == ["blink"]).await;
    assert!(names(&after["account"]).is_empty());
    assert_eq!(block_in_place(|| fetch(&flag, &[])).status(), 404);

    std::fs::write(cluster.path("sound"), samples::mp3()).unwrap();
    for (arguments, error) in [
        (&["emoji", "remove", "flag"][..], "there is no emoji :flag:"),
        (&["emoji", "add", "<b>", "emoji"], "2 to 32"),
        (&["emoji", "add", "sound", "sound"], "must be a picture"),
        (&["icon", "absent"], "cannot read absent"),
        (&["icon", "--undo"], "the built-in icon already"),
    ] {
        let failed = cluster.gaggle(arguments).await;
        assert!(failed.status != Some(0) && failed.err.contains(error), "{failed:?}");
    }
}

async fn check_icon(cluster: &Cluster, app: &App) {
    std::fs::write(cluster.path("icon"), samples::photo()).unwrap();
    let path = text(&cluster.gaggle(&["icon", "icon", "--json"]).await.json()["path"]);
    assert_eq!(cluster.gaggle(&["icon"]).await.out.trim(), path);
    let instance = get_when(app, "/api/v2/instance", |it| text(&it["thumbnail"]["url"]).ends_with(&path)).await;
    assert_eq!(size(&instance["icon"][0]["src"]), (512, 512));
    assert_eq!(block_in_place(|| app.get("/api/v1/instance"))["thumbnail"], instance["icon"][0]["src"]);
    let fixed = format!("http://{}/icon.svg", app.gateways[0]).into();
    assert_eq!(size(&fixed), (512, 512));

    cluster.gaggle(&["icon", "--undo", "--json"]).await.json();
    get_when(app, "/api/v1/instance", |it| text(&it["thumbnail"]).ends_with("/icon.png")).await;
    assert!(block_in_place(|| download(&fixed)).starts_with(b"<svg"));
}
