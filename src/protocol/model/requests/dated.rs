//! An imported write with the time that it had in the exporting cluster. A post has that time in a field of its own.

use minicbor::{Decode, Encode};

use crate::model::posts::post::{Revision, Visibility};
use crate::model::record::Record;
use crate::model::users::account::Login;
use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, Wall};

/// An imported registration, record or revision with its original time.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Dated {
    #[n(0)]
    pub at: Hlc,
    #[n(1)]
    pub write: DatedWrite,
    /// When the post that it deletes was created, if another post may have its id.
    #[n(150)]
    pub post_created: Option<Wall>,
    /// The visibility and the recipients of the restricted post that it deletes.
    #[n(190)]
    pub post_restriction: Option<(Visibility, Vec<UserId>)>,
    /// `Some(true)` for a follow that is not in effect. Since version 18.
    #[n(191)]
    pub is_pending: Option<bool>,
}

/// The writes that can be dated. It does not hold an operation, so that a request cannot nest without limit.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum DatedWrite {
    #[n(0)]
    Register(#[n(0)] Login),
    #[n(1)]
    Record(#[n(0)] Record<String>),
    #[n(2)]
    Revision(#[n(0)] Revision),
    /// The delete of a public or unlisted post. An export omits that post, and its delete keeps the thread connected.
    #[n(3)]
    Tombstone(#[n(0)] Revision),
}
