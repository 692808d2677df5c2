//! Our documents pass through our parser, and use only terms that their context defines.

use super::*;
use crate::{AttachmentKind, Audience, Document, Kind, PUBLIC, Poll, Url, parse};

fn at(path: &str) -> String {
    format!("https://a.example/{path}")
}

fn url(path: &str) -> Url {
    at(path).parse().unwrap()
}

fn round_trip(document: Value) -> Document {
    parse(with_context(document).to_string().as_bytes()).unwrap()
}

fn emojis() -> Vec<LocalEmoji> {
    vec![LocalEmoji { shortcode: "goose".into(), url: at("goose.png") }]
}

fn full_actor() -> LocalActor {
    LocalActor {
        attribution_domains: Vec::new(),
        id: at("ann"),
        kind: ActorType::Service,
        username: "ann".into(),
        name: "Ann <3".into(),
        summary: "<p>Hello</p>".into(),
        url: Some(at("@ann")),
        inbox: at("ann/inbox"),
        shared_inbox: at("inbox"),
        outbox: at("outbox"),
        followers: Some(at("followers")),
        following: Some(at("following")),
        featured: Some(at("featured")),
        key_id: at("ann#main-key"),
        public_pem: "pem".into(),
        locked: true,
        discoverable: false,
        indexable: true,
        hides_from_visitors: Some([false, true]),
        published: Some(1_000_000),
        icon: Some(at("icon")),
        image: Some(at("image")),
        fields: vec![("Pond".into(), "<b>North</b>".into())],
        emojis: emojis(),
        also_known_as: vec![at("old")],
        moved_to: Some(at("new")),
        suspended: true,
    }
}

fn full_note() -> LocalNote {
    let attachment = LocalAttachment {
        url: at("file"),
        media_type: "image/png".into(),
        description: Some("A goose".into()),
        blurhash: Some("00AB".into()),
        size: Some((4, 3)),
        focal_point: Some((0.5, -1.0)),
    };
    let options = vec![("yes".into(), 2), ("no".into(), 1)];
    LocalNote {
        revoked_quote: None,
        id: at("1"),
        url: Some(at("@ann/1")),
        author: at("ann"),
        to: vec![at("followers")],
        cc: vec![PUBLIC.into()],
        in_reply_to: Some(at("0")),
        html: "<p>Hallo</p>".into(),
        language: Some("de".into()),
        warning: Some("food & <3".into()),
        sensitive: false,
        published: 1_000_001,
        updated: Some(1_000_002),
        mentions: vec![LocalTag { href: at("bob"), name: "bob@a.example".into() }],
        hashtags: vec![LocalTag { href: at("tags/pond"), name: "Pond".into() }],
        emojis: emojis(),
        attachments: vec![attachment],
        poll: Some(LocalPoll { options, multiple: true, ends: Some(9), closed: Some(8), voters: 2 }),
        quote: Some(at("2")),
        quote_authorization: Some(at("stamp")),
        can_reply: vec![at("followers")],
        can_quote: vec![],
        replies: Some(at("1/replies")),
        reply_authorization: Some(at("approval")),
        likes: 3,
        shares: 2,
    }
}

#[test]
fn an_actor_round_trips() {
    let Document::Actor(ann) = round_trip(actor(&full_actor())) else { panic!("not an actor") };
    assert_eq!(
        [&ann.username, &ann.name, &ann.summary, &ann.fields[0].value],
        ["ann", "Ann <3", "<p>Hello</p>", "<b>North</b>"]
    );
    assert_eq!(ann.hides_from_visitors, Some([false, true]));
    assert_eq!([ann.bot, ann.locked, ann.discoverable, ann.indexable], [true, true, false, true]);
    assert_eq!(
        [ann.url, ann.shared_inbox, ann.outbox, ann.followers, ann.following, ann.featured, ann.icon, ann.image],
        ["@ann", "inbox", "outbox", "followers", "following", "featured", "icon", "image"].map(|path| Some(url(path)))
    );
    assert_eq!((&ann.keys[0].id, &ann.emojis[0].url), (&url("ann#main-key"), &url("goose.png")));
    assert_eq!((ann.also_known_as, ann.moved_to, ann.published), (vec![url("old")], Some(url("new")), Some(1_000_000)));
}

#[test]
fn a_created_note_round_trips() {
    let local = full_note();
    let create = activity("Create", &at("1/activity"), &local.author, note(&local), &local.to, &local.cc);
    let Document::Activity(create) = round_trip(create) else { panic!("not an activity") };
    let Kind::Create(object) = &create.kind else { panic!("not a Create") };
    let Some(Document::Object(post)) = create.trusted(object).cloned() else { panic!("not a note") };
    assert!(create.is_public && post.sensitive);
    assert_eq!((post.audience(None), post.text.as_str()), (Audience::Unlisted, "Hallo\n\nRE: https://a.example/2"));
    assert_eq!((post.language, post.warning), (local.language, local.warning));
    assert_eq!((post.published, post.updated), (Some(local.published), local.updated));
    assert_eq!((post.in_reply_to, post.quote), (Some(url("0")), Some(url("2"))));
    assert_eq!(
        [&post.mentions[0].name, &post.hashtags[0], &post.emojis[0].shortcode],
        ["@bob@a.example", "Pond", "goose"]
    );
    let file = &post.attachments[0];
    assert_eq!((file.focus, post.likes, post.shares), (Some((50, -100)), Some(3), Some(2)));
    assert_eq!(
        (file.kind, file.size, file.description.as_deref()),
        (AttachmentKind::Image, Some((4, 3)), Some("A goose"))
    );
    let options = local.poll.unwrap().options;
    assert_eq!(post.poll, Some(Poll { options, multiple: true, ends: Some(8), closed: false, voters: Some(2) }));
}

#[test]
fn votes_tombstones_and_collections_round_trip() {
    let Document::Object(ballot) = round_trip(vote(&at("v"), &at("ann"), &at("1"), &at("bob"), "no")) else { panic!() };
    assert_eq!((ballot.vote(), ballot.audience(None)), (Some("no"), Audience::Direct));
    assert_eq!(round_trip(tombstone(&at("1"))), Document::Tombstone(url("1")));
    let Document::Collection(all) = round_trip(ordered_collection(&at("c"), 7, Some(&at("p")))) else { panic!() };
    assert_eq!((all.total, all.first.unwrap().id()), (Some(7), Some(&url("p"))));
    let items = || vec![json!(at("1"))];
    let Document::Collection(first) = round_trip(page(&at("p"), &at("c"), items(), Some(&at("q")))) else { panic!() };
    let Document::Collection(pins) = round_trip(inline_collection(&at("c"), items())) else { panic!() };
    assert_eq!((first.items[0].id(), first.next), (Some(&url("1")), Some(url("q"))));
    assert_eq!((pins.items, pins.total), (first.items, Some(1)));
}

#[test]
fn the_context_defines_every_extension() {
    const STANDARD: &str = "id type url name summary content contentMap de attributedTo to cc inReplyTo published updated \
        tag href attachment mediaType width height icon image replies totalItems anyOf endTime closed inbox outbox \
        followers following endpoints sharedInbox preferredUsername publicKey owner publicKeyPem \
        first partOf next items likes shares";
    let context = with_context(json!({}));
    let mut pending =
        vec![actor(&full_actor()), note(&full_note()), authorization("QuoteAuthorization", "a", "b", "c", "d")];
    while let Some(value) = pending.pop() {
        pending.extend(value.as_array().into_iter().flatten().cloned());
        for (name, value) in value.as_object().into_iter().flatten() {
            assert!(
                STANDARD.split(' ').any(|term| term == name) || context["@context"][2].get(name).is_some(),
                "{name}"
            );
            pending.push(value.clone());
        }
    }
}
