//! The limits of the evidence in reports.

use std::time::Duration;

/// How long moderators can read the evidence of a resolved report. It leaves time for an appeal.
pub const EVIDENCE_LIFETIME: Duration = Duration::from_secs(30 * 24 * 3_600);
/// Bytes by which evidence may exceed the largest post, for its ids and timestamps. It still fits in an entry.
pub const EVIDENCE_EXTRA_BYTES: usize = 384;
