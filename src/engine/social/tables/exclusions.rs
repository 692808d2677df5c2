//! Which stored writes are [exclusions](gaggle_protocol::model::posts::exclusion), and whether a host has those that a post names.

use std::collections::BTreeSet;

use crate::replica::cutoff;
use crate::replica::cutoff::Scope;
use crate::replica::keys::{self, Timestamp};
use crate::replica::payload::Carrier;
use crate::replica::requests::RequestRow;
use crate::replica::rows::{self, Rows, Table, Walk};
use crate::social::tables::follows::Follows;
use crate::social::tables::names;
use crate::social::tables::records::{self, RecordRow};
use crate::social::tables::view::View;
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::exclusion::{self, Exclusion, ExclusionKind, ExclusionNode};
use gaggle_protocol::model::posts::post::Post;
use gaggle_protocol::model::record::{Record, RecordKey, Value, operator_id};

/// Why a reader is in an audience.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Role {
    /// The post is addressed to the reader, so only a block excludes them.
    Recipient,
    Follower,
}

/// The owner, collection and key of the record that an exclusion wrote.
pub(crate) fn record_of(exclusion: &Exclusion, author: UserId) -> (UserId, Collection, RecordKey) {
    match exclusion.kind {
        ExclusionKind::Unfollow => (exclusion.account, Collection::Follow, RecordKey::Account(author)),
        ExclusionKind::Block => (author, Collection::Block, RecordKey::Account(exclusion.account)),
        ExclusionKind::Lock(_) => (author, Collection::Locked, RecordKey::Own),
    }
}

/// The author whose audience a record narrows, and how. `last` is the record's last write.
pub(crate) fn of_record(rows: &dyn Rows, owner: UserId, last: &RecordRow) -> Option<(UserId, Exclusion)> {
    let Record { collection, key, value, .. } = &last.record;
    let id = &last.cause.request;
    let unfollow = |account, request| Exclusion { account, kind: ExclusionKind::Unfollow, request };
    match (collection, key, value) {
        (Collection::Block, RecordKey::Account(account), Value::On) => {
            Some((owner, Exclusion { account: *account, kind: ExclusionKind::Block, request: id.clone() }))
        }
        // It matters after a new follow too, which may be a request.
        (Collection::Follow, RecordKey::Account(author), _) => {
            Some((*author, unfollow(owner, last_tombstone(rows, owner, Collection::Follow, key)?.1)))
        }
        (Collection::Cutoff, _, Value::Typed(bytes)) => {
            let Scope::Writes(follower, subject) = rows::decode(bytes)? else { return None };
            let author = keys::parse_user(subject.strip_prefix(&[Collection::Follow as u8])?)?;
            Some((author, unfollow(follower, id.clone())))
        }
        (_, _, _) => None,
    }
}

/// The last write that has turned a toggle off.
fn last_tombstone(
    rows: &dyn Rows,
    owner: UserId,
    collection: Collection,
    key: &RecordKey,
) -> Option<(Timestamp, RequestId)> {
    let prefix = records::prefix(owner, collection, key);
    let mut found = None;
    rows.descend(Table::Settings, &prefix, &keys::end(&prefix), &mut |key, value| {
        found = RecordRow::parse(key, value).filter(|(_, row)| !row.is_on()).map(|(at, row)| (at, row.cause.request));
        if found.is_some() { Walk::Stop } else { Walk::On }
    });
    found
}

/// An author's exclusions of one account.
pub(crate) fn of_account(rows: &dyn Rows, author: UserId, account: UserId) -> impl Iterator<Item = Exclusion> {
    let follow = RecordKey::Account(author);
    let sources = [
        (author, Collection::Block, RecordKey::Account(account)),
        (Scope::Writes(account, follow.subject(Collection::Follow)).owner(), Collection::Cutoff, RecordKey::Own),
        (account, Collection::Follow, follow),
    ];
    sources.into_iter().filter_map(move |(owner, collection, key)| {
        Some(of_record(rows, owner, &records::last(rows, owner, collection, &key)?.1)?.1)
    })
}

/// The write since which an author is locked. Each side of a partition may have made one.
pub(crate) fn lock(rows: &dyn Rows, author: UserId) -> Option<Exclusion> {
    let prefix = records::prefix(author, Collection::Locked, &RecordKey::Own);
    let mut first = None;
    let mut writes = 0;
    rows.descend(Table::Settings, &prefix, &keys::end(&prefix), &mut |key, value| {
        let Some((at, row)) = RecordRow::parse(key, value).filter(|(_, row)| row.is_on()) else { return Walk::Stop };
        first = Some(Exclusion { account: author, kind: ExclusionKind::Lock(at.hlc), request: row.cause.request });
        writes += 1;
        if writes < limits::HOSTS_MAX { Walk::On } else { Walk::Stop }
    });
    first
}

/// Whether the host has every exclusion of a tree that concerns a reader in this role.
pub(crate) fn are_stored(rows: &dyn Rows, author: UserId, root: UserId, reader: UserId, role: Role) -> bool {
    let concerns_reader = |one: &Exclusion| match one.kind {
        ExclusionKind::Block => true,
        ExclusionKind::Unfollow => role == Role::Follower,
        ExclusionKind::Lock(at) => {
            Follows::new(View::of_all(rows)).requested_at(reader, author).is_some_and(|follow| follow.hlc >= at)
        }
    };
    let has_all = |account| {
        dated_leaf(rows, root, account).is_some_and(|(written, all)| {
            let is_missing = |one: &&Exclusion| one.account == account && !is_stored(rows, author, one);
            !all.iter().filter(is_missing).any(|one| concerns_reader(one) && !is_superseded(rows, author, one, written))
        })
    };
    // The author's leaf has the lock.
    has_all(reader) && (role == Role::Recipient || has_all(author))
}

/// The exclusions in the leaf for an account; `None` if a node on the way is missing.
pub(crate) fn leaf(rows: &dyn Rows, hash: UserId, account: UserId) -> Option<Vec<Exclusion>> {
    dated_leaf(rows, hash, account).map(|(_, exclusions)| exclusions)
}

/// [`leaf`] with its timestamp, which is later than those of its exclusions.
fn dated_leaf(rows: &dyn Rows, mut hash: UserId, account: UserId) -> Option<(Timestamp, Vec<Exclusion>)> {
    let mut path = exclusion::path(account).into_iter();
    loop {
        let (written, node) = dated_node(rows, hash)?;
        match path.next().and_then(|at| *node.children.get(at)?) {
            Some(child) => hash = child,
            None => return Some((written, node.exclusions)),
        }
    }
}

/// The node with a hash, if it is stored.
pub(crate) fn node(rows: &dyn Rows, hash: UserId) -> Option<ExclusionNode> {
    dated_node(rows, hash).map(|(_, node)| node)
}

fn dated_node(rows: &dyn Rows, hash: UserId) -> Option<(Timestamp, ExclusionNode)> {
    let (written, row) = records::last(rows, operator_id(), Collection::Exclusions, &RecordKey::Id(hash))?;
    Some((written, row.record.value.get()?))
}

/// The hashes of a root and of the children of each node that `find` returns.
pub(crate) fn hashes(root: UserId, mut find: impl FnMut(UserId) -> Option<ExclusionNode>) -> BTreeSet<UserId> {
    let mut found = BTreeSet::new();
    let mut left = vec![root];
    while let Some(hash) = left.pop() {
        if found.insert(hash) {
            left.extend(find(hash).into_iter().flat_map(|node| node.children).flatten());
        }
    }
    found
}

/// The roots that a post and its edits name, each with its entry.
pub(crate) fn roots(post: &RequestRow<Payload>) -> impl Iterator<Item = (&Carrier, UserId)> {
    let first =
        post.entries.first().zip(Post::restriction_in(&post.subject).and_then(|restriction| restriction.exclusions));
    first.into_iter().chain(post.revisions.iter().filter_map(|known| Some((&known.entry, known.change.exclusions?))))
}

/// Whether the arrival of a record can reveal a post to a reader for whom it was written. A block cannot: a post names
/// it only while it is in force.
pub(super) fn may_reveal_posts(Record { collection, value, .. }: &Record) -> bool {
    matches!(
        (collection, value),
        (Collection::Exclusions | Collection::Cutoff, _)
            | (Collection::Follow, Value::Off)
            | (Collection::Locked, Value::On)
    )
}

/// Whether the host has a write, or the cutoff that has removed it.
fn is_stored(rows: &dyn Rows, author: UserId, exclusion: &Exclusion) -> bool {
    let (owner, collection, key) = record_of(exclusion, author);
    rows.get(Table::Requests, &keys::request(owner, &exclusion.request)).is_some()
        || cutoff::has_removed::<Payload>(rows, owner, &key.subject(collection), &exclusion.request)
}

/// Whether a remote account has turned the record off after this time. Its earlier writes then decide nothing, and expire.
fn is_superseded(rows: &dyn Rows, author: UserId, exclusion: &Exclusion, after: Timestamp) -> bool {
    let (owner, collection, key) = record_of(exclusion, author);
    names::is_remote(rows, owner) && last_tombstone(rows, owner, collection, &key).is_some_and(|(at, _)| at > after)
}
