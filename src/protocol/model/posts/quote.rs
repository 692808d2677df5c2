//! Who may quote a post, and the state of a quoted one.

use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};

/// Who may quote a public or unlisted post, from the most to the fewest. Its author always may.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Encode, Decode, Serialize, Deserialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub enum QuotePolicy {
    /// Everybody.
    #[default]
    #[n(0)]
    Public,
    /// The author's followers.
    #[n(1)]
    Followers,
    /// Only the author.
    #[n(2)]
    Nobody,
}

/// Whether the viewer can see a quoted post, or why not. The names are those of Mastodon's API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, Serialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub enum QuoteState {
    /// The post is included.
    #[n(0)]
    Accepted,
    /// Its author has withdrawn it from this quote.
    #[n(1)]
    Revoked,
    /// It is deleted, expired or hidden by moderators.
    #[n(2)]
    Deleted,
    /// The viewer may not read it.
    #[n(3)]
    Unauthorized,
    /// The post is included, but the viewer has blocked its author.
    #[n(4)]
    BlockedAccount,
    /// The post is included, but the viewer has muted its author.
    #[n(5)]
    MutedAccount,
}
