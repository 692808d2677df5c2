//! The collections that version 1 knows. Each has the same number as in the model.

use serde::{Deserialize, Serialize};

use crate::model::collection::Collection;

/// A kind of record: something that a user toggles or fills in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[repr(u8)]
pub enum Setting {
    /// A follow.
    Join,
    /// A like.
    Like,
    /// A boost.
    Boost,
    /// A bookmark.
    Bookmark,
    /// A pinned post.
    Pin,
    /// A mute of an account.
    Mute,
    /// A block of an account.
    Block,
    /// The display name.
    DisplayName,
    /// The bio.
    About,
    /// The timestamp up to which notifications are read, in decimal.
    NotificationsRead,
    /// A key that acts for the account.
    Device,
    /// The expiry of the login code with this hash.
    DeviceCode,
    /// The label of a device.
    DeviceName,
    /// The hash of the stretched password.
    Password,
    /// The registration of an OAuth app.
    App,
    /// The preferences that apps have stored.
    Preferences,
    /// The timestamp up to which the home timeline is read, in decimal.
    HomeRead,
    /// The timestamp up to which notifications are cleared, in decimal.
    NotificationsCleared,
    /// A followed hashtag.
    FollowTag,
    /// The expiry of the invite with this hash. Only operators write it.
    Invite,
    /// A suspension by operators, or the deletion of an account by its user.
    Suspend,
    /// A post that operators have hidden.
    Remove,
}

impl From<Setting> for Collection {
    fn from(setting: Setting) -> Self {
        Self::ALL[setting as usize]
    }
}

impl Setting {
    /// The setting with the number of a collection; `None` for a newer collection.
    #[doc(hidden)]
    pub fn of(collection: Collection) -> Option<Self> {
        postcard::from_bytes(&[collection as u8]).ok()
    }
}
