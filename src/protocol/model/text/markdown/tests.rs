//! Markdown shows what was written.

use proptest::prelude::*;
use pulldown_cmark::{CodeBlockKind, Event, Parser, Tag, TagEnd};
use url::Url;

use super::literal::protect;
use super::{Element, Token, tokens};

/// The tokens in a short notation.
#[expect(clippy::wildcard_enum_match_arm, reason = "every other element is shown by its name")]
fn shown(source: &str) -> String {
    let name = |element: &Element| match element {
        Element::Paragraph => "p".to_owned(),
        Element::List(Some(first)) => format!("ol{first}"),
        Element::Link(url) => url.clone(),
        other => format!("{other:?}").to_lowercase(),
    };
    let token = |token: &Token| match token {
        Token::Open(element) => format!("{}{{", name(element)),
        Token::Close(_) => "}".to_owned(),
        Token::Words(text) | Token::Verbatim(text) => text.clone(),
        Token::LineBreak => "\n".to_owned(),
    };
    tokens(source).iter().map(token).collect()
}

#[test]
fn what_people_write_in_posts_is_read_as_they_mean_it() {
    for (source, expected) in [
        ("[herons](https://wiki.test/Grey_heron)", "p{https://wiki.test/Grey_heron{herons}}"),
        ("3. Mai: Probe\n17. Mai: Konzert", "ol3{item{Mai: Probe}}ol17{item{Mai: Konzert}}"),
        ("1. a\n1. b\n1. c", "ol1{item{a}item{b}item{c}}"),
        ("1. Mai\n2. Mai\n1. Juni", "ol1{item{Mai}item{Mai}}ol1{item{Juni}}"),
        ("[Ann]: hello\n[Ann]: how are you", "p{[Ann]: hello\n[Ann]: how are you}"),
        ("<p> is `a` [tag](https://x.test/) \\<b>", "p{<p> is code{a} https://x.test/{tag} <b>}"),
        ("<ftp://x.test/a>", "p{ftp://x.test/a}"),
        ("[a](http://[::1]:81/)", "p{http://[::1]:81/{a}}"),
        ("~~~ Good news ~~~\nWe open on *Monday*", "p{~~~ Good news ~~~}p{We open on emphasis{Monday}}"),
        ("~~~rust\na\n~~~\n```not a language\nb", "codeblock{a}codeblock{not a language\nb}"),
        ("Lehrer*innen und Schüler*innen", "p{Lehrer*innen und Schüler*innen}"),
        ("*Lehrer*innen* **spoi**ler", "p{emphasis{Lehrer*innen} strong{spoi}ler}"),
        ("> Herons are rare\nNo\nnever\n> Yes", "quotation{p{Herons are rare}}p{No\nnever}quotation{p{Yes}}"),
        ("**注意：**明天休息", "p{strong{注意：}明天休息}"),
        ("_look at the #heron_", "p{emphasis{look at the #heron}}"),
        ("#grey_heron_ _and @ann_", "p{#grey_heron_ _and @ann_}"),
        ("***a*** *a**b**c* \\*a\\*", "p{emphasis{strong{a}} emphasis{astrong{b}c} *a*}"),
        ("*[**a**](https://x.test/) `*`*", "p{emphasis{https://x.test/{strong{a}} code{*}}}"),
        ("[a](https://x.test/ 'the title')", "p{https://x.test/{a} (the title)}"),
        ("see [1]\n\n[1]: https://x.test/", "p{see https://x.test/{1}}p{[1]: https://x.test/}"),
    ] {
        assert_eq!(shown(source), expected);
    }
}

/// The sources are made of these, and of words and numbers that occur once each.
const SIGNS: [&str; 32] = [
    " ", " ", "\n", "\n", "\n\n", "    ", "*", "**", "_", "~~", "~~~", "`", "```", "> ", "- ", "# ", ". ", "[", "]",
    "]: ", "(", ")", "![", "<", ">", "<div>", "\\", "@", "#", "\"", "---", "：",
];

fn source() -> impl Strategy<Value = String> {
    prop::collection::vec(0..SIGNS.len() + 20, 1..40).prop_map(|choices| {
        let piece = |(place, choice): (usize, &usize)| match choice.checked_sub(SIGNS.len()) {
            None => SIGNS[*choice].to_owned(),
            Some(0..2) => format!("\n{}. ", 1_000 + 7 * place),
            Some(2..5) => format!("[w{place}x](https://x.test/a_w{place}y_*b*)"),
            Some(5) => format!("<https://x.test/w{place}x>"),
            Some(_) => format!("w{place}x"),
        };
        choices.iter().enumerate().map(piece).collect()
    })
}

/// The targets of the links that CommonMark finds, other than those in the text of another.
fn links_of_commonmark(source: &str) -> Vec<String> {
    let mut depth = 0;
    let mut links = Vec::new();
    for event in Parser::new(&protect(source)) {
        if let Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) = &event {
            links.extend(
                Url::parse(dest_url).ok().filter(|url| url.scheme() == "https" && depth == 0).map(String::from),
            );
            depth += 1;
        }
        depth -= i32::from(matches!(event, Event::End(TagEnd::Link | TagEnd::Image)));
    }
    links
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 5_000, rng_seed: prop::test_runner::RngSeed::Fixed(18), ..ProptestConfig::default() })]

    #[test]
    fn every_word_number_and_link_is_in_the_result(source in source()) {
        let shown = shown(&source);
        let language = |(event, _): (Event<'_>, _)| {
            let Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(info))) = event else { return None };
            Some(info.to_string()).filter(|info| !info.contains(' '))
        };
        let languages = String::from_iter(super::sections::events(&protect(&source)).into_iter().filter_map(language));

        let words = (0..40).flat_map(|place| [format!("w{place}x"), format!("w{place}y"), (1_000 + 7 * place).to_string()]);
        for word in words.filter(|word| source.contains(word) && !languages.contains(word)) {
            prop_assert!(shown.contains(&word), "{word} is not in {shown:?}");
        }
        for url in links_of_commonmark(&source) {
            prop_assert!(shown.contains(&format!("{url}{{")), "{url} is no link in {shown:?}");
        }
    }

    #[test]
    fn elements_are_nested(source in source()) {
        let mut open = Vec::new();
        for token in tokens(&source) {
            match token {
                Token::Open(element) => open.push(element),
                Token::Close(element) => prop_assert_eq!(open.pop(), Some(element)),
                Token::Words(_) | Token::Verbatim(_) | Token::LineBreak => {}
            }
        }
        prop_assert_eq!(open, []);
    }
}
