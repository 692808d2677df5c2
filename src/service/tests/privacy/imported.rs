//! Posts that keep their original time.

use super::*;
use crate::limits;
use crate::time::{Hlc, Wall};

/// Times in 2020 and 2026.
const THEN: u64 = 1_600_000_000_000_000;
const NOW: u64 = 1_780_000_000_000_000;

fn upgraded_club() -> Host {
    let mut host = club();
    host.wall = Wall(NOW);
    host.write(Write::RaiseVersion(limits::VERSION_7));
    host
}

fn dated(micros: u64, post: NewPost) -> NewPost {
    NewPost { created: Some(Hlc::at(Wall(micros))), ..post }
}

fn public(micros: u64, words: &str) -> NewPost {
    dated(micros, new_post(Visibility::Public, words))
}

#[test]
fn imported_posts_are_listed_at_their_time_and_never_streamed() {
    let mut host = upgraded_club();
    let start = host.store_state().vector;
    host.publish(ANN, new_post(Visibility::Public, "today"));
    host.publish(ANN, public(THEN + 1, "second"));
    host.publish(ANN, public(THEN, "first"));
    for timeline in [Timeline::Public, Timeline::Home, Timeline::HomeWithHistory, Timeline::By("ann".into())] {
        assert_eq!(host.sees(BOB, timeline), ["first", "second", "today"]);
    }
    let streamed = |host: &Host| -> Vec<String> {
        let events = host.events(BOB, Scope::All, StreamKind::Home, &start);
        events.into_iter().filter_map(StreamEvent::into_post).map(|post| post.text).collect()
    };
    assert_eq!(streamed(&host), ["today"]);
    host.write(Write::Truncate(host.store_state().vector));
    assert_eq!(streamed(&host), ["today"], "from the tables");
    let query = PostsQuery { since: Some(VersionVector::new()), ..PostsQuery::newest(Timeline::Public, 1) };
    let QueryResponse::Posts { posts, .. } = host.response(BOB, Query::Posts(query)) else { panic!() };
    assert_eq!(posts[0].text, "today", "a cursor after an imported post would have skipped it");
}

#[test]
fn posts_of_one_time_get_different_ids_and_a_partition_doubles_none() {
    let mut one = upgraded_club();
    let mut other = replica_of(&one);
    other.write(Write::RaiseVersion(limits::VERSION_7));
    for host in [&mut one, &mut other] {
        for (who, words) in [(ANN, "ann's"), (BOB, "bob's"), (ANN, "ann's")] {
            host.request(who, "same", Operation::Post(public(THEN, words))).unwrap();
        }
    }
    merge(&mut one, &mut other);
    let posts = one.views(CAT, Timeline::Public);
    let [first, second] = [0, 1].map(|at| posts[at].details.created);
    assert!(posts.len() == 2 && first < second, "{posts:?}");
    assert_eq!([first.wall(), second.wall()], [Wall(THEN); 2]);
}

#[test]
fn a_mention_in_an_imported_post_adds_no_reader() {
    let mut host = upgraded_club();
    let private = host.publish(ANN, dated(THEN, new_post(Visibility::Private, "@cat hello")));
    let direct = host.publish(ANN, dated(THEN, new_post(Visibility::Direct, "@cat hello")));
    assert_eq!((host.readers(&private), host.readers(&direct)), (vec![ANN, BOB], vec![ANN]));
    assert_eq!(host.notifiers(CAT), []);
}

#[test]
fn an_impossible_time_or_a_reply_to_another_account_is_rejected() {
    let mut host = upgraded_club();
    let bobs = host.publish(BOB, new_post(Visibility::Public, "bob's"));
    let reply = dated(THEN, reply(&bobs, Visibility::Public, "I said it first"));
    for post in [public(NOW * 2, "future"), public(5, "1970"), reply] {
        assert_eq!(refused(host.try_run(ANN, Operation::Post(post))), ErrorCode::BadRequest);
    }
    let mut old = club();
    old.wall = Wall(NOW);
    assert_eq!(refused(old.try_run(ANN, Operation::Post(public(THEN, "early")))), ErrorCode::NeedsUpgrade);
}
