//! The longest post behaves like any other, and the other long texts have the room that the API advertises.

use serde_json::{Value, json};
use tokio::runtime::Handle;
use tokio::task::block_in_place;

use crate::federation::admin::admin;
use crate::federation::{follow, handle, list, send, site, texts, until, user};
use gaggle_testkit::http::actions::{each, events, status};
use gaggle_testkit::http::archives::{check_counts, download, import};
use gaggle_testkit::http::forms;
use gaggle_testkit::http::push::{PushService, hasten, push_token, subscribe};
use gaggle_testkit::http::uploads::send_form;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::postgres::Postgres;
use gaggle_testkit::processes::single::Single;
use gaggle_testkit::processes::site::eventually;
use gaggle_testkit::processes::{App, skip};
use gaggle_testkit::samples::archives::{create, zip};
use gaggle_testkit::samples::media::jpeg;

const LONGEST: &str = "[posts]\nmax_characters = 10000\n";

fn alt_text() -> String {
    "絵".repeat(1_500)
}

fn pictures(author: &App) -> Vec<Value> {
    let upload = |width| {
        let file = jpeg((width, 30), 1, None);
        let (code, media) =
            send_form(author, "POST", "/api/v2/media", &[("file", &file)], &[("description", &alt_text())]);
        assert_eq!(code, 200, "{media}");
        media["id"].clone()
    };
    (40..44).map(upload).collect()
}

/// A text of 10,000 characters with this end.
fn longest(end: &str) -> String {
    "雁".repeat(9_999 - gaggle_client::text::length(end)) + " " + end
}

fn run(site: &Single, arguments: &[&str], input: &str) -> String {
    let ended = Handle::current().block_on(site.gaggle(arguments, input.as_bytes()));
    assert_eq!(ended.status, Some(0), "{}", ended.err);
    ended.out
}

/// Ann, the admin, has written to Bob, and to Cy on a site with the default limit.
struct Scene<'a> {
    here: &'a Single,
    ann: &'a App,
    bob: &'a App,
    cy: &'a App,
    visibility: &'a str,
    post: Value,
}

impl Scene<'_> {
    fn text(&self, word: &str) -> String {
        longest(&format!("@bob @{} #{} {word}{}", handle(self.cy), self.visibility, self.visibility))
    }

    fn form(&self, word: &str) -> Value {
        json!({"status": self.text(word), "visibility": self.visibility, "media_ids": pictures(self.ann)})
    }

    fn is_whole(&self, shown: &Value, word: &str) -> bool {
        let content = shown["content"].as_str().unwrap_or_default();
        content.matches('雁').count() == self.text(word).matches('雁').count()
            && content.contains(&format!("{word}{}", self.visibility))
            && each(&shown["media_attachments"], "/description") == vec![alt_text(); 4]
    }

    fn is_among(&self, statuses: &Value, word: &str) -> bool {
        statuses.as_array().unwrap().iter().any(|shown| self.is_whole(shown, word))
    }

    fn has_notified(&self, reader: &App, word: &str) -> bool {
        list(reader, "notifications").iter().any(|one| self.is_whole(&one["status"], word))
    }
}

fn mentions_and_hashtags(scene: &Scene) {
    assert!(scene.has_notified(scene.bob, "first"));
    let tagged = scene.bob.get(&format!("/api/v1/timelines/tag/{}", scene.visibility));
    assert_eq!(scene.is_among(&tagged, "first"), scene.visibility == "public");
}

fn search(scene: &Scene) {
    let found = scene.bob.get(&format!("/api/v2/search?q=first{}", scene.visibility));
    assert!(scene.is_among(&found["statuses"], "first"));
}

fn filters(scene: &Scene) {
    let keyword = json!({"keyword": format!("first{}", scene.visibility)});
    let filter = json!({"title": "end", "context": ["thread"], "keywords_attributes": [keyword]});
    scene.bob.call("POST", "/api/v2/filters", "", &filter);
    assert_eq!(each(&scene.bob.get(&status(&scene.post, ""))["filtered"], "/filter/title"), ["end"]);
}

fn federation(scene: &Scene) {
    until(true, || scene.has_notified(scene.cy, "first"));
}

fn reports_and_edits(scene: &Scene) {
    let Scene { ann, bob, post, .. } = scene;
    let report = send(bob, "reports", json!({"account_id": ann.id, "status_ids": [post["id"]]}));
    assert!(scene.is_whole(&ann.call("PUT", &status(post, ""), "", &scene.form("second")), "second"));
    let history = bob.get(&status(post, "/history"));
    assert!(scene.is_among(&history, "first") && scene.is_among(&history, "second"));
    assert!(scene.is_among(&ann.get(&format!("/api/v1/admin/reports/{}", text(&report["id"])))["statuses"], "first"));
    until(true, || scene.has_notified(scene.cy, "second"));
}

fn scheduling_and_deletion(scene: &Scene) {
    let mut form = scene.form("later");
    form["scheduled_at"] = "2090-01-01T00:00:00Z".into();
    Handle::current().block_on(hasten(scene.ann, &text(&send(scene.ann, "statuses", form)["id"])));
    until(true, || scene.has_notified(scene.cy, "later"));
    let published = list(scene.bob, "notifications").remove(0)["status"].take();
    assert!(scene.is_whole(&published, "later"));
    scene.ann.call("DELETE", &status(&published, ""), "", &Value::Null);
    until(false, || scene.has_notified(scene.cy, "later") || scene.has_notified(scene.bob, "later"));
}

fn exports(scene: &Scene) {
    let export = run(scene.here, &["export"], "");
    let edited = scene.text("second");
    let line = export.lines().find(|line| line.contains(&edited)).unwrap();
    // The attachments are encoded.
    assert!(line.len() > edited.len() + 4 * alt_text().len());
}

fn one_more_character(scene: &Scene) {
    let form = json!({"status": scene.text("more") + "!", "visibility": scene.visibility});
    let (code, error) = scene.ann.ask("POST", "/api/v1/statuses", &form.to_string());
    assert!(code == 422 && text(&error["error"]).contains("the limit is 10000 characters"), "{error}");
}

const FEATURES: [fn(&Scene); 8] = [
    mentions_and_hashtags,
    search,
    filters,
    federation,
    reports_and_edits,
    scheduling_and_deletion,
    exports,
    one_more_character,
];

#[tokio::test(flavor = "multi_thread")]
async fn the_longest_post_behaves_like_any_other() {
    let (mut here, there, push) = tokio::join!(site(LONGEST), site(""), PushService::start());
    let (ann, before) = block_in_place(|| {
        let ann = admin(&here, "ann");
        let bob = user(&here, "bob");
        let cy = user(&there, "cy");
        follow(&cy, &handle(&ann));
        for visibility in ["public", "direct"] {
            subscribe(&push_token(&bob), &format!("http://{}/{visibility}", push.addr), "");
            let mut scene = Scene { here: &here, ann: &ann, bob: &bob, cy: &cy, visibility, post: Value::Null };
            let mut stream = events(&bob, &[]);
            scene.post = send(&ann, "statuses", scene.form("first"));
            let [_, event, _] = stream.find(|[kind, ..]| kind == "notification").unwrap();
            assert!(scene.is_whole(&serde_json::from_str::<Value>(&event).unwrap()["status"], "first"));
            until(true, || push.count(&format!("/{visibility}")) > 0);
            FEATURES.iter().for_each(|feature| feature(&scene));
        }
        let dot = user(&here, "dot");
        check_counts(&import(&dot, "", &download(&ann, "archive.zip")), [2, 0, 0]);
        assert_eq!(own_posts(&dot).len(), 2);
        run(&there, &["import", "-"], &run(&here, &["export"], ""));
        assert!(run(&there, &["export"], "").contains(" seconddirect"));
        run(&here, &["backup", "create", "backup"], "");
        let before = own_posts(&ann);
        (ann, before)
    });

    // The backup is restored under the default limit.
    here.stop();
    std::fs::remove_dir_all(here.path("data")).unwrap();
    std::fs::write(here.path("topology.toml"), here.topology()).unwrap();
    block_in_place(|| run(&here, &["backup", "restore", "backup", "--host", "a"], ""));
    here.start().await;
    block_in_place(|| {
        assert_eq!(texts(&own_posts(&ann)), texts(&before));
        let edit = json!({"status": longest("third")}).to_string();
        assert_eq!(ann.ask("PUT", &status(&before[0], ""), &edit).0, 200);
        assert_eq!(ann.ask("POST", "/api/v1/statuses", &edit).0, 422);
    });
}

fn own_posts(author: &App) -> Vec<Value> {
    list(author, &format!("accounts/{}/statuses?limit=40", author.id))
}

async fn restart_with(site: &mut Single, tables: &str) {
    site.stop();
    std::fs::write(site.path("topology.toml"), site.topology() + tables).unwrap();
    site.start().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_mirror_has_the_whole_of_the_longest_public_post() {
    let Some(postgres) = Postgres::start().await else { return skip("this machine has no PostgreSQL") };
    let mut site = Single::prepare();
    restart_with(&mut site, LONGEST).await;
    block_in_place(|| run(&site, &["login", "ann"], ""));
    for visibility in ["direct", "public"] {
        block_in_place(|| run(&site, &["post", &longest(visibility), "--visibility", visibility], ""));
    }
    let program = gaggle_testkit::processes::cli::binary();
    let _mirror = site.program(program).args(["mirror", &postgres.address()]).spawn().unwrap();
    let database = postgres.client().await;
    let row = eventually("the post", async || database.query_one("SELECT text FROM gaggle_posts", &[]).await).await;
    assert_eq!(row.get::<_, String>(0), longest("public"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_under_another_limit_duplicates_nothing_and_keeps_alt_texts() {
    let words = Vec::from_iter((0..3_000).map(|number| format!("w{number:04}"))).join(" ");
    let alt = "я".repeat(840);
    let media = json!({"attachment": vec![json!({"url": "/a.jpg", "name": alt}); 4]});
    let outbox = json!({"orderedItems": [create(1, "as:Public", &words, &media)]});
    let archive = zip(&vec![("outbox.json", outbox.to_string().into()), ("a.jpg", jpeg((40, 30), 1, None))]);
    let mut site = Single::prepare();
    let mut users = Vec::new();
    for (name, tables, parts) in [("ann", "", 19), ("bob", LONGEST, 2), ("cat", "", 19)] {
        restart_with(&mut site, tables).await;
        block_in_place(|| {
            users.push((App::register(vec![site.gateway()], name), parts));
            for (user, parts) in &users {
                check_counts(&import(user, "", &archive), if user.name == name { [1, 0, 0] } else { [0, 1, 0] });
                let thread = own_posts(user);
                assert_eq!((thread.len(), &texts(&thread).join(" ")), (*parts, &words));
                assert_eq!(each(&thread[parts - 1]["media_attachments"], "/description"), [alt.as_str(); 4]);
            }
        });
    }
}

fn forty_long_posts_load(ann: &App) {
    let bob = App::register(ann.gateways.clone(), "bob");
    let mut thread = vec![ann.post("start")];
    for number in 0..40 {
        let form = json!({"status": longest(&format!("@bob {number}")), "in_reply_to_id": thread[number]["id"]});
        thread.push(send(ann, "statuses", form));
    }
    let written = texts(&Vec::from_iter(thread[1..].iter().rev().cloned()));
    assert!(texts(&list(ann, "timelines/home?limit=40")) == written && texts(&own_posts(ann)) == written);
    let notified = Vec::from_iter(list(&bob, "notifications?limit=40").iter().map(|one| one["status"].clone()));
    assert!(texts(&notified) == written);
    for (post, part) in [(&thread[0], "descendants"), (&thread[40], "ancestors")] {
        assert_eq!(bob.get(&status(post, "/context"))[part].as_array().unwrap().len(), 40, "{part}");
    }
    // These exceed a frame.
    for number in 40..150 {
        thread.push(send(ann, "statuses", json!({"status": longest("on"), "in_reply_to_id": thread[number]["id"]})));
    }
    let context = bob.get(&status(&thread[140], "/context"));
    assert_eq!(each(&context["ancestors"], "/id").pop().unwrap(), thread[139]["id"]);
    assert_eq!(context["descendants"][0]["id"], thread[141]["id"]);
    assert!(list(&bob, "timelines/public?min_id=1&only_media=true").is_empty());
}

fn documents_have_100_kb(ann: &App) {
    let document = "я".repeat(51_200);
    let encoded = String::from_iter(form_urlencoded::byte_serialize(document.as_bytes()));
    let form = ["about", "privacy_policy", "terms_of_service"].map(|name| format!("{name}={encoded}")).join("&");
    assert_eq!(forms::send(ann, "PATCH", "/api/gaggle/admin/site", &[], &form).status, 200);
    for page in ["extended_description", "privacy_policy", "terms_of_service"] {
        assert!(text(&ann.get(&format!("/api/v1/instance/{page}"))["content"]).contains(&document), "{page}");
    }
    assert!(forms::send(ann, "PATCH", "/api/gaggle/admin/site", &[], form + "x").error().1.contains("102400 bytes"));
}

fn profiles_have_the_advertised_room(ann: &App) {
    let field = "कि".repeat(255);
    let fields = vec![json!({"name": field, "value": field}); 10];
    let bio = "कि".repeat(1_000);
    let form = json!({"fields_attributes": fields, "note": bio, "avatar_description": alt_text(), "header_description": alt_text()});
    let saved = ann.call("PATCH", "/api/v1/accounts/update_credentials", "", &form);
    assert_eq!(each(&saved["fields"], "/value"), [field.as_str(); 10]);
    assert_eq!(saved["source"]["note"], bio);
}

fn emoji_keep_their_capitals(ann: &App) {
    let file = jpeg((40, 30), 1, None);
    assert_eq!(send_form(ann, "PUT", "/api/gaggle/admin/pictures/emoji/BlobGoose", &[("file", &file)], &[]).0, 200);
    assert_eq!(each(&ann.post(":BlobGoose: :blobgoose:")["emojis"], "/shortcode"), ["BlobGoose", "blobgoose"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn what_keeps_to_the_advertised_limits_is_accepted() {
    let site = site(LONGEST).await;
    block_in_place(|| {
        let ann = admin(&site, "ann");
        let limits = &ann.get("/api/v2/instance")["configuration"];
        assert_eq!(limits["statuses"]["max_characters"], 10_000);
        assert_eq!(limits["media_attachments"]["description_limit"], 10_000);
        assert_eq!(limits["accounts"]["profile_field_value_limit"], 255);
        documents_have_100_kb(&ann);
        emoji_keep_their_capitals(&ann);
        forty_long_posts_load(&ann);
        let tagged =
            json!({"orderedItems": [create(1, "as:Public", &"a long way to the next #tag ".repeat(60), &json!({}))]});
        check_counts(&import(&ann, "", &zip(&vec![("outbox.json", tagged.to_string().into())])), [1, 0, 0]);
        profiles_have_the_advertised_room(&ann);
    });
}
