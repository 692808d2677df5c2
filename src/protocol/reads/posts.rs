//! Posts and their attachments. The client pages through timelines itself.

use super::read::{Read, decoder};
use crate::model::collection::Collection;
use crate::model::media::attachment::Attachment;
use crate::model::media::files::MediaId;
use crate::model::posts::post::PostId;
use crate::model::requests::query::Query;
use crate::model::requests::response::PostView;
use crate::model::users::personal::PersonalQuery;
use gaggle_base::id::RequestId;

/// The ids of a post and its ancestors.
pub fn ancestors(post: PostId) -> Read<Vec<PostId>> {
    Read::tagged(Query::Personal(PersonalQuery::Ancestors(post)))
}

/// The caller's post that a request has deleted.
pub fn deleted_by(id: RequestId) -> Read<Option<PostView>> {
    Read::new(Query::Personal(PersonalQuery::DeletedBy(id)), decoder!(Posts { mut posts, .. } => posts.pop()))
}

/// One of the caller's uploads.
pub fn upload(id: MediaId) -> Read<Option<Attachment>> {
    Read::new(Query::Record(Collection::Upload, id.key()), decoder!(Value(value) => value.get()))
}

/// An attachment of one of the caller's scheduled posts.
pub fn scheduled_media(id: MediaId) -> Read<Option<Attachment>> {
    Read::new(Query::Record(Collection::ScheduledMedia, id.key()), decoder!(Value(value) => value.get()))
}
