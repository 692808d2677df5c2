//! The catalogues, and how messages are matched with them.

use std::collections::BTreeSet;
use std::path::Path;

use super::*;

fn locale(code: &str) -> Locale {
    Locale::preferred_in(code).unwrap()
}

#[test]
fn the_first_known_language_with_the_highest_weight_is_preferred() {
    let lists = ["pt-BR,en;q=0.5", "sv, ZH_cn, de", "en;q=0.2,ar; q=0.9", "ja;q=0", "*", ""];
    let found = lists.map(|list| Locale::preferred_in(list).map(Locale::code));
    assert_eq!(found, [Some("pt"), Some("zh"), Some("ar"), None, None, None]);
}

#[test]
fn every_language_translates_every_message_and_keeps_its_values() {
    let keys = locale("ja").catalogue().keys();
    assert!(keys.len() > 50);
    let names = |template| BTreeSet::from_iter(pieces(template).filter_map(|(_, name)| name));
    for locale in (1..SOURCES.len()).map(Locale) {
        assert!(locale.catalogue().keys().eq(keys.clone()), "{}", locale.code());
        for (key, text) in locale.catalogue() {
            assert_eq!(names(key), names(text), "{text}");
            assert_eq!(locale.translate(key).replace(['\u{2068}', '\u{2069}'], ""), *text);
        }
    }
}

#[test]
fn unknown_messages_and_the_words_of_moderators_stay() {
    assert_eq!(locale("de").translate("Validation failed: something new"), "Validation failed: something new");
    let letter = locale("de").letter("You are invited to P\n\nTheir reason:\n\nYou are invited to leave\n");
    assert!(!letter.starts_with("You") && letter.ends_with(":\n\nYou are invited to leave\n"), "{letter}");
}

fn rust_below(path: &Path) -> String {
    match std::fs::read_dir(path) {
        _ if path.file_stem().is_some_and(|name| name == "tests") => String::new(),
        Ok(entries) => entries.map(|entry| rust_below(&entry.unwrap().path())).collect(),
        Err(_) if path.extension().is_some_and(|end| end == "rs") => std::fs::read_to_string(path).unwrap(),
        Err(_) => String::new(),
    }
}

/// A reworded message would silently stay English.
#[test]
fn the_source_still_has_every_message() {
    let source = rust_below(&Path::new(env!("CARGO_MANIFEST_DIR")).join(".."));
    let source = String::from_iter(source.split("\\\n").map(str::trim_start));
    // The source joins some messages at these places.
    let joints = [
        ". ",
        "Log in to ",
        "log in with ",
        " must be ",
        ", not ",
        "or contact ",
        " (",
        " can have at most ",
        ": you use ",
    ];
    let parts = locale("ja").catalogue().keys().flat_map(|key| pieces(key));
    let parts = String::from_iter(parts.flat_map(|(text, _)| [text, "\n"]));
    let parts = joints.iter().fold(parts, |all, joint| all.replace(joint, "\n"));
    let missing = parts.lines().filter(|part| !source.contains(part.trim_end_matches([':', '.', ' '])));
    assert_eq!(Vec::from_iter(missing), [""; 0]);
}
