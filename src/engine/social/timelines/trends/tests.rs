//! Trends follow every change, and a flood of newer posts does not displace them.

use crate::replica::caching::cache::Cache;
use crate::service::testing::scale::{OPERATOR, Site, mark, private, register, relate, text};
use gaggle_base::time::{DAY, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::Query;
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::requests::trend::TrendKind;

fn trends(site: &Site, kind: TrendKind) -> Query {
    Query::Trends { kind, now: site.host.wall, offset: 0, limit: 3 }
}

/// The trending posts, hashtags and links that account 0 sees, the last two with their numbers of posts.
fn trending(site: &Site) -> [String; 3] {
    [TrendKind::Posts, TrendKind::Tags, TrendKind::Links].map(|kind| {
        let response = site.read(0, trends(site, kind));
        if let QueryResponse::Posts { posts, .. } = response {
            return Vec::from_iter(posts.into_iter().map(|post| post.text)).join(" ");
        }
        let QueryResponse::Trends(found) = response else { panic!("not trends") };
        let uses =
            found.iter().map(|one| format!("{}={}", one.name, one.days.iter().map(|day| day.posts).sum::<u32>()));
        Vec::from_iter(uses).join(" ")
    })
}

fn say(words: &str) -> Operation {
    Operation::post(text(words))
}

#[test]
fn trends_follow_every_change_with_and_without_derived_rows() {
    for has_derived_rows in [false, true] {
        let mut site = Site::new(9);
        if !has_derived_rows {
            site.host.rows = site.backup();
        }
        let old = site.run(1, say("old"));
        site.run_all((1..4).map(|who| (who, say("#old https://example.org/"))));
        site.host.wall.0 += micros(DAY);
        let [new, own, tagged] = ["new", "own", "#new #alone"].map(|words| site.run(2, say(words)));
        site.run_all([(3, say("#NEW")), (2, say("#alone")), (3, private("#alone")), (2, mark(Collection::Like, &own))]);
        site.run_all((3..8).map(|who| (who, mark(Collection::Like, &old))));
        site.run_all((3..5).map(|who| (who, mark(Collection::Like, &new))));
        assert_eq!(trending(&site), ["old new", "new=2 old=3", "https://example.org/=3"]);
        site.run_all([(3, mark(Collection::Boost, &new)), (2, Operation::edit(new.clone(), text("edited")))]);
        site.run_all([(2, Operation::delete(tagged)), (OPERATOR, relate(Collection::Suspend, 1))]);
        assert_eq!(trending(&site), ["edited", "old=2", "https://example.org/=2"]);
        let mut blocked = site.copy();
        blocked.run(2, relate(Collection::Block, 0));
        assert_eq!(trending(&blocked), ["", "", ""]);
        site.host.wall.0 += 6 * micros(DAY);
        site.settle();
        assert_eq!(trending(&site), ["edited", "", ""]);
        site.assert_exact();
    }
}

#[test]
fn a_flood_of_posts_neither_displaces_a_trend_nor_is_read() {
    let mut site = Site::new(4);
    for words in ["#a", "#b", "#c", "#d"] {
        let post = site.run(1, say(words));
        site.run_all([(2, say(words)), (2, mark(Collection::Like, &post)), (3, mark(Collection::Like, &post))]);
    }
    let before = trending(&site);
    assert_eq!(before[0], "#d #c #b");
    for number in 0..200 {
        let post = site.run(3, say(&format!("#flood{number}")));
        site.run(2, mark(Collection::Like, &post));
    }
    site.run_all((0..5_000).map(|_| (3, say("flood"))));
    assert_eq!(trending(&site), before);
    for kind in [TrendKind::Posts, TrendKind::Tags] {
        let (_, cost) = site.measure(&site.request(0, trends(&site, kind)), &mut Cache::default());
        assert!(cost < 250, "{kind:?}: {cost}");
    }
}

#[test]
fn newcomers_lift_nothing_once_the_site_is_established() {
    let mut site = Site::new(4);
    site.host.wall.0 += 6 * micros(DAY);
    site.run_all((10..20).map(|who| (who, register(who))));
    let good = site.run(1, say("good #tea"));
    let spam = site.run(10, say("spam"));
    site.run_all([(2, say("#tea")), (2, mark(Collection::Like, &good)), (2, relate(Collection::Follow, 1))]);
    for who in 11..20 {
        let follows = [3, 10].map(|other| relate(Collection::Follow, other));
        let ops = [say("#spam https://spam.example/"), mark(Collection::Like, &spam)].into_iter().chain(follows);
        site.run_all(ops.map(|op| (who, op)));
    }
    let suggested = |site: &Site| {
        let QueryResponse::Suggestions(found) = site.read(0, Query::Suggestions(3)) else { panic!("not suggestions") };
        Vec::from_iter(found.into_iter().map(|(_, profile)| profile.name)).join(" ")
    };
    assert_eq!(trending(&site), ["spam good #tea", "spam=9 tea=2", "https://spam.example/=9"]);
    assert_eq!(suggested(&site), "u00010 u00003 u00001");
    site.host.wall.0 += 2 * micros(DAY);
    site.run(1, say("a later entry"));
    assert_eq!(trending(&site), ["good #tea", "tea=2", ""]);
    assert_eq!(suggested(&site), "u00001 u00003 u00002");
    site.run_all([11, 12].map(|who| (1, relate(Collection::Follow, who))));
    assert_eq!(trending(&site)[0], "spam good #tea");
}
