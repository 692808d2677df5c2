//! Text as people write it, through the API and the CLI. The parser's own samples are in `src/protocol/model/text`.

use gaggle_client::text::length;
use serde_json::{Value, json};
use tokio::task::block_in_place;

use crate::site::Site;
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::samples::text::seeded_texts;

const STATUSES: &str = "/api/v1/statuses";
const UPDATE: &str = "/api/v1/accounts/update_credentials";

fn post(user: &App, body: &Value) -> Value {
    user.call("POST", STATUSES, "", body)
}

fn rejected(user: &App, method: &str, path: &str, body: &Value) -> String {
    let (status, response) = user.ask(method, path, &body.to_string());
    assert_eq!(status, 422, "{response}");
    text(&response["error"])
}

fn each(list: &Value, key: &str) -> Vec<String> {
    list.as_array().unwrap().iter().map(|item| text(&item[key])).collect()
}

fn get(user: &App, path: &str, name: &str, value: &str) -> Value {
    user.get(&format!("{path}?{}", form_urlencoded::Serializer::new(String::new()).append_pair(name, value).finish()))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_api_and_the_cli_read_and_count_text_as_apps_do() {
    let cluster = Site::start();
    let [ann, ben] =
        block_in_place(|| ["ann", "ben"].map(|name| App::register(vec![cluster.gateways()[0].clone()], name)));
    cluster.gaggle(&["login", "cat", "--json"]).await.json();
    let heart = format!("{}❤️", "x".repeat(999));
    post(&ann, &json!({"status": heart}));
    block_in_place(|| {
        check_parts(&ann, &ben);
        check_equal_texts(&ann, &ben);
        check_limits(&ann);
        check_profile(&ann);
        check_thread_and_edit(&ann, &ben);
    });

    // Both report the length of a text that is too long.
    for sample in seeded_texts(20) {
        let long = format!("{} {sample}", "x".repeat(1_001));
        let error = block_in_place(|| rejected(&ann, "POST", STATUSES, &json!({"status": long})));
        assert!(error.contains(&format!(" {} characters too long", length(&long) - 1_000)), "{sample:?}: {error}");
        let error = cluster.gaggle(&["post", &long]).await.err;
        assert!(error.contains(&format!("has {} characters", length(&long))), "{sample:?}: {error}");
    }
    cluster.gaggle(&["post", &heart, "--json"]).await.json();
    cluster.gaggle(&["post", "", "--warning", "only a warning", "--json"]).await.json();
    let last = cluster.gaggle(&["timeline", "-n", "1", "--json"]).await.out;
    assert!(last.contains(r#""text":"only a warning""#), "{last}");

    let site = cluster.gateways()[0].replace("http://", "");
    cluster.gaggle(&["post", &format!("@ben@{site} @ann@far.example"), "--json"]).await.json();
    let last = cluster.gaggle(&["timeline", "-n", "1", "--json"]).await.out;
    assert!(last.contains(r#""text":"@ben @ann@far.example""#), "{last}");
}

fn check_parts(ann: &App, ben: &App) {
    let status =
        "ask @ben.lee@far.example, @ben.sky.example: *https://example.org/a* https://example.org's #col·lecció ＃写真";
    let status = post(ann, &json!({"status": status}));
    assert_eq!((&status["mentions"], ben.get("/api/v1/notifications")), (&json!([]), json!([])));
    assert_eq!(each(&status["tags"], "name"), ["col·lecció", "写真"]);
    let content = text(&status["content"]);
    for html in [">https://example.org/a</a>*", ">https://example.org</a>&#39;s", "#<span>写真</span>"] {
        assert!(content.contains(html), "{content}");
    }
    assert_eq!(ben.get("/api/v1/timelines/tag/%E5%86%99%E7%9C%9F")[0]["id"], status["id"]);
    assert_eq!(ben.call("POST", "/api/v1/tags/col%C2%B7lecci%C3%B3/follow", "", &Value::Null)["following"], true);
}

fn check_equal_texts(ann: &App, ben: &App) {
    ben.call("POST", "/api/v1/tags/creme/follow", "", &Value::Null);
    let ids = [text(&post(ann, &json!({"status": "#Crème in München tomorrow #tea"}))["id"])];
    for path in ["timelines/home", "timelines/tag/creme", "timelines/tag/tea?all[]=CREME"] {
        assert_eq!(each(&ben.get(&format!("/api/v1/{path}")), "id"), ids, "{path}");
    }
    assert_eq!(each(&ben.get(&format!("/api/v1/accounts/{}/statuses?tagged=creme", ann.id)), "id"), ids);
    let search = |words| get(ben, "/api/v2/search", "q", words);
    assert_eq!(
        ["munchen", "#creme", "＃ｃｒｅｍｅ"].map(|words| each(&search(words)["statuses"], "id")),
        [&ids; 3].map(|ids| ids.to_vec())
    );
    assert_eq!(search("row")["statuses"], json!([]));
    let found = &search("crem")["hashtags"][0];
    assert_eq!([&found["name"], &found["following"]], [&json!("crème"), &json!(true)]);
    assert_eq!(ben.call("POST", "/api/v1/tags/cr%C3%A8me/unfollow", "", &Value::Null)["following"], false);
}

fn check_limits(ann: &App) {
    let link = format!("https://example.org/{}", "a".repeat(80));
    let longest = format!("{} {link}", "x".repeat(976));
    let path = format!("{STATUSES}/{}", text(&post(ann, &json!({"status": longest}))["id"]));
    ann.call(
        "PUT",
        &path,
        "",
        &json!({"status": format!("{} @ben@far.example", "x".repeat(994)), "spoiler_text": "🇩🇪"}),
    );
    for excess in [format!("x{longest}"), format!("{} http://a.io/{}", "x".repeat(977), "y".repeat(20))] {
        assert!(rejected(ann, "PUT", &path, &json!({"status": excess})).contains(" 1 characters too long"));
    }
    assert!(
        rejected(ann, "POST", STATUSES, &json!({"status": format!("e{}", "\u{301}".repeat(16_000))}))
            .contains("32000 bytes")
    );

    for (method, path) in [("POST", STATUSES), ("PUT", &path)] {
        let status = ann.call(method, path, "", &json!({"status": " ", "spoiler_text": "careful"}));
        let shown = [&status["content"], &status["spoiler_text"], &status["sensitive"]];
        assert_eq!(shown, [&json!("<p>careful</p>"), &json!(""), &json!(true)]);
        let status = ann.call(method, path, "", &json!({"status": "open", "spoiler_text": " \n"}));
        assert_eq!([&status["spoiler_text"], &status["sensitive"]], [&json!(""), &json!(false)]);
        assert!(rejected(ann, method, path, &json!({"status": "\n", "spoiler_text": " "})).contains("blank"));
    }
}

fn check_profile(ann: &App) {
    let update = |body: Value| ann.call("PATCH", UPDATE, "", &body);
    let fields = json!([{"name": "With", "value": "@BEN"}]);
    let me = update(
        json!({"note": "I bake with @ben, not @nobody #Bread https://example.org's", "fields_attributes": fields}),
    );
    let note = text(&me["note"]);
    let mention = "/@ben\" class=\"u-url mention\">@<span>ben</span>";
    for html in [mention, "not @nobody ", "/tags/bread\"", ">https://example.org</a>"] {
        assert!(note.contains(html), "{note}");
    }
    assert!(text(&update(json!({"note": " "}))["fields"][0]["value"]).contains(mention));

    let limits = &ann.get("/api/v2/instance")["configuration"]["accounts"];
    let limit = |name: &str| usize::try_from(limits[name].as_u64().unwrap()).unwrap();
    let field = |more: usize| json!({"name": "\"".repeat(limit("profile_field_name_limit")), "value": "❤️".repeat(limit("profile_field_value_limit") + more)});
    let at_limits = |more: usize| {
        [
            json!({"display_name": "❤️".repeat(limit("max_display_name_length") + more)}),
            json!({"note": format!("{} https://example.org/{}", "x".repeat(limit("max_note_length") - 24 + more), "a".repeat(99))}),
            json!({"fields_attributes": vec![field(0); limit("max_profile_fields") + more]}),
            json!({"fields_attributes": [field(more)]}),
        ]
    };
    for (within, beyond) in at_limits(0).into_iter().zip(at_limits(1)) {
        update(within);
        rejected(ann, "PATCH", UPDATE, &beyond);
    }
    assert_eq!(update(json!({"display_name": " "}))["display_name"], "");
    update(json!({"display_name": "Zoë Müller"}));
    assert_eq!(each(&get(ann, "/api/v1/accounts/search", "q", "muller zoe"), "acct"), ["ann"]);
}

fn check_thread_and_edit(ann: &App, ben: &App) {
    let mut ids: Vec<String> = Vec::new();
    for status in ["root", "second", "third", "fourth"] {
        ids.push(text(&post(ann, &json!({"status": status, "in_reply_to_id": ids.last()}))["id"]));
    }
    ann.call("DELETE", &format!("{STATUSES}/{}", ids.remove(2)), "", &Value::Null);
    for (at, id) in ids.iter().enumerate() {
        let context = ben.get(&format!("{STATUSES}/{id}/context"));
        assert_eq!(
            [each(&context["ancestors"], "id"), each(&context["descendants"], "id")],
            [&ids[..at], &ids[at + 1..]]
        );
    }

    let mut stream = ben.stream(&ben.gateways[0], "user/notification", &[]).unwrap().map(Result::unwrap);
    ann.call("PUT", &format!("{STATUSES}/{}", ids[0]), "", &json!({"status": "root, for @ben"}));
    stream.find(|line| line == "event: notification").unwrap();
    let found = ben.get(&format!("/api/v1/notifications?since_id={}", ids[2]));
    assert_eq!((each(&found, "type"), text(&found[0]["status"]["id"])), (vec!["mention".to_owned()], ids[0].clone()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn search_hashtags_and_filters_find_other_spellings() {
    let site = Site::start();
    let [ann, ben] = site.users(["ann", "ben"]);
    ann.call("PATCH", UPDATE, "", &json!({"display_name": "عَبْدُالرَّحْمَنِ Пётр Ивано\u{301}в"}));
    let posts = ["مُحَمَّد #أخبار", "KADIN #اخبار"].map(|status| post(&ann, &json!({"status": status})));
    assert_eq!(each(&get(&ben, "/api/v2/search", "q", "محمد")["statuses"], "id"), [text(&posts[0]["id"])]);
    for name in ["عبدالرحمن", "عَبْدُ", "петр", "иванов"] {
        assert_eq!(each(&get(&ben, "/api/v1/accounts/search", "q", name), "acct"), ["ann"], "{name}");
    }
    let filter = json!({"title": "k", "context": ["public"], "keywords_attributes": [{"keyword": "kadın"}]});
    ben.call("POST", "/api/v2/filters", "", &filter);
    for tag in ["أخبار", "اخبار", "أَخْبَار"] {
        let found = get(&ben, "/api/v1/timelines/tag/other", "any[]", tag);
        assert_eq!((each(&found, "id").len(), &found[0]["filtered"][0]["filter"]["title"]), (2, &json!("k")), "{tag}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_public_timeline_and_its_stream_have_only_the_chosen_languages() {
    let site = Site::start();
    let [ann, ben] = site.users(["ann", "ben"]);
    gaggle_testkit::http::forms::wait_for_current_version(&site.anonymous());
    let choose = |codes: &[&str]| ann.call("PATCH", "/api/gaggle/languages", "", &json!({"chosen_languages": codes}));
    assert_eq!(choose(&["pt", "ja"])["chosen_languages"], json!(["pt", "ja"]));
    rejected(&ann, "PATCH", "/api/gaggle/languages", &json!({"chosen_languages": ["no code"]}));
    let stream = ann.stream(&site.gateway(), "public", &[("accept", "text/event-stream")]).unwrap();
    for (user, code) in [(&ben, "de"), (&ben, "pt-BR"), (&ann, "fr")] {
        post(user, &json!({"status": format!("#tag {code}"), "language": code}));
    }
    let first = stream.take(20).map(Result::unwrap).find(|line| line.starts_with("data:")).unwrap();
    assert!(first.contains("pt-BR"), "{first}");
    let count = |user: &App, list: &str| each(&user.get(&format!("/api/v1/timelines/{list}")), "id").len();
    assert_eq!([count(&ann, "public"), count(&ann, "tag/tag"), count(&ben, "public")], [2, 3, 3]);
    choose(&[""]);
    assert_eq!(count(&ann, "public"), 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_chosen_language_includes_its_written_forms_and_its_other_codes() {
    let site = Site::start();
    let [ann, ben] = site.users(["ann", "ben"]);
    gaggle_testkit::http::forms::wait_for_current_version(&site.anonymous());
    for code in ["sv", "no", "nn", "nb-NO", "iw"] {
        post(&ben, &json!({"status": "hei", "language": code}));
    }
    for (chosen, shown) in [("no", 3), ("nb", 2), ("he", 1)] {
        ann.call("PATCH", "/api/gaggle/languages", "", &json!({"chosen_languages": [chosen]}));
        assert_eq!(each(&ann.get("/api/v1/timelines/public"), "id").len(), shown, "{chosen}");
        let found = ben.get(&format!("/api/v2/search?type=statuses&q=hei+language:{chosen}"));
        assert_eq!(each(&found["statuses"], "id").len(), shown, "{chosen}");
    }
}
