//! Delete and redraft: the attachments of a deleted post become uploads again.
//!
//! They get new ids, so the old URLs stop working and tell the old audience nothing about the new ones. Apps may still
//! send the old ids, which a record in `Redraft` maps to the new ones.

use crate::social::context::Context;
use crate::social::moderation::Hidden;
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::view::View;
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::media::files::MediaId;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{Record, Value, key_of};

/// The caller's records that keep the attachments of a post that is being deleted. `seed` is random.
pub fn keep(cx: Context<'_>, post: &PostId, seed: MediaId) -> Vec<Record> {
    // Files that moderators have removed must not be served again.
    let row = posts::find(cx.rows, post).filter(|_| !Hidden::new(cx.rows).has_post(post));
    let attachments = row.and_then(|(_, row)| PostRow::decode(&row)?.extension.attachments);
    let mut records = Vec::new();
    for mut upload in attachments.into_iter().flatten() {
        let old = upload.files.id;
        let new = MediaId(key_of([seed.0.0, old.0.0].concat()));
        upload.files.id = new;
        if cx.view().value(cx.user, Collection::Upload, &old.key()) != Value::Off {
            records.push(Record::from_parts(Collection::Upload, old.key(), Value::Off));
        }
        records.push(Record::from_parts(Collection::Upload, new.key(), Value::of(&upload)));
        records.push(Record::from_parts(Collection::Redraft, old.key(), Value::of(&new)));
    }
    records
}

/// The record of the upload that an id names: its own, or the one that has replaced it.
pub fn upload(view: View<'_>, owner: UserId, id: MediaId) -> Value {
    let current: MediaId = view.value(owner, Collection::Redraft, &id.key()).get().unwrap_or(id);
    view.value(owner, Collection::Upload, &current.key())
}
