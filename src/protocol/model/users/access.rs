//! The records that govern who gets an account, and how its user gets back in.

use minicbor::{Decode, Encode};

use gaggle_base::id::{PublicKey, UserId, UserName};
use gaggle_base::time::{Hlc, Wall};

/// What an invite has besides its expiry. The record key is the invite's hash. An invite without terms has one use.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct InviteTerms {
    /// How many accounts may register with it.
    #[n(0)]
    pub max_uses: u32,
    /// A note on whom the invite is for. It identifies the invite in lists, because only a hash of its text is stored.
    #[n(1)]
    pub note: String,
}

/// An invite that can still be used.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct OpenInvite {
    /// The hash of its text.
    #[n(0)]
    pub id: UserId,
    #[n(1)]
    pub terms: InviteTerms,
    #[n(2)]
    pub created: Hlc,
    #[n(3)]
    pub until: Wall,
    /// How many accounts have registered with it.
    #[n(4)]
    pub uses: u32,
}

/// A sign-up that awaits approval. It is no account yet. The record key is the id that the account will have.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct SignUp {
    /// The account's first key. The password is already stored under it.
    #[n(0)]
    pub key: PublicKey,
    #[n(1)]
    pub name: UserName,
    /// Why the user wants to join.
    #[n(2)]
    pub reason: String,
    #[n(3)]
    pub email: Option<String>,
    /// The label of the browser or app that holds the key.
    #[n(4)]
    pub device: String,
}

/// An account that staff have created. The record key is its id, and the record precedes its registration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct CreatedAccount {
    /// A bot may have a password even where members may not.
    #[n(0)]
    pub is_bot: bool,
}

/// The secret that an account shares with its authenticator app. It has no `Debug`.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Totp {
    #[cbor(n(0), with = "minicbor::bytes")]
    pub secret: Vec<u8>,
    /// The bcrypt hashes of the unused recovery codes of a former server. Each stands for the code with its index.
    #[n(1)]
    pub former_codes: Option<Vec<String>>,
    /// Makes its recovery codes differ from earlier ones. Since cluster version 18.
    #[n(2)]
    pub salt: Option<UserId>,
}

/// An account's e-mail address.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct EmailAddress {
    #[n(0)]
    pub address: String,
    /// The code that was sent to it, until the user has confirmed it. Only a confirmed address receives password resets.
    #[n(1)]
    pub confirmation: Option<String>,
}

/// An account with a confirmed address.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Mailbox {
    #[n(0)]
    pub user: UserId,
    #[n(1)]
    pub name: String,
    #[n(2)]
    pub address: String,
}

/// An e-mail to send. The last field of each variant distinguishes its job from earlier ones.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum Mail {
    /// An invite to this address, valid for so many days.
    #[n(0)]
    Invite(#[n(0)] String, #[n(1)] u64, #[n(2)] Wall),
    /// A reset link for this account.
    #[n(1)]
    Reset(#[n(0)] UserId, #[n(1)] u64),
    /// The link that confirms the address of the account with this id and name.
    #[n(2)]
    Confirmation(#[n(0)] UserId, #[n(1)] String, #[n(2)] Wall),
}

/// What protects an account besides its password.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct Security {
    /// The number of unused recovery codes; `None` while two-factor authentication is off.
    #[n(0)]
    pub recovery_codes: Option<u32>,
    #[n(1)]
    pub email: Option<EmailAddress>,
}

/// The registration or a token of an app that no user has authorized. A newer one may take its place.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct AppSlot {
    /// The hash of the client secret or of the token.
    #[n(0)]
    pub key: PublicKey,
    /// What its permanent record would hold.
    #[n(1)]
    pub text: String,
}
