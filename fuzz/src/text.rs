//! The text parser, the counter and the folding.

#[path = "../../src/protocol/model/text/first.rs"]
mod first;
#[path = "../../src/protocol/model/text/link.rs"]
mod link;
#[path = "../../src/protocol/model/text/part.rs"]
mod part;

use gaggle_base::id::spelling;
use gaggle_base::limits;
pub(crate) use gaggle_protocol::model::text::{Part, Syntax};
use gaggle_protocol::model::text::{fold, has_word, length, shorten_local_mentions, tag_key};

/// Checks one part, and returns its text.
fn checked(part: Part<'_>) -> &str {
    match part {
        Part::Plain(text) => {
            assert!(!text.is_empty());
            text
        }
        // Names and hashtags become parts of table keys, which have 511 bytes and end them with a zero byte.
        Part::Mention(name) => {
            assert!(name.starts_with('@') && name.len() <= 66 && name.bytes().all(|byte| byte.is_ascii_graphic()));
            name
        }
        Part::Hashtag(tag) => {
            let stored = spelling::normalize(tag);
            assert!(spelling::is_valid(&stored) && stored.len() <= 400 && !stored.contains('\0'));
            assert!(!tag_key(tag).is_empty());
            tag
        }
        Part::Link(url) => {
            assert!(url[..4].eq_ignore_ascii_case("http"));
            assert!(!url.contains(|char: char| char.is_whitespace() || "<>\"\u{202e}".contains(char)));
            url
        }
    }
}

pub(crate) fn run(bytes: &[u8]) {
    let text = &*String::from_utf8_lossy(bytes);
    for syntax in Syntax::ALL {
        assert_eq!(syntax.parts(text).into_iter().map(checked).collect::<String>(), text);
    }
    let links = link::find(text).len();
    assert!((links * limits::LINK_CHARS..=links * limits::LINK_CHARS + text.chars().count()).contains(&length(text)));
    assert_eq!(shorten_local_mentions(text, |_| false), text);
    assert!(shorten_local_mentions(text, |_| true).len() <= text.len());
    let folded = fold(text);
    assert!(has_word(&folded, &folded));
}
