//! The messages that only release 0.1.17 sends. [`previous`](super::previous) translates them.

use serde::{Deserialize, Serialize};

use super::Retired;
use crate::model::posts::post::{PostId, Presentation};
use crate::model::record::Record;
use crate::model::requests::query::ListPart;
use crate::model::users::account::{Device, Login};
use gaggle_base::id::{PostText, PublicKey, RequestId, UserName};
use gaggle_base::topology::AckLevel;

/// A write of the earlier protocol.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreviousWrite {
    pub(super) id: RequestId,
    pub(super) op: PreviousOperation,
    pub(super) ack: Option<AckLevel>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum PreviousOperation {
    Register(Login),
    Post { text: PostText, reply_to: Option<PostId>, presentation: Option<Box<Presentation>> },
    Record(Record<String>),
}

/// A query of the earlier protocol.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "each variant is the `Query` of the same name")]
pub enum PreviousQuery {
    WhoAmI,
    Names {
        part: ListPart,
        after: String,
    },
    Retired2(Retired),
    Retired3(Retired),
    Devices,
    Retired5(Retired),
    Retired6(Retired),
    /// Without names. A barrier sends it to advance its session.
    Profiles(Vec<Retired>),
    Retired8(Retired),
    Retired9(Retired),
    Retired10(Retired),
    Retired11(Retired),
    Retired12(Retired),
    FollowedTags,
}

/// The response to a [`PreviousQuery`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "each variant is the `QueryResponse` of the same name")]
pub enum PreviousResponse {
    WhoAmI { name: String, registered: UserName, key: PublicKey },
    Names { names: Vec<String>, next: Option<String> },
    Retired2(Retired),
    Profiles { profiles: Vec<Retired>, next: Option<String> },
    Retired4(Retired),
    Devices(Vec<Device>),
}
