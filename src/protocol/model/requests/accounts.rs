//! The accounts that accompany a page of posts or notifications. They save a gateway two calls: one for the owner of the
//! token, and one for the authors.

use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};

use gaggle_base::id::UserId;

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Accounts {
    /// The account as which the page was read, or the hash of a key that the host does not know.
    #[n(0)]
    pub reader: UserId,
    /// Names in the page, each with its encoded `Profile` as an anonymous reader sees it. Any may be missing.
    #[n(1)]
    pub profiles: Vec<(String, ByteVec)>,
}
