//! The HTML that goes to the server, and what is kept of its response.

use std::collections::BTreeSet;

use html5gum::{StartTag, Token};

use gaggle_federation::html::{escape, fragment_tokens, sanitise, to_text};

/// What stands for `<` and `&` in a text. LibreTranslate unescapes what it returns, which would turn a user's text into markup.
const STAND_INS: [(&str, char); 2] = [("&lt;", '\u{f8f0}'), ("&amp;", '\u{f8f1}')];

fn text(bytes: &[u8]) -> String {
    escape(&String::from_utf8_lossy(bytes))
}

fn start_tag(tag: &StartTag<()>, more: &str) -> String {
    let attributes = tag.attributes.iter().map(|(name, value)| format!(" {}=\"{}\"", text(name), text(value)));
    format!("<{}{}{more}>", text(&tag.name), String::from_iter(attributes))
}

fn target(tag: &StartTag<()>) -> Option<Vec<u8>> {
    tag.attributes.get(&b"href"[..]).map(|href| href.to_vec())
}

/// Writes HTML again, with these functions for its start tags and for its texts, which they get escaped.
fn rewrite(html: &str, tag: impl Fn(&StartTag<()>) -> String, words: impl Fn(String) -> String) -> String {
    let write = |token| match token {
        Token::StartTag(start) => tag(&start),
        Token::EndTag(end) => format!("</{}>", text(&end.name)),
        Token::String(string) => words(text(&string)),
        Token::Comment(_) | Token::Doctype(_) | Token::ProcessingInstruction(_) | Token::Error(_) => String::new(),
    };
    fragment_tokens(html).map(write).collect()
}

/// Marks links, code and the emoji with these shortcodes as not to be translated.
pub(super) fn protect(html: &str, shortcodes: &[&str]) -> String {
    let tag = |tag: &StartTag<()>| {
        let is_fixed = matches!(&tag.name[..], b"a" | b"code") && !tag.attributes.contains_key(&b"translate"[..]);
        start_tag(tag, if is_fixed { " translate=\"no\"" } else { "" })
    };
    let mark = |words: String, name: &&str| {
        words.replace(&format!(":{name}:"), &format!("<span translate=\"no\">:{}:</span>", escape(name)))
    };
    let hide = |words: String, (entity, sign): &(&str, char)| {
        words.replace(entity, &format!("<span translate=\"no\">{sign}</span>"))
    };
    rewrite(html, tag, |words| shortcodes.iter().fold(STAND_INS.iter().fold(words, hide), mark))
}

/// A translated text as safe HTML. It links to nothing that the original does not.
pub(super) fn restore(translated: &str, original: &str) -> String {
    let link = |token| if let Token::StartTag(tag) = token { target(&tag) } else { None };
    let known = BTreeSet::from_iter(fragment_tokens(&sanitise(original)).filter_map(link));
    let tag = |tag: &StartTag<()>| match target(tag) {
        Some(href) if !known.contains(&href) => String::new(),
        Some(_) | None => start_tag(tag, ""),
    };
    let translated = STAND_INS.iter().fold(translated.to_owned(), |html, (entity, sign)| html.replace(*sign, entity));
    sanitise(&rewrite(&sanitise(&translated), tag, |words| words))
}

/// The same as plain text.
pub(super) fn restore_text(translated: &str) -> String {
    gaggle_base::convert::plain(to_text(&restore(translated, "")).trim())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_and_emoji_are_protected() {
        let html = r#"<p>Hi :goose: <a href="https://a.test/?a&amp;b">#tag</a></p>"#;
        let expected = r#"<p>Hi <span translate="no">:goose:</span> <a href="https://a.test/?a&amp;b" translate="no">#tag</a></p>"#;
        assert_eq!(protect(html, &["goose"]), expected);
    }

    #[test]
    fn a_text_that_looks_like_a_tag_survives_being_unescaped() {
        let returned = protect("a &lt;b&gt; c", &[]).replace("&lt;", "<").replace("&gt;", ">");
        assert_eq!(restore_text(&returned), "a <b> c");
    }

    #[test]
    fn a_response_adds_no_script_and_no_link() {
        let original = r#"<a href="https://a.test/">a</a>"#;
        let response = r#"<img src=x onerror=f()><script>f()</script><a href="https://b.test/">b</a> <a href="https://a.test/">a</a>"#;
        let restored = restore(response, original);
        assert!(restored.starts_with("b <a href=\"https://a.test/\"") && !restored.contains("f()"), "{restored}");
        assert_eq!(restore_text("1 &lt; <b>2</b> <a href=\"https://b.test/\">b</a>"), "1 < 2 b");
    }
}
