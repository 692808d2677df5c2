//! Admission: a request becomes an entry, or finds that it already is one, or is refused.
//!
//! Runs in the transaction that commits the entry, on all that the host holds, whether readers see it yet or not: no second
//! request can slip between the look and the write. People read the messages of refusals: each says what happened, to
//! what, and what to do.

use serde::{Deserialize, Serialize};

use crate::error::{ErrorCode, Refusal};
use crate::id::{EntryId, PublicKey, RequestId, UserId, VersionVector};
use crate::limits;
use crate::service::entry::Entry;
use crate::service::kind::Asker;
pub use crate::service::kind::WriteOp;
use crate::service::records::{self, RequestRow};
pub use crate::service::register::{AdmissionRules, Source};
use crate::service::rows::Rows;
use crate::service::set::{Set, Subject};
use crate::service::{device, memory, names, operators, people};
use crate::time::{Hlc, Wall, micros};

/// A write that a person asks for, before it has a place in any log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WriteRequest {
    /// Who asks: the connection's proven key.
    pub key: PublicKey,
    /// The idempotency key.
    pub id: RequestId,
    /// What is asked.
    pub op: WriteOp,
    /// What the topology and the primary say.
    pub rules: AdmissionRules,
}

/// A write that has its place.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Accepted {
    /// The entry that has the effect: of this request, or of an earlier one with the same id.
    pub entry: EntryId,
    /// Its time.
    pub hlc: Hlc,
    /// The person's id.
    pub user: UserId,
    /// What the write concerns, as people know it: a person's name, a post's id, or a hashtag.
    pub name: String,
}

/// What became of one request.
pub type AdmissionResult = Result<Accepted, Refusal>;

/// What admission needs to know besides the rows.
#[derive(Debug, Clone, Copy)]
pub struct AdmissionContext<'a> {
    /// The next entry's name; used up only if the request makes an entry.
    pub next: EntryId,
    /// The host's clock so far: the next timestamp is above it.
    pub hlc: Hlc,
    /// The time when the batch was made.
    pub wall: Wall,
    /// Posts of an earlier time are not kept.
    pub trim: Hlc,
    /// What the host holds. Rows of a snapshot may be of more entries, which may never come.
    pub held: &'a VersionVector,
    /// What every process of the cluster understands.
    pub version: u16,
}

/// What becomes of a request that is not refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Admission {
    /// It is an entry, to be appended to the log and applied; [`accepted`] then gives its answer.
    New(Entry),
    /// It has had its effect before.
    Known(Accepted),
}

/// Turns a request into an entry, or finds the earlier one.
pub fn admit(rows: &dyn Rows, context: &AdmissionContext<'_>, request: &WriteRequest) -> Result<Admission, Refusal> {
    let is_import = request.rules.source == Source::Import;
    let imported = is_import.then(|| imported(rows, request.clone()));
    let request = imported.as_ref().unwrap_or(request);
    let (key, id, rules) = (request.key, &request.id, &request.rules);
    // An export names a person by the first key, which may be revoked by now.
    let user = if is_import { UserId::of(&key) } else { device::speaker(rows, UserId::of(&key))? };
    let asker = Asker { rows, held: context.held, user, key, id, wall: context.wall, rules };
    let user = request.op.author(asker);
    if !is_import && user != asker.user {
        // A new device is nobody's yet.
        operators::check_person(rows, user)?;
    }
    if let Some((entry, hlc, payload)) = request.op.done_before(asker) {
        let name = payload.concerned(rows, user);
        return Ok(Admission::Known(Accepted { entry, hlc, user, name }));
    }
    if let Some(mut row) = records::request(rows, user, &request.id) {
        row.entries.retain(|entry| context.held.holds(entry.id()));
        if !row.entries.is_empty() {
            return earlier(Asker { user, ..asker }, &row, request).map(Admission::Known);
        }
    }
    if !is_import {
        check_age(context, &request.id)?;
    }
    if request.op.needs_name(rules.source) && names::registration(rows, user).is_none() {
        return Err(people::not_registered());
    }
    let payload = request.op.admit(asker)?;
    if rules.in_debt.contains(&user) && !request.op.revokes() {
        let message = "you have written far more than one person may in a day: wait some days, or ask who runs this cluster to restart it";
        return Err(Refusal::new(ErrorCode::OverBudget, message));
    }
    payload.check_version(context.version)?;
    let hlc = context.hlc.tick_at(context.wall, context.next.origin);
    let (request, after) = (request.id.clone(), VersionVector::new());
    Ok(Admission::New(Entry { id: context.next, hlc, user, request, after, payload }))
}

/// The same with the ids that requests and posts of another cluster have here.
fn imported(rows: &dyn Rows, mut request: WriteRequest) -> WriteRequest {
    let here = |author, id: &RequestId| memory::imported(id, |id| records::request(rows, author, id).is_some());
    let post = match &mut request.op {
        WriteOp::Post(post) => post.reply_to.as_mut(),
        WriteOp::Revision(revision) => Some(&mut revision.post),
        WriteOp::Set(Set { subject: Subject::Post(post), .. }) => Some(post),
        WriteOp::Set(_) | WriteOp::Register(_) | WriteOp::Trim(_) => None,
    };
    if let Some(post) = post {
        post.request = here(post.author, &post.request);
    }
    // A revision leaves with its post, whatever its own id is.
    if !matches!(request.op, WriteOp::Revision(_)) {
        request.id = here(UserId::of(&request.key), &request.id);
    }
    request
}

/// The answer to the request that this entry, by now applied, came from.
pub fn accepted(rows: &dyn Rows, entry: &Entry) -> Accepted {
    let name = entry.payload.concerned(rows, entry.user);
    Accepted { entry: entry.id, hlc: entry.hlc, user: entry.user, name }
}

/// Whether a request is about another post.
fn names_post(op: &WriteOp) -> bool {
    match op {
        WriteOp::Post(post) => post.reply_to.is_some(),
        WriteOp::Set(set) => matches!(set.subject, Subject::Post(_)),
        WriteOp::Revision(_) => true,
        WriteOp::Register(_) | WriteOp::Trim(_) => false,
    }
}

/// The entry that carries this request's id and content, if there is one among those with its id. What is imported may name
/// another post by another id than it did.
fn earlier(asker: Asker<'_>, row: &RequestRow, request: &WriteRequest) -> Result<Accepted, Refusal> {
    let may_differ = asker.rules.source == Source::Import && names_post(&request.op);
    let possible = request.op.earlier(asker, &row.subject);
    let found = possible.iter().find_map(|payload| {
        let content = records::content(payload);
        row.entries.iter().find(|entry| may_differ || entry.content == content).map(|entry| (entry, payload))
    });
    let Some((entry, payload)) = found else {
        if request.op.fixed_id().is_some() {
            return Err(request.op.admit(asker).err().unwrap_or_else(device::wrong_code));
        }
        let message = format!("the id {} was used for another request: ask again with a new id", request.id);
        return Err(Refusal::new(ErrorCode::IdReused, message));
    };
    let name = payload.concerned(asker.rows, asker.user);
    Ok(Accepted { entry: entry.id(), hlc: entry.hlc, user: asker.user, name })
}

/// Refuses an id that may have been forgotten.
fn check_age(context: &AdmissionContext<'_>, id: &RequestId) -> Result<(), Refusal> {
    let is_old = |made: Wall| made.0.saturating_add(micros(limits::REQUEST_MEMORY)) < context.wall.0;
    if !memory::made_at(id).is_some_and(is_old) && !memory::forgotten(id, context.trim) {
        return Ok(());
    }
    let message = format!(
        "the id {id} was made more than 7 days ago by its own time, longer than ids are remembered: if it is new, the clock \
         of your machine or of this host is wrong; else look whether the request was done, and if not, ask again with a \
         new id"
    );
    Err(Refusal::new(ErrorCode::TooOld, message))
}
