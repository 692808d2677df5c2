//! The operators of a search.

use super::*;
use crate::replica::keys::Timestamp;
use crate::social::search::scan::Scan;
use crate::social::tables::view::View;
use crate::social::viewer::Viewer;
use gaggle_base::build;
use gaggle_base::time::{DAY, micros};
use gaggle_protocol::model::posts::poll::Poll;
use gaggle_protocol::model::posts::post::Presentation;

/// The first word of each result.
fn found(host: &Host, who: u8, search: &str) -> String {
    let texts = host.sees(who, Timeline::searched(search));
    Vec::from_iter(texts.iter().filter_map(|text| text.split(' ').next())).join(" ")
}

#[test]
fn operators_select_posts() {
    let (mut host, public) = (current_club(), |words| new_post(Visibility::Public, words));
    let first = host.publish(ANN, public("one wild geese #tag"));
    host.wall.0 += micros(DAY);
    host.publish(BOB, reply(&first, Visibility::Public, "two geese, wild https://a.example"));
    let options = Presentation { sensitive: true, language: "de-AT".parse().ok(), ..Presentation::default() };
    host.publish(BOB, build!(NewPost { presentation: Some(Box::new(options)), ..public("three for @cat") }));
    host.wall.0 += micros(DAY);
    host.publish(
        ANN,
        build!(NewPost { poll: Some(Box::new(Poll::new(&["a".into(), "b".into()], 600))), ..public("four") }),
    );
    host.publish(CAT, build!(NewPost { quote: Some(first.clone()), ..new_post(Visibility::Unlisted, "five") }));
    host.run(CAT, mark(Collection::Boost, &first));
    for (search, expected) in [
        ("from:bob", "two three"),
        ("from:@BOB geese", "two"),
        ("from:me", "five"),
        ("from:nobody", ""),
        ("-from:bob -from:me -from:nobody", "one four"),
        ("#tag from:ann", "one"),
        ("geese -\"wild geese\"", "two"),
        ("geese -two -\"\"", "one"),
        ("is:reply", "two"),
        ("geese -is:reply in:all", "one"),
        ("is:sensitive language:de language:de-at", "three"),
        ("language:en", ""),
        ("has:poll", "four"),
        ("has:link -has:embed -has:media", "two"),
        ("has:quote", "five"),
        ("before:1970-01-02", "one"),
        ("during:1970-01-02", "two three"),
        ("after:1970-01-02", "four five"),
        ("from:ann after:1970-01-01 before:9999-12-31", "four"),
        ("-during:1970-01-02 after:1900-01-01", "one four five"),
        ("after:1970-01-02 before:1970-01-02", ""),
        ("in:library", "one three five"),
        ("in:public", "one two three four"),
    ] {
        assert_eq!(found(&host, CAT, search), expected, "{search}");
    }
    let flood = page(Timeline::Search("-a ".repeat(33)));
    assert_eq!(host.evaluate(user(CAT), Scope::All, flood).unwrap_err().code, ErrorCode::BadRequest);
}

#[test]
fn operators_reveal_nothing_hidden() {
    let mut host = current_club();
    let message = host.publish(ANN, new_post(Visibility::Direct, "secret @bob"));
    host.publish(BOB, reply(&message, Visibility::Public, "open"));
    assert_eq!([BOB, CAT].map(|who| found(&host, who, "from:ann")), ["secret", ""]);
    assert_eq!([ANN, CAT].map(|who| found(&host, who, "is:reply")), ["open", ""]);
    host.run(BOB, Operation::set_own(Collection::SearchOptOut, Value::On));
    assert_eq!([BOB, CAT].map(|who| found(&host, who, "from:bob")), ["open", ""]);
}

#[test]
fn a_scan_that_stops_at_its_limit_continues_without_a_gap() {
    let mut host = current_club();
    for number in 0..20 {
        host.publish(
            ANN,
            new_post(Visibility::Public, &format!("{number} {}", ["hay", "pin"][usize::from(number % 9 == 0)])),
        );
        host.publish(ANN, new_post(Visibility::Direct, "hay"));
    }
    let (upto, public) = (host.store_state().vector, host.views(CAT, Timeline::Public));
    let viewer = Viewer::new(View::new(&host.rows, &upto), user(CAT), Scope::All);
    for search in ["-hay", "from:ann -hay"] {
        let (mut before, mut texts, mut stops) = (None, Vec::new(), 0);
        loop {
            let response = Scan::new(&viewer, search, 3).unwrap().page(before, 40);
            if let QueryResponse::OnlyHidden { upto, .. } = response {
                assert!(public.iter().any(|post| post.timestamp.hlc == upto), "it stopped at a direct message");
                (before, stops) = (Timestamp::first_of(upto), stops + 1);
                continue;
            }
            let QueryResponse::Posts { posts, more, .. } = response else { panic!("{response:?}") };
            before = posts.first().map(|post| post.timestamp);
            texts.extend(posts.into_iter().rev().map(|post| post.text));
            if !more {
                break;
            }
        }
        assert_eq!((texts.join(", ").as_str(), stops), ("18 pin, 9 pin, 0 pin", 4), "{search}");
    }
}
