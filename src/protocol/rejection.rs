//! The errors that both a primary and a client create.

use gaggle_base::error::{ErrorCode, Reason, Refusal, WHY_MISSING};

/// The error for an invalid request.
pub fn bad_request(message: impl Into<String>) -> Refusal {
    Refusal::new(ErrorCode::BadRequest, message)
}

/// The error for a post that does not exist, or that the caller may not read.
pub fn no_such_post() -> Refusal {
    Refusal::new(ErrorCode::UnknownPost, format!("there is no such post: {WHY_MISSING}"))
}

/// The error for a write that some process of the cluster could not read.
pub fn needs_upgrade() -> Refusal {
    Reason::OldCluster.into()
}
