//! Which interactions the authors of remote posts allow, and which they have approved.

use minicbor::{Decode, Encode};

use gaggle_base::id::UserId;

/// What an account can do with another's post.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum Interaction {
    #[n(0)]
    Like,
    #[n(1)]
    Reply,
    #[n(2)]
    Boost,
    #[n(3)]
    Quote,
}

/// Some accounts, as an author names them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum Group {
    #[n(0)]
    Everybody,
    #[n(1)]
    Followers,
    /// The accounts that the author follows.
    #[n(2)]
    Followed,
    #[n(3)]
    Account(#[n(0)] UserId),
}

/// Who may interact with a post in one way.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct InteractionRule {
    #[n(0)]
    pub interaction: Interaction,
    #[n(1)]
    pub automatic: Vec<Group>,
    /// Those whom the author approves one by one.
    #[n(2)]
    pub manual: Vec<Group>,
}

/// The URIs that prove to other servers that an author has approved a post.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct Stamps {
    #[n(0)]
    pub quote: Option<String>,
    #[n(1)]
    pub reply: Option<String>,
}

/// An author's response to a quote or a reply.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Decision {
    /// The URIs of the request and of the two posts. A reply that came without a request is its own.
    #[n(0)]
    pub request: String,
    #[n(1)]
    pub post: String,
    #[n(2)]
    pub target: String,
    /// The URI of the stamp; `None` rejects the request.
    #[n(3)]
    pub stamp: Option<String>,
    /// `Some(true)` for a reply. Since cluster version 18.
    #[n(4)]
    pub is_reply: Option<bool>,
}
