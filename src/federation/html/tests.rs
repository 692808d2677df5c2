//! Examples and properties of sanitising and of the conversions.

use html5gum::{Token, Tokenizer};
use proptest::prelude::*;

use super::*;
use crate::limits::HTML_DEPTH_MAX;

const LINK: &str = r#"target="_blank" rel="nofollow noopener noreferrer""#;

#[test]
fn only_allowed_markup_remains() {
    for (input, expected) in [
        (r#"<p style="x" onclick="x" class="wide">a<img src=x onerror=y></p>"#, "<p>a</p>"),
        ("a<script>if (1 < 2) '<p>'</script><style>p {}</style><svg><text>x</text></svg><!-- c -->b", "ab"),
        (r#"<a href="javascript:x">a</a><a href="/local">b</a><a href=" java&#9;script:x">c</a>"#, "abc"),
        (r#"<span class="h-card modal invisible">a</span>"#, r#"<span class="h-card invisible">a</span>"#),
        ("<h2>Title</h2><div>\n<p>a</p></div><div>b</div>", "<p><strong>Title</strong></p><p>a</p><p>b</p>"),
        ("<ol start=3><li>a<li><b>b</ol>c\0\u{1b}", r#"<ol start="3"><li>a</li><li><b>b</b></li></ol>c"#),
    ] {
        assert_eq!(sanitise(input), expected);
    }
    assert_eq!(
        sanitise(r#"<a rel="me" target="_top" class="u-url mention" href="https://a.example/?b&c">@b</a>"#),
        format!(r#"<a href="https://a.example/?b&amp;c" class="u-url mention" {LINK}>@b</a>"#)
    );
}

#[test]
fn long_html_is_cut_and_closed() {
    let html = sanitise(&format!("<p><b>{}", "é&".repeat(HTML_BYTES_MAX)));
    assert!((HTML_BYTES_MAX - 5..=HTML_BYTES_MAX).contains(&html.len()));
    assert!(html.ends_with("</b></p>"));
}

#[test]
fn deep_nesting_is_flattened() {
    let html = sanitise(&format!("{}text", "<blockquote>".repeat(20_000)));
    assert_eq!((html.matches("<blockquote>").count(), to_text(&html).as_str()), (HTML_DEPTH_MAX, "text"));
}

#[test]
fn text_keeps_lines_mentions_and_link_targets() {
    let html = concat!(
        r#"<p><a href="https://a.example/@bob">@<span>bob</span></a>  1 &lt;"#,
        "\n2<br><a href='https://a.example/tags/x'>#x</a></p>\n",
        r#"<p><a href="https://b.example/long">b.example/lo…</a> <a href="https://c.example/">cheap pills</a></p>"#,
        "<ul>\n<li>one</li>\n<li><p>two</p></li></ul><pre>a\n\tb</pre>"
    );
    assert_eq!(
        to_text(&sanitise(html)),
        "@bob 1 < 2\n#x\n\nhttps://b.example/long cheap pills (https://c.example/)\n\n- one\n- two\n\na\n b"
    );
}

#[test]
fn markdown_and_plain_text_are_rendered_safely() {
    assert_eq!(
        sanitise(&from_markdown("# A\n*b* [c](javascript:x) ![d](https://a.example/d) <script>e</script>\n\n- `<f>`")),
        format!(
            r#"<p><strong>A</strong></p><p><em>b</em> c <a href="https://a.example/d" {LINK}>d</a> </p>{}"#,
            "<ul><li><code>&lt;f&gt;</code></li></ul>"
        )
    );
    assert_eq!(from_text("<b>\r\nc\r\n\r\nd"), "<p>&lt;b&gt;<br>c</p><p>d</p>");
}

fn tag_soup() -> impl Strategy<Value = String> {
    let name = "a|a|b|p|br|li|ul|ol|pre|h1|div|span|ruby|rt|rp|blockquote|td|table|svg|math|script|style|img|plaintext";
    let attribute = concat!(
        r#"| href="https://a\.example/[?#]?[a"'<>& ]{0,3}"| href=" ?[jJ]ava\t?script:x"| onclick=x| style=x"#,
        r#"| class="(mention|x|h-card| ){1,3}"| start=-?[0-9]"#
    );
    let piece =
        format!(r#"<({name})({attribute}){{0,2}}/?>|</({name})>|[ \n<>&"x]|&#13;|&nbsp;|&#xfeff;|<!--|-->|(?s:.)"#);
    prop::collection::vec(prop::string::string_regex(&piece).unwrap(), 0..60).prop_map(|pieces| pieces.concat())
}

proptest! {
    #[test]
    fn sanitising_is_idempotent_bounded_and_safe(input in tag_soup(), bytes_max in 0..600_usize) {
        let html = sanitise_within(&input, bytes_max);
        prop_assert!(html.len() <= bytes_max);
        prop_assert_eq!(&sanitise_within(&html, bytes_max), &html);
        prop_assert!(!to_text(&html).contains(|c: char| c.is_control() && c != '\n'));
        for token in Tokenizer::new(&html).flatten() {
            let Token::StartTag(tag) = token else { continue };
            prop_assert!(normalise::TAGS.iter().any(|name| name.as_bytes() == tag.name.as_slice()));
            for (name, value) in &tag.attributes {
                let is_link = name.as_slice() == b"href" && value.value.starts_with(b"https://");
                prop_assert!(is_link || matches!(name.as_slice(), b"class" | b"rel" | b"target" | b"start" | b"reversed" | b"value"));
            }
        }
    }
}

#[test]
fn markup_that_carries_meaning_stays() {
    let html = sanitise(r#"up<hr>down<aside>2<sup>8</sup> H<sub>2</sub>O</aside><i lang="ko">骨</i><b lang='"'>!</b>"#);
    assert_eq!(html, r#"up<br>down<p>2<sup>8</sup> H<sub>2</sub>O</p><i lang="ko">骨</i><b>!</b>"#);
    assert_eq!(to_text(&html), "up\ndown\n\n2^8 H2O\n\n骨!");
}

#[test]
fn only_links_with_the_relation_are_found() {
    let page =
        "<link rel=ME href=a><a rel='nofollow me' href=b><a rel=home href=c><script>'<a rel=me href=d>'</script>";
    assert_eq!(related(page, "me", "href"), ["a", "b"]);
}

#[test]
fn text_keeps_the_numbers_of_a_list_and_what_is_struck_out() {
    let text = |html| to_text(&sanitise(html));
    assert_eq!(text("<ol start=3><li><p>a</p><ul><li>b</ul><li>c</ol><ol><li>d"), "3. a\n\n- b\n\n4. c\n\n1. d");
    assert_eq!(text("<del>1</del> <s>2</s> <strike>3</strike> 4"), "~~1~~ ~~2~~ ~~3~~ 4");
    assert_eq!(text("<s>at https://a.example/</s>"), "~~at https://a.example/ ~~");
}

#[test]
fn a_list_keeps_its_numbers() {
    let html = sanitise(r#"<ol reversed><li>c<ul><li>x</ul><li>b<li value="9">a</ol><ol><li value='"'>y</ol>"#);
    assert!(html.starts_with(r#"<ol reversed="">"#) && html.contains(r#"<li value="9">a"#), "{html}");
    assert_eq!(Vec::from_iter(to_text(&html).split_whitespace()).join(" "), "3. c - x 2. b 9. a 1. y");
}
