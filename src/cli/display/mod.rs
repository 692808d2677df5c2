//! How commands show times, ids, texts and the parts of a post.

pub(super) mod attachments;
pub(super) mod embeds;
pub(super) mod escape;
pub(super) mod remote_posts;
pub(super) mod short_id;
pub(super) mod when;
pub(super) mod wrap;
