//! Ties each restricted post and edit to its author's [exclusions](gaggle_protocol::model::posts::exclusion) (P12).
//!
//! The tree is a function of the exclusions. So a post writes only the nodes that have changed, and hosts that write
//! the same node write the same request.
//!
//! It is a hash tree keyed by account, whose root the post holds. A leaf has 16 exclusions and splits into up to eight.
//! Public posts, and authors without exclusions, need no tree. A direct message adds one only for a new set of blocked
//! recipients. Nodes are permanent records, because the other side of a partition may name an old one without writing
//! it again. Each change adds at most one path, and only if a restricted post follows it.
//!
//! A host that lacks a node hides the post from all readers below it. The rows alone decide, so no failover or timeout
//! ends that early. The author always sees the post, and a recipient needs only the path that would have a block of
//! them. No cursor loses a post that is hidden for a while:
//!
//! | why it is hidden | what streams and pages after a cursor do |
//! |---|---|
//! | an unfinished snapshot has brought an edit before its exclusions | fail with `behind` at that post |
//! | it has overtaken a node or an exclusion | get a repair notice when that arrives, if it is among its author's newest 500 |
//! | every copy of a node is lost | get a repair notice when compaction has rebuilt the node |

use std::collections::BTreeSet;

use crate::replica::keys::Timestamp;
use crate::replica::requests::RequestRow;
use crate::replica::rows::{Rows, Table, Walk};
use crate::replica::{keys, meta};
use crate::social::context::Context;
use crate::social::tables::derived::{Derived, Index};
use crate::social::tables::records::{self, RecordRow};
use crate::social::tables::scan::{Direction, keys_in};
use crate::social::tables::{exclusions, posts};
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::exclusion::{self, Exclusion, ExclusionKind, ExclusionNode, FANOUT};
use gaggle_protocol::model::posts::post::{Restriction, Revision, Visibility};
use gaggle_protocol::model::record::{Record, RecordKey, Value, key_of, operator_id};
use gaggle_protocol::model::tagged;

/// The nodes of a tree with their hashes, each after its children.
pub(crate) type Nodes = Vec<(UserId, ExclusionNode)>;

/// Puts the root into a restricted post or edit. Returns the operators' records that must be written before it.
pub(crate) fn attach(cx: Context<'_>, payload: &mut Payload) -> Vec<(RequestId, Record)> {
    let mut nodes = Nodes::new();
    let mut root = |restriction: &Restriction| {
        // No host serves a takeover before it has all blocks, and a later pass may erase those that exist now.
        let is_needed = !cx.is_import() || !crate::social::former::is_unfinished(cx.rows);
        is_needed.then(|| build(cx.user, current(cx, restriction), 0, &mut nodes))?
    };
    match payload {
        Payload::Post(post) => post.extension.restriction.iter_mut().for_each(|one| one.exclusions = root(one)),
        Payload::Revision(Revision { post, change, .. }) if !change.is_delete() => {
            change.exclusions = posts::restriction(cx.rows, post).as_ref().and_then(root);
        }
        Payload::Register(_) | Payload::Record(_) | Payload::Trim(_) | Payload::Revision(_) => {}
    }
    nodes.retain(|(hash, _)| cx.view().record(operator_id(), Collection::Exclusions, &RecordKey::Id(*hash)).is_none());
    nodes.iter().map(|(hash, node)| to_record(*hash, node)).collect()
}

/// The request that stores a node.
pub(crate) fn to_record(hash: UserId, node: &ExclusionNode) -> (RequestId, Record) {
    let key = RecordKey::Id(hash);
    let value = Value::Typed(tagged::encode(node));
    (
        uuid::Builder::from_random_bytes(hash.0).into_uuid().into(),
        Record { collection: Collection::Exclusions, key, value },
    )
}

/// The tree for an audience by the records before a timestamp. It equals the tree of a post with that timestamp, unless
/// the post's host had other records.
pub(crate) fn as_of(rows: &dyn Rows, author: UserId, restriction: &Restriction, at: Timestamp) -> Nodes {
    let mut accounts: BTreeSet<UserId> = of_all_accounts(rows, author).iter().map(|one| one.account).collect();
    records::each_write(rows, author, Collection::Block, &mut |_, row| {
        if let RecordKey::Account(account) = row.record.key {
            accounts.insert(account);
        }
    });
    let then = RecordsBefore { rows, at };
    let mut nodes = Nodes::new();
    let all = || accounts.iter().flat_map(|account| exclusions::of_account(&then, author, *account)).collect();
    build(author, of_audience(&then, author, restriction, all), 0, &mut nodes);
    nodes
}

/// The caller's exclusions that matter to an audience, sorted.
fn current(cx: Context<'_>, restriction: &Restriction) -> Vec<Exclusion> {
    let mut all = of_audience(cx.rows, cx.user, restriction, || of_all_accounts(cx.rows, cx.user));
    // A write that only an unfinished snapshot has brought may never reach other hosts.
    if meta::has_unheld(cx.rows) {
        let row =
            |one: &Exclusion| RequestRow::<Payload>::get(cx.rows, exclusions::record_of(one, cx.user).0, &one.request);
        all.retain(|one| row(one).is_none_or(|row| row.first_in(cx.held).is_some()));
    }
    all
}

/// An author's exclusions that matter to an audience, sorted. `all` gives the blocks and unfollows of all accounts.
fn of_audience(
    rows: &dyn Rows,
    author: UserId,
    restriction: &Restriction,
    all: impl FnOnce() -> Vec<Exclusion>,
) -> Vec<Exclusion> {
    let mut found: Vec<Exclusion> = if restriction.visibility == Visibility::Direct {
        let all = restriction.recipients.iter().flat_map(|account| exclusions::of_account(rows, author, *account));
        all.filter(|one| one.kind == ExclusionKind::Block).collect()
    } else {
        all().into_iter().chain(exclusions::lock(rows, author)).collect()
    };
    found.sort_unstable();
    found.dedup();
    found
}

/// An author's blocks and unfollows. While their index is being built, this looks up every account.
fn of_all_accounts(rows: &dyn Rows, author: UserId) -> Vec<Exclusion> {
    let Some(derived) = Derived::open(rows) else {
        let accounts = keys_in(rows, Table::Users, (Vec::new(), Vec::new()), Direction::Ascending);
        let accounts = accounts.filter_map(|key| keys::parse_user(key.get(..keys::USER)?));
        return accounts.flat_map(|account| exclusions::of_account(rows, author, account)).collect();
    };
    let mut found = Vec::new();
    derived.each(Index::Exclusions(author), &[], &mut |key, _| found.extend(tagged::decode::<Exclusion>(key).ok()));
    found
}

/// The hash of the subtree with these exclusions; `None` if it is empty.
fn build(author: UserId, exclusions: Vec<Exclusion>, depth: usize, nodes: &mut Nodes) -> Option<UserId> {
    if exclusions.is_empty() {
        return None;
    }
    let mut node = ExclusionNode { author, exclusions, children: Vec::new() };
    if node.exclusions.len() > limits::EXCLUSION_LEAF_MAX && depth < size_of::<UserId>() {
        let mut parts = vec![Vec::new(); FANOUT];
        node.exclusions.drain(..).for_each(|one| parts[exclusion::path(one.account)[depth]].push(one));
        node.children = parts.into_iter().map(|part| build(author, part, depth + 1, nodes)).collect();
    }
    let hash = key_of(tagged::encode(&node));
    nodes.push((hash, node));
    Some(hash)
}

/// Rows whose scans omit the writes of records from a timestamp on.
struct RecordsBefore<'a> {
    rows: &'a dyn Rows,
    at: Timestamp,
}

impl RecordsBefore<'_> {
    fn omits(&self, table: Table, key: &[u8], value: &[u8]) -> bool {
        table == Table::Settings && RecordRow::parse(key, value).is_some_and(|(at, _)| at >= self.at)
    }
}

impl Rows for RecordsBefore<'_> {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        self.rows.get(table, key)
    }

    fn ascend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        let visit = &mut |key: &[u8], row: &[u8]| if self.omits(table, key, row) { Walk::On } else { visit(key, row) };
        self.rows.ascend(table, from, to, visit);
    }

    fn descend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        let visit = &mut |key: &[u8], row: &[u8]| if self.omits(table, key, row) { Walk::On } else { visit(key, row) };
        self.rows.descend(table, from, to, visit);
    }
}
