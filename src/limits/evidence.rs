//! The limits of the evidence in reports.

use std::time::Duration;

use super::{DAY, POST_BYTES_MAX};

/// How long moderators can read the evidence of a resolved report. It leaves time for an appeal.
pub(crate) const EVIDENCE_LIFETIME: Duration = DAY.saturating_mul(30);
/// Bytes of the evidence of one post: the largest post, with its ids and timestamps. It still fits in an entry.
pub(crate) const EVIDENCE_BYTES_MAX: usize = POST_BYTES_MAX + 384;
