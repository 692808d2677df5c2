//! The things that derived rows are computed from, and ranges of them.

use crate::replica::keys::{self, Timestamp};
use crate::replica::payload::Effect;
use crate::replica::rows::{Rows, Table, Walk};
use crate::social::tables::{posts, records};
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::record::RecordKey;

/// An account with all its registrations, a post, or a record with all its writes. It need not exist.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Source {
    pub(super) table: Table,
    /// The prefix of its rows' keys.
    pub(super) key: Vec<u8>,
}

impl Source {
    /// The tables that hold sources, in ascending order.
    pub(super) const TABLES: [Table; 3] = [Table::Users, Table::Posts, Table::Settings];

    pub(super) fn post(author: UserId, at: Timestamp) -> Self {
        Self { table: Table::Posts, key: posts::key(author, at) }
    }

    pub(super) fn record(owner: UserId, collection: Collection, key: &RecordKey) -> Self {
        Self { table: Table::Settings, key: records::prefix(owner, collection, key) }
    }

    /// The source that an effect is part of.
    pub(super) fn of_effect(effect: &Effect<'_, Kind>) -> Option<Self> {
        let owned = |table| Some(Self { table, key: [&effect.user.0[..], effect.subject].concat() });
        match effect.kind {
            Kind::Register => owned(Table::Users),
            Kind::Record => owned(Table::Settings),
            Kind::Post => Some(Self::post(effect.user, effect.at)),
            Kind::Trim | Kind::Revision => None,
        }
    }

    /// The source that a row is part of or refers to.
    fn of_row(table: Table, key: &[u8]) -> Option<Self> {
        match table {
            Table::Users | Table::Settings => {
                Some(Self { table, key: key.split_last_chunk::<{ keys::TIMESTAMP }>()?.0.to_vec() })
            }
            Table::Posts | Table::Topics => keys::parse_listed(key).map(|(at, author)| Self::post(author, at)),
            Table::SettingsBySubject => {
                let (subject, owner) = key.split_last_chunk::<{ keys::USER }>()?;
                Some(Self { table: Table::Settings, key: [owner, subject].concat() })
            }
            Table::Meta | Table::Log | Table::Names | Table::Requests => None,
        }
    }

    /// Identifies it among the sources of all tables, in the order in which they are built.
    pub(super) fn id(&self) -> Vec<u8> {
        [&[self.table as u8], &self.key[..]].concat()
    }
}

/// The sources that the rows with a prefix are part of or refer to.
#[derive(Debug)]
pub(super) struct Span {
    pub(super) table: Table,
    pub(super) prefix: Vec<u8>,
    /// The key at which the remaining sources start.
    pub(super) from: Vec<u8>,
}

impl Span {
    pub(super) fn new(table: Table, prefix: Vec<u8>) -> Self {
        Self { table, from: prefix.clone(), prefix }
    }

    /// Takes the next source, with one seek.
    pub(super) fn take(&mut self, rows: &dyn Rows) -> Option<Source> {
        let mut found = None;
        rows.ascend(self.table, &self.from, &keys::end(&self.prefix), &mut |key, _| {
            found = Source::of_row(self.table, key).map(|source| (source, keys::after(key)));
            if found.is_some() { Walk::Stop } else { Walk::On }
        });
        let (source, next) = found?;
        self.from = if source.table == self.table { keys::end(&source.key).max(next) } else { next };
        Some(source)
    }
}
