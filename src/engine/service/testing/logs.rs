//! Random logs of posts and their retries, and the home timeline that they must produce.

use gaggle_protocol::model::requests::query::PostsQuery;
use gaggle_protocol::model::requests::query::Timeline;
use proptest::prelude::*;

use crate::replica::rows::Rows;
use crate::service::testing::host::{Host, batch, entry, origin, user};
use crate::service::testing::public_site::answer;
use crate::service::{Write, WriteOutcome};
use crate::social::tables::schema::Entry;
use gaggle_base::id::{Seq, VersionVector};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::Post;
use gaggle_protocol::model::requests::query::Query;
use gaggle_protocol::model::requests::response::{PostView, QueryResponse};
use gaggle_protocol::order::Timestamp;

pub(crate) struct Page {
    pub(crate) posts: Vec<PostView>,
    pub(crate) more: bool,
    pub(crate) cursor: VersionVector,
}

/// Reads one page as user 1: of the home timeline, or of the posts by the account `of`.
pub(crate) fn timeline(
    rows: &dyn Rows,
    shown: &VersionVector,
    limit: u32,
    since: Option<&VersionVector>,
    before: Option<Timestamp>,
    of: Option<&str>,
) -> Page {
    let of = of.map_or(Timeline::Home, |name| Timeline::By(name.to_owned()));
    let query = (
        user(1),
        Query::Posts(PostsQuery {
            of,
            limit,
            since: since.cloned(),
            before,
            after: None,
            floor: None,
            selection: None,
        }),
    );
    let QueryResponse::Posts { posts, more, cursor, .. } = answer(rows, shown, &query).unwrap() else {
        panic!("not posts")
    };
    Page { posts, more, cursor }
}

pub(crate) fn texts(posts: &[PostView]) -> Vec<&str> {
    posts.iter().map(|post| post.text.as_str()).collect()
}

/// A random post: its host, its author (user 1 follows 2 and 3, but not 4), and the earlier request that it retries, if
/// any.
pub(crate) type Recipe = (u8, u8, Option<u8>);

/// Builds the logs of three hosts: registrations and follows at `a`, then posts and their retries at any host.
pub(crate) fn logs(recipes: &[Recipe]) -> Vec<Vec<Entry>> {
    let mut host = Host::new("a", 1);
    for (who, name) in [(1, "ann"), (2, "bob"), (3, "carl"), (4, "dora")] {
        host.register(who, name);
    }
    host.join(1, "bob");
    host.join(1, "carl");
    let after = [(host.origin, Seq::ZERO)];
    let batch = crate::service::read_log(&host.rows, &after, usize::MAX).batches.remove(0);
    let start = batch.entries.iter().map(|bytes| Entry::decode(bytes).unwrap()).collect();
    let mut logs: Vec<Vec<Entry>> = vec![start, vec![], vec![]];
    let mut made: Vec<(u8, String)> = Vec::new();
    for (at, (host, who, repeats)) in recipes.iter().enumerate() {
        let again = repeats.and_then(|index| made.get(usize::from(index)).cloned());
        let (who, id) = again.unwrap_or((*who, format!("post{at}")));
        made.push((who, id.clone()));
        let log = &mut logs[usize::from(*host)];
        let hlc = 1_000_000 + (at as u64 + 7 * u64::from(*host)) * 10;
        let op = Payload::Post(Post::from_parts(id.parse().unwrap(), Default::default()));
        log.push(entry(["a", "b", "c"][usize::from(*host)], log.len() as u64 + 1, hlc, who, &id, op));
    }
    logs
}

pub(crate) fn recipes() -> impl Strategy<Value = Vec<Recipe>> {
    prop::collection::vec((0..3_u8, 1..5_u8, prop::option::weighted(0.3, 0..20_u8)), 0..30)
}

/// Gives a host the next `count` entries of a log.
pub(crate) fn replicate(host: &mut Host, logs: &[Vec<Entry>], which: u8, count: u64) {
    let name = ["a", "b", "c"][usize::from(which)];
    let log = &logs[usize::from(which)];
    let held = host.store_state().vector.get(origin(name)).0;
    let from = usize::try_from(held).unwrap();
    let upto = (from + usize::try_from(count).unwrap()).min(log.len());
    if from < upto {
        assert_eq!(host.write(Write::Batch(batch(name, held + 1, &log[from..upto]))), WriteOutcome::Done);
    }
}

/// A further host that holds only the registrations and follows.
pub(crate) fn reader(name: &str, logs: &[Vec<Entry>]) -> Host {
    let mut host = Host::new(name, 1);
    replicate(&mut host, logs, 0, 6);
    host
}

pub(crate) fn host_with_all(logs: &[Vec<Entry>]) -> Host {
    let mut host = reader("x", logs);
    (0..3).for_each(|which| replicate(&mut host, logs, which, 1_000));
    host
}

/// The ids of the posts in the timeline of user 1, each once.
pub(crate) fn expected(logs: &[Vec<Entry>]) -> Vec<String> {
    let joined = [user(1), user(2), user(3)];
    let posts = logs.iter().flatten().filter(|entry| matches!(entry.payload, Payload::Post(_)));
    let mut ids: Vec<String> =
        posts.filter(|post| joined.contains(&post.user)).map(|post| post.request.to_string()).collect();
    ids.sort();
    ids.dedup();
    ids
}

pub(crate) fn sorted_ids(posts: &[PostView]) -> Vec<String> {
    let mut ids: Vec<String> = posts.iter().map(|post| post.id.to_string()).collect();
    ids.sort();
    ids
}
