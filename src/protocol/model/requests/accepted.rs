//! The result of a write.

use serde::{Deserialize, Serialize};

use gaggle_base::id::{EntryId, UserId};
use gaggle_base::time::Hlc;

/// A write that is stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Accepted {
    /// The entry that has the effect: that of this request, or of an earlier attempt.
    pub entry: EntryId,
    /// Its timestamp.
    pub hlc: Hlc,
    /// The caller's account.
    pub user: UserId,
    /// What the write concerns, as users know it: an account's name, a post's id, or a hashtag.
    pub name: String,
}
