//! The identity of conversations.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::model::tagged::positional;
use gaggle_base::id::UserId;

/// The id of a conversation: all direct messages among one set of accounts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ConversationId(pub UserId);

impl ConversationId {
    /// The conversation among these accounts, in any order. The viewer is one of them.
    pub fn of(participants: impl IntoIterator<Item = UserId>) -> Self {
        let mut participants: Vec<[u8; 16]> = participants.into_iter().map(|user| user.0).collect();
        participants.sort_unstable();
        participants.dedup();
        let mut id = UserId::default();
        id.0.copy_from_slice(&blake3::derive_key("gaggle conversation", participants.as_flattened())[..16]);
        Self(id)
    }
}

impl fmt::Display for ConversationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for ConversationId {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        text.parse().map(Self).map_err(|_| "a conversation id has 32 hexadecimal digits")
    }
}

positional!(ConversationId);
