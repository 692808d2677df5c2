//! Documents in the shapes that other servers send, and arbitrary ones.

use proptest::prelude::*;
use serde_json::json;
use url::Url;

use super::*;
use crate::limits::{RECIPIENTS_MAX, TAGS_MAX};
use crate::model::{AttachmentKind, Audience, Note, Poll};
use crate::vocabulary::PUBLIC;

const BOB: &str = "https://a.example/bob";
const POST: &str = "https://a.example/1";
const FOREIGN: &str = "https://a.example:8443/eve";

fn url(text: &str) -> Url {
    text.parse().unwrap()
}

fn read(value: &Value) -> Result<Document, ParseError> {
    parse(value.to_string().as_bytes())
}

fn merged(mut base: Value, changes: Value) -> Value {
    base.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    base
}

fn post(changes: Value) -> Value {
    merged(json!({ "id": POST, "type": "Note", "attributedTo": BOB }), changes)
}

fn note(changes: Value) -> Note {
    let Ok(Document::Object(note)) = read(&post(changes)) else { panic!("not a note") };
    *note
}

fn act(changes: Value) -> Activity {
    let base = json!({ "id": "https://a.example/act", "actor": BOB, "object": POST });
    let Ok(Document::Activity(activity)) = read(&merged(base, changes)) else { panic!("not an activity") };
    *activity
}

#[test]
fn documents_beyond_the_limits_are_rejected() {
    assert_eq!(parse(&vec![b' '; DOCUMENT_BYTES_MAX + 1]), Err(ParseError::TooLarge));
    assert_eq!(parse("[".repeat(JSON_DEPTH_MAX + 1).as_bytes()), Err(ParseError::TooDeep));
    assert_eq!(note(json!({ "content": "\"[{".repeat(100) })).text.len(), 300);
    assert_eq!(parse(b"[]"), Err(ParseError::NotJson));
    let crowded = post(json!({ "to": vec![BOB; RECIPIENTS_MAX], "cc": BOB }));
    assert_eq!(read(&json!({ "type": "Create", "actor": BOB, "object": crowded })), Err(ParseError::TooManyRecipients));
    let tags: Value = (0..=TAGS_MAX).map(|n| json!({ "type": "Hashtag", "name": format!("#t{n}") })).collect();
    assert_eq!(note(json!({ "tag": tags })).hashtags.len(), TAGS_MAX);
}

#[test]
fn a_property_may_be_a_link_an_object_or_a_list() {
    for shape in [json!(BOB), json!([null, BOB]), json!({ "id": BOB }), json!([{ "type": "Link", "href": BOB }])] {
        let note = note(json!({ "type": ["Other", "Note"], "attributedTo": shape, "to": shape, "inReplyTo": shape }));
        assert_eq!((note.author, note.recipients, note.in_reply_to), (url(BOB), vec![url(BOB)], Some(url(BOB))));
    }
}

#[test]
fn the_audience_is_the_narrower_in_doubt() {
    let followers = url("https://a.example/bob/followers");
    let audience = |addressing| note(addressing).audience(Some(&followers));
    for public in [PUBLIC, "as:Public", "Public"] {
        assert_eq!(audience(json!({ "to": public })), Audience::Public);
        assert_eq!(audience(json!({ "to": followers.as_str(), "cc": [public] })), Audience::Unlisted);
    }
    assert_eq!(audience(json!({ "cc": followers.as_str() })), Audience::Followers);
    assert_eq!(audience(json!({ "to": "https://a.example/eve/followers", "bcc": PUBLIC })), Audience::Direct);
    assert_eq!(note(json!({ "to": followers.as_str() })).audience(None), Audience::Direct);
}

#[test]
fn only_the_actors_own_objects_are_trusted() {
    let is_trusted = |object| {
        let activity = act(json!({ "type": "Update", "object": object }));
        let Kind::Update(object) = &activity.kind else { panic!("not an update") };
        activity.is_trusted(object)
    };
    let person = |id| json!({ "id": id, "type": "Person", "preferredUsername": "b", "inbox": BOB });
    let like = |actor| json!({ "type": "Like", "actor": actor, "object": POST });
    assert!(is_trusted(post(json!({}))) && is_trusted(person(BOB)) && is_trusted(like(BOB)));
    let neighbour = "https://a.example/ann";
    let forged = [post(json!({ "id": FOREIGN })), post(json!({ "attributedTo": neighbour }))];
    for object in forged.into_iter().chain([person(neighbour), like(neighbour), json!(POST)]) {
        assert!(!is_trusted(object.clone()), "{object}");
    }
    assert_eq!(read(&post(json!({ "attributedTo": FOREIGN }))), Err(ParseError::ForeignAuthor));
    assert_eq!(act(json!({ "type": "Like", "id": FOREIGN })).id, None);
    let fetched = read(&post(json!({}))).unwrap();
    assert!(fetched.is_from(&url(BOB)) && !fetched.is_from(&url(FOREIGN)));
}

#[test]
fn activities_give_their_objects() {
    let object = url(POST);
    let target = url(BOB);
    for (changes, expected) in [
        (json!({ "type": "Delete", "object": { "type": "Tombstone", "id": POST } }), Kind::Delete(url(POST))),
        (json!({ "type": "EmojiReact" }), Kind::Like(url(POST))),
        (
            json!({ "type": "Accept", "object": { "type": "Follow", "id": POST } }),
            Kind::Accept(Reference::Link(url(POST))),
        ),
        (json!({ "type": "Move", "target": BOB }), Kind::Move { object, target }),
        (json!({ "type": "Dislike" }), Kind::Unsupported("Dislike".into())),
        (json!({ "type": "Add", "object": { "type": "Hashtag", "href": POST } }), Kind::Unsupported("Add".into())),
        (
            json!({ "type": "Flag", "object": [BOB, POST], "content": "spam\0" }),
            Kind::Flag { objects: vec![url(BOB), url(POST)], comment: "spam".into() },
        ),
        (
            json!({ "type": "QuoteRequest", "object": FOREIGN, "instrument": POST }),
            Kind::QuoteRequest { object: url(FOREIGN), instrument: Reference::Link(url(POST)) },
        ),
    ] {
        assert_eq!(act(changes).kind, expected);
    }
    assert_eq!(
        read(&json!({ "type": "Follow", "actor": BOB, "object": "file:///" })),
        Err(ParseError::Missing("object"))
    );
}

#[test]
fn an_actor_keeps_only_its_own_keys_and_a_stub_is_a_key() {
    let key = |id, owner| json!({ "id": id, "owner": owner, "publicKeyPem": "pem" });
    let own = key("https://a.example/bob/main-key", BOB);
    let keys = [key(FOREIGN, BOB), key(POST, POST), own.clone()];
    let stub = json!({ "id": BOB, "type": "Person", "preferredUsername": "bob", "publicKey": keys });
    let Ok(Document::Key(key)) = read(&stub) else { panic!("not a key") };
    assert_eq!(read(&own), Ok(Document::Key(key.clone())));
    let Ok(Document::Actor(actor)) = read(&merged(stub, json!({ "inbox": POST }))) else { panic!("not an actor") };
    assert_eq!(actor.keys, [key]);
}

#[test]
fn an_event_shows_its_title_time_and_place() {
    let event = note(json!({
        "type": "Event", "name": "A <b> picnic", "summary": "Bring food", "startTime": "2030-06-01T14:00:00+02:00",
        "location": { "type": "Place", "name": "The park" },
        "attachment": { "type": "Link", "href": "https://b.example/map" },
    }));
    assert_eq!(event.text, "A <b> picnic\n\n2030-06-01 12:00 UTC\nThe park\n\nBring food\n\nhttps://b.example/map");
    assert_eq!((event.warning, event.attachments), (None, vec![]));
}

#[test]
fn a_video_attaches_one_playable_file() {
    let file = |height| json!({ "mediaType": "video/mp4", "href": format!("{POST}/{height}"), "height": height });
    let video = note(json!({
        "type": "Video", "name": "Geese", "mediaType": "text/markdown", "content": "**loud**",
        "attributedTo": [{ "type": "Group", "id": "https://a.example/channel" }, { "type": "Person", "id": BOB }],
        "url": [
            { "mediaType": "application/x-mpegURL", "href": "https://a.example/list", "tag": [file(2160), file(720)] },
            { "mediaType": "text/html", "href": "https://a.example/watch" },
        ],
    }));
    assert_eq!(video.html, "<p><strong>Geese</strong></p><p><strong>loud</strong></p>");
    assert_eq!((video.author, video.url), (url(BOB), Some(url("https://a.example/watch"))));
    let files: Vec<_> = video.attachments.iter().map(|file| (file.url.as_str(), file.kind)).collect();
    assert_eq!(files, [("https://a.example/1/720", AttachmentKind::Video)]);
}

#[test]
fn a_warning_may_be_text_or_html() {
    for summary in ["a<b & c", "<p>a&lt;b &amp; c</p>", "a&lt;b &amp; c"] {
        assert_eq!(note(json!({ "summary": summary })).warning.as_deref(), Some("a<b & c"));
    }
}

#[test]
fn the_summary_of_an_article_is_a_warning_only_if_it_is_sensitive() {
    let review = |sensitive| {
        note(json!({ "type": "Article", "content": "He dies", "summary": "Spoils the end", "sensitive": sensitive }))
    };
    assert_eq!([review(true).warning, review(false).warning], [Some("Spoils the end".into()), None]);
    assert_eq!(review(true).text, "He dies");
}

#[test]
fn a_link_is_a_picture_only_by_its_media_type() {
    let page = "https://wiki.example/File:Goose.jpg";
    let linked = note(json!({ "attachment": { "type": "Link", "href": page } }));
    assert_eq!((linked.link, linked.attachments), (Some(url(page)), vec![]));
    let shown = note(json!({ "attachment": { "type": "Link", "href": page, "mediaType": "image/jpeg" } }));
    assert_eq!((shown.link, shown.attachments[0].kind), (None, AttachmentKind::Image));
}

#[test]
fn every_form_of_quote_is_read() {
    for name in ["quote", "quoteUrl", "quoteUri", "_misskey_quote"] {
        assert_eq!(note(json!({ name: FOREIGN })).quote, Some(url(FOREIGN)));
    }
    let link = json!({ "type": "Link", "mediaType": crate::vocabulary::MEDIA_TYPE, "href": FOREIGN });
    assert_eq!(note(json!({ "tag": link })).quote, Some(url(FOREIGN)));
    assert_eq!(note(json!({ "tag": merged(link, json!({ "rel": "related" })) })).quote, None);
}

#[test]
fn a_closing_time_is_the_end_of_a_poll_and_a_titled_reply_is_no_vote() {
    let question =
        json!({ "type": "Question", "oneOf": [], "anyOf": { "name": "a" }, "closed": "1970-01-01T00:00:01.5" });
    let poll =
        Poll { options: vec![("a".into(), 0)], multiple: true, ends: Some(1_500_000), closed: false, voters: None };
    assert_eq!(note(question).poll, Some(poll));
    assert_eq!(note(json!({ "name": "a", "inReplyTo": FOREIGN })).vote(), Some("a"));
    assert_eq!(note(json!({ "name": "a", "inReplyTo": FOREIGN, "content": "<img>" })).vote(), None);
}

#[test]
fn a_bad_item_does_not_fail_its_page() {
    let page =
        json!({ "type": "CollectionPage", "next": BOB, "items": [7, { "type": "Note" }, POST, post(json!({}))] });
    let replies = note(json!({ "replies": { "type": "Collection", "first": page } })).replies.unwrap();
    let Some(Document::Collection(Collection { first: Some(first), .. })) = replies.embedded() else { panic!() };
    let Some(Document::Collection(page)) = first.embedded() else { panic!("not a page") };
    assert_eq!(page.items.iter().map(Reference::id).collect::<Vec<_>>(), [Some(&url(POST)); 2]);
    assert_eq!(page.next, Some(url(BOB)));
}

/// An object with a valid core, whose properties are then added or replaced at random.
fn arbitrary_object(values: impl Strategy<Value = Value>) -> impl Strategy<Value = Value> {
    let kind = "Note|Question|Video|Event|Person|Create|Announce|Flag|Add|Collection|Link|Mention|Emoji|PropertyValue";
    let name = concat!(
        "id|type|object|to|cc|url|href|tag|name|summary|content|contentMap|mediaType|attachment|icon|publicKey|oneOf|",
        "replies|items|first|published|closed|startTime|location|width|height|endpoints|language|value|target"
    );
    (kind, prop::collection::vec((name, values), 0..6)).prop_map(|(kind, properties)| {
        let core = post(json!({ "type": kind, "actor": BOB, "object": POST, "inbox": BOB, "preferredUsername": "b" }));
        merged(core, Value::Object(properties.into_iter().collect()))
    })
}

fn arbitrary_value() -> impl Strategy<Value = Value> {
    let text =
        r"https://a\.example/.{0,3}|Public|text/markdown|video/mp4|(0000|1969|9999)-12-31T23:59:60Z?|<p>|(?s:.{0,8})";
    let leaf = prop_oneof![
        1 => Just(Value::Null),
        1 => any::<bool>().prop_map(Value::from),
        1 => any::<i64>().prop_map(Value::from),
        1 => any::<f64>().prop_map(Value::from),
        6 => text.prop_map(Value::from),
    ];
    leaf.prop_recursive(3, 24, 4, |inner| {
        prop_oneof![prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from), arbitrary_object(inner)]
    })
}

proptest! {
    #[test]
    fn any_shape_parses_consistently_or_is_rejected(value in arbitrary_object(arbitrary_value())) {
        if let Ok(Document::Object(note)) = read(&value) {
            prop_assert!(same_origin(&note.id, &note.author));
            prop_assert_eq!(&html::sanitise(&note.html), &note.html);
            for text in [Some(note.text), note.name, note.warning].into_iter().flatten() {
                prop_assert!(!text.contains(|c: char| c.is_control() && c != '\n'));
            }
        }
    }
}

#[test]
fn a_warning_is_text() {
    for text in ["</3 sad news", "salt&copy", "a <br> tag", "1 < 2"] {
        assert_eq!(note(json!({ "summary": text })).warning.as_deref(), Some(text));
    }
}

#[test]
fn a_policy_is_read_under_its_old_and_new_names() {
    let rules = json!({ "canLike": {}, "canReply": { "always": BOB, "approvalRequired": "as:Public" }, "canQuote": { "automaticApproval": [] } });
    let reply = crate::Rule { automatic: vec![url(BOB)], manual: vec![url(PUBLIC)] };
    let expected = crate::Policy { like: None, reply: Some(reply), boost: None, quote: Some(crate::Rule::default()) };
    assert_eq!(note(json!({ "interactionPolicy": rules })).policy, expected);
}
