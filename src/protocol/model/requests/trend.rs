//! Trends and activity of public posts.

use minicbor::{Decode, Encode};

use crate::model::posts::preview::LinkPreview;
use gaggle_base::time::Wall;

/// What is ranked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum TrendKind {
    /// Hashtags, by the accounts that use them.
    #[n(0)]
    Tags,
    /// Posts, by their likes and boosts.
    #[n(1)]
    Posts,
    /// Links, by the accounts that share them.
    #[n(2)]
    Links,
}

/// A trending hashtag or link.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Trend {
    /// The hashtag without `#`, or the link.
    #[n(0)]
    pub name: String,
    /// Its use on each of the last seven days, today first.
    #[n(1)]
    pub days: Vec<Activity>,
    /// The preview of a link, if a public post has one.
    #[n(2)]
    pub preview: Option<LinkPreview>,
}

/// What happened in a day or a week.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct Activity {
    /// The start of the period.
    #[n(0)]
    pub start: Wall,
    /// The number of posts.
    #[n(1)]
    pub posts: u32,
    /// The number of their authors.
    #[n(2)]
    pub authors: u32,
    /// The number of new accounts. It is zero in a trend.
    #[n(3)]
    pub registrations: u32,
}
