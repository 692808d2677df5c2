//! A copy of a reported post, which its author can neither edit nor delete.

use minicbor::{Decode, Encode};

use super::post::{PostExtension, PostId, Presentation};
use super::tagged;
use crate::id::UserId;
use crate::limits;
use crate::replica::keys::Timestamp;
use crate::time::Hlc;

/// A post as it was when it was reported. Its attachments have ids of their own, and belong to the operators.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub(crate) struct Evidence {
    /// The key of the report's triage.
    #[n(0)]
    pub(crate) report: UserId,
    /// The reporter and the author. The report ends if either account is deleted.
    #[n(1)]
    pub(crate) parties: [UserId; 2],
    #[n(2)]
    pub(crate) created: Timestamp,
    /// The timestamp of the last edit before the report.
    #[n(3)]
    pub(crate) edited: Option<Hlc>,
    #[n(4)]
    pub(crate) text: String,
    #[n(5)]
    pub(crate) reply_to: Option<PostId>,
    #[n(6)]
    pub(crate) presentation: Option<Box<Presentation>>,
    #[n(7)]
    pub(crate) extension: PostExtension,
}

impl Evidence {
    /// Whether a record may have these bytes as its value.
    pub(super) fn is_valid(bytes: &[u8]) -> bool {
        bytes.len() <= limits::POST_BYTES_MAX + limits::EVIDENCE_EXTRA_BYTES
            && tagged::decode_exact::<Self>(bytes).is_ok()
    }
}
