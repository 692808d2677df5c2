//! Small archives in the layouts that Mastodon and Twitter write.

use std::io::{Cursor, Write};

use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::{Value, json};
use zip::ZipWriter;
use zip::write::SimpleFileOptions;

use super::media::jpeg;

pub const ACTOR: &str = "https://old.example/users/ann";
pub const PUBLIC: &str = "https://www.w3.org/ns/activitystreams#Public";

pub type Files = Vec<(&'static str, Vec<u8>)>;

pub fn zip(files: &Files) -> Vec<u8> {
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    for (name, bytes) in files {
        zip.start_file(name, SimpleFileOptions::default()).unwrap();
        zip.write_all(bytes).unwrap();
    }
    zip.finish().unwrap().into_inner()
}

/// `extra` is added to the size that each file declares.
pub fn tar_gz(files: &Files, extra: u64) -> Vec<u8> {
    let mut tar = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
    for (name, bytes) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(bytes.len() as u64 + extra);
        tar.append_data(&mut header, name, &bytes[..]).unwrap();
    }
    tar.into_inner().unwrap().finish().unwrap()
}

/// A post of the first nine days of March 2019, with further properties.
pub fn create(number: u32, to: &str, content: &str, more: &Value) -> Value {
    let mut note = json!({
        "id": format!("{ACTOR}/statuses/{number}"), "type": "Note", "published": format!("2019-03-0{number}T10:00:00Z"),
        "attributedTo": ACTOR, "to": [to], "cc": [], "content": format!("<p>{content}</p>"), "summary": null,
    });
    note.as_object_mut().unwrap().extend(more.as_object().cloned().unwrap_or_default());
    json!({"id": format!("{ACTOR}/statuses/{number}/activity"), "type": "Create", "actor": ACTOR, "object": note})
}

/// Five posts that can be imported, with a reply before its parent, and two items that cannot.
pub fn mastodon() -> Files {
    let ben =
        r#"<span class="h-card"><a href="https://old.example/@ben" class="u-url mention">@<span>ben</span></a></span>"#;
    let followers = format!("{ACTOR}/followers");
    let file = |name: &str| json!({"type": "Document", "url": format!("/bucket/media_attachments/files/1/{name}"), "name": "a flag"});
    let files = json!({"attachment": [file("a.jpg"), file("gone.jpg"), file("bad.jpg")], "contentMap": {"de": ""}});
    let reply = json!({"inReplyTo": format!("{ACTOR}/statuses/1"), "cc": [PUBLIC], "summary": "food"});
    let items = [
        create(2, &followers, "reply", &reply),
        create(1, PUBLIC, "first &amp; best", &files),
        create(3, &followers, &format!("{ben} secret"), &Value::Null),
        create(4, "https://old.example/users/ben", &format!("{ben} whisper"), &Value::Null),
        create(5, PUBLIC, "hello @ben", &Value::Null),
        create(6, PUBLIC, &"long ".repeat(30_000), &Value::Null),
        json!({"id": format!("{ACTOR}/statuses/7/activity"), "type": "Announce", "object": "https://far.example/1"}),
    ];
    let outbox =
        json!({"@context": ["https://www.w3.org/ns/activitystreams", {}], "totalItems": 7, "orderedItems": items});
    vec![
        ("media_attachments/files/1/a.jpg", jpeg((40, 30), 1, None)),
        ("media_attachments/files/1/bad.jpg", b"this is not a picture at all".to_vec()),
        ("outbox.json", outbox.to_string().into()),
    ]
}

/// A thread of two tweets within one second, the newest first, and a retweet.
pub fn twitter() -> Files {
    let tweet = |id: &str, text: &str, mut more: Value| {
        more["id_str"] = id.into();
        more["full_text"] = text.into();
        more["created_at"] = "Wed Oct 10 20:19:24 +0000 2018".into();
        json!({"tweet": more})
    };
    let link = json!({"url": "https://t.co/link", "expanded_url": "https://x.example/a"});
    let photo = json!({"url": "https://t.co/pic", "media_url_https": "https://pbs.twimg.com/media/Ab.jpg"});
    let entities = json!({"entities": {"urls": [link]}, "extended_entities": {"media": [photo]}});
    let first = json!([
        tweet("11", "RT @cat: hers", json!({})),
        tweet("10", "2/ @ben", json!({"in_reply_to_status_id_str": "9"}))
    ]);
    let second = json!([tweet("9", "1/ a &lt; b https://t.co/link https://t.co/pic", entities)]);
    vec![
        ("data/tweets.js", format!("window.YTD.tweets.part0 = {first:#}").into()),
        ("data/tweets-part1.js", format!("window.YTD.tweets.part1 = {second:#}").into()),
        ("data/tweets_media/9-Ab.jpg", jpeg((40, 30), 1, None)),
        ("data/protected-history.js", b"window.YTD.protected_history.part0 = [ ]".to_vec()),
    ]
}
