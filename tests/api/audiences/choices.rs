//! What an account hides from visitors and search engines stays hidden on every page, in its archive and at other servers.

use serde_json::{Value, json};

use super::{Federating, fetch, send};
use crate::site::Site;
use crate::visibility::{path_of, update};
use gaggle_testkit::http::archives::{check_counts, download, import};
use gaggle_testkit::http::federation::until;
use gaggle_testkit::http::peer::{copy, uri};
use gaggle_testkit::processes::app::text;

#[test]
fn every_page_of_an_account_keeps_search_engines_out() {
    let site = Site::start();
    let [ann, bob] = site.users(["ann", "bob"]);
    let own = text(&ann.post("hello")["id"]);
    let boost = ann.call("POST", &format!("{}/reblog", path_of(&bob.post("hi"))), "", &json!({}));
    let ends = ["", ".rss", "/", "/with_replies", "/media", "/followers", "/following", "/tagged/tea"];
    let mut pages = Vec::from_iter(ends.map(|end| format!("/@ann{end}")));
    pages.extend([format!("/@ann/{own}/embed"), format!("/@bob/{own}"), format!("/@ann/{}", text(&boost["id"]))]);
    pages.extend(["/@Ann/media".to_owned(), "/%40ann".to_owned(), format!("/@ann/{own}")]);
    let is_marked = |page: &str| {
        let request = site.anonymous().agent.get(format!("http://{}{page}", site.gateway()));
        let mut response = request.header("accept", "text/html").call().unwrap();
        let has_header = response.headers().get("x-robots-tag").is_some_and(|value| value == "noindex");
        has_header || response.body_mut().read_to_string().unwrap().contains(r#"name="robots" content="noindex""#)
    };

    for noindex in [false, true] {
        update(&ann, &json!({"noindex": noindex}));
        for page in &pages {
            assert_eq!(is_marked(page), noindex, "{page}");
        }
    }
    assert!(!is_marked("/@bob/media"));
}

#[test]
fn an_archive_brings_its_owners_choices_along() {
    let site = Site::start();
    let [ann, bob, new, careful] = site.users(["ann", "bob", "new", "careful"]);
    let source = json!({"privacy": "unlisted", "quote_policy": "followers"});
    update(&ann, &json!({"web_visibility": "public", "noindex": true, "hide_collections": true, "source": source}));
    send(&ann, json!({"status": "quiet words"}), &json!({"quote_approval_policy": "nobody"}));
    let archive = download(&ann, "archive.zip");
    update(&careful, &json!({"web_visibility": "none", "source": {"privacy": "private", "quote_policy": "nobody"}}));

    let keys = ["web_visibility", "noindex", "hide_collections", "privacy", "quote_policy"];
    for (user, expected) in [
        (&new, json!(["public", true, true, "unlisted", "followers"])),
        (&careful, json!(["none", true, true, "private", "nobody"])),
    ] {
        check_counts(&import(user, "", &archive), [1, 0, 0]);
        let source = &user.get("/api/v1/accounts/verify_credentials")["source"];
        assert_eq!(json!(keys.map(|key| &source[key])), expected);

        let posts = format!("/api/v1/accounts/{}/statuses", user.id);
        assert_eq!(site.anonymous().get(&posts), json!([]));
        assert_eq!(bob.get(&posts)[0]["quote_approval"]["automatic"], json!([]));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hiding_from_visitors_crosses_the_sites_border() {
    Federating::run(|Federating { site, ann, far, .. }| {
        let properties = ["hidesToPublicFromUnauthedWeb", "hidesCcPublicFromUnauthedWeb"];
        let choices = [("none", [true, true]), ("public", [false, true]), ("unlisted", [false, false])];
        for (choice, hides) in choices {
            update(ann, &json!({"web_visibility": choice}));
            for actor in [far.take("Update")["object"].take(), far.fetch(&uri(ann))] {
                assert_eq!(properties.map(|key| actor[key].clone()), hides, "{choice}");
            }
        }

        let unlisted = json!({"to": far.url("cy/followers"), "cc": gaggle_federation::PUBLIC});
        let posts = [json!({}), unlisted].map(|more| copy(ann, &far.note("cy", "words", more)));
        let is_hidden = |post: &Value| fetch(&site.anonymous(), &path_of(post)).0 == 404;
        for (_, hides) in choices {
            let actor = far.actor("cy", json!({properties[0]: hides[0], properties[1]: hides[1]}));
            far.act("cy", "Update", &actor);
            until(hides, || posts.each_ref().map(is_hidden));
            assert_eq!(posts.each_ref().map(|post| fetch(ann, &path_of(post)).0), [200; 2]);
        }
    })
    .await;
}
