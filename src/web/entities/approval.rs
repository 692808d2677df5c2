//! The policy for quoting a post or featuring an account. Both are unsupported, so it is always "denied".

use serde::Serialize;

/// The `QuoteApproval` and `FeatureApproval` entities.
#[derive(Clone, Serialize)]
pub(super) struct Approval {
    automatic: [(); 0],
    manual: [(); 0],
    current_user: &'static str,
}

impl Approval {
    pub(super) const DENIED: Self = Self { automatic: [], manual: [], current_user: "denied" };
}
