//! The rows that a reader's cache saves, above all for an account that follows thousands.

use crate::replica::caching::cache::Cache;
use crate::service::testing::scale::{Site, mark, name, text};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{PostsQuery, Query, Timeline};
use gaggle_protocol::model::requests::response::QueryResponse;

/// The rows that the first two pages take while the followed accounts post.
fn cost(follows: u32) -> [usize; 2] {
    let mut site = Site::new(follows + 1);
    let cache = &mut Cache::default();
    // Once any account is locked, checking a follow takes a lookup.
    site.run(0, Operation::set_own(Collection::Locked, Value::On));
    site.run_all(
        (1..=follows).flat_map(|who| [(0, Operation::follow(name(who))), (who, Operation::post(text("old")))]),
    );
    let first = PostsQuery::newest(Timeline::HomeWithHistory, 20);
    site.measure(&site.request(0, Query::Posts(first.clone())), cache);
    site.run_all((0..40).map(|number| (1 + number * 37 % follows, Operation::post(text("new")))));
    let mut before = None;
    [(); 2].map(|()| {
        let query = Query::Posts(PostsQuery { before, ..first.clone() });
        let (response, cost) = site.measure(&site.request(0, query.clone()), cache);
        assert_eq!(response, site.read(0, query));
        let QueryResponse::Posts { posts, .. } = response else { panic!("not posts") };
        assert_eq!(Vec::from_iter(posts.iter().map(|post| post.text.as_str())), ["new"; 20]);
        before = Some(posts[0].timestamp);
        cost
    })
}

#[test]
fn two_thousand_follows_cost_at_most_twice_as_many_rows_as_twenty() {
    let few = cost(20);
    let many = cost(2_000);
    println!("rows for two pages: {few:?} with 20 follows, {many:?} with 2,000");
    assert!(many[0] <= 2 * few[0] && many[1] <= 2 * few[1]);
}

#[test]
fn a_like_evicts_only_its_own_post_from_the_cache() {
    let mut site = Site::new(2);
    let cache = &mut Cache::default();
    let posts = [(); 21].map(|()| site.run(0, Operation::post(text("hello"))));
    let mut read = |site: &mut Site| {
        let query = Query::Posts(PostsQuery::newest(Timeline::Home, 20));
        let (response, cost) = site.measure(&site.request(0, query.clone()), cache);
        assert_eq!(response, site.read(0, query));
        cost
    };
    let cold = read(&mut site);
    let warm = read(&mut site);
    site.run(1, mark(Collection::Like, &posts[0]));
    assert_eq!(read(&mut site), warm);
    site.run(1, mark(Collection::Like, &posts[20]));
    assert!(read(&mut site) - warm < (cold - warm) / 10);
}

#[test]
fn cached_follows_apply_only_once_readers_see_them() {
    let mut site = Site::new(3);
    let cache = &mut Cache::default();
    site.run_all([1, 2].map(|who| (who, Operation::post(text("hello")))));
    let mut requests = Vec::new();
    for op in [Operation::follow(name(1)), Operation::follow(name(2)), Operation::unfollow(name(1))] {
        site.run(0, op);
        requests.push(site.request(0, Query::Posts(PostsQuery::newest(Timeline::HomeWithHistory, 20))));
        for request in requests.iter().rev() {
            assert_eq!(Ok(site.measure(request, cache).0), request.evaluate(&site.host.rows));
        }
    }
}

#[test]
fn notifications_are_cached_until_the_cache_exceeds_its_share() {
    let mut site = Site::new(21);
    let cache = &mut Cache::default();
    let post = site.run(0, Operation::post(text("hello")));
    site.run_all((1..=20).map(|who| (who, mark(Collection::Like, &post))));
    let [cold, warm, emptied] = [usize::MAX, 1 << 20, 0].map(|share| {
        cache.shrink_to(share);
        site.measure(&site.request(0, Query::notifications(20)), cache).1
    });
    assert!(warm < cold / 2 && emptied == cold, "{cold}, {warm} and {emptied} rows");
}
