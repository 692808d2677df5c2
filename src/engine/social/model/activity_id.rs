//! The request ids of remote accounts' activities. They derive from URIs, so every host chooses the same.

use gaggle_base::id::{RequestId, UserId};

/// Why a remote account has a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// A post, or an activity such as a like.
    Activity,
    /// The undo of the activity with the same key.
    Undo,
    /// A write that makes a record agree with the known activities.
    Correction,
    /// The end of the follow with the same key, which this site has rejected, and of all earlier ones.
    Rejection,
}

impl Purpose {
    const ALL: [Self; 4] = [Self::Activity, Self::Undo, Self::Correction, Self::Rejection];

    fn prefix(self) -> &'static str {
        match self {
            Self::Activity => "ap-",
            Self::Undo => "undo-",
            Self::Correction => "settled-",
            Self::Rejection => "ended-",
        }
    }

    /// The id for a key, which is usually the hash of a URI.
    pub(crate) fn id(self, key: UserId) -> RequestId {
        self.with_suffix(key, "")
    }

    /// One of several ids for the same key.
    pub(crate) fn repeated(self, key: UserId, UserId([a, b, c, d, ..]): UserId) -> RequestId {
        self.with_suffix(key, &format!("-{:x}", u32::from_be_bytes([a, b, c, d])))
    }

    #[expect(clippy::expect_used, reason = "a short word and hexadecimal digits are a valid id")]
    fn with_suffix(self, key: UserId, suffix: &str) -> RequestId {
        format!("{}{key}{suffix}", self.prefix()).parse().expect("a derived id is valid")
    }
}

/// The purpose and the key of an id. A local user can choose such an id too.
pub(crate) fn parse(id: &RequestId) -> Option<(Purpose, UserId)> {
    Purpose::ALL.into_iter().find_map(|purpose| {
        let key = id.as_str().strip_prefix(purpose.prefix())?.split('-').next()?;
        Some((purpose, key.parse().ok()?))
    })
}
