//! Which stored writes are [exclusions](crate::social::model::exclusion), and whether a host has those that a post names.

use crate::replica::cutoff::Scope;
use crate::replica::keys;
use crate::replica::rows::{self, Rows, Table, Walk};
use crate::social::model::collection::Collection;
use crate::social::model::exclusion::{self, Exclusion, ExclusionKind, ExclusionNode};
use crate::social::model::payload::Payload;
use crate::social::model::record::{Record, RecordKey, Value, operator_id};
use crate::social::tables::follows::Follows;
use crate::social::tables::records::{self, RecordRow};
use crate::social::tables::view::View;
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::limits;

impl Exclusion {
    /// The owner, collection and key of the record that it wrote.
    pub(crate) fn record(&self, author: UserId) -> (UserId, Collection, RecordKey) {
        match self.kind {
            ExclusionKind::Unfollow => (self.account, Collection::Follow, RecordKey::Account(author)),
            ExclusionKind::Block => (author, Collection::Block, RecordKey::Account(self.account)),
            ExclusionKind::Lock(_) => (author, Collection::Locked, RecordKey::Own),
        }
    }
}

/// The author whose audience a record narrows, and how. `last` is the record's last write.
pub(crate) fn of_record(rows: &dyn Rows, owner: UserId, last: &RecordRow) -> Option<(UserId, Exclusion)> {
    let (Record { collection, key, value }, id) = (&last.record, &last.cause.request);
    let unfollow = |account, request| Exclusion { account, kind: ExclusionKind::Unfollow, request };
    match (collection, key, value) {
        (Collection::Block, RecordKey::Account(account), Value::On) => {
            Some((owner, Exclusion { account: *account, kind: ExclusionKind::Block, request: id.clone() }))
        }
        // It matters after a new follow too, which may be a request.
        (Collection::Follow, RecordKey::Account(author), _) => {
            Some((*author, unfollow(owner, last_unfollow(rows, owner, key)?)))
        }
        (Collection::Cutoff, _, Value::Typed(bytes)) => {
            let Scope::Writes(follower, subject) = rows::decode(bytes)? else { return None };
            let author = keys::parse_user(subject.strip_prefix(&[Collection::Follow as u8])?)?;
            Some((author, unfollow(follower, id.clone())))
        }
        (_, _, _) => None,
    }
}

fn last_unfollow(rows: &dyn Rows, follower: UserId, key: &RecordKey) -> Option<RequestId> {
    let (prefix, mut found) = (records::prefix(follower, Collection::Follow, key), None);
    rows.descend(Table::Settings, &prefix, &keys::end(&prefix), &mut |_, value| {
        found = rows::decode::<RecordRow>(value).filter(|row| !row.is_on()).map(|row| row.cause.request);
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
    let (prefix, mut first, mut writes) = (records::prefix(author, Collection::Locked, &RecordKey::Own), None, 0);
    rows.descend(Table::Settings, &prefix, &keys::end(&prefix), &mut |key, value| {
        let Some((at, row)) = RecordRow::parse(key, value).filter(|(_, row)| row.is_on()) else { return Walk::Stop };
        first = Some(Exclusion { account: author, kind: ExclusionKind::Lock(at.hlc), request: row.cause.request });
        writes += 1;
        if writes < limits::HOSTS_MAX { Walk::On } else { Walk::Stop }
    });
    first
}

/// Whether the host has every exclusion of a tree that concerns a reader.
pub(crate) fn are_stored(rows: &dyn Rows, author: UserId, root: UserId, reader: UserId) -> bool {
    let concerns_reader = |one: &Exclusion| match one.kind {
        ExclusionKind::Unfollow | ExclusionKind::Block => true,
        ExclusionKind::Lock(at) => {
            Follows::new(View::of_all(rows)).requested_at(reader, author).is_some_and(|follow| follow.hlc >= at)
        }
    };
    [reader, author].into_iter().all(|account| {
        let is_missing = |one: &Exclusion| one.account == account && !is_stored(rows, author, one);
        leaf(rows, root, account).is_some_and(|all| !all.iter().any(|one| is_missing(one) && concerns_reader(one)))
    })
}

/// The exclusions in the leaf for an account; `None` if a node on the way is missing.
fn leaf(rows: &dyn Rows, mut hash: UserId, account: UserId) -> Option<Vec<Exclusion>> {
    let mut path = exclusion::path(account).into_iter();
    loop {
        let (_, row) = records::last(rows, operator_id(), Collection::Exclusions, &RecordKey::Id(hash))?;
        let node: ExclusionNode = row.record.value.get()?;
        let Some(child) = path.next().and_then(|at| *node.children.get(at)?) else { return Some(node.exclusions) };
        hash = child;
    }
}

/// Whether the host has a write, or the cutoff that has removed it.
fn is_stored(rows: &dyn Rows, author: UserId, exclusion: &Exclusion) -> bool {
    let (owner, collection, key) = exclusion.record(author);
    rows.get(Table::Requests, &keys::request(owner, &exclusion.request)).is_some()
        || Scope::Writes(owner, key.subject(collection)).has_passed::<Payload>(rows, &exclusion.request)
}
