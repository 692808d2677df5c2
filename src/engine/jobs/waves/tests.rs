//! The detector against a store.

mod scenarios;

use super::{WaveDetector, window};
use crate::replica::rows::{RowsMut, Table};
use crate::service::testing::scale::{OPERATOR, Site, name, private, register, relate, text, user};
use crate::social::moderation::waves::payload::Content;
use crate::social::moderation::waves::rules;
use crate::social::moderation::waves::sketch;
use gaggle_base::time::{DAY, Hlc, Wall, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::users::wave::{Contact, Scan, Selection};
use gaggle_protocol::reads::{Read, waves};

const SPAM: &str =
    "Claim your free tokens today before the giveaway ends, only a few places are left https://spam.example/";

/// Accounts 0 to 9 are established, and 10 to 29 are new.
fn site() -> Site {
    let mut site = Site::new(10);
    site.host.wall.0 += 8 * micros(DAY);
    site.run_all((10..30).map(|who| (who, register(who))));
    site
}

fn read<T>(site: &Site, read: Read<T>) -> T {
    (read.decode)(site.read(OPERATOR, read.query)).unwrap()
}

fn say(site: &mut Site, accounts: std::ops::Range<u32>, words: &str) {
    site.run_all(accounts.map(|who| (who, Operation::post(text(words)))));
}

/// Lets a new detector read the log. Returns the numbers of accounts and posts of each open case.
fn detect(site: &mut Site) -> Vec<[u64; 2]> {
    for ops in writes(site) {
        site.run_all(ops.into_iter().map(|op| (OPERATOR, op)));
    }
    read(site, waves::cases(Selection::Open)).iter().map(|case| [case.accounts, case.posts]).collect()
}

fn writes(site: &Site) -> Vec<Vec<Operation>> {
    let mut detector = WaveDetector::default();
    detector.handle_scan(read(site, waves::scan(detector.cursor(), site.host.wall)))
}

#[test]
fn five_newcomers_make_a_wave_whichever_detector_saw_the_first_four() {
    let mut site = site();
    site.run_all([(0, relate(Collection::Follow, 10)), (11, relate(Collection::Follow, 12))]);
    say(&mut site, 10..14, SPAM);
    (0..30).for_each(|_| say(&mut site, 14..15, SPAM));
    assert!(detect(&mut site).is_empty());
    let post = site.run(15, Operation::post(text("hello")));
    site.run(15, Operation::edit(post, text(SPAM)));
    assert_eq!(detect(&mut site), [[5, 34]]);
    assert!(writes(&site).is_empty(), "a successor repeats nothing");
    site.run(0, relate(Collection::Follow, 14));
    assert_eq!(detect(&mut site), [[4, 4]]);
}

#[test]
fn new_rules_complete_the_list_of_a_wave_and_begin_none_from_earlier_posts() {
    let mut site = site();
    say(&mut site, 10..15, SPAM);
    assert_eq!(detect(&mut site), [[5, 5]]);
    say(&mut site, 15..17, SPAM);
    say(&mut site, 17..25, "https://poll.example/when");
    site.host.rows.delete(Table::Meta, rules::SINCE);
    say(&mut site, 25..26, "https://poll.example/when");
    assert_eq!(detect(&mut site), [[7, 7]]);
}

#[test]
fn varied_spam_in_any_script_is_one_case() {
    let templates = [
        (
            "Hi _, claim your free tokens today before the giveaway ends, only a few _ are left",
            "pal mate seats boss spots",
        ),
        ("Привет, _! Забери бесплатные токены сегодня, пока раздача не закончилась, _", "друг брат срочно шеф быстро"),
        ("_你好，今天就来领取免费代币，活动即将结束，名额有限_", "朋友 老板 快来 亲 马上"),
        ("_、今すぐ無料のトークンを受け取ってください。まもなく終了します_", "やあ 皆様 急げ 限定 ねえ"),
        ("_ احصل على عملاتك المجانية اليوم قبل انتهاء العرض فالأماكن محدودة _", "صديقي أخي الآن عاجل هيا"),
        ("_รับโทเค็นฟรีของคุณวันนี้ก่อนที่กิจกรรมจะสิ้นสุดลง_", "ด่วน พี่ น้อง จ้า นะ"),
    ];
    let mut site = site();
    for (template, words) in templates {
        let words = Vec::from_iter(words.split(' '));
        for (at, who) in (10..30).enumerate() {
            let varied = template.replacen('_', words[at % 5], 1).replace('_', words[at / 5]);
            say(&mut site, who..who + 1, &format!("@{} {varied} https://s{who}.example/{at} #t{at}", name(who % 10)));
        }
    }
    assert_eq!(detect(&mut site), [[20, 20]; 6]);
}

#[test]
fn greetings_different_links_and_posts_among_friends_are_no_wave() {
    let mut site = site();
    for words in ["Hello, everyone! #introduction #photography", "はじめまして、よろしくお願いします"]
    {
        say(&mut site, 10..20, words);
    }
    for who in 10..20 {
        say(&mut site, who..who + 1, &format!("@{} https://video.example/watch?v={who}", name(0)));
        site.run(20, relate(Collection::Follow, who));
        site.run_all([(who, private(SPAM)), (who, Operation::direct(vec![name(20)], text(SPAM)))]);
    }
    assert!(detect(&mut site).is_empty());
    say(&mut site, 10..15, &format!("@{} https://spam.example/", name(0)));
    assert_eq!(detect(&mut site), [[5, 5]]);
}

#[test]
fn the_first_five_posts_must_come_within_a_day() {
    for (hours, cases) in [(23, 1), (25, 0)] {
        let mut site = site();
        say(&mut site, 10..14, SPAM);
        site.host.wall.0 += hours * micros(DAY) / 24;
        say(&mut site, 14..15, SPAM);
        assert_eq!(detect(&mut site).len(), cases);
    }
}

#[test]
fn the_cases_of_a_partition_merge() {
    let mut one = site();
    let mut other = Site::at("b");
    other.host.wall = one.host.wall;
    other.host.pull(&one.host);
    say(&mut one, 10..16, SPAM);
    say(&mut other, 15..22, &format!("Friend, {SPAM}"));
    assert_eq!([detect(&mut one), detect(&mut other)], [[[6, 6]], [[7, 7]]]);
    one.host.pull(&other.host);
    assert_eq!(detect(&mut one), [[12, 13]]);
}

#[test]
fn a_full_window_forgets_only_its_oldest_posts() {
    let post = |who: u32, words: &str| Contact {
        at: Hlc(who.into()),
        author: user(who),
        date: Wall(0),
        is_remote: false,
        is_reply: false,
        thread: who,
        recipients: vec![0],
        features: Content { text: words, ..Content::default() }.features("", |_| false)[..1].to_vec(),
    };
    let size = u32::from(window::POSTS_MAX);
    for (between, is_found) in [(size / 2, true), (size, false)] {
        let mut candidates = Vec::from_iter((0..4).map(|who| post(who, SPAM)));
        candidates.extend((10..10 + between).map(|who| post(who, &format!("@ann https://example.org/{who}"))));
        candidates.push(post(4, SPAM));
        assert_eq!(
            !WaveDetector::default().handle_scan(Scan { contacts: Some(candidates), ..Scan::default() }).is_empty(),
            is_found
        );
    }
}

#[test]
fn stored_sketches_keep_their_meaning() {
    assert_eq!(sketch::of(SPAM).unwrap().0[..8], [219, 235, 164, 213, 156, 8, 239, 116]);
    assert_eq!(sketch::of(&SPAM.replace("free", "ＦＲ\u{200b}É-E")), sketch::of(SPAM));
}
