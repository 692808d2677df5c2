//! What is popular at a time.

use super::read::{Read, decoder};
use crate::model::requests::query::{AdminQuery, Query};
use crate::model::requests::response::PostView;
use crate::model::requests::trend::{Activity, Trend, TrendKind};
use gaggle_base::id::UserId;
use gaggle_base::time::Wall;

/// Hashtags, the most popular first.
pub fn tags(now: Wall, offset: u32, limit: u32) -> Read<Vec<Trend>> {
    Read::new(Query::Trends { kind: TrendKind::Tags, now, offset, limit }, decoder!(Trends(found) => found))
}

/// Links, the most popular first.
pub fn links(now: Wall, offset: u32, limit: u32) -> Read<Vec<Trend>> {
    Read::new(Query::Trends { kind: TrendKind::Links, now, offset, limit }, decoder!(Trends(found) => found))
}

/// Posts, the most popular first.
pub fn posts(now: Wall, offset: u32, limit: u32) -> Read<Vec<PostView>> {
    Read::new(Query::Trends { kind: TrendKind::Posts, now, offset, limit }, decoder!(Posts { posts, .. } => posts))
}

/// The activity of twelve weeks, the current one first.
pub fn activity(now: Wall) -> Read<Vec<Activity>> {
    Read::new(Query::Activity(now), decoder!(Activity(weeks) => weeks))
}

/// For staff: hashtags or links, including rejected ones.
pub fn all_names(kind: TrendKind, now: Wall, offset: u32, limit: u32) -> Read<Vec<Trend>> {
    Read::new(Query::Admin(AdminQuery::Trends(kind, now, offset, limit)), decoder!(Trends(found) => found))
}

/// For staff: posts, including rejected ones.
pub fn all_posts(now: Wall, offset: u32, limit: u32) -> Read<Vec<PostView>> {
    let query = Query::Admin(AdminQuery::Trends(TrendKind::Posts, now, offset, limit));
    Read::new(query, decoder!(Posts { posts, .. } => posts))
}

/// For staff: the hashes among these whose trends are rejected.
pub fn rejected(hashes: Vec<UserId>) -> Read<Vec<UserId>> {
    Read::tagged(Query::Admin(AdminQuery::RejectedTrends(hashes)))
}
