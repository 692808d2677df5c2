//! Search operators, folded spellings, and scans that stop at their limit.

use crate::replica::keys::Timestamp;
use crate::service::Write;
use crate::service::testing::club::{ANN, BOB, CAT, club, composed, follow_tag, mark, new_post, page, reply, text};
use crate::service::testing::host::{Host, refused, user};
use crate::social::search::scan::Scan;
use crate::social::tables::view::View;
use crate::social::viewer::Viewer;
use gaggle_base::error::ErrorCode;
use gaggle_base::time::{DAY, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::poll::Poll;
use gaggle_protocol::model::posts::post::{NewPost, Presentation, Visibility};
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{Query, StreamKind, Timeline};
use gaggle_protocol::model::requests::response::{QueryResponse, StreamEvent};

/// The first word of each result.
fn found(host: &Host, who: u8, search: &str) -> String {
    let texts = host.sees(who, Timeline::searched(search));
    Vec::from_iter(texts.iter().filter_map(|text| text.split(' ').next())).join(" ")
}

#[test]
fn operators_select_posts() {
    let mut host = club();
    let public = |words| new_post(Visibility::Public, words);
    let first = host.publish(ANN, public("one wild geese #tag"));
    host.wall.0 += micros(DAY);
    host.publish(BOB, reply(&first, Visibility::Public, "two geese, wild https://a.example"));
    let options = Presentation { sensitive: true, language: "de-AT".parse().ok(), ..Presentation::default() };
    host.publish(BOB, NewPost { presentation: Some(Box::new(options)), ..public("three for @cat") });
    host.wall.0 += micros(DAY);
    host.publish(ANN, NewPost { poll: Some(Box::new(Poll::new(&["a".into(), "b".into()], 600))), ..public("four") });
    host.publish(CAT, NewPost { quote: Some(first.clone()), ..new_post(Visibility::Unlisted, "five") });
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
    assert_eq!(host.evaluate(user(CAT), flood).unwrap_err().code, ErrorCode::BadRequest);
}

#[test]
fn operators_reveal_nothing_hidden() {
    let mut host = club();
    let message = host.publish(ANN, new_post(Visibility::Direct, "secret @bob"));
    host.publish(BOB, reply(&message, Visibility::Public, "open"));
    assert_eq!([BOB, CAT].map(|who| found(&host, who, "from:ann")), ["secret", ""]);
    assert_eq!([ANN, CAT].map(|who| found(&host, who, "is:reply")), ["open", ""]);
    host.run(BOB, Operation::set_own(Collection::SearchOptOut, Value::On));
    assert_eq!([BOB, CAT].map(|who| found(&host, who, "from:bob")), ["open", ""]);
}

#[test]
fn a_scan_that_stops_at_its_limit_continues_without_a_gap() {
    let mut host = club();
    for number in 0..20 {
        host.publish(
            ANN,
            new_post(Visibility::Public, &format!("{number} {}", ["hay", "pin"][usize::from(number % 9 == 0)])),
        );
        host.publish(ANN, new_post(Visibility::Direct, "hay"));
    }
    let upto = host.store_state().vector;
    let public = host.views(CAT, Timeline::Public);
    let viewer = Viewer::new(View::new(&host.rows, &upto), user(CAT));
    for search in ["-hay", "from:ann -hay"] {
        let mut before = None;
        let mut texts = Vec::new();
        let mut stops = 0;
        loop {
            let response = Scan::new(&viewer, search, 3).unwrap().page(before, 40);
            if let QueryResponse::OnlyHidden { upto, .. } = response {
                assert!(public.iter().any(|post| post.timestamp.hlc == upto), "it stopped at a direct message");
                before = Timestamp::first_of(upto);
                stops += 1;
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

impl Host {
    #[expect(clippy::wildcard_enum_match_arm, reason = "any other response fails the test")]
    fn listed_names(&self, who: u8, query: Query) -> Vec<String> {
        match self.response(who, query) {
            QueryResponse::Names { names, .. } => names,
            QueryResponse::Profiles { profiles, .. } => profiles.into_iter().map(|profile| profile.name).collect(),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn all_spellings_of_a_hashtag_are_one_whenever_they_were_stored() {
    let mut host = club();
    host.run(CAT, follow_tag("crème", Value::On));
    let before = host.store_state().vector;
    let all = ["#crème", "#Creme #CRÈME", "＃ｃｒｅｍｅ", "#cre\u{300}me\u{323}\u{301}"];
    host.publish(ANN, composed(all[0]));
    for words in all[1..].iter().chain(&["#crèmes #crem #ecreme", "#Straße", "#ｶﾞｲﾄﾞ", "#カイト"]) {
        host.publish(ANN, composed(words));
    }
    for tag in ["creme", "#Crème", "＃ＣＲＥＭＥ", "crêmé"] {
        assert_eq!(host.tagged(tag), all, "{tag}");
    }
    assert_eq!([host.tagged("strasse"), host.tagged("ガイド")], [["#Straße"], ["#ｶﾞｲﾄﾞ"]]);
    assert_eq!(host.sees(CAT, Timeline::Home), all);
    for is_truncated in [false, true] {
        if is_truncated {
            host.write(Write::Truncate(host.store_state().vector));
        }
        for kind in [StreamKind::Home, StreamKind::Hashtag("crêmé".into())] {
            let posts = host.events(CAT, kind, &before).into_iter().filter_map(StreamEvent::into_post);
            assert_eq!(posts.map(|post| post.text).collect::<Vec<_>>(), all);
        }
    }
    assert_eq!(host.listed_names(CAT, Query::Hashtags("CRÈM".into())), ["crem", "creme", "crèmes"]);
    assert_eq!(host.listed_names(CAT, Query::Hashtags("stras".into())), ["straße"]);

    assert_eq!(refused(host.try_run(CAT, follow_tag("creme", Value::On))), ErrorCode::AlreadyJoined);
    for _retry in 0..2 {
        host.request(CAT, "unfollow", follow_tag("creme", Value::Off)).unwrap();
    }
    assert_eq!(host.listed_names(CAT, Query::FollowedTags), [""; 0]);
}

#[test]
fn searches_fold_and_match_the_starts_of_words() {
    let mut host = club();
    let texts = ["Grüße aus München", "tomorrow", "Rowing 😀", "東京都庁でＲｕｓｔ", "Łódź"];
    let posts = texts.map(|words| host.publish(ANN, composed(words)));
    let warning =
        gaggle_protocol::model::posts::post::Presentation { warning: Some(text("Café")), ..Default::default() };
    host.publish(ANN, NewPost { presentation: Some(warning.into()), ..reply(&posts[1], Visibility::Public, "behind") });
    let searches =
        [("munchen GRUSSE", 0), ("\"aus münch\"", 0), ("tomórrow", 1), ("row", 2), ("京都 rust", 3), ("lodz", 4)];
    for (words, at) in searches {
        assert_eq!(host.sees(CAT, Timeline::Search(words.into())), [texts[at]], "{words}");
    }
    assert_eq!(host.sees(CAT, Timeline::Search("cafe".into())), ["behind"]);
    assert_eq!(host.sees(CAT, Timeline::Search("\"us munchen\"".into())), [""; 0]);

    host.run(BOB, Operation::set_own(Collection::DisplayName, Value::Text(text("José Müller"))));
    let people =
        |words: &str| host.listed_names(CAT, Query::SearchAccounts { text: words.into(), after: String::new() });
    assert_eq!(["jose", "mull JOS", "ＢＯ", "bob müller"].map(people), [["bob"]; 4]);
    assert_eq!((people("an"), people("ller").len(), people("").len()), (vec!["ann".into()], 0, 4));
}
