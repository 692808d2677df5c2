//! Uploads, and which files the tables still need.
//!
//! An upload is a record that a gateway writes after it has stored the files. A post or a profile record copies the
//! upload's description, and admission accepts that only while the upload is live.
//!
//! Collection relies on one property: **a reference that is released stays released.** A delete and a trim are permanent,
//! a post keeps the files of all its versions, an upload's tombstone wins over later writes, and evidence expires for good.

pub mod redraft;

use std::collections::BTreeMap;

use crate::replica::entry;
use crate::replica::log::LogReader;
use crate::replica::rows::Rows;
use crate::replica::{keys, meta};
use crate::social::context::{Context, Source, bad_request};
use crate::social::dates;
use crate::social::declaration::prelude::*;
use crate::social::moderation::evidence;
use crate::social::moderation::{self, Hidden};
use crate::social::tables::calendar;
use crate::social::tables::files::{self, Reference, Referrer};
use crate::social::tables::policy::Declared;
use crate::social::tables::{posts, records};
use gaggle_base::id::VersionVector;
use gaggle_base::time::Hlc;
use gaggle_base::time::{Wall, micros};
use gaggle_protocol::model::media::files::{FileHash, MediaFiles, MediaId};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::PostId;

pub(crate) const COLLECTIONS: &[Declaration] =
    &[
        declare(Collection::Upload, Id, Media, Owner(ANY), Local, Until(upload_end))
            .verb("upload", "uploaded")
            .flags(&[KeepsHistory, Expires, Incidental]),
        declare(Collection::Redraft, Id, typed::<MediaId>(), Owner(ANY), Local, WithOwner)
            .verb("redraft", "redrafted")
            .flags(&[Expires, NoText])
            .admission(only_primary),
    ];

impl Reference {
    fn is_upload(&self) -> bool {
        matches!(self.referrer, Referrer::Record(Collection::Upload, _))
    }

    /// Whether users may still fetch and attach the files through this reference.
    fn is_usable(&self, rows: &dyn Rows, now: Wall) -> bool {
        let is_current = match &self.referrer {
            Referrer::Post(_) => true,
            Referrer::Record(Collection::Upload, key) => {
                now.0 < dates::of(rows, self.at.hlc).0.saturating_add(micros(limits::UPLOAD_LIFETIME))
                    && !is_ended(rows, self.owner, key)
            }
            Referrer::Record(Collection::Evidence, key) => evidence::find(rows, key, now).is_some(),
            Referrer::Record(_, RecordKey::Post(post)) if posts::find(rows, post).is_none() => false,
            Referrer::Record(collection, key) => {
                records::last(rows, self.owner, *collection, key).is_some_and(|(last, _)| last == self.at)
            }
        };
        is_current && moderation::check_not_deleted(rows, self.owner).is_ok()
    }

    /// Whether the files must be kept. They are kept beyond an expiry, in case a clock is set back.
    fn needs_files(&self, rows: &dyn Rows, now: Wall) -> bool {
        self.is_usable(rows, Wall(now.0.saturating_sub(micros(limits::UPLOAD_LIFETIME_MARGIN))))
    }
}

/// Whether an upload has ever had a tombstone.
fn is_ended(rows: &dyn Rows, owner: UserId, key: &RecordKey) -> bool {
    records::has_had(rows, owner, Collection::Upload, key, &Value::Off)
}

/// When an upload was attached or removed, or else when it expires.
fn upload_end(rows: &dyn Rows, _: UserId, last: &Record, written: Hlc) -> Option<Wall> {
    let lifetime = if last.value == Value::Off { 0 } else { micros(limits::UPLOAD_LIFETIME) };
    dates::of(rows, written).0.checked_add(lifetime).map(Wall)
}

fn references(rows: &dyn Rows, owner: UserId, id: MediaId) -> Vec<Reference> {
    let mut found = Vec::new();
    files::each_by_upload(rows, owner, Some(id), &mut |reference| found.push(reference));
    found
}

fn unknown_upload(id: MediaId) -> Refusal {
    bad_request(format!("the upload {id} is unknown, already used, or more than a day old: upload the file again"))
}

/// Rejects files that are not those of a finished, live upload of the caller, or of one of the caller's
/// scheduled posts. An import has just stored its files.
pub(crate) fn check_attachable(cx: Context<'_>, files: &MediaFiles) -> Result<(), Refusal> {
    if files.original.is_none() {
        return Err(bad_request(format!("the upload {} is still being processed: try again in a moment", files.id)));
    }
    let is_scheduled = |known: &Reference| matches!(known.referrer, Referrer::Record(Collection::ScheduledMedia, _));
    let allows = |known: &Reference| {
        (known.is_upload() || is_scheduled(known)) && known.files == *files && known.is_usable(cx.rows, cx.wall)
    };
    let is_allowed = cx.is_import() || references(cx.rows, cx.user, files.id).iter().any(allows);
    if is_allowed { Ok(()) } else { Err(unknown_upload(files.id)) }
}

/// The admission of a record whose value is an attachment.
pub(crate) fn check_record(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    // Operators store their files themselves, as an import does.
    let Some(attachment) = record.attachment().filter(|_| !record.collection.is_for_operators()) else { return Ok(()) };
    if record.collection != Collection::Upload {
        return check_attachable(cx, &attachment.files);
    }
    // Only a gateway knows that the files are stored, and that the caller has their content.
    if cx.rules.source != Source::Gateway {
        return Err(bad_request("upload files through the HTTP API"));
    }
    let id = attachment.files.id;
    let is_new = records::last(cx.rows, cx.user, Collection::Upload, &record.key).is_none();
    let writes: Vec<Reference> = references(cx.rows, cx.user, id).into_iter().filter(Reference::is_upload).collect();
    if !is_new && !writes.last().is_some_and(|last| last.is_usable(cx.rows, cx.wall)) {
        return Err(unknown_upload(id));
    }
    if writes.len() >= limits::UPLOAD_WRITES_MAX {
        return Err(bad_request(format!("the upload {id} was changed too often: attach it, or upload the file again")));
    }
    Ok(())
}

/// The files that an upload's URL serves. Once the upload is attached, only what it is attached to decides.
pub fn served(rows: &dyn Rows, owner: UserId, id: MediaId, now: Wall) -> Option<MediaFiles> {
    let (uploads, uses): (Vec<_>, Vec<_>) = references(rows, owner, id).into_iter().partition(Reference::is_upload);
    let hidden = Hidden::new(rows);
    let is_hidden = |reference: &Reference| match &reference.referrer {
        Referrer::Post(request) => hidden.has_post(&PostId { author: owner, request: request.clone() }),
        Referrer::Record(_, RecordKey::Post(post)) => hidden.has_post(post),
        Referrer::Record(..) => hidden.has_account(owner),
    };
    let deciding = if uses.is_empty() { uploads } else { uses };
    deciding.into_iter().rfind(|found| found.is_usable(rows, now) && !is_hidden(found)).map(|found| found.files)
}

/// The bytes of the files that an account's posts, records and uploads use. A file counts once.
///
/// An ended upload counts until its grace period is over, because its files stay on the disks until then.
pub fn usage(rows: &dyn Rows, owner: UserId, now: Wall) -> u64 {
    let calendar = calendar::load(rows);
    let mut sizes = BTreeMap::new();
    files::each_by_upload(rows, owner, None, &mut |reference| {
        let is_recent = now.0 < calendar.date(reference.at.hlc).0.saturating_add(micros(limits::FILE_GRACE));
        if (reference.is_upload() && is_recent) || reference.is_usable(rows, now) {
            sizes.extend(reference.files.iter().map(|file| (file.hash, file.bytes)));
        }
    });
    sizes.into_values().fold(0, u64::saturating_add)
}

/// A file that the tables need.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Needed {
    pub bytes: u64,
    /// The time of its oldest live reference.
    pub since: Wall,
}

/// The files that must be kept, among those whose hashes start with these bytes.
pub fn needed(rows: &dyn Rows, start: &[u8], now: Wall) -> BTreeMap<FileHash, Needed> {
    let calendar = calendar::load(rows);
    let mut found: BTreeMap<FileHash, Needed> = BTreeMap::new();
    files::each_by_hash(rows, start, &mut |hash, reference| {
        let file = reference.files.iter().find(|file| file.hash == hash);
        if let Some(file) = file.filter(|_| reference.needs_files(rows, now)) {
            let since = calendar.date(reference.at.hlc);
            let needed = found.entry(hash).or_insert(Needed { bytes: file.bytes, since });
            needed.since = needed.since.min(since);
        }
    });
    found
}

/// The needed files that the next entries after a cursor refer to, and whether more entries follow. It advances the cursor.
/// Returns `None` if the log lacks some of them.
pub fn needed_after(
    rows: &dyn Rows,
    cursor: &mut VersionVector,
    now: Wall,
) -> Option<(BTreeMap<FileHash, Needed>, bool)> {
    const ENTRIES_MAX: usize = 4_096;
    let held = meta::held(rows);
    let mut found = BTreeMap::new();
    let mut count = 0;
    for record in LogReader::between(rows, cursor, &held).take(ENTRIES_MAX) {
        cursor.raise(record.id.origin, record.id.seq);
        count += 1;
        for files in entry::decode::<Payload>(&record.bytes).iter().flat_map(|entry| entry.payload.media_files()) {
            found.extend(files.iter().flat_map(|file| needed(rows, &file.hash.0, now)));
        }
    }
    (count == ENTRIES_MAX || *cursor == held).then_some((found, count == ENTRIES_MAX))
}

/// If a file is not needed, a fingerprint of the released references to it that the tables know.
pub fn released(rows: &dyn Rows, hash: FileHash, now: Wall) -> Option<u64> {
    let mut hasher = blake3::Hasher::new();
    let mut is_needed = false;
    files::each_by_hash(rows, &hash.0, &mut |_, reference| {
        is_needed |= reference.needs_files(rows, now);
        hasher.update(&keys::timestamp(reference.at));
    });
    hasher.finalize().as_bytes().first_chunk().copied().map(u64::from_be_bytes).filter(|_| !is_needed)
}

/// The date of the newest reference to a file, whether it is released or not.
pub fn last_referenced(rows: &dyn Rows, hash: FileHash) -> Option<Wall> {
    let mut newest = None;
    files::each_by_hash(rows, &hash.0, &mut |_, reference| newest = newest.max(Some(reference.at.hlc)));
    newest.map(|at| dates::of(rows, at))
}
