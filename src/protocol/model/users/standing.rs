//! The follows that a block of a server or a suspension has cut.

use minicbor::{Decode, Encode};

use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;

/// The follows between a user and another account.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
#[expect(clippy::struct_excessive_bools, reason = "the two directions are independent")]
pub struct Tie {
    /// The user follows the account.
    #[n(0)]
    pub following: bool,
    /// The account follows the user.
    #[n(1)]
    pub follower: bool,
}

/// Why follows have no effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum Cause {
    /// The site blocks the account's server. The follows resume when that ends.
    #[n(0)]
    SiteBlock,
    /// The user has blocked the account's server, which has ended the follows.
    #[n(1)]
    OwnBlock,
    /// The account is suspended. The follows resume when that ends.
    #[n(2)]
    Suspension,
}

impl Cause {
    /// Its name in the API.
    pub fn name(self) -> &'static str {
        match self {
            Self::SiteBlock => "domain_block",
            Self::OwnBlock => "user_domain_block",
            Self::Suspension => "account_suspension",
        }
    }
}

/// An account whose follows with the caller were cut.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct SeveredTie {
    #[n(0)]
    pub account: UserId,
    #[n(1)]
    pub name: String,
    #[n(2)]
    pub tie: Tie,
    #[n(3)]
    pub cause: Cause,
}

/// A block of a server, of which users are to be notified.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Severance {
    #[n(0)]
    pub cause: Cause,
    /// The user who blocks the server, or one of its accounts that the site's block has suspended.
    #[n(1)]
    pub account: UserId,
    #[n(2)]
    pub domain: String,
    /// The timestamp of the block. A user gets one notification for each.
    #[n(3)]
    pub at: Hlc,
}
