//! The kinds of notifications.

use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};

/// The kind of a notification.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode, Serialize, Deserialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub enum NotificationKind {
    /// A post mentions the viewer, or is addressed to the viewer.
    #[n(0)]
    Mention,
    /// A post replies to one of the viewer's.
    #[n(1)]
    Reply,
    /// An account follows the viewer.
    #[n(2)]
    #[serde(rename = "join")]
    Follow,
    /// An account liked a post of the viewer.
    #[n(3)]
    Like,
    /// An account boosted a post of the viewer.
    #[n(4)]
    Boost,
    /// An account requests to follow the viewer. It becomes [`Self::Follow`] once it is approved.
    #[n(5)]
    FollowRequest,
    /// An account posted, and the viewer has asked to be notified of its posts.
    #[n(80)]
    Status,
    /// A poll that the viewer wrote or voted in has ended.
    #[n(50)]
    Poll,
    /// A post quotes one of the viewer's.
    #[n(51)]
    Quote,
    /// Moderators have warned the viewer. The notification's `by` is the viewer.
    #[n(230)]
    Warning,
    /// A post that the account has boosted was edited.
    #[n(240)]
    Update,
    /// A notice from the site, such as a report for the staff.
    #[n(136)]
    Site,
}
