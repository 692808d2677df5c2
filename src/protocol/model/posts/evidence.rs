//! A copy of a reported post, which its author can neither edit nor delete.

use minicbor::{Decode, Encode};

use super::post::{PostExtension, PostId, Presentation};
use crate::model::tagged;
use crate::order::Timestamp;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::Hlc;

/// A post as it was when it was reported. Its attachments have ids of their own, and belong to the operators.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Evidence {
    /// The key of the report's triage.
    #[n(0)]
    pub report: UserId,
    /// The reporter and the author. The report ends if either account is deleted.
    #[n(1)]
    pub parties: [UserId; 2],
    #[n(2)]
    pub created: Timestamp,
    /// The timestamp of the last edit before the report.
    #[n(3)]
    pub edited: Option<Hlc>,
    #[n(4)]
    pub text: String,
    #[n(5)]
    pub reply_to: Option<PostId>,
    #[n(6)]
    pub presentation: Option<Box<Presentation>>,
    #[n(7)]
    pub extension: PostExtension,
}

impl Evidence {
    /// Whether a record may have these bytes as its value.
    pub fn is_valid(bytes: &[u8]) -> bool {
        bytes.len() <= limits::WIDE_BODY_BYTES_MAX && tagged::decode_exact::<Self>(bytes).is_ok()
    }
}
