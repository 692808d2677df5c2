//! Reads the title, description and picture of an HTML page.

use std::collections::BTreeMap;

use encoding_rs::{Encoding, UTF_8, WINDOWS_1252};
use html5gum::Token;

use gaggle_base::convert;
use gaggle_client::v2::LinkPreview;
use gaggle_federation::html::page_tokens;

/// The most bytes of a title, a description, a site's name and a picture's description.
const BYTES_MAX: [usize; 4] = [400, 800, 200, 600];
/// The key of the `title` element among those of `meta` elements.
const TITLE: &str = "<title>";

/// What a page says about itself.
pub(super) struct Summary {
    /// The preview, without its URL and its picture.
    pub(super) preview: LinkPreview,
    /// The URL of the picture, which may be relative.
    pub(super) image: Option<String>,
    /// The picture's alt text, or an empty string.
    pub(super) image_description: String,
}

/// The summary of a page; `None` if it has no title. `content_type` is the lowercase header.
pub(super) fn read(body: &[u8], content_type: &str) -> Option<Summary> {
    // A byte order mark overrides the encoding.
    let fields = fields(&encoding(body, content_type).decode(body).0);
    let first = |names: &[&str], max: usize| {
        let mut found = names.iter().filter_map(|name| fields.get(*name)).map(|text| one_line(text, max));
        found.find(|text| !text.is_empty()).unwrap_or_default()
    };
    let preview = LinkPreview {
        url: String::new(),
        title: first(&["og:title", "twitter:title", TITLE], BYTES_MAX[0]),
        description: first(&["og:description", "twitter:description", "description"], BYTES_MAX[1]),
        site: first(&["og:site_name"], BYTES_MAX[2]),
        ..LinkPreview::default()
    };
    let mut images = ["og:image", "og:image:url", "twitter:image"].into_iter().filter_map(|name| fields.get(name));
    let image = images.find(|url| !url.trim().is_empty()).cloned();
    let image_description = first(&["og:image:alt", "twitter:image:alt"], BYTES_MAX[3]);
    (!preview.title.is_empty()).then_some(Summary { preview, image, image_description })
}

/// The page's encoding. Servers add a default to their header and pages keep outdated declarations, so the bytes decide:
/// UTF-8 if they look like it, or else the first declared encoding that fits them best.
fn encoding(body: &[u8], content_type: &str) -> &'static Encoding {
    let as_utf_8 = String::from_utf8_lossy(body);
    // The limit on the size may have cut the last character.
    let errors = |text: &str| text.strip_suffix('\u{fffd}').unwrap_or(text).matches('\u{fffd}').count();
    let multibyte = as_utf_8.chars().filter(|char| !char.is_ascii() && *char != '\u{fffd}').count();
    if multibyte > 2 * errors(&as_utf_8) {
        return UTF_8;
    }
    let fields = fields(&as_utf_8);
    let label = fields.get("charset").and_then(|label| Encoding::for_label(label.as_bytes()));
    let in_page = label.or_else(|| charset(&fields.get("content-type")?.to_ascii_lowercase()));
    // A page whose declaration could be read as ASCII is not in UTF-16.
    let declared = charset(content_type).into_iter().chain(in_page.map(Encoding::output_encoding));
    // Windows-1252 is the usual default, and any bytes fit it.
    declared
        .filter(|encoding| *encoding != UTF_8 || multibyte > 0)
        .min_by_key(|encoding| (errors(&encoding.decode(body).0), *encoding == WINDOWS_1252))
        .unwrap_or_else(|| detect(body))
}

/// The encoding that a browser would guess for a page that declares none.
fn detect(body: &[u8]) -> &'static Encoding {
    let mut detector = chardetng::EncodingDetector::new();
    detector.feed(body, false);
    detector.guess(None, false)
}

/// The encoding that a lowercase media type names.
fn charset(content_type: &str) -> Option<&'static Encoding> {
    let label = content_type.split_once("charset=")?.1.split(';').next()?;
    Encoding::for_label(label.trim_matches(['"', '\'', ' ']).as_bytes())
}

/// The title, and the content of each `meta` element by its lowercase name. The first of each counts.
fn fields(html: &str) -> BTreeMap<String, String> {
    let mut fields = BTreeMap::new();
    let mut is_in_title = false;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    for token in page_tokens(html) {
        match token {
            Token::StartTag(tag) if tag.name == b"meta" => {
                let attribute = |name: &str| tag.attributes.get(name.as_bytes()).map(|value| text(value));
                let name = ["property", "name", "http-equiv"].into_iter().find_map(attribute);
                let charset = attribute("charset").map(|label| ("charset".to_owned(), label));
                if let Some((name, content)) = name.zip(attribute("content")).or(charset) {
                    fields.entry(name.to_ascii_lowercase()).or_insert(content);
                }
            }
            Token::StartTag(tag) => is_in_title = tag.name == b"title" && !fields.contains_key(TITLE),
            Token::String(part) if is_in_title => fields.entry(TITLE.to_owned()).or_default().push_str(&text(&part)),
            Token::EndTag(_) => is_in_title = false,
            Token::String(_)
            | Token::Comment(_)
            | Token::Doctype(_)
            | Token::ProcessingInstruction(_)
            | Token::Error(_) => {}
        }
    }
    fields
}

/// A text on one line, without invisible characters, and cut to about so many bytes.
fn one_line(text: &str, max: usize) -> String {
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let mut line = words.replace(convert::is_unseen, "");
    if line.len() > max {
        line.truncate(line.floor_char_boundary(max));
        line.push('…');
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    fn title(body: &[u8], content_type: &str) -> Option<String> {
        read(body, content_type).map(|summary| summary.preview.title)
    }

    #[test]
    fn a_page_is_read_in_its_encoding() {
        for (body, content_type, expected) in [
            (&b"<title>caf\xe9</title>"[..], "text/html", "caf\u{e9}"),
            (b"<title>caf\xc3\xa9</title>\xc3", "text/html", "caf\u{e9}"),
            (b"<meta charset=utf-8><title>\xe4\xe0</title>", "text/html; charset=\"windows-1251\"", "\u{434}\u{430}"),
            (b"<title>\x92\x83</title><meta charset=Shift_JIS>", "text/html", "\u{8336}"),
            (
                b"<meta http-equiv=Content-Type content='text/html; Charset=KOI8-R'><title>\xc4\xc1</title>",
                "text/html",
                "\u{434}\u{430}",
            ),
            (b"\xef\xbb\xbf<title>\xc3\xa9</title>", "text/html; charset=iso-8859-1", "\u{e9}"),
        ] {
            assert_eq!(title(body, content_type).as_deref(), Some(expected), "{body:?}");
        }
    }

    #[test]
    fn only_the_pages_own_markup_counts() {
        let page = b"<script>'<meta property=og:title content=no>'</script><!-- <title>no</title> -->\
                     <title> a &amp;\n<b> \x1b</title><svg><title>no</title></svg>";
        assert_eq!(title(page, "").unwrap().trim(), "a & <b>");
        assert_eq!(title(b"<p>no title", ""), None);
        assert_eq!(title(format!("<title>{}", "\u{8336}".repeat(999)).as_bytes(), "").unwrap().len(), 402);
    }

    #[test]
    fn an_undeclared_encoding_is_detected() {
        for (encoding, text) in
            [(encoding_rs::WINDOWS_1251, "Погода на завтра в городе"), (encoding_rs::SHIFT_JIS, "明日の天気について")]
        {
            let page = format!("<title>{text}</title>");
            assert_eq!(title(&encoding.encode(&page).0, "text/html").as_deref(), Some(text));
        }
    }
}
