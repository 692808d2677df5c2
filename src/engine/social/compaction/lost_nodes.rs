//! Rebuilds the nodes of [exclusions](gaggle_protocol::model::posts::exclusion) that a post names and this host lacks.
//!
//! A node is named by its hash. So a rebuilt one is written only if it is the lost one, and no audience can widen.
//!
//! A lost node of the tree of exclusions cannot be rebuilt if one of its exclusions is lost too, or if a concurrent one
//! has arrived since. No host can then tell whom the post excludes, not even among its recipients, so it stays hidden
//! from the readers below that node. If a later post writes the same node, timelines show the post again, but streams
//! that have passed it do not.

use std::collections::{BTreeMap, BTreeSet};

use crate::replica::commit::Commit;
use crate::replica::keys;
use crate::replica::rows::{Limited, Rows, Table, Walk};
use crate::social::compaction::revealed_posts;
use crate::social::posts::exclusion_tree;
use crate::social::tables::exclusions;
use crate::social::tables::posts::{self, PostRow};
use crate::social::timelines::repair_notices;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::exclusion::ExclusionNode;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::operator_id;

/// Checks the trees of the posts from a key on. Returns where to continue.
pub(super) fn rebuild(commit: &mut Commit<'_, Payload>, from: &[u8]) -> Option<Vec<u8>> {
    let (candidates, next) = candidates(&commit.rows, from);
    let mut whole = BTreeSet::new();
    let mut work = 0;
    for (key, post) in candidates {
        if work >= limits::COMPACTION_SCAN_ROWS {
            return Some(key);
        }
        // This only counts: a post is always checked completely.
        let rows = Limited::new(&commit.rows, usize::MAX);
        let rebuilt = rebuild_for(&rows, &post, &mut whole);
        let mut stored = Vec::new();
        work += usize::MAX - rows.left();
        for (hash, node) in rebuilt {
            let (request, record) = exclusion_tree::to_record(hash, &node);
            match commit.create_own(operator_id(), request, Payload::Record(record)) {
                Ok(()) => stored.push(hash),
                Err(error) => tracing::warn!(%error, "cannot store a rebuilt node of exclusions"),
            }
        }
        let revealed = revealed_posts::by_rebuilt_nodes(&commit.rows, &commit.meta().vector, post.author, &stored);
        repair_notices::create(commit, &revealed);
    }
    next
}

/// A post that names a tree, and the key of its row.
type Candidate = (Vec<u8>, PostId);

/// The candidates among the next rows, and where to continue.
fn candidates(rows: &dyn Rows, from: &[u8]) -> (Vec<Candidate>, Option<Vec<u8>>) {
    let mut found = Vec::new();
    let mut scanned = 0;
    let mut next = None;
    if posts::restricted_count(rows) > 0 {
        rows.ascend(Table::Posts, from, &[], &mut |key, row| {
            if let Some(((_, author), row)) = keys::parse_listed(key).zip(PostRow::decode(row))
                && row.extension.restriction.is_some_and(|restriction| restriction.exclusions.is_some())
            {
                found.push((key.to_vec(), PostId { author, request: row.cause.request }));
            }
            scanned += 1;
            next = (scanned == limits::COMPACTION_SCAN_ROWS).then(|| keys::after(key));
            if next.is_some() { Walk::Stop } else { Walk::On }
        });
    }
    (found, next)
}

/// The missing nodes of a post and its edits that can be rebuilt. `whole` has the roots that are known to lack none.
fn rebuild_for(rows: &dyn Rows, post: &PostId, whole: &mut BTreeSet<UserId>) -> BTreeMap<UserId, ExclusionNode> {
    let mut found = BTreeMap::new();
    let Some((row, restriction)) = posts::request(rows, post).zip(posts::restriction(rows, post)) else { return found };
    for (entry, root) in exclusions::roots(&row) {
        if whole.contains(&root) {
            continue;
        }
        let mut then = None;
        exclusions::hashes(root, |hash| {
            exclusions::node(rows, hash).or_else(|| {
                let build =
                    || BTreeMap::from_iter(exclusion_tree::as_of(rows, post.author, &restriction, entry.timestamp()));
                let node = then.get_or_insert_with(build).remove(&hash)?;
                found.insert(hash, node.clone());
                Some(node)
            })
        });
        whole.extend(then.is_none().then_some(root));
    }
    found
}
