//! The items of an export, and the cursor that continues one.

use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};

use crate::model::payload::Payload;
use crate::model::posts::post::Visibility;
use crate::model::tagged::positional;
use gaggle_base::id::{PublicKey, RequestId, UserId, VersionVector};
use gaggle_base::time::{Hlc, Wall};

/// How far an export has been read.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ExportCursor {
    /// The entries that were delivered.
    pub held: VersionVector,
    /// The position in the tables, while they replace a part of the log that was truncated.
    pub tables: Option<TablePlace>,
}

/// A position in the walk over the tables.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TablePlace {
    /// The entries that the walk covers.
    pub upto: VersionVector,
    /// The index of the current pass.
    pub list: u8,
    /// The rows before this key were read.
    pub key: Vec<u8>,
}

positional!(ExportCursor);

/// One exported entry.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct ExportItem {
    /// Its timestamp.
    #[n(0)]
    pub at: Hlc,
    /// The account that wrote it.
    #[n(1)]
    pub user: UserId,
    /// The name of that account.
    #[n(2)]
    pub name: String,
    /// The first key of that account; `None` for operators.
    #[n(3)]
    pub key: Option<PublicKey>,
    /// The idempotency key.
    #[n(4)]
    pub request: RequestId,
    /// What it does.
    #[n(5)]
    pub payload: Payload,
    /// The name of the account, post or hashtag that it concerns.
    #[n(6)]
    pub about: String,
    /// Continues the export after this item.
    #[n(7)]
    pub cursor: ExportCursor,
    /// The visibility of the restricted post that it creates, revises or marks; `None` if it concerns none.
    #[n(8)]
    pub restricted: Option<Visibility>,
    /// When the post that it deletes was created, if another post may have its id.
    #[n(150)]
    pub post_created: Option<Wall>,
    /// The recipients of the restricted post that it deletes.
    #[n(190)]
    pub post_recipients: Option<Vec<UserId>>,
    /// `Some(true)` for the records of a followers-only boost, which a reader before version 17 would take for public.
    #[n(242)]
    pub is_private_boost: Option<bool>,
    /// `Some(true)` for a follow that is not in effect. It is exported again when that changes. Since version 18.
    #[n(243)]
    pub is_pending: Option<bool>,
}
