//! Finds the restricted posts that were hidden until a part of their [exclusions](gaggle_protocol::model::posts::exclusion) arrived.
//!
//! Causal order brings each part before the posts that name it. So a post that is held, names a part, and precedes every
//! entry of it that was known here, has overtaken it in a fork. Cursors may have passed that post while it was hidden, and
//! it needs a [notice](crate::social::timelines::repair_notices). An ordinary merge finds no such post, and so repeats none.

use std::collections::{BTreeMap, BTreeSet};

use crate::replica::fork::{Missed, Prerequisite};
use crate::replica::keys::Timestamp;
use crate::replica::payload::Carrier;
use crate::replica::requests::RequestRow;
use crate::replica::rows::Rows;
use crate::social::tables::item::Item;
use crate::social::tables::records::{self, RecordRow};
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::tables::{exclusions, lists, posts};
use gaggle_base::id::{RequestId, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::{Kind, Payload};
use gaggle_protocol::model::posts::exclusion::ExclusionNode;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::RecordKey;

/// A part of an author's tree that has arrived.
struct Arrival {
    part: Part,
    /// Its first timestamp, unless that is lost.
    at: Option<Timestamp>,
    /// The timestamp that it had here before.
    known_at: Option<Timestamp>,
}

/// Arrivals by author.
type Arrivals = BTreeMap<UserId, Vec<Arrival>>;

enum Part {
    Node(UserId),
    /// The account that it concerns, and its request.
    Exclusion(UserId, RequestId),
}

impl Arrival {
    /// The arrival and its author, unless it changes nothing for any reader.
    fn new(rows: &dyn Rows, Prerequisite { user, request, known_at }: &Prerequisite) -> Option<(UserId, Self)> {
        let row = RequestRow::<Payload>::get(rows, *user, request)?.with_payload(rows, *user);
        let at = Some(row.entries.first()?.timestamp()).filter(|at| Some(*at) != *known_at)?;
        let (cause, Payload::Record(record)) = (row.cause(request)?, row.payload?) else { return None };
        let (author, part) = match (record.collection, &record.key) {
            (Collection::Exclusions, RecordKey::Id(hash)) => {
                (record.value.get::<ExclusionNode>()?.author, Part::Node(*hash))
            }
            (Collection::Locked, _) => (*user, Part::Exclusion(*user, request.clone())),
            (_, _) => {
                let (author, unfollow) = exclusions::of_record(rows, *user, &RecordRow { cause, record })?;
                let follows_again =
                    records::is_on(rows, unfollow.account, Collection::Follow, &RecordKey::Account(author));
                follows_again.then(|| (author, Part::Exclusion(unfollow.account, request.clone())))?
            }
        };
        Some((author, Self { part, at: Some(at), known_at: *known_at }))
    }
}

/// The writes that readers may have missed for the lack of these prerequisites. `held` is the vector before they arrived.
pub(crate) fn by_prerequisites(rows: &dyn Rows, held: &VersionVector, prerequisites: &[Prerequisite]) -> Vec<Missed> {
    let mut arrivals = Arrivals::new();
    for (author, arrival) in prerequisites.iter().filter(|_| !held.is_empty()).filter_map(|one| Arrival::new(rows, one))
    {
        arrivals.entry(author).or_default().push(arrival);
    }
    hidden_without(rows, held, &arrivals)
}

/// The writes that readers may have missed while these nodes of an author were lost.
pub(crate) fn by_rebuilt_nodes(rows: &dyn Rows, held: &VersionVector, author: UserId, nodes: &[UserId]) -> Vec<Missed> {
    let arrivals =
        Vec::from_iter(nodes.iter().map(|hash| Arrival { part: Part::Node(*hash), at: None, known_at: None }));
    if arrivals.is_empty() { Vec::new() } else { hidden_without(rows, held, &[(author, arrivals)].into()) }
}

fn hidden_without(rows: &dyn Rows, held: &VersionVector, arrivals: &Arrivals) -> Vec<Missed> {
    let mut trees = BTreeMap::new();
    let mut names = |root: UserId, part: &Part| match part {
        Part::Node(hash) => {
            let load = || exclusions::hashes(root, |hash| exclusions::node(rows, hash));
            trees.entry(root).or_insert_with(load).contains(hash)
        }
        Part::Exclusion(account, request) => {
            exclusions::leaf(rows, root, *account).into_iter().flatten().any(|one| one.request == *request)
        }
    };
    let mut found = Vec::new();
    for post in later_posts(rows, arrivals) {
        let Some(row) = posts::request(rows, &post) else { continue };
        let has_overtaken = |(entry, root): (&Carrier, UserId)| {
            let at = entry.timestamp();
            let is_late = |one: &&Arrival| one.at < Some(at) && one.known_at.is_none_or(|known_at| at < known_at);
            held.holds(entry.id()) && arrivals[&post.author].iter().filter(is_late).any(|one| names(root, &one.part))
        };
        if exclusions::roots(&row).any(has_overtaken) {
            found.extend(writes_of(rows, held, &post));
        }
    }
    found.sort_by_key(|write| write.carrier.hlc);
    found
}

/// The posts that these authors have restricted or revised after their first arrival; only the newest of very many.
fn later_posts(rows: &dyn Rows, arrivals: &Arrivals) -> BTreeSet<PostId> {
    let view = View::of_all(rows);
    let mut found = BTreeSet::new();
    for (author, own) in arrivals {
        let first = own.iter().map(|one| one.at).min().flatten();
        let items = lists::newest_after(view, Topic::By(*author), first, limits::FEED_LATE_POSTS_MAX).into_iter();
        let restricted = items.filter(|item| item.kind == Kind::Post && !item.subject.is_empty());
        found
            .extend(restricted.filter_map(|item| Some(PostId { author: *author, request: item.cause(rows)?.request })));
    }
    if let Some(first) = arrivals.values().flatten().map(|one| one.at).min() {
        let revisions = lists::newest_after(view, Topic::Revisions, first, limits::REPAIR_ROWS_MAX);
        found.extend(revisions.iter().filter(|item| arrivals.contains_key(&item.user)).filter_map(Item::revised_post));
    }
    found
}

/// The held writes that streams withhold with a restricted post: itself, its last edit or its delete, and its author's boost.
fn writes_of(rows: &dyn Rows, held: &VersionVector, post: &PostId) -> Vec<Missed> {
    let boost = View::new(rows, held).turned_on(post.author, Collection::Boost, &RecordKey::Post(post.clone()));
    let boost = boost.map(|(_, row)| row.cause.request);
    let of_request = |request: RequestId| {
        let row = RequestRow::<Payload>::get(rows, post.author, &request)?;
        let is_held = |entry: &Carrier| held.holds(entry.id());
        let last = row.revisions.into_iter().map(|known| known.entry).rfind(is_held);
        let carriers = row.entries.into_iter().find(is_held).into_iter().chain(last);
        Some(carriers.map(move |carrier| Missed { user: post.author, request: request.clone(), carrier }))
    };
    [post.request.clone()].into_iter().chain(boost).filter_map(of_request).flatten().collect()
}
