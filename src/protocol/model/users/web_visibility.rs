//! What an account shows to visitors.

use serde::{Deserialize, Serialize};

use crate::model::posts::post::Presentation;

/// Which of an account's posts anonymous clients see, from the most to the fewest. The names are GoToSocial's.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Default,
    Serialize,
    Deserialize,
    minicbor::Encode,
    minicbor::Decode,
)]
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
    /// The choice of an actor with `hidesToPublicFromUnauthedWeb` and `hidesCcPublicFromUnauthedWeb`.
    pub fn hiding([public, unlisted]: [bool; 2]) -> Self {
        match (public, unlisted) {
            (true, _) => Self::None,
            (false, true) => Self::Public,
            (false, false) => Self::Unlisted,
        }
    }

    /// The inverse of [`Self::hiding`].
    pub fn hides(self) -> [bool; 2] {
        [self == Self::None, self != Self::Unlisted]
    }

    /// Whether it covers a post with these display options.
    pub fn shows(self, options: Option<&Presentation>) -> bool {
        match self {
            Self::Unlisted => true,
            Self::Public => options.is_none_or(|options| !options.unlisted),
            Self::None => false,
        }
    }
}
