//! The request ids that imported lines get in this cluster.
//!
//! An id is unique only within its own cluster, and an import writes all spellings of a UUID alike. So the id of an imported
//! post may belong to another post here. The post then gets an *alias*, which derives from the id as the export spells it,
//! and every later line that names the id finds the alias first.

use crate::replica::request_age;
use crate::replica::requests::RequestRow;
use crate::replica::rows::Rows;
use crate::social::dates;
use crate::social::tables::posts;
use crate::social::tables::view::View;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::payload::{Kind, Payload};
use gaggle_protocol::model::posts::post::{NewPost, PostId};
use gaggle_protocol::model::record::{Record, RecordKey, key_of};
use gaggle_protocol::model::references;
use gaggle_protocol::model::requests::operation::Operation;

/// An import moves a post by a few microseconds if another one has its time.
const SAME_TIME_US: u64 = 1_000;

/// The other post that a request refers to.
pub(crate) fn referenced_post(op: &mut Operation) -> Option<&mut PostId> {
    match op {
        Operation::Post(post) => post.reply_to.as_mut(),
        Operation::Revision(revision) => Some(&mut revision.post),
        Operation::Record(Record { key: RecordKey::Post(post), .. }) => Some(post),
        Operation::Record(_) | Operation::Register(_) | Operation::RemoveFollower(_) | Operation::Dated(_) => None,
    }
}

/// Removes the time of an imported request, and gives it and its posts the ids that they have in this cluster.
pub(crate) fn localize(rows: &dyn Rows, user: UserId, id: &mut RequestId, op: &mut Operation) -> Result<(), Refusal> {
    let mut times = None;
    if let Operation::Dated(dated) = &*op {
        times = Some((dated.at.wall(), dated.post_created));
        *op = dated.undated();
    }
    let localize = |post: &mut PostId| post.request = of_post(rows, post.author, &post.request);
    if let Some(post) = referenced_post(op) {
        localize(post);
    }
    match op {
        Operation::Post(post) => {
            post.quote.iter_mut().for_each(localize);
            let local = of_post(rows, user, id);
            *id = if is_taken(rows, user, &local, post) { alias(id) } else { local };
        }
        // A revision is removed with its post, whatever its own id is.
        Operation::Revision(revision) => {
            revision.change.parent.iter_mut().for_each(localize);
            if let Some((deleted, created)) = times.filter(|_| revision.change.is_delete()) {
                check_target(rows, &revision.post, created, deleted)?;
            }
        }
        Operation::Record(record) => {
            references::change_posts(record.collection, &mut record.value, localize);
            *id = respelled(rows, user, id);
        }
        Operation::Register(_) | Operation::RemoveFollower(_) | Operation::Dated(_) => {
            *id = respelled(rows, user, id);
        }
    }
    Ok(())
}

/// When a deleted post was created, if its id alone may name another post in an import. An export has nothing else of it.
pub(crate) fn ambiguous_date(rows: &dyn Rows, post: &PostId) -> Option<Wall> {
    let spellings = |uuid: uuid::Uuid| {
        RequestId::FORMS.map(|form| form(uuid)).into_iter().chain(uuid.simple().to_string().parse().ok())
    };
    let uuid = post.request.uuid().or_else(|| post.request.as_str().parse().ok());
    let is_twin = |id: RequestId| id != post.request && is_known(rows, post.author, &id);
    let row = posts::request(rows, post).filter(|_| uuid.is_none_or(|uuid| spellings(uuid).any(is_twin)))?;
    Some(dates::of(rows, row.entries.first()?.hlc))
}

fn is_known(rows: &dyn Rows, user: UserId, id: &RequestId) -> bool {
    RequestRow::<Payload>::get(rows, user, id).is_some()
}

fn respelled(rows: &dyn Rows, user: UserId, id: &RequestId) -> RequestId {
    if is_known(rows, user, id) { id.clone() } else { request_age::imported(id, |id| is_known(rows, user, id)) }
}

fn alias(id: &RequestId) -> RequestId {
    format!("import-{}", key_of(id.as_str())).parse().unwrap_or_else(|_| id.clone())
}

fn of_post(rows: &dyn Rows, user: UserId, id: &RequestId) -> RequestId {
    Some(alias(id)).filter(|alias| is_known(rows, user, alias)).unwrap_or_else(|| respelled(rows, user, id))
}

fn has_date(rows: &dyn Rows, row: &RequestRow<Payload>, date: Wall) -> bool {
    row.entries.iter().any(|entry| dates::of(rows, entry.hlc).0.abs_diff(date.0) < SAME_TIME_US)
}

/// Whether an id belongs to something other than this post. An earlier import may have lost the post's time or cut its text,
/// so either one identifies it. In doubt, a post that is gone is the same, because it must not return.
fn is_taken(rows: &dyn Rows, user: UserId, id: &RequestId, post: &NewPost) -> bool {
    let Some(row) = RequestRow::<Payload>::get(rows, user, id) else { return false };
    let row = row.with_payload(rows, user);
    let created = post.created.map(Hlc::wall);
    if let Some(Payload::Post(stored)) = &row.payload {
        let is_equal = stored.text == post.text
            && stored.extension.attachments == post.attachments
            && stored.extension.poll == post.poll;
        return !is_equal && !created.is_some_and(|created| has_date(rows, &row, created));
    }
    // Nothing is deleted before it is written.
    let is_deleted_earlier = row.revisions.iter().any(|known| Some(known.entry.hlc.wall()) < created);
    row.kind != Kind::Post || (row.entries.is_empty() && is_deleted_earlier)
}

/// Whether an id has a UUID or a hash in it, so that two posts do not share it by chance.
fn is_generated(id: &RequestId) -> bool {
    let digits = id.as_str().replace('-', "");
    id.uuid().is_some() || digits.split(|char: char| !char.is_ascii_hexdigit()).any(|run| run.len() >= 32)
}

/// Rejects a delete that may mean another post than the one with its id here.
///
/// An older export does not say when its post was `created`. A chosen id then identifies only a post that was imported too,
/// and is older than the delete. Before version 10, no request has that date.
fn check_target(rows: &dyn Rows, post: &PostId, created: Option<Wall>, deleted: Wall) -> Result<(), Refusal> {
    let Some((row, item)) = posts::request(rows, post).zip(View::of_all(rows).post(post)) else { return Ok(()) };
    let is_older = || dates::of(rows, item.timestamp.hlc).0 < deleted.0.saturating_add(SAME_TIME_US);
    let reason = match created {
        Some(created) if has_date(rows, &row, created) => return Ok(()),
        Some(_) => "has another date than the one that this line deletes, and was kept",
        None if is_generated(&post.request) => return Ok(()),
        None if item.is_imported(rows) && is_older() => return Ok(()),
        None => "may not be the one that this line deletes, and was kept: to delete it, import the line without `at`",
    };
    Err(Refusal::new(ErrorCode::IdReused, format!("the post {} here {reason}", post.request)))
}
