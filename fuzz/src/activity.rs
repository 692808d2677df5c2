//! The parser of ActivityPub documents, and the HTML sanitiser on its own.

use gaggle_federation::{Document, Kind, Reference, html, limits, parse, same_origin};

fn check_html(clean: &str) {
    assert!(clean.len() <= limits::HTML_BYTES_MAX);
    assert_eq!(html::sanitise(clean), clean);
    assert!(!html::to_text(clean).contains(|char: char| char.is_control() && char != '\n'));
}

fn check(document: &Document) {
    match document {
        Document::Actor(actor) => {
            assert!(actor.keys.iter().all(|key| key.owner == actor.id && same_origin(&key.id, &actor.id)));
            check_html(&actor.summary);
        }
        Document::Object(note) => {
            assert!(same_origin(&note.id, &note.author) && note.recipients.len() <= limits::RECIPIENTS_MAX);
            check_html(&note.html);
        }
        Document::Activity(activity) => {
            assert!(activity.id.as_ref().is_none_or(|id| same_origin(id, &activity.actor)));
            if let Kind::Create(object) | Kind::Update(object) | Kind::Announce(object) = &activity.kind {
                object.embedded().into_iter().for_each(check);
            }
        }
        Document::Collection(page) => page.items.iter().filter_map(Reference::embedded).for_each(check),
        Document::Key(key) => assert!(same_origin(&key.id, &key.owner)),
        Document::Stamp(stamp) => assert!(same_origin(&stamp.id, &stamp.author)),
        Document::Tombstone(_) | Document::Unsupported(_) => {}
    }
}

pub(crate) fn run(bytes: &[u8]) {
    match parse(bytes) {
        Ok(document) => check(&document),
        Err(_) => check_html(&html::sanitise(&String::from_utf8_lossy(bytes))),
    }
}
