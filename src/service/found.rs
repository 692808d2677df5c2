//! Effects as lists name them: what was done, when, by whom, and by which entries.

use crate::id::{EntryId, RequestId, Seq, UserId, VersionVector};
use crate::service::entry::Timestamp;
use crate::service::keys;
use crate::service::kind::{KindId, Payload};
use crate::service::post::{self, PostId};
use crate::service::records::{self, Carriers, Cause};
use crate::service::revision::Revision;
use crate::service::rows::Table;
use crate::service::topic::TopicRow;
use crate::service::view::View;

/// An effect in a list.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Found {
    pub(super) timestamp: Timestamp,
    pub(super) author: UserId,
    pub(super) entries: Carriers,
    pub(super) kind: KindId,
    pub(super) subject: Vec<u8>,
}

impl Found {
    /// Reads a row of a list, if the effect may be seen.
    pub(super) fn read(view: View<'_>, table: Table, key: &[u8], value: &[u8]) -> Option<Self> {
        Self::parse(table, key, value).filter(|found| found.is_in(view))
    }

    /// Whether the effect may be seen.
    pub(super) fn is_in(&self, view: View<'_>) -> bool {
        self.entries.any_in(view.upto, self.timestamp.origin)
    }

    /// Reads a row of a list.
    pub(super) fn parse(table: Table, key: &[u8], value: &[u8]) -> Option<Self> {
        let (timestamp, author) = keys::parse_listed(key)?;
        let TopicRow { entries, kind, subject } = if table == Table::Topics {
            records::decode(value)?
        } else {
            TopicRow { entries: records::decode_first(value)?, kind: KindId::Post, subject: Vec::new() }
        };
        Some(Self { timestamp, author, entries, kind, subject })
    }

    /// A post, if it is there and may be seen.
    pub(super) fn post(view: View<'_>, post: &PostId) -> Option<Self> {
        let (timestamp, row) = post::find(view.rows, post)?;
        let entries = records::decode_first::<Cause>(&row)?.entries;
        let found = Self { timestamp, author: post.author, entries, kind: KindId::Post, subject: Vec::new() };
        found.is_in(view).then_some(found)
    }

    /// The row of the effect.
    pub(super) fn row(&self, view: View<'_>) -> Option<Vec<u8>> {
        let (table, key) = self.kind.place(self.author, &self.subject, self.timestamp);
        view.rows.get(table, &key)
    }

    /// What one of its entries held, and the request: of a post that was edited since, the first text.
    pub(super) fn done(&self, view: View<'_>, entry: EntryId) -> Option<(RequestId, Payload)> {
        if self.kind == KindId::Revision {
            let request = std::str::from_utf8(&self.subject).ok()?.parse().ok()?;
            let row = records::request(view.rows, self.author, &request)?;
            let known = row.revisions.into_iter().find(|known| known.entry.id() == entry)?;
            let post = PostId { author: self.author, request };
            let revision = Revision { post, text: known.text, presentation: known.presentation };
            return Some((known.request, Payload::Revision(revision)));
        }
        let row = self.row(view)?;
        let cause = records::decode_first::<Cause>(&row)?;
        let first = match cause.revised {
            true => records::request(view.rows, self.author, &cause.request)?.payload,
            false => None,
        };
        Some((cause.request, first.or_else(|| self.kind.payload(&row))?))
    }

    /// The timestamp that the effect had when only the view's entries were known.
    pub(super) fn timestamp_in(&self, view: View<'_>) -> Timestamp {
        if self.entries.also.is_empty() {
            return self.timestamp;
        }
        let cause = self.row(view).and_then(|row| records::decode_first::<Cause>(&row));
        cause.map_or(self.timestamp, |cause| view.first_seen(self.author, self.timestamp, &cause))
    }

    /// Lowers a cursor below this effect.
    pub(super) fn lower(&self, cursor: &mut VersionVector) {
        let own = EntryId { origin: self.timestamp.origin, seq: self.entries.seq };
        for EntryId { origin, seq } in std::iter::once(own).chain(self.entries.also.iter().copied()) {
            if cursor.get(origin) >= seq {
                cursor.set(origin, Seq(seq.0.saturating_sub(1)));
            }
        }
    }
}
