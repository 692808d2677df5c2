//! Export: every entry about accounts, posts and records, except credentials.
//!
//! The log gives what is new, in causal order. What was truncated from it comes from the tables, in passes that are
//! ordered so that each item needs only earlier ones. A reader continues at any host, with the cursor of the last item. A
//! host that holds less than the previous one repeats some items, with the same request ids.

mod boosts;
mod follows;
mod tables;

#[cfg(test)]
mod tests;

use crate::replica::entry;
use crate::replica::log::{self, LogReader};
use crate::replica::payload::Payload as _;
use crate::replica::requests::RequestRow;
use crate::replica::rows::{self, Rows};
use crate::social::compaction::removed;
use crate::social::posts::withdrawal;
use crate::social::tables::item::Item;
use crate::social::tables::policy::{Declared, Flag};
use crate::social::tables::schema;
use crate::social::tables::schema::Entry;
use crate::social::tables::view::View;
use crate::social::tables::{names, posts, records};
use crate::social::timelines::{self, repair_notices};
use crate::social::transfer::imported_ids;
use crate::social::viewer::{Follows, Viewer};
use crate::social::{dates, moderation};
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{RequestId, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::activity_id;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::{PostId, Restriction, Revision};
use gaggle_protocol::model::record::{Record, RecordKey, Value, operator_id};
use gaggle_protocol::model::remote::FEDERATED_SINCE;
use gaggle_protocol::model::requests::export::{ExportCursor, ExportItem, TablePlace};
use gaggle_protocol::model::requests::query::Scope;
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::users::personal::{FilterRule, ListMember};

/// One page of the entries after a cursor.
pub(crate) fn read(
    view: View<'_>,
    user: UserId,
    mut cursor: ExportCursor,
    scope: Scope,
) -> Result<QueryResponse, Refusal> {
    if user != operator_id() {
        let message =
            "only operators may export: run it on a machine of the cluster, as the user that runs its processes";
        return Err(Refusal::new(ErrorCode::NotOperator, message));
    }
    if let Some(place) = &mut cursor.tables {
        // The walk would miss the rows of entries that are not here yet.
        place.upto = place.upto.common(view.upto);
    } else if !log::is_whole(view.rows, &cursor.held, view.upto) {
        cursor.tables = Some(TablePlace { upto: view.upto.clone(), list: 0, key: Vec::new() });
    }
    let mut page =
        Page { viewer: Viewer::new(view, user).within(scope).moderating(), items: Vec::new(), bytes: 0, scanned: 0 };
    if cursor.tables.is_some() {
        tables::walk(view, &mut cursor, &mut page);
    } else {
        page.read_log(&mut cursor);
    }
    let more = cursor.tables.is_some() || !cursor.held.covers(view.upto);
    Ok(QueryResponse::Exported { items: page.items, cursor, more })
}

/// The account and payload with which an entry is exported, if it is.
///
/// Of credentials, only the revocation of a first key is exported: an import would otherwise accept that key again.
fn exported(user: UserId, payload: Payload) -> Option<(UserId, Payload)> {
    let revocation =
        |user| Payload::Record(Record { collection: Collection::Device, key: RecordKey::Id(user), value: Value::Off });
    match &payload {
        Payload::Record(record @ Record { key: RecordKey::Id(account), .. }) if record.is_lockout() => {
            Some((*account, revocation(*account)))
        }
        Payload::Record(record) if !record.collection.is_exported() && payload != revocation(user) => None,
        Payload::Trim(_) => None,
        Payload::Register(_) | Payload::Post(_) | Payload::Revision(_) | Payload::Record(_) => Some((user, payload)),
    }
}

/// An entry without what it says about other servers; `None` if that is all. Those keep their own data, and a cluster that
/// imports this one is a new site to them.
fn without_remote(rows: &dyn Rows, user: UserId, id: &RequestId, mut payload: Payload) -> Option<Payload> {
    // The log and the deletes of an account can outlast it.
    let id = if let Payload::Revision(revision) = &payload { &revision.post.request } else { id };
    if activity_id::parse(id).is_some() && names::registration(rows, user).is_none() {
        return None;
    }
    if !records::is_in_use(rows, Collection::RemoteHandle) && payload.since() < FEDERATED_SINCE {
        return Some(payload);
    }
    let is_remote = |user: UserId| names::is_remote(rows, user);
    match &mut payload {
        Payload::Post(post) => {
            post.extension.federated = None;
            post.extension
                .restriction
                .iter_mut()
                .for_each(|restriction| restriction.recipients.retain(|user| !is_remote(*user)));
            post.reply_to.take_if(|parent| is_remote(parent.author));
            post.extension.quote.take_if(|quoted| is_remote(quoted.author));
        }
        Payload::Revision(Revision { change, .. }) => {
            change.federated = None;
            change.parent.take_if(|parent| is_remote(parent.author));
        }
        Payload::Record(Record {
            key: RecordKey::Account(other) | RecordKey::Post(PostId { author: other, .. }),
            ..
        }) if is_remote(*other) => {
            return None;
        }
        Payload::Record(Record { collection: Collection::ListMember, value, .. })
            if value.get::<ListMember>().is_some_and(|member| is_remote(member.account)) =>
        {
            return None;
        }
        Payload::Register(_) | Payload::Record(_) | Payload::Trim(_) => {}
    }
    (!is_remote(user)).then_some(payload)
}

/// Whether an entry has ended with the account that wrote it. A mirror still needs the tombstones of that profile.
fn has_ended(rows: &dyn Rows, user: UserId, payload: &Payload) -> bool {
    let ends = match payload {
        Payload::Record(record) if record.collection == Collection::Report => !moderation::keeps_reports(rows, user),
        Payload::Record(Record { key: RecordKey::Own, value: Value::Off, .. }) => false,
        Payload::Record(record) if record.collection.ends_with_owner() => true,
        Payload::Record(_) => !payload.media_files().is_empty(),
        // Another host may have accepted a post while the account was deleted.
        Payload::Post(_) => true,
        Payload::Revision(revision) => !revision.change.is_delete(),
        Payload::Register(_) | Payload::Trim(_) => false,
    };
    ends && moderation::deleted_at(rows, user).is_some()
}

/// The post that an entry deletes.
fn deleted(payload: &Payload) -> Option<&PostId> {
    let Payload::Revision(Revision { post, change, .. }) = payload else { return None };
    change.is_delete().then_some(post)
}

/// Whether an entry is a delete that stands for a trim, or that withdraws a post that was never published.
fn is_internal(rows: &dyn Rows, request: &RequestId, payload: &Payload) -> bool {
    deleted(payload).is_some_and(|post| match request.as_str() {
        withdrawal::REQUEST => posts::request(rows, post).is_none_or(|row| row.entries.is_empty()),
        other => other == dates::retention::REQUEST,
    })
}

/// Whether an entry edits a post that a repair has yet to bring, so that its audience is unknown.
fn edits_missing_post(rows: &dyn Rows, payload: &Payload) -> bool {
    let Payload::Revision(Revision { post, change, .. }) = payload else { return false };
    !change.is_delete() && posts::request(rows, post).is_none_or(|row| row.entries.is_empty())
}

/// The restriction of the restricted post that an entry creates, revises or marks.
fn restriction(rows: &dyn Rows, payload: &Payload) -> Option<Restriction> {
    match payload {
        Payload::Post(post) => post.extension.restriction.clone(),
        Payload::Record(Record { collection: Collection::FilterRule, value, .. }) => match value.get()? {
            FilterRule::Post(post, _) => posts::restriction(rows, &post),
            FilterRule::Keyword(..) => None,
        },
        Payload::Revision(Revision { post, .. }) | Payload::Record(Record { key: RecordKey::Post(post), .. }) => {
            posts::restriction(rows, post)
        }
        Payload::Register(_) | Payload::Record(_) | Payload::Trim(_) => None,
    }
}

/// A response that is being filled.
struct Page<'a> {
    viewer: Viewer<'a>,
    items: Vec<ExportItem>,
    bytes: usize,
    /// The rows and entries that were read.
    scanned: usize,
}

impl Page<'_> {
    fn is_full(&self) -> bool {
        self.scanned >= limits::EXPORT_ROWS_MAX
            || self.items.len() >= limits::EXPORT_LINES_MAX
            || self.bytes >= limits::ANSWER_BYTES_MAX
    }

    /// Whether an entry concerns no post for members only, or the reader may know those.
    fn is_admitted(&self, user: UserId, payload: &Payload) -> bool {
        let viewer = &self.viewer;
        if let Payload::Post(post) = payload {
            return viewer.admits(user, post.presentation.as_deref(), post.extension.members_only);
        }
        let (Payload::Revision(Revision { post, .. }) | Payload::Record(Record { key: RecordKey::Post(post), .. })) =
            payload
        else {
            return true;
        };
        viewer.admits_post(post)
    }

    fn push(&mut self, at: Hlc, user: UserId, (request, payload): (RequestId, Payload), cursor: &ExportCursor) {
        let view = self.viewer.view;
        // A reader that had not passed the repaired entry gets it from the tables.
        if let Some(entry) = repair_notices::resolve(view.rows, &payload).filter(|entry| cursor.held.holds(entry.id)) {
            return self.push(entry.hlc, entry.user, (entry.request, entry.payload), cursor);
        }
        let (at, user, payload) = removed::tombstone(view.rows, &request, &payload).unwrap_or((at, user, payload));
        let payload = without_remote(view.rows, user, &request, payload);
        let is_private_boost = payload.as_ref().is_some_and(|payload| boosts::is_private(view, at, user, payload));
        let Some((user, mut payload)) =
            payload.and_then(|payload| exported(user, payload)).filter(|(user, payload)| {
                !self.is_replaced(at, *user, payload) && !is_internal(view.rows, &request, payload)
            })
        else {
            return;
        };
        if has_ended(view.rows, user, &payload) {
            return;
        }
        if self.viewer.scope == Scope::Public
            && let Payload::Record(Record { collection, .. }) = &payload
            && (collection.is_scheduled() || collection.has(Flag::Confidential))
        {
            return;
        }
        let restriction = restriction(view.rows, &payload);
        if edits_missing_post(view.rows, &payload) || !self.viewer.may_know(user, restriction.as_ref()) {
            return;
        }
        if !self.is_admitted(user, &payload) || (is_private_boost && self.viewer.scope == Scope::Public) {
            return;
        }
        if let Payload::Post(post) = &mut payload {
            post.extension.app = None;
            post.extension.former = None;
            post.extension.restriction.iter_mut().for_each(|restriction| restriction.exclusions = None);
            post.reply_to.take_if(|parent| !self.viewer.may_know_parent(parent, &post.extension));
        } else if let Payload::Revision(Revision { change, .. }) = &mut payload {
            // An older reader would reject these.
            change.restriction = None;
            change.exclusions = None;
            change.parent.take_if(|id| !self.viewer.may_know_stored_post(id));
        }
        // A post that retention has forgotten may have been restricted.
        if let Payload::Record(Record { key: RecordKey::Post(post), value: Value::On, .. }) = &payload
            && self.viewer.scope == Scope::Public
            && posts::request(view.rows, post).is_none()
        {
            return;
        }
        let key = names::registration(view.rows, user).map(|(_, row)| row.registered.key);
        if key.is_none() && user != operator_id() {
            return;
        }
        let name = if key.is_some() { names::shown_or_id(view.rows, user) } else { String::new() };
        let about = schema::concerns(&payload, view.rows, user);
        let restricted = restriction.as_ref().map(|restriction| restriction.visibility);
        let mut post_recipients = deleted(&payload).and(restriction).map(|restriction| restriction.recipients);
        post_recipients.iter_mut().for_each(|all| all.retain(|user| !names::is_remote(view.rows, *user)));
        self.bytes += timelines::item_bytes(rows::encode(&(&payload, &post_recipients)).len(), 2 * view.upto.len());
        let post_created = deleted(&payload).and_then(|post| imported_ids::ambiguous_date(view.rows, post));
        let is_pending = follows::is_pending(view.rows, cursor, user, &payload).then_some(true);
        self.items.push(ExportItem {
            post_recipients,
            post_created,
            is_private_boost: is_private_boost.then_some(true),
            is_pending,
            key,
            about,
            restricted,
            ..ExportItem::from_parts(at, user, name, request, payload, cursor.clone())
        });
    }

    /// Whether a later write has replaced, cleared or ended this value. No reader sees it any more.
    fn is_replaced(&self, at: Hlc, user: UserId, payload: &Payload) -> bool {
        let Payload::Record(Record { collection, key, value: value @ (Value::Text(_) | Value::Typed(_)), .. }) =
            payload
        else {
            return false;
        };
        let view = self.viewer.view;
        let has_later =
            |collection| records::last(view.rows, user, collection, key).is_some_and(|(last, _)| last.hlc > at);
        // These count only after their mute or follow, and the tables do not keep that order for an import.
        let has_ended = if *collection == Collection::ListMember {
            let followed = |member: ListMember| Follows::new(view).requested_at(user, member.account);
            value.get().and_then(followed).is_some_and(|since| since.hlc > at)
        } else {
            *collection == Collection::MuteOptions
                && records::last(view.rows, user, Collection::Mute, key).is_none_or(|(muted, _)| muted.hlc > at)
        };
        has_ended || has_later(*collection)
    }

    fn read_log(&mut self, cursor: &mut ExportCursor) {
        let view = self.viewer.view;
        let from = cursor.held.clone();
        for record in LogReader::between(view.rows, &from, view.upto) {
            if self.is_full() {
                return;
            }
            self.scanned += 1;
            let new = entry::decode(&record.bytes).ok().filter(|entry| self.is_new(entry, &cursor.held));
            let before = cursor.clone();
            cursor.held.raise(record.id.origin, record.id.seq);
            let Some(entry) = new else { continue };

            let Some(decided) = follows::decided_by(view.rows, &entry, &before.held, &cursor.held) else {
                // A walk over the tables finds the same follows, and can continue on another page.
                let tables = Some(TablePlace { upto: view.upto.clone(), list: 0, key: Vec::new() });
                *cursor = ExportCursor { tables, ..before };
                return;
            };
            let first = self.items.len();
            self.push(
                entry::backdated(&entry).unwrap_or(entry.hlc),
                entry.user,
                (entry.request, entry.payload),
                cursor,
            );
            for (follow, entry) in decided {
                self.push(follow.timestamp.hlc, follow.user, entry, cursor);
            }
            // A reader that stops between these items must get the rest.
            let count = self.items.len().saturating_sub(1).max(first);
            self.items[first..count].iter_mut().for_each(|item| item.cursor = before.clone());
        }
    }

    /// Whether an entry still counts and repeats no delivered one. The log may hold texts that are deleted by now.
    fn is_new(&self, entry: &Entry, delivered: &VersionVector) -> bool {
        let rows = self.viewer.view.rows;
        if let Payload::Revision(revision) = &entry.payload {
            let row = RequestRow::<Payload>::get(rows, revision.post.author, &revision.post.request);
            return row.is_some_and(|row| row.revisions.iter().any(|known| known.entry.id() == entry.id));
        }
        let Some(row) = RequestRow::<Payload>::get(rows, entry.user, &entry.request) else { return false };
        let is_retry = row.entries.iter().any(|known| known.id() != entry.id && delivered.holds(known.id()));
        // Two attempts may name different exclusions. One that is not visible yet will count as the retry.
        let first = row.entries.iter().find(|known| self.viewer.view.upto.holds(known.id()));
        first.map(|first| first.content) == Some(entry::content(&entry.payload))
            && !is_retry
            && row.with_payload(rows, entry.user).payload.is_some()
    }
}

impl tables::Sink for Page<'_> {
    fn is_full_before_row(&mut self) -> bool {
        let is_full = self.is_full();
        self.scanned += 1;
        is_full
    }

    fn push_item(&mut self, item: &Item, entry: (RequestId, Payload), cursor: &ExportCursor) {
        self.push(item.timestamp.hlc, item.user, entry, cursor);
    }
}
