//! The request ids of remote accounts' activities. They derive from URIs, so every host chooses the same.

use super::key::key_of;
use gaggle_base::id::{RequestId, UserId};

/// Why a remote account has a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// A post, an activity such as a like, or a part of the account itself.
    Activity,
    /// The undo of the activity with the same key.
    Undo,
    /// A write that makes a record agree with the known activities.
    Correction,
    /// The end of a follow that this site has rejected, and of all earlier ones.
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
    pub fn id(self, key: UserId) -> RequestId {
        valid(&format!("{}{key}", self.prefix()))
    }

    /// A further id of an account for the same key.
    pub fn repeated(self, key: UserId, user: UserId, unique: UserId) -> RequestId {
        valid(&format!("{}{}", self.prefix_of_repeats(key, user), short(unique)))
    }

    /// How all those ids begin. Requests are stored by id, so this keeps other accounts' out of a scan.
    pub fn prefix_of_repeats(self, key: UserId, user: UserId) -> String {
        format!("{}{key}-{}", self.prefix(), short(user))
    }
}

/// The id of the registration of a remote account that may expire.
pub fn registration() -> RequestId {
    Purpose::Activity.id(key_of("registration"))
}

fn short(UserId([a, b, c, d, ..]): UserId) -> String {
    format!("{:08x}", u32::from_be_bytes([a, b, c, d]))
}

#[expect(clippy::expect_used, reason = "a short word and hexadecimal digits are a valid id")]
fn valid(id: &str) -> RequestId {
    id.parse().expect("a derived id is valid")
}

/// The purpose and the key of an id. A local user can choose such an id too.
pub fn parse(id: &RequestId) -> Option<(Purpose, UserId)> {
    Purpose::ALL.into_iter().find_map(|purpose| {
        let key = id.as_str().strip_prefix(purpose.prefix())?.split('-').next()?;
        Some((purpose, key.parse().ok()?))
    })
}
