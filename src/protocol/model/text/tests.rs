//! The current rules, by example and by property.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::fold::{fold, is_variant, tag_key};
use super::length::{length, shorten_local_mentions};
use super::part::Part;
use super::stored_fold::stored_fold;
use super::syntax::Syntax;
use super::words::{has_word, terms};

fn text_of(part: Part<'_>) -> &str {
    match part {
        Part::Plain(text) | Part::Mention(text) | Part::Hashtag(text) | Part::Link(text) => text,
    }
}

/// Each sample has `⟦` and `⟧` around its mentions, hashtags and links.
#[track_caller]
fn check(samples: &[&str]) {
    for sample in samples {
        let text = sample.replace(['⟦', '⟧'], "");
        let mark =
            |part| if let Part::Plain(text) = part { text.to_owned() } else { format!("⟦{}⟧", text_of(part)) };
        assert_eq!(Syntax::Second.parts(&text).into_iter().map(mark).collect::<String>(), *sample);
    }
}

#[test]
fn a_name_that_continues_mentions_nobody() {
    check(&["ask @ben.lee@far.example", "@ben.sky.example", "@ben.lee", "@ben@far.example", "@ben@localhost"]);
    check(&[
        "@ben+news@far.example",
        "@ben-@far.example",
        "@ben@例え.jp",
        "@ben~3f2a@far.example",
        "@ben._x",
        "@ben.2",
    ]);
    check(&["@benoît", "@ben\u{303}o", "@ben.élan", "ben@far.example", "メール@far.example", "é@ben", "?to=@ben"]);
    check(&["archive.example/web/*/@ben", "gemini://e.org/~/@ben", "例え.jp/写真/@ben", "/@ben", "⟦@ann⟧/⟦@ben⟧"]);
    check(&["videos.example/@ben", "@", "@--", &format!("@{}", "b".repeat(33))]);
}

#[test]
fn a_mention_ends_at_punctuation_and_at_a_change_of_script() {
    check(&[
        "⟦@ben⟧.",
        "⟦@ben⟧. Yes",
        "⟦@ben⟧...what",
        "⟦@ben⟧'s",
        "(⟦@Ben~3f2a⟧)",
        "⟦@ben⟧~",
        ".⟦@ben⟧:",
        "⟦@ben-lee⟧?",
    ]);
    check(&[
        "⟦@ben⟧- hi",
        "⟦@ben⟧--look",
        "⟦@ann⟧-⟦@ben⟧",
        "⟦@ann⟧/⟦@ben⟧",
        "⟦@ann⟧+⟦@ben⟧",
        "⟦@ben⟧@ home",
        "❤️⟦@ben⟧❤️",
    ]);
    check(&["⟦@ben⟧さん", "⟦@ben⟧님", "⟦@ben⟧.こんにちは", "สวัสดี⟦@noam⟧ครับ"]);
    assert_eq!(Syntax::SecondWithHyphens.mentions("@ben- @a--b").collect::<Vec<_>>(), ["ben-", "a--b"]);
}

#[test]
fn a_link_without_a_path_ends_at_its_host() {
    check(&[
        "⟦https://example.org⟧'s page",
        "⟦https://example.org⟧’s",
        "⟦https://example.org⟧を見て",
        "⟦https://example.org⟧에서",
    ]);
    check(&[
        "⟦https://example.org⟧,and",
        "⟦https://example.org⟧...so",
        "⟦https://example.org⟧-based",
        "⟦http://a.io⟧😀",
    ]);
    check(&["⟦https://example.org⟧: yes", "⟦http://localhost:8080⟧を", "⟦http://192.0.2.1⟧で", "⟦http://[::1]:80⟧!"]);
    check(&["⟦https://münchen.example⟧.", "⟦https://例え.jp⟧を", "⟦https://www.24часа.рф⟧", "⟦https://a.xn--p1ai⟧"]);
    check(&["⟦http://a.io⟧,⟦Https://b.io⟧", "詳しくは⟦https://a.io⟧。", "링크⟦https://a.io⟧", "⟦http://db.my-lan/a⟧"]);
    check(&[
        "https://",
        "https://.",
        "http://[",
        "xhttps://a.io",
        "https://bank.example@evil.example",
        "http://a:b@c.io",
    ]);
}

#[test]
fn a_link_ends_at_the_mark_that_began_before_it() {
    for (open, close) in
        [("*", "*"), ("**", "**"), ("_", "_"), ("__", "__"), ("~~", "~~"), ("`", "`"), ("'", "'"), ("||", "||")]
            .into_iter()
            .chain([("(", ")"), ("[", "]"), ("{", "}"), ("<", ">"), ("‘", "’"), ("「", "」"), ("*_", "_*")])
    {
        for link in ["https://example.org", "https://example.org/a", "https://example.org/~a_b_(c)?d[]=e#f"] {
            check(&[&format!("{open}⟦{link}⟧{close}"), &format!("so {open}see ⟦{link}⟧{close}, yes")]);
        }
    }
    check(&[
        "*⟦https://a.io/b⟧*を見て",
        "(⟦https://a.io/b⟧)and",
        "[⟦https://a.io/b⟧](⟦https://a.io/b⟧)",
        "⟦https://a.io/b⟧(see",
    ]);
    check(&["⟦https://a.io/b_⟧", "snake_case ⟦https://a.io/b_⟧", "it's ⟦https://a.io/L'été⟧", "⟦https://a.io/*/b⟧—so"]);
    check(&[
        "⟦https://a.io/wiki/東京⟧。",
        "⟦https://a.io/@ben#top⟧",
        "⟦https://a.io/b⟧\u{202e}cod.txt",
        "⟦https://a.io?q=1⟧?",
    ]);
}

#[test]
fn a_hashtag_holds_the_whole_word() {
    check(&[
        "⟦#col·lecció⟧",
        "⟦＃写真⟧",
        "今日の⟦＃写真⟧。",
        "⟦#ジョン・レノン⟧",
        "⟦#日本⟧・⟦#東京⟧",
        "⟦#a⟧· b",
        "⟦#Ｒｕｓｔ⟧",
    ]);
    check(&[
        "⟦#ශ්\u{200d}රී⟧",
        "⟦#آب\u{200c}وهوا⟧",
        "⟦#צה״ל⟧",
        "⟦#བོད་ཡིག⟧་",
        "⟦#हिन्दी⟧",
        "⟦#cafe\u{301}⟧",
        "⟦#love⟧❤️",
        "⟦#l⟧'été",
    ]);
    check(&[
        "#1",
        "＃１２",
        "#·a",
        "#\u{fe0f}\u{20e3}one",
        "it&#x27;s",
        "C#x",
        "example.org/#top",
        &format!("#{}", "é".repeat(101)),
    ]);
}

#[test]
fn width_case_and_latin_accents_fold() {
    let equal = [
        ("Crème", "creme"),
        ("cre\u{300}me", "CRÈME"),
        ("München", "munchen"),
        ("Straße", "STRASSE"),
        ("Łódź", "lodz"),
        ("Tromsø", "tromso"),
        ("Œuvre", "oeuvre"),
        ("Việt Đức", "viet duc"),
        ("İSTANBUL", "ıstanbul"),
        ("Ｒｕｓｔ２", "rust2"),
        ("ｶﾞｲﾄﾞ", "ガイド"),
        ("ΟΔΟΣ", "οδος"),
        ("ﬁn 𝐁𝐨𝐥𝐝", "fin bold"),
    ];
    for (one, other) in equal {
        assert_eq!(fold(one), fold(other));
    }
    for (one, other) in [("ガ", "カ"), ("мой", "мои"), ("ข่าว", "ขาว"), ("कुल", "कल")] {
        assert_ne!(fold(one), fold(other));
    }
    assert_eq!(tag_key("＃Crème"), "creme");
}

#[test]
fn optional_marks_and_interchangeable_letters_are_equal_for_search_hashtags_and_filters() {
    let hides = |keyword, text| super::FilteredText::new([text].into_iter()).has_word(&super::Keyword::new(keyword));
    for (one, other) in [
        ("مُحَمَّد", "محمد"),
        ("أخبار", "اخبار"),
        ("جمـــيل", "جميل"),
        ("کیک۱۲", "كيك١٢"),
        ("ﺳﻼﻡ", "سلام"),
        ("שָׁלוֹם", "שלום"),
        ("ΚΑΛΗΜΕΡΑ", "καλημέρα"),
        ("Ёлка", "е\u{301}лка"),
        ("KADIN", "kadın"),
        ("STRASSE", "Straße"),
    ] {
        assert_eq!((fold(one), tag_key(one)), (fold(other), tag_key(other)));
        assert!(hides(one, other) && hides(other, one), "{one}");
    }
    for (one, other) in [("kır", "kir"), ("año", "ano"), ("علي", "على"), ("ज़रा", "जरा")] {
        assert!(fold(one) == fold(other) && !hides(one, other) && !hides(other, one), "{one}");
    }
    for (one, other) in [("ѓ", "г"), ("ї", "і"), ("سئل", "سيل"), ("≠", "=")] {
        assert_ne!(fold(one), fold(other));
    }
    assert_eq!(tag_key("می\u{200c}روم"), tag_key("میروم"));
}

#[test]
fn a_filter_matches_an_omitted_mark_but_not_a_different_one() {
    let hides = |keyword: &str, word: &str| {
        let text = format!("Ｆüße, ｶﾞ جمـــيلٌ İΐ ❤\u{fe0f} {word}.");
        let text = super::FilteredText::new([text.as_str()].into_iter());
        let keyword = super::Keyword::new(keyword);
        [text.has_word(&keyword), text.contains(&keyword)]
    };
    for (one, other, unmarked) in [
        ("إمام", "أمام", "امام"),
        ("عِلْم", "عَلَم", "علم"),
        ("סֵפֶר", "סַפָּר", "ספר"),
        ("πότε", "ποτέ", "ΠΟΤΕ"),
        ("за\u{301}мок", "замо\u{301}к", "замок"),
        ("Buße", "Busse", "BUSSE"),
        ("Maßkasse", "Masskasse", "MASSKASSE"),
    ] {
        assert_eq!(fold(one), fold(other), "a search finds both");
        for (word, different) in [(one, other), (other, one)] {
            assert_eq!(hides(word, different), [false; 2], "{word}");
            assert_eq!([hides(word, unmarked), hides(unmarked, word)], [[true; 2]; 2], "{word}");
            assert_eq!(hides(word, &format!("{different} {word}")), [true; 2], "{word}");
        }
    }
    assert_eq!([hides("Bus", "Buße"), hides("SEX", "Fußexperte")], [[false; 2]; 2]);
    assert_eq!([hides("Buße", "BUẞE"), hides("Sims", "simS")], [[true; 2]; 2]);
    // Each side omits a mark that the other has, on another letter.
    assert_eq!(hides("إرهاب", "ارهابًا"), [false, true]);
    assert_eq!([hides("إرهاب", "ارهابٌ"), hides("שָׁלום", "שלוֹם")], [[true; 2]; 2]);
}

/// The walk over stored spellings relies on both.
#[test]
fn only_variants_change_and_a_stored_key_folds_like_its_text() {
    let all = ('a'..='\u{2fff}').chain('\u{a000}'..='\u{abff}').chain('\u{fb00}'..='\u{ffff}');
    for char in all.filter(|char| gaggle_base::id::spelling::is_word_char(*char)) {
        for text in ['x', 'ب'].map(|base| gaggle_base::id::Hashtag::fold(&format!("{base}{char}"))) {
            assert!(text.contains(is_variant) || tag_key(&text) == text, "{text:?}");
            assert!(
                !char.is_alphabetic() || ['\u{345}'].contains(&char) || fold(&stored_fold(&text)) == fold(&text),
                "{text:?}"
            );
        }
    }
    assert_eq!(stored_fold("Ｃrème ẞ ΟΔΌς ½ it’s أَ Ё"), "creme ss οδόσ ½ it's أَ ё");
}

#[test]
fn a_remote_name_may_have_any_letters() {
    let found = |text: &'static str| Vec::from_iter(super::remote_mentions(text).into_iter().map(|range| &text[range]));
    assert_eq!(found("@bär@far.example, @太郎@far.example"), ["@bär@far.example", "@太郎@far.example"]);
    assert_eq!(found("@annさん@bob.b@far.example @東京@bob.b@far.example"), ["@bob.b@far.example"; 2]);
    assert_eq!(found("@हिन्दी@far.example @น้ำ@far.example").len(), 2);
    assert!(found("@annの宛先はann@far.example @東京@bob bär@far.example").is_empty());
}

#[test]
fn words_match_from_their_start() {
    for (text, start) in
        [("a row", "row"), ("tomorrow rowing", "row"), ("l'ete", "ete"), ("❤️love", "love"), ("a_b", "b")]
    {
        assert!(has_word(text, start), "{text}");
    }
    for (text, start) in
        [("東京都庁", "京都"), ("今日はrust", "rust"), ("สวัสดีครับ", "ครับ"), ("c++", "++"), ("xa-a-a", "a-a")]
    {
        assert!(has_word(text, start), "{text}");
    }
    for (text, start) in [("tomorrow", "row"), ("привет", "вет"), ("हिन्दी", "दी"), ("a12", "12")]
    {
        assert!(!has_word(text, start), "{text}");
    }
}

#[test]
fn graphemes_count_and_a_link_is_23() {
    for one in ["x", "❤️", "👩‍👩‍👧‍👦", "🇩🇪", "👍🏽", "e\u{301}", "\u{1112}\u{1161}\u{11ab}", " x\n"]
    {
        assert_eq!(length(one), 1, "{one}");
    }
    assert_eq!(length(&format!("a https://example.org/{}.", "b".repeat(100))), 26);
    assert_eq!(["http://a.io", "@ben@far.example hi", "ben@far.example", "a.io/b"].map(length), [23, 7, 15, 6]);
}

#[test]
fn local_mentions_are_shortened() {
    let short =
        |text| shorten_local_mentions(text, |host| ["here.example", "here:7070"].contains(&&*host.to_lowercase()));
    assert_eq!(
        short("@ann@Here.example, @bob@here.example.org, mail@here.example. @c@here.example"),
        "@ann, @bob@here.example.org, mail@here.example. @c"
    );
    assert_eq!(short("@ann~3f2a@here.example! @ann@here:7070 @ann@here.exampleさん"), "@ann~3f2a! @ann @annさん");
    for same in
        ["https://far.example/@ann@here.example", "http://a.io/?to=@ann@here.example", "@ann@here.example-based"]
    {
        assert_eq!(short(same), same);
    }
}

const TEXTS: &str = "(@[ab~.-]{0,3}|[#＃][é1·a]{0,3}|https?://[a.を]{0,4}/?|[ \n.é)(x*_'/❤\u{fe0f}\u{301}ßｶﾞ]){0,14}";

proptest! {
    #![proptest_config(ProptestConfig { cases: 1_000, rng_seed: RngSeed::Fixed(5), ..ProptestConfig::default() })]

    #[test]
    fn the_parts_join_to_the_text(text in TEXTS) {
        for syntax in Syntax::ALL {
            let parts: Vec<&str> = syntax.parts(&text).into_iter().map(text_of).collect();
            prop_assert!(!parts.contains(&""));
            prop_assert_eq!(&parts.concat(), &text);
        }
    }

    #[test]
    fn exactly_the_links_that_are_shown_count_23(text in TEXTS) {
        let replace = |part| if let Part::Link(_) = part { "x".repeat(23) } else { text_of(part).to_owned() };
        let text = text.replace('@', "");
        let replaced: String = Syntax::Second.parts(&text).into_iter().map(replace).collect();
        prop_assert_eq!(length(&text), super::length::graphemes(&replaced));
    }

    #[test]
    fn folding_twice_changes_nothing(text in TEXTS) {
        prop_assert_eq!(fold(&fold(&text)), fold(&text));
    }
}

proptest::proptest! {
    /// The alphabet has letters and marks of scripts with and without spaces; only some of the marks count as letters.
    #[test]
    fn the_terms_of_a_match_are_prefixes_of_the_terms_of_the_text(text in "[ab1 .雁がक\u{93f}\u{94d}ก\u{e34}\u{e48}]{0,10}") {
        let bounds: Vec<usize> = text.char_indices().map(|(at, _)| at).chain([text.len()]).collect();
        let parts = bounds.iter().flat_map(|from| bounds.iter().filter_map(|to| text.get(*from..*to)));
        for wanted in parts.filter(|part| has_word(&text, part)).flat_map(terms) {
            assert!(terms(&text).any(|term| term.starts_with(wanted)), "{wanted:?} in {text:?}");
        }
    }
}
