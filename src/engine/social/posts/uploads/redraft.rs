//! Delete and redraft: the attachments of a deleted post become uploads again. So do those of a cancelled scheduled post,
//! because apps change the text of one by replacing it.
//!
//! They get new ids, so the old URLs stop working and tell the old audience nothing about the new ones. Apps may still
//! send the old ids, which a record in `Redraft` maps to the new ones.

use std::iter::successors;

use super::references;
use crate::replica::rows;
use crate::social::context::Context;
use crate::social::moderation::Hidden;
use crate::social::tables::files::Referrer;
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::view::View;
use gaggle_base::id::{EntryId, UserId};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::media::attachment::Attachment;
use gaggle_protocol::model::media::files::MediaId;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{Record, Value, key_of};

/// How many ids of one attachment are followed.
const RENEWALS_MAX: usize = 32;

/// The caller's records that keep the attachments of a post that is being deleted. `seed` is random.
pub fn keep(cx: Context<'_>, post: &PostId, seed: MediaId) -> Vec<Record> {
    // Files that moderators have removed must not be served again.
    let row = posts::find(cx.rows, post).filter(|_| !Hidden::new(cx.rows).has_post(post));
    let attachments = row.and_then(|(_, row)| PostRow::decode(&row)?.extension.attachments);
    attachments.into_iter().flatten().flat_map(|attachment| renew(cx, attachment, seed)).collect()
}

/// The caller's records that keep the attachment which a write takes from a scheduled post, unless a post has it.
pub fn keep_scheduled(cx: Context<'_>, next: EntryId, record: &Record) -> Vec<Record> {
    let is_cancelled = record.collection == Collection::ScheduledMedia && record.value == Value::Off;
    if !is_cancelled || cx.is_job() || cx.is_import() {
        return Vec::new();
    }
    let Some(attachment) = cx.view().value(cx.user, record.collection, &record.key).get::<Attachment>() else {
        return Vec::new();
    };
    let uses = references(cx.rows, cx.user, attachment.files.id);
    if uses.iter().any(|one| matches!(one.referrer, Referrer::Post(_))) {
        return Vec::new();
    }
    renew(cx, attachment, MediaId(key_of(rows::encode(&next))))
}

/// The records that turn an attachment into an upload with a new id.
fn renew(cx: Context<'_>, mut upload: Attachment, seed: MediaId) -> Vec<Record> {
    let old = upload.files.id;
    let new = MediaId(key_of([seed.0.0, old.0.0].concat()));
    upload.files.id = new;

    let mut records = Vec::new();
    if cx.view().value(cx.user, Collection::Upload, &old.key()) != Value::Off {
        records.push(Record { collection: Collection::Upload, key: old.key(), value: Value::Off });
    }
    records.push(Record { collection: Collection::Upload, key: new.key(), value: Value::of(&upload) });
    records.push(Record { collection: Collection::Redraft, key: old.key(), value: Value::of(&new) });
    records
}

/// The record of the upload that an id names: its own, or the one that has replaced it.
pub fn upload(view: View<'_>, owner: UserId, id: MediaId) -> Value {
    let replacement = |id: &MediaId| view.value(owner, Collection::Redraft, &id.key()).get();
    let current = successors(Some(id), replacement).take(RENEWALS_MAX).last().unwrap_or(id);
    view.value(owner, Collection::Upload, &current.key())
}
