//! Moving in and out: archives and CSV lists, through the API and the command line.

mod losses;

use std::io::{Cursor, Read};

use serde_json::{Value, json};
use tokio::task::block_in_place;

use crate::site::Site;
use gaggle_testkit::http::archives::{check_counts, download, import};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::samples::archives::{ACTOR, mastodon, tar_gz, twitter, zip};

/// Starts a site with the users ann and ben.
fn start() -> (Site, [App; 2]) {
    let site = Site::start();
    let users = site.users(["ann", "ben"]);
    (site, users)
}

/// One field of each item of a list.
fn column(list: &Value, key: &str) -> Value {
    list.as_array().unwrap().iter().map(|item| item[key].clone()).collect()
}

fn statuses(reader: &App, author: &App) -> Value {
    reader.get(&format!("/api/v1/accounts/{}/statuses", author.id))
}

/// Checks the five posts of the Mastodon sample, the newest first.
fn check_posts(posts: &[Value]) {
    let all = Value::from(posts);
    assert_eq!(column(&all, "created_at"), json!([5, 4, 3, 2, 1].map(|day| format!("2019-03-0{day}T10:00:00.000Z"))));
    assert_eq!(column(&all, "visibility"), json!(["public", "direct", "private", "unlisted", "public"]));
    assert_eq!(column(&all, "mentions"), json!([[], [], [], [], []]));
    let [hello, _, secret, reply, first] = posts else { panic!("{all}") };
    assert_eq!(
        [&hello["content"], &secret["content"]],
        ["<p>hello @ben@old.example</p>", "<p>@ben@old.example secret</p>"]
    );
    assert_eq!((&reply["in_reply_to_id"], &reply["spoiler_text"]), (&first["id"], &json!("food")));
    assert_eq!([&first["content"], &first["language"]], ["<p>first &amp; best</p>", "de"]);
    assert_eq!(column(&first["media_attachments"], "description"), json!(["a flag"]));
    let picture = App::at(Vec::new(), "").agent.get(text(&first["media_attachments"][0]["url"])).call().unwrap();
    assert_eq!(picture.status(), 200);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_mastodon_archive_moves_in_and_out_again() {
    let (site, [ann, ben]) = start();
    block_in_place(|| {
        let today = ann.post("today");
        let stream = ben.stream(&site.gateway(), "public", &[]).unwrap();
        let report = import(&ann, "", &zip(&mastodon()));
        check_counts(&report, [5, 0, 2]);
        let reasons = column(&report["notes"], "reason").to_string();
        for reason in ["a boost", "longer than a post", "not in the archive", "This type of file", "only to you"] {
            assert!(reasons.contains(reason), "{reason}: {reasons}");
        }
        let posts = statuses(&ann, &ann);
        assert_eq!(posts[0]["id"], today["id"]);
        check_posts(&posts.as_array().unwrap()[1..]);
        assert_eq!(column(&statuses(&ben, &ann), "visibility"), json!(["public", "public", "unlisted", "public"]));
        assert_eq!([ben.get("/api/v1/notifications"), ben.get("/api/v1/conversations")], [json!([]), json!([])]);
        assert_eq!(ben.get("/api/v1/timelines/public")[0]["id"], today["id"]);
        let after = ann.post("after");
        let mut events = stream.map(Result::unwrap).filter(|line| line.starts_with("data:"));
        assert!(events.find(|line| !line.contains("today")).unwrap().contains("<p>after</p>"));

        for post in [&today, &after] {
            ann.call("DELETE", &format!("/api/v1/statuses/{}", text(&post["id"])), "", &Value::Null);
        }
        let own = download(&ann, "archive.zip");
        let mut actor = String::new();
        zip::ZipArchive::new(Cursor::new(&own))
            .unwrap()
            .by_name("actor.json")
            .unwrap()
            .read_to_string(&mut actor)
            .unwrap();
        assert_eq!(serde_json::from_str::<Value>(&actor).unwrap()["preferredUsername"], "ann");
        check_counts(&import(&ann, "", &own), [0, 5, 0]);
        check_counts(&import(&ben, "", &own), [5, 0, 0]);
        check_posts(statuses(&ben, &ben).as_array().unwrap());

        ann.call("DELETE", &format!("/api/v1/statuses/{}", text(&posts[1]["id"])), "", &Value::Null);
        check_counts(&import(&ann, "", &tar_gz(&mastodon(), 0)), [0, 5, 2]);
        assert_eq!(statuses(&ann, &ann).as_array().unwrap().len(), 4, "a deleted post stays deleted");
        let bookmarks = format!("{ACTOR}/statuses/1\n{ACTOR}/statuses/3\nhttps://far.example/1\n");
        check_counts(&import(&ben, "name=bookmarks.csv", bookmarks.as_bytes()), [1, 0, 2]);
        assert_eq!(download(&ben, "bookmarks.csv"), format!("{}\n", text(&posts[5]["uri"])).as_bytes());
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_command_imports_tweets_and_rejects_bad_files() {
    let (site, [ann, _]) = start();
    site.gaggle(&["login", "cat", "--json"]).await.json();
    let run = async |name: &str, bytes: &[u8], more: &[&str]| {
        std::fs::write(site.path(name), bytes).unwrap();
        site.gaggle(&[&["import", name, "--json"][..], more].concat()).await
    };
    let mut protected = twitter();
    let whole = zip(&mastodon());
    protected[3].1 = br#"window.YTD.protected_history.part0 = [{"protectedHistory": {}}]"#.to_vec();
    let endless = format!(r#"{{"orderedItems":["{}"]}}"#, "a".repeat(2 << 20));
    for (name, bytes, error) in [
        ("a.zip", zip(&protected), "were protected"),
        ("a.zip", whole[..whole.len() / 2].to_vec(), "damaged or incomplete"),
        ("a.zip", zip(&vec![("notes.txt", Vec::new())]), "neither outbox.json nor tweets.js"),
        ("a.zip", zip(&vec![("outbox.json", b"{\"orderedItems\":[{},".to_vec())]), "outbox.json: EOF"),
        ("a.zip", zip(&vec![("outbox.json", endless.into())]), "implausibly large"),
        ("a.tar.gz", tar_gz(&mastodon(), 16 << 30), "more than the limit of 16 GiB"),
        ("people.csv", b"ann@old.example\n".to_vec(), "does not say"),
    ] {
        let ended = run(name, &bytes, &[]).await;
        assert!(ended.status == Some(2) && ended.err.contains(error), "{error}: {ended:?}");
    }
    check_counts(&run("people.csv", b"ann@old.example\n", &["--list", "follows"]).await.json(), [1, 0, 0]);
    check_counts(&run("a.zip", &zip(&protected), &["--visibility", "unlisted"]).await.json(), [2, 0, 1]);
    check_counts(&run("a.zip", &zip(&twitter()), &[]).await.json(), [0, 2, 1]);
    let posts = block_in_place(|| {
        let cat = text(&ann.get("/api/v1/accounts/lookup?acct=cat")["id"]);
        ann.get(&format!("/api/v1/accounts/{cat}/statuses"))
    });
    assert_eq!(column(&posts, "created_at"), json!(["2018-10-10T20:19:24.000Z", "2018-10-10T20:19:24.000Z"]));
    assert_eq!(column(&posts, "visibility"), json!(["unlisted", "unlisted"]));
    assert_eq!(
        (&posts[0]["content"], &posts[0]["in_reply_to_id"]),
        (&json!("<p>2/ @ben@twitter.com</p>"), &posts[1]["id"])
    );
    let first = text(&posts[1]["content"]);
    assert!(first.starts_with("<p>1/ a &lt; b <a") && first.ends_with(">https://x.example/a</a></p>"), "{first}");
    assert_eq!(column(&posts[1]["media_attachments"], "type"), json!(["image"]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_recorded_export_of_version_4_brings_a_list_and_its_member() {
    let site = Site::start();
    let recorded = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/formats/export-4.txt");
    assert_eq!(site.gaggle(&["import", recorded, "--json"]).await.json()["imported"], 5);
    let records = |export: &str| -> Vec<Value> {
        let lines = export.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        lines.filter(|line| line["v"] == 4).map(|line| json!([line["setting"], line["item"], line["value"]])).collect()
    };
    let expected = records(&std::fs::read_to_string(recorded).unwrap());
    assert_eq!((expected.len(), &records(&site.gaggle(&["export"]).await.out)), (2, &expected));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lists_from_a_spreadsheet_are_imported_and_downloaded() {
    let (site, [ann, _]) = start();
    block_in_place(|| {
        let follows = "\u{feff}Account address;Show boosts;Notify on new posts;Languages\r\n\
                       \"Ben@old.example\";FALSCH;WAHR;\"en, de\"\r\nnobody@old.example;WAHR;FALSCH;\r\n";
        let utf16: Vec<u8> = follows.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let report = import(&ann, "name=a.csv", &utf16);
        check_counts(&report, [1, 0, 1]);
        assert!(text(&report["notes"][0]["examples"][0]).starts_with("line 3: nobody@"), "{report}");
        let ben = format!("ben@{}", site.gateway());
        let header = "Account address,Show boosts,Notify on new posts,Languages";
        let check = |name: &str, content: String| {
            assert_eq!(String::from_utf8(download(&ann, name)).unwrap(), content);
            check_counts(&import(&ann, &format!("name={name}"), content.as_bytes()), [0, 1, 0]);
        };
        check("following_accounts.csv", format!("{header}\n{ben},false,true,\"en, de\"\n"));
        for (name, content) in [
            ("lists.csv", format!("\"Near, dear\",{ben}\n")),
            ("muted_accounts.csv", format!("Account address,Hide notifications\n{ben},false\n")),
            ("blocked_accounts.csv", format!("{ben}\n")),
        ] {
            check_counts(&import(&ann, &format!("name={name}"), content.as_bytes()), [1, 0, 0]);
            check(name, content);
        }
        assert_eq!(ann.ask("POST", "/api/gaggle/import?list=enemies", "a").0, 422);
        assert_eq!(App::at(ann.gateways.clone(), "").ask("GET", "/api/gaggle/export/archive.zip", "").0, 401);
    });
}
