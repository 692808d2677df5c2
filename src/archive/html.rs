//! Converts the HTML of an archived post to plain text.

use html5gum::Token;

use super::old_post::host_of;
use gaggle_federation::html::fragment_tokens;

/// The text of a post's HTML. A mention gets the domain of its link, and any other link whose label hides it is spelled out.
pub(super) fn to_text(html: &str) -> String {
    // The open link's target, and where its label starts.
    let mut text = String::new();
    let mut link = None::<(String, usize)>;
    for token in fragment_tokens(html) {
        if let Token::String(string) = &token {
            text += &String::from_utf8_lossy(&string.value);
        } else if let Token::StartTag(tag) = &token {
            match tag.name.as_slice() {
                b"br" => text.push('\n'),
                b"li" => text += "- ",
                b"a" => {
                    let href = tag.attributes.get(b"href".as_slice());
                    link = href.map(|href| (String::from_utf8_lossy(&href.value).into_owned(), text.len()));
                }
                _ => {}
            }
        } else if let Token::EndTag(tag) = &token {
            match tag.name.as_slice() {
                b"li" => text.push('\n'),
                b"p" | b"div" | b"blockquote" | b"pre" | b"ul" | b"ol" | [b'h', b'1'..=b'6'] => {
                    let breaks = text.bytes().rev().take(2).take_while(|byte| *byte == b'\n').count();
                    text += &"\n\n"[breaks..];
                }
                b"a" => {
                    if let Some((href, start)) = link.take() {
                        let label = text.split_off(start);
                        text += &link_text(label, &href);
                    }
                }
                _ => {}
            }
        }
    }
    text.trim().to_owned()
}

fn link_text(label: String, href: &str) -> String {
    let Some(host) = host_of(href) else { return label };
    match label.strip_prefix('@') {
        Some(name) if name.contains('@') => label,
        Some(_) => format!("{label}@{host}"),
        None if label.starts_with(['#', '＃']) => label,
        None if href.contains(label.trim_end_matches('…')) => href.to_owned(),
        None => format!("{label} ({href})"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paragraphs_mentions_hashtags_and_links_survive() {
        let html = concat!(
            r#"<p><span class="h-card"><a href="https://far.example/@ben">@<span>ben</span></a></span> 1 &lt; 2<br />"#,
            r##"<a href="https://old.example/tags/a">#<span>A</span></a></p><p><a href="https://x.example/long?a&amp;b">"##,
            r#"<span class="invisible">https://</span>x.example/lo<span class="invisible">ng?a&amp;b</span></a> "#,
            r#"<a href="https://y.example/">here</a></p>"#
        );
        assert_eq!(to_text(html), "@ben@far.example 1 < 2\n#A\n\nhttps://x.example/long?a&b here (https://y.example/)");
    }
}
