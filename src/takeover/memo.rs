//! What a pass remembers of a row, so that a later one need not plan it again.
//!
//! A plan follows from its row and from what the writer knows of the accounts and posts that the row names. A memo has a hash of
//! each, so it holds exactly while planning again would give the same writes. It is only a cache: a row without one is planned.

use minicbor::{Decode, Encode};

use crate::items::OldId;
use gaggle_base::id::{PublicKey, UserId};
use gaggle_base::time::Wall;
use gaggle_client::v2::{Collection, Visibility};

/// A hash that SQLite can store as a number.
pub(crate) fn digest(bytes: &[u8]) -> i64 {
    let hash = blake3::hash(bytes);
    i64::from_be_bytes(std::array::from_fn(|index| hash.as_bytes()[index]))
}

/// What the plan of a tracked row adds to the writer's knowledge. A memo repeats it.
#[derive(Encode, Decode)]
pub(crate) enum Effect {
    /// A remote account, with its first key and its encoded document.
    #[n(0)]
    Remote(#[n(0)] OldId, #[n(1)] PublicKey, #[cbor(n(2), with = "minicbor::bytes")] Vec<u8>),
    #[n(1)]
    Post {
        /// The hash of its old id.
        #[n(0)]
        key: UserId,
        #[n(1)]
        by: OldId,
        #[n(2)]
        date: Wall,
        #[n(3)]
        visibility: Visibility,
        #[n(4)]
        is_narrow: bool,
        /// The hash of its URI, if it is remote.
        #[n(5)]
        uri: Option<UserId>,
    },
    /// The hash of the old id of a direct post, and its participants.
    #[n(2)]
    Message(#[n(0)] UserId, #[n(1)] Vec<UserId>),
    /// An account has one more follow, block or mute.
    #[n(3)]
    Count(#[n(0)] UserId, #[n(1)] Collection),
}

#[derive(Encode, Decode)]
pub(crate) struct Memo {
    #[n(0)]
    pub(crate) checksum: i64,
    /// The accounts that the row names, and the hashes of the ids of the posts.
    #[n(1)]
    pub(crate) accounts: Vec<OldId>,
    #[n(2)]
    pub(crate) posts: Vec<UserId>,
    /// The hash of what the writer knew of those.
    #[n(3)]
    pub(crate) context: i64,
    #[n(4)]
    pub(crate) effects: Vec<Effect>,
    /// The numbers of its writes in the journal.
    #[n(5)]
    pub(crate) writes: Vec<usize>,
    /// What the row lacks in the cluster, and who is told of that.
    #[n(6)]
    pub(crate) narrowings: Vec<String>,
    #[n(7)]
    pub(crate) owner: Option<OldId>,
}

/// The key of a memo. Those of one table are in the order of their ids.
#[derive(Clone, Encode, Decode)]
#[cbor(transparent)]
pub(crate) struct Key(#[cbor(with = "minicbor::bytes")] pub(crate) Vec<u8>);

/// What begins the keys of one table. It differs if anything else could change its plans, such as the release.
#[derive(Clone, Copy)]
pub(crate) struct Prefix(pub(crate) i64);

impl Prefix {
    pub(crate) fn key(self, id: &str) -> Key {
        Key([&self.0.to_be_bytes()[..6], &[u8::try_from(id.len()).unwrap_or(u8::MAX)], id.as_bytes()].concat())
    }
}
