//! The members who log in through an OpenID provider.

use minicbor::{Decode, Encode};

use crate::model::key::key_of;
use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, Wall};

/// The prefix of the code with which a gateway adds a device once the provider has identified a member. No user can type it.
pub const PROOF: &str = "sso ";

/// An account's tie to the provider. It has no `Debug`, because it holds a token.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Member {
    /// The hash of the issuer and the subject.
    #[n(0)]
    pub identity: UserId,
    /// The hash of the issuer and the client id. No other provider may get the token.
    #[n(1)]
    pub client: UserId,
    /// When the identity was linked, if the account is older than that.
    #[n(2)]
    pub linked: Option<Hlc>,
    #[n(3)]
    pub refresh_token: Option<String>,
    /// When the provider has last responded about this member.
    #[n(4)]
    pub checked: Wall,
    #[n(5)]
    pub standing: Standing,
    /// A browser in which the member has just logged in at the provider again, and until when that stands for a password.
    #[n(6)]
    pub confirmed: Option<(UserId, Wall)>,
}

/// What the provider has last said about a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum Standing {
    #[n(0)]
    Belongs,
    /// It knows the member, but has not named any groups although the site uses them.
    #[n(1)]
    GroupsUnknown,
    /// No credential of the account works until the next login through the provider.
    #[n(2)]
    Paused,
}

/// The hash by which the site knows a user of a provider.
pub fn identity(issuer: &str, subject: &str) -> UserId {
    key_of(format!("{issuer}\0{subject}"))
}

impl Member {
    /// Whether a lockout has revoked it. A thief may have linked an identity, but not have created the account.
    pub fn is_revoked_by(&self, lockout: Hlc) -> bool {
        self.linked.is_some_and(|linked| linked <= lockout)
    }
}
