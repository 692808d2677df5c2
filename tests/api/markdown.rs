//! Posts in Markdown through the API.

use serde_json::{Value, json};

use crate::site::Site;
use crate::visibility::{path_of, update};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

const STATUSES: &str = "/api/v1/statuses";

fn write(user: &App, source: &str) -> Value {
    user.call("POST", STATUSES, "", &json!({"status": source, "content_type": "text/markdown"}))
}

fn source_of(user: &App, status: &Value) -> Value {
    let source = user.get(&format!("{}/source", path_of(status)));
    json!([source["text"], source["content_type"]])
}

#[test]
fn markdown_becomes_html_that_mastodon_keeps() {
    let site = Site::start();
    let [ann] = site.users(["ann"]);
    let link = r#"<a href="https://x.example/?a&amp;b" target="_blank" rel="nofollow noopener noreferrer">"#;
    for (source, html) in [
        ("**a** *b* ~~c~~ `<d>`\ne", "<p><strong>a</strong> <em>b</em> <del>c</del> <code>&lt;d&gt;</code><br />e</p>"),
        (
            "# Title\n> q\n\n3. x\n4. y",
            r#"<p><strong>Title</strong></p><blockquote><p>q</p></blockquote><ol start="3"><li>x </li><li>y </li></ol>"#,
        ),
        ("a [1]\n\n[2]: note", "<p>a [1]</p><p>[2]: note</p>"),
        ("```\na\n  b\n```", "<pre><code>a<br />  b</code></pre>"),
        ("<script>alert(1)</script> <b>", "<p>&lt;script&gt;alert(1)&lt;/script&gt; &lt;b&gt;</p>"),
        ("[run](javascript:alert(1))", "<p>run (javascript:alert(1))</p>"),
        ("![a pier](https://x.example/?a&b)", &format!("<p>{link}a pier</a></p>")),
        ("[bank.example](https://x.example/?a&b)", &format!("<p>{link}bank.example [x.example]</a></p>")),
    ] {
        let status = write(&ann, source);
        assert_eq!(status["content"], html);
        assert_eq!(source_of(&ann, &status), json!([source, "text/markdown"]));
        let draft = json!({"status": source, "content_type": "text/markdown"});
        assert_eq!(ann.call("POST", "/api/gaggle/statuses/preview", "", &draft)["content"], html);
    }
    let types = &ann.get("/api/v2/instance")["configuration"]["statuses"]["supported_mime_types"];
    assert_eq!(*types, json!(["text/plain", "text/markdown"]));
}

#[test]
fn code_has_no_mentions_and_filters_and_search_read_what_a_reader_sees() {
    let site = Site::start();
    let [ann, bob, cat] = site.users(["ann", "bob", "cat"]);
    let filter = json!({"title": "films", "context": ["public"], "keywords_attributes": [{"keyword": "spoiler"}]});
    bob.call("POST", "/api/v2/filters", "", &filter);
    let source = format!("#tea **spoi**ler **@bob** `@cat #code @cat@{}`", site.gateway());
    let status = write(&ann, &source);

    assert_eq!(json!([status["tags"][0]["name"], status["tags"][1]]), json!(["tea", null]));
    assert_eq!(json!([status["mentions"][0]["acct"], status["mentions"][1]]), json!(["bob", null]));
    assert_eq!(source_of(&ann, &status)[0], source);
    assert_eq!(bob.get("/api/v1/notifications")[0]["status"]["id"], status["id"]);
    assert_eq!([cat.get("/api/v1/notifications"), cat.get("/api/v1/timelines/tag/code")], [json!([]), json!([])]);
    assert_eq!(bob.get("/api/v1/timelines/tag/tea")[0]["filtered"][0]["keyword_matches"], json!(["spoiler"]));
    assert_eq!(cat.get("/api/v2/search?q=spoiler")["statuses"][0]["id"], status["id"]);

    let direct = json!({"status": "@bob `@cat`", "visibility": "direct", "content_type": "text/markdown", "allowed_mentions": [bob.id]});
    assert_eq!(cat.ask("GET", &path_of(&ann.call("POST", STATUSES, "", &direct)), "").0, 404);
}

#[test]
fn an_edit_keeps_the_format_unless_it_names_one() {
    let site = Site::start();
    let [ann] = site.users(["ann"]);
    let status = write(&ann, "*a*");
    for (format, source, html) in [
        (None, "*b*", "<p><em>b</em></p>"),
        (Some("text/plain"), "*b*", "<p>*b*</p>"),
        (None, "*c*", "<p>*c*</p>"),
        (Some("text/markdown"), "*c*", "<p><em>c</em></p>"),
    ] {
        let edit = json!({"status": source, "content_type": format});
        assert_eq!(ann.call("PUT", &path_of(&status), "", &edit)["content"], html);
    }
    let history = ann.get(&format!("{}/history", path_of(&status)));
    assert_eq!([&history[0]["content"], &history[2]["content"]], ["<p><em>a</em></p>", "<p>*b*</p>"]);
    let deleted = ann.call("DELETE", &path_of(&status), "", &Value::Null);
    assert_eq!([&deleted["text"], &deleted["content_type"]], ["*c*", "text/markdown"]);
}

#[test]
fn plain_text_is_the_default_until_a_user_chooses_markdown() {
    let site = Site::start();
    let [ann] = site.users(["ann"]);
    let content = |format: Option<&str>| {
        text(&ann.call("POST", STATUSES, "", &json!({"status": "*a*", "content_type": format}))["content"])
    };
    assert_eq!([None, Some("text/html")].map(content), ["<p>*a*</p>"; 2]);

    let chosen = update(&ann, &json!({"source": {"status_content_type": "text/markdown"}}));
    assert_eq!(chosen["source"]["status_content_type"], "text/markdown");
    assert_eq!([None, Some("text/plain")].map(content), ["<p><em>a</em></p>", "<p>*a*</p>"]);
    let later = json!({"status": "*a*", "members_only": true, "scheduled_at": "2090-01-01T00:00:00Z"});
    let params = &ann.call("POST", STATUSES, "", &later)["params"];
    assert_eq!(json!([params["content_type"], params["members_only"]]), json!(["text/markdown", true]));

    update(&ann, &json!({"source": {"status_content_type": "text/plain"}}));
    assert_eq!(content(None), "<p>*a*</p>");
}

#[test]
fn a_search_for_an_address_finds_a_link_with_a_text() {
    let site = Site::start();
    let [ann] = site.users(["ann"]);
    let status = write(&ann, "[the story](https://news.test/Grey_heron)");
    let found = |address: &str| ann.get(&format!("/api/v2/search?q={address}"))["statuses"][0]["id"].clone();
    assert_eq!(
        [found("https://news.test/Grey_heron"), found("https://news.test/other")],
        [status["id"].clone(), json!(null)]
    );
}
