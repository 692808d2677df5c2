//! Items: the references to posts and records that timelines and other lists consist of.

use crate::replica::caching::memo::Cached;
use crate::replica::keys::{self, Timestamp};
use crate::replica::payload::{Carriers, Cause, Effect, Payload as _};
use crate::replica::requests::RequestRow;
use crate::replica::rows::{self, Rows, Table};
use crate::social::tables::records::RecordRow;
use crate::social::tables::topic::{Topic, TopicRow};
use crate::social::tables::{backdated, posts};
use gaggle_base::id::{EntryId, RequestId, Seq, UserId, VersionVector};
use gaggle_protocol::model::payload::{Kind, Payload};
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::key_of;

/// The table and key of an effect's row.
pub(super) fn locate(&Effect { user, kind, subject, at }: &Effect<'_, Kind>) -> (Table, Vec<u8>) {
    let table = match kind {
        Kind::Post => return (Table::Posts, posts::key(user, at)),
        Kind::Register => Table::Users,
        Kind::Record => Table::Settings,
        // These have no effect of their own, so no such row exists.
        Kind::Trim | Kind::Revision => Table::Meta,
    };
    (table, [&user.0[..], subject, &keys::timestamp(at)].concat())
}

/// An effect in a list: a post, a boost, a like, a follow. Items sort by timestamp.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Item {
    pub timestamp: Timestamp,
    /// The account that posted, boosted, liked or followed.
    pub user: UserId,
    pub entries: Carriers,
    pub kind: Kind,
    /// The effect's subject. An item that was read from the table of posts lacks it.
    pub subject: Vec<u8>,
}

/// Identifies an item in a cache: its timestamp, and a hash that distinguishes imported writes with the same timestamp.
pub(crate) type ItemKey = (Timestamp, UserId);

impl Item {
    pub(crate) fn key(&self) -> ItemKey {
        let hash = || key_of(keys::join([&self.user.0, &self.subject]));
        (self.timestamp, if self.kind == Kind::Post { self.user } else { hash() })
    }

    /// Decodes a row of Topics or Posts.
    pub(crate) fn parse(table: Table, key: &[u8], value: &[u8]) -> Option<Self> {
        let (timestamp, user) = keys::parse_listed(key)?;
        let TopicRow { entries, kind, subject } = if table == Table::Topics {
            rows::decode(value)?
        } else {
            TopicRow { entries: rows::decode_first(value)?, kind: Kind::Post, subject: Vec::new() }
        };
        Some(Self { timestamp, user, entries, kind, subject })
    }

    /// The item of a request's effect.
    pub(crate) fn of_request(user: UserId, id: &RequestId, row: &RequestRow<Payload>) -> Option<Self> {
        let timestamp = row.entries.first()?.timestamp();
        let entries = row.cause(id)?.entries;
        Some(Self { timestamp, user, entries, kind: row.kind, subject: row.subject.clone() })
    }

    /// The item of one write of an owner's record.
    pub(crate) fn of_record(owner: UserId, timestamp: Timestamp, RecordRow { cause, record }: RecordRow) -> Self {
        Self {
            timestamp,
            user: owner,
            entries: cause.entries,
            kind: Kind::Record,
            subject: record.key.subject(record.collection),
        }
    }

    /// The row of the effect.
    pub fn row(&self, rows: &dyn Rows) -> Option<Vec<u8>> {
        let (table, key) =
            locate(&Effect { user: self.user, kind: self.kind, subject: &self.subject, at: self.timestamp });
        rows.get(table, &key)
    }

    /// Where the effect comes from.
    pub(crate) fn cause(&self, rows: &dyn Rows) -> Option<Cause> {
        rows::decode_first(&self.row(rows)?)
    }

    /// Whether it has kept its time in an import. Unlike other items, those are not in the order of their
    /// sequence numbers, so whatever advances a cursor must treat them separately.
    pub(crate) fn is_imported(&self, rows: &dyn Rows) -> bool {
        let key = || keys::listed(&Topic::Imported(self.user).key(), self.timestamp, self.user);
        if self.kind == Kind::Post {
            rows.get(Table::Topics, &key()).is_some()
        } else {
            backdated::contains(rows, self.timestamp)
        }
    }

    /// The post that it edits or deletes, if it is a revision.
    pub(crate) fn revised_post(&self) -> Option<PostId> {
        let subject = (self.kind == Kind::Revision).then_some(&self.subject)?;
        Some(PostId { author: self.user, request: std::str::from_utf8(subject).ok()?.parse().ok()? })
    }

    /// The request id and payload of one of its entries. For an edited post, that is the first version.
    pub fn entry(&self, rows: &dyn Rows, entry: EntryId) -> Option<(RequestId, Payload)> {
        if let Some(PostId { request, .. }) = self.revised_post() {
            let row = RequestRow::<Payload>::get(rows, self.user, &request)?;
            let known = row.revisions.into_iter().find(|known| known.entry.id() == entry)?;
            return Some((known.request, Payload::revision(self.user, request, known.change)));
        }
        let row = self.row(rows)?;
        let cause = rows::decode_first::<Cause>(&row)?;
        let first = if cause.revised { RequestRow::get(rows, self.user, &cause.request)?.payload } else { None };
        Some((cause.request, first.or_else(|| Payload::from_row(self.kind, &row))?))
    }

    /// Lowers a cursor below all entries of this item.
    pub(crate) fn lower(&self, cursor: &mut VersionVector) {
        let first = EntryId { origin: self.timestamp.origin, seq: self.entries.seq };
        for EntryId { origin, seq } in std::iter::once(first).chain(self.entries.also.iter().copied()) {
            if cursor.get(origin) >= seq {
                cursor.set(origin, Seq(seq.0.saturating_sub(1)));
            }
        }
    }
}

impl Cached for Vec<Item> {
    fn heap_bytes(&self) -> usize {
        self.iter().map(|item| size_of::<Item>() + item.subject.len()).sum()
    }
}
