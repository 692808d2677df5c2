//! What an account shows to visitors.

use serde::{Deserialize, Serialize};

use crate::model::posts::post::Presentation;

/// Which of an account's posts anonymous clients see. The names are GoToSocial's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, minicbor::Encode, minicbor::Decode)]
#[serde(rename_all = "snake_case")]
#[cbor(index_only)]
pub enum WebVisibility {
    /// Public and unlisted posts.
    #[default]
    #[n(0)]
    Unlisted,
    /// Only public posts.
    #[n(1)]
    Public,
    /// No posts.
    #[n(2)]
    None,
}

impl WebVisibility {
    /// Whether it covers a post with these display options.
    pub fn shows(self, options: Option<&Presentation>) -> bool {
        match self {
            Self::Unlisted => true,
            Self::Public => options.is_none_or(|options| !options.unlisted),
            Self::None => false,
        }
    }
}
