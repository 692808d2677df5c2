//! What operators take out of a cluster: every entry about people, posts and settings, but for what lets somebody in.
//!
//! The log says what is new, in causal order. What was cut from it comes from the tables: people, what there is between them,
//! posts, edits and deletes, what was done about posts, and at last what operators did. So each line needs only earlier ones,
//! and whoever has joined somebody has the posts in the timeline after an import, too. The log then goes on. A reader
//! continues anywhere, at any host, by the cursor of the last line that he has. A host that holds less than another one
//! tells some lines again, with the same request ids.

use serde::{Deserialize, Serialize};

use crate::error::{ErrorCode, Refusal};
use crate::id::{EntryId, PublicKey, RequestId, UserId, VersionVector};
use crate::limits;
use crate::service::entry::Entry;
use crate::service::found::Found;
use crate::service::keys;
use crate::service::kind::{KindId, Payload};
use crate::service::log::{self, LogReader};
use crate::service::names;
use crate::service::operators;
use crate::service::query::{Answer, QueryResult};
use crate::service::records;
use crate::service::rows::{Table, Walk};
use crate::service::set::{self, Set, SetRow, Setting, Subject, Value};
use crate::service::timeline;
use crate::service::topic::Topic;
use crate::service::view::View;
use crate::time::Hlc;

/// How far somebody has read.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ExportCursor {
    /// All of these entries were told.
    pub held: VersionVector,
    /// Where the tables are read, if the log no longer has what comes next.
    pub tables: Option<TablePlace>,
}

/// A place in the tables.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TablePlace {
    /// The entries that are told.
    upto: VersionVector,
    /// Which of the lists below.
    list: u8,
    /// The rows before this key were read.
    key: Vec<u8>,
}

/// One thing that happened.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exported {
    /// When.
    pub at: Hlc,
    /// Who did it.
    pub user: UserId,
    /// That person's name.
    pub name: String,
    /// That person's first key; none if operators did it.
    pub key: Option<PublicKey>,
    /// The idempotency key.
    pub request: RequestId,
    /// What was done.
    pub payload: Payload,
    /// The name of the person or the post that it is about.
    pub about: String,
    /// Whoever has this line goes on from here.
    pub cursor: ExportCursor,
}

/// What comes after a cursor, and where it ends.
pub(super) fn read(view: View<'_>, user: UserId, mut cursor: ExportCursor) -> QueryResult {
    if user != operators::id() {
        let message = "only operators may export: ask on a machine of the cluster, as the user who runs its processes";
        return Err(Refusal::new(ErrorCode::NotOperator, message));
    }
    if let Some(place) = &mut cursor.tables {
        // Rows of what is not here yet would be missed.
        place.upto = place.upto.common(view.upto);
    } else if !log::is_whole(view.rows, &cursor.held, view.upto) {
        cursor.tables = Some(TablePlace { upto: view.upto.clone(), list: 0, key: Vec::new() });
    }
    let mut page = Page { view, lines: Vec::new(), bytes: 0, rows: 0 };
    if cursor.tables.is_some() {
        page.read_tables(&mut cursor)
    } else {
        page.read_log(&mut cursor)
    }
    let more = cursor.tables.is_some() || !cursor.held.covers(view.upto);
    Ok(Answer::Exported { lines: page.lines, cursor, more })
}

/// Who did what, as others may know of it. Of what lets people in, that is only the end of a first key, whoever has ended it: an import would
/// let that key in again.
fn as_told(user: UserId, payload: Payload) -> Option<(UserId, Payload)> {
    let end_of =
        |person| Payload::Set(Set { setting: Setting::Device, subject: Subject::Key(person), value: Value::Off });
    match &payload {
        Payload::Set(set @ Set { subject: Subject::Key(key), .. }) if operators::shuts_out(set) => {
            Some((*key, end_of(*key)))
        }
        Payload::Set(set) if !set.setting.is_exported() && payload != end_of(user) => None,
        Payload::Trim(_) => None,
        Payload::Register(_) | Payload::Post(_) | Payload::Revision(_) | Payload::Set(_) => Some((user, payload)),
    }
}

/// Whether something that this person did belongs to a list.
type Belongs = fn(UserId, &Payload) -> bool;

/// The lists that together hold everything, each by its table and what of it belongs there.
const LISTS: [(Table, Belongs); 6] = [
    // In the order of the claims, so that an import gives a contested name to the same person.
    (Table::Names, |_, _| true),
    (Table::Settings, |user, payload| user != operators::id() && !is_about_post(payload)),
    (Table::Posts, |_, _| true),
    // Its other rows, removals and undone boosts, are settings.
    (Table::Topics, |_, payload| matches!(payload, Payload::Revision(_))),
    (Table::Settings, |user, payload| user != operators::id() && is_about_post(payload)),
    (Table::Settings, |user, _| user == operators::id()),
];

fn is_about_post(payload: &Payload) -> bool {
    matches!(payload, Payload::Set(Set { subject: Subject::Post(_), .. }))
}

/// An answer that is being filled.
struct Page<'a> {
    view: View<'a>,
    lines: Vec<Exported>,
    bytes: usize,
    /// Rows and entries that were looked at.
    rows: usize,
}

impl Page<'_> {
    fn is_full(&self) -> bool {
        self.rows >= limits::EXPORT_ROWS_MAX
            || self.lines.len() >= limits::EXPORT_LINES_MAX
            || self.bytes >= limits::ANSWER_BYTES_MAX
    }

    fn tell(&mut self, at: Hlc, user: UserId, (request, payload): (RequestId, Payload), cursor: &ExportCursor) {
        let Some((user, payload)) = as_told(user, payload) else { return };
        if self.is_replaced(at, user, &payload) {
            return;
        }
        let registered = names::registration(self.view.rows, user);
        let key = registered.map(|(_, row)| row.registered.key);
        if key.is_none() && user != operators::id() {
            return;
        }
        let name = if key.is_some() { names::shown_or_id(self.view.rows, user) } else { String::new() };
        let about = payload.concerned(self.view.rows, user);
        let line = Exported { at, user, name, key, request, payload, about, cursor: cursor.clone() };
        self.bytes += timeline::line_bytes(records::encode(&line.payload).len(), 2 * self.view.upto.len());
        self.lines.push(line);
    }

    /// Whether a text that somebody left about oneself is another one by now, or none. Nobody is shown it any more.
    fn is_replaced(&self, at: Hlc, user: UserId, payload: &Payload) -> bool {
        let Payload::Set(Set { setting, subject: Subject::Oneself, value: Value::Text(_) }) = payload else {
            return false;
        };
        set::last(self.view.rows, user, *setting, &Subject::Oneself).is_some_and(|(last, _)| last.hlc > at)
    }

    fn read_log(&mut self, cursor: &mut ExportCursor) {
        let from = cursor.held.clone();
        for record in LogReader::between(self.view.rows, &from, self.view.upto) {
            self.rows += 1;
            let known = std::mem::replace(&mut cursor.held, VersionVector::new());
            let entry = Entry::decode(&record.bytes).ok();
            let new = entry.filter(|entry| self.is_new(entry, &known));
            cursor.held = known;
            cursor.held.raise(record.id.origin, record.id.seq);
            if let Some(entry) = new {
                self.tell(entry.hlc, entry.user, (entry.request, entry.payload), cursor);
            }
            if self.is_full() {
                return;
            }
        }
    }

    /// Whether an entry still counts, and no earlier one has told the same. The log may have texts that are deleted by now.
    fn is_new(&self, entry: &Entry, told: &VersionVector) -> bool {
        let rows = self.view.rows;
        if let Payload::Revision(revision) = &entry.payload {
            let row = records::request(rows, revision.post.author, &revision.post.request);
            return row.is_some_and(|row| row.revisions.iter().any(|known| known.entry.id() == entry.id));
        }
        let Some(row) = records::request(rows, entry.user, &entry.request) else { return false };
        let first = row.entries.first().map(|first| first.content);
        let is_repeat = row.entries.iter().any(|known| known.id() != entry.id && told.holds(known.id()));
        first == Some(records::content(&entry.payload))
            && !is_repeat
            && row.with_payload(rows, entry.user).payload.is_some()
    }

    fn read_tables(&mut self, cursor: &mut ExportCursor) {
        while let Some(TablePlace { upto, list, key }) = cursor.tables.clone() {
            let Some((table, belongs)) = LISTS.get(usize::from(list)) else {
                cursor.held.merge(&upto);
                cursor.tables = None;
                return;
            };
            let mut next = None;
            let revisions = Topic::Revisions.key();
            let is_topics = *table == Table::Topics;
            let (from, to) =
                if is_topics { (revisions.clone().max(key), keys::end(&revisions)) } else { (key, Vec::new()) };
            let view = View::new(self.view.rows, &upto);
            view.rows.ascend(*table, &from, &to, &mut |key, value| {
                if self.is_full() {
                    next = Some(key.to_vec());
                    return Walk::Stop;
                }
                self.rows += 1;
                let new = effect(view, *table, key, value, &cursor.held);
                if let Some((found, done)) = new.filter(|(found, done)| belongs(found.author, &done.1)) {
                    let tables = Some(TablePlace { upto: upto.clone(), list, key: keys::after(key) });
                    let after = ExportCursor { held: cursor.held.clone(), tables };
                    self.tell(found.timestamp.hlc, found.author, done, &after);
                }
                Walk::On
            });
            let is_full = next.is_some();
            let (list, key) = next.map_or((list.saturating_add(1), Vec::new()), |key| (list, key));
            cursor.tables = Some(TablePlace { upto, list, key });
            if is_full {
                return;
            }
        }
    }
}

/// What a row says that was done, unless it was told before.
fn effect(
    view: View<'_>,
    table: Table,
    key: &[u8],
    value: &[u8],
    told: &VersionVector,
) -> Option<(Found, (RequestId, Payload))> {
    let found = match table {
        Table::Names => {
            let (_, timestamp, author) = keys::parse_name(key)?;
            // Who has registered twice has the first name.
            let (_, row) = names::registration(view.rows, author).filter(|(first, _)| *first == timestamp)?;
            Found { timestamp, author, entries: row.cause.entries, kind: KindId::Register, subject: Vec::new() }
        }
        Table::Settings => {
            let (author, timestamp) = (keys::parse_user(key.get(..keys::USER)?)?, set::parse_timestamp(key)?);
            let SetRow { cause, set } = records::decode(value)?;
            let subject = set::subject(set.setting, &set.subject);
            Found { timestamp, author, entries: cause.entries, kind: KindId::Set, subject }
        }
        Table::Posts | Table::Topics => Found::read(view, table, key, value)?,
        Table::Meta | Table::Log | Table::Users | Table::Requests | Table::SettingsBySubject => {
            return None;
        }
    };
    let (entries, origin) = (&found.entries, found.timestamp.origin);
    if !entries.any_in(view.upto, origin) || entries.any_in(told, origin) {
        return None;
    }
    let done = found.done(view, EntryId { origin, seq: entries.seq })?;
    Some((found, done))
}
