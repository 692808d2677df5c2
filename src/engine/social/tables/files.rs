//! The index of references to files: one row for each post or record write that names an upload's files.
//!
//! The rows depend only on the payload of their effect, so they do not depend on the order of entries. A post's rows go
//! with the post. A record's rows stay after it is overwritten: `social::posts::uploads` decides which references still count.

use serde::{Deserialize, Serialize};

use crate::replica::digest::Digested;
use crate::replica::keys::{self, Timestamp};
use crate::replica::payload::{Cause, Effect};
use crate::replica::rows::{self, Rows, RowsMut, Table, Walk};
use gaggle_base::id::{RequestId, UserId};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::media::files::{FileHash, MediaFiles, MediaId};
use gaggle_protocol::model::payload::{Kind, Payload};
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::tagged;

/// The prefix in Topics of the references by file hash. The prefixes of lists are below it.
const BY_HASH: u8 = 0x80;
/// The prefix in Topics of the references by owner and upload id.
const BY_UPLOAD: u8 = 0x81;

/// What refers to the files.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Referrer {
    /// Any version of the owner's post with this request id.
    Post(RequestId),
    /// One write of one of the owner's records.
    Record(Collection, RecordKey),
}

/// A row of the index.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Reference {
    pub(crate) owner: UserId,
    /// The timestamp of the post or the write.
    pub(crate) at: Timestamp,
    pub(crate) referrer: Referrer,
    #[serde(with = "tagged::lenient")]
    pub(crate) files: MediaFiles,
}

/// The keys of the rows for one upload of an effect.
fn row_keys(effect: &Effect<'_, Kind>, files: &MediaFiles) -> Vec<Vec<u8>> {
    let end = [&effect.user.0[..], &files.id.0.0, &keys::timestamp(effect.at)].concat();
    let by_hash = files.iter().map(|file| [&[BY_HASH][..], &file.hash.0, &end].concat());
    by_hash.chain([[&[BY_UPLOAD][..], &end].concat()]).collect()
}

/// Adds the references of an effect.
pub(super) fn add(rows: &mut Digested<'_>, effect: &Effect<'_, Kind>, cause: &Cause, payload: &Payload) {
    // If versions of a post differ in an upload's files, the current one is written last.
    for files in payload.media_files().into_iter().rev() {
        let referrer = match payload {
            Payload::Record(record) => Referrer::Record(record.collection, record.key.clone()),
            Payload::Post(_) | Payload::Revision(_) | Payload::Register(_) | Payload::Trim(_) => {
                Referrer::Post(cause.request.clone())
            }
        };
        let row_keys = row_keys(effect, &files);
        let row = rows::encode(&Reference { owner: effect.user, at: effect.at, referrer, files });
        row_keys.iter().for_each(|key| rows.put(Table::Topics, key, &row));
    }
}

/// Removes the references of an effect.
pub(super) fn remove(rows: &mut Digested<'_>, effect: &Effect<'_, Kind>, payload: &Payload) {
    for files in payload.media_files() {
        row_keys(effect, &files).iter().for_each(|key| rows.delete(Table::Topics, key));
    }
}

/// Whether anything has a reference to a file.
pub fn is_in_use(rows: &dyn Rows) -> bool {
    rows.has_any(Table::Topics, &[BY_HASH], &keys::end(&[BY_HASH]))
}

/// Visits the references to the files whose hashes start with these bytes, in the order of the hashes.
pub(crate) fn each_by_hash(rows: &dyn Rows, start: &[u8], visit: &mut dyn FnMut(FileHash, Reference)) {
    let prefix = [&[BY_HASH][..], start].concat();
    rows.ascend(Table::Topics, &prefix, &keys::end(&prefix), &mut |key, value| {
        if let Some((hash, reference)) = key[1..].first_chunk().zip(rows::decode(value)) {
            visit(FileHash(*hash), reference);
        }
        Walk::On
    });
}

/// Visits the references to one upload of an owner, or to all of them, by upload and then by timestamp.
pub(crate) fn each_by_upload(rows: &dyn Rows, owner: UserId, id: Option<MediaId>, visit: &mut dyn FnMut(Reference)) {
    let mut prefix = [&[BY_UPLOAD][..], &owner.0].concat();
    prefix.extend(id.into_iter().flat_map(|id| id.0.0));
    rows.ascend(Table::Topics, &prefix, &keys::end(&prefix), &mut |_, value| {
        if let Some(reference) = rows::decode(value) {
            visit(reference);
        }
        Walk::On
    });
}
