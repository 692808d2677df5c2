//! What admission and exports do about writes that compaction has removed.

use uuid::Uuid;

use super::plan;
use crate::replica::cutoff::{self, Scope};
use crate::replica::payload::Payload as _;
use crate::replica::rows::Rows;
use crate::replica::{keys, request_age};
use crate::social::admission::record_admission::resolve;
use crate::social::context::Context;
use crate::social::tables::policy::{Declared, KeyType};
use crate::social::tables::records;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::operation::Operation;

const REPLACED: &str = "a later write has replaced this one: nothing to do";

/// Rejects a write that may be the repetition of a removed one.
///
/// A cutoff in the future was made while all clocks were wrong, and must not block its record until then. The write is then
/// admitted under the returned id, to which cutoffs do not apply.
pub(crate) fn check_id(cx: Context<'_>, op: &Operation) -> Result<Option<RequestId>, Refusal> {
    let (Operation::Record(request), id) = (op, cx.id) else { return Ok(None) };
    let last_cutoff = || records::scope(&resolve(cx, request).ok()?, cx.user).cutoff::<Payload>(cx.rows);
    if request.collection == Collection::ScheduledPost && last_cutoff().and_then(cutoff::ended_at).is_some() {
        let code = if cx.is_import() { ErrorCode::AlreadyJoined } else { ErrorCode::BadRequest };
        return Err(Refusal::new(code, "the post with this key was already published or cancelled: use a new key"));
    }
    let may_have_text = Payload::may_have_text(&[request.collection as u8]);
    if may_have_text && Scope::Request(cx.user, id.clone()).cutoff::<Payload>(cx.rows).is_some() {
        // Jobs take this for success, as they do while the write is stored.
        let code = if cx.is_import() { ErrorCode::AlreadyJoined } else { ErrorCode::IdReused };
        return Err(Refusal::new(code, REPLACED));
    }
    // An import has respelled the ids that it did not find.
    let imported = || RequestId::from(Uuid::try_parse(id.as_str()).ok().filter(|_| cx.is_import())?).uuid();
    let Some(uuid) = id.uuid().or_else(imported) else { return Ok(None) };
    let Some(cutoff) = last_cutoff().filter(|cutoff| uuid <= *cutoff) else {
        return Ok(None);
    };
    if cx.is_import() {
        return Err(Refusal::new(ErrorCode::AlreadyJoined, REPLACED));
    }
    if request_age::made_at(&cutoff.into()) > Some(cx.wall)
        && let Ok(untimed) = uuid.simple().to_string().parse()
    {
        return Ok(Some(untimed));
    }
    let message = format!("the id {id} is older than the kept history of this record: check the clock of your machine");
    Err(Refusal::new(ErrorCode::TooOld, message))
}

/// The last tombstone of a record, with its time and owner, if this entry is the cutoff that removed it. Both have the same
/// request id. A reader of an earlier export would otherwise keep the record.
pub(crate) fn tombstone(rows: &dyn Rows, id: &RequestId, payload: &Payload) -> Option<(Hlc, UserId, Payload)> {
    let Scope::Writes(owner, subject) = payload.cutoff_scope()? else { return None };
    let ended = cutoff::ended_at(id.uuid()?);
    let collection = Collection::of_key(&subject).filter(|found| ended.is_some() || plan::drops_tombstones(*found))?;
    let key = subject.get(1..)?;
    let key = match collection.policy().key {
        KeyType::Account => RecordKey::Account(keys::parse_user(key)?),
        KeyType::Id => RecordKey::Id(keys::parse_user(key)?),
        KeyType::Tag => RecordKey::Tag(std::str::from_utf8(key.strip_suffix(&[0])?).ok()?.parse().ok()?),
        KeyType::Own | KeyType::Post | KeyType::OwnPost => return None,
    };
    // The latest time that it can have had, so that it follows all that it undid.
    let latest = request_age::made_at(id)?.0.saturating_add(micros(limits::REQUEST_MEMORY));
    let at = Hlc::at(Wall(ended.map_or(latest, |ended| ended.0 + 1_000)));
    let is_gone = records::last(rows, owner, collection, &key).is_none();
    is_gone.then_some((at, owner, Payload::Record(Record { collection, key, value: Value::Off })))
}
