//! The policy for quoting a post or featuring an account. Nothing needs manual approval.

use serde::Serialize;

use gaggle_client::v2::{PostDetails, QuotePolicy};

/// The `QuoteApproval` and `FeatureApproval` entities.
#[derive(Clone, Serialize)]
pub(super) struct Approval {
    automatic: &'static [&'static str],
    manual: [(); 0],
    current_user: &'static str,
}

impl Approval {
    pub(super) const DENIED: Self = Self { automatic: &[], manual: [], current_user: "denied" };

    /// Who may quote a post, and whether its viewer may.
    pub(super) fn of_quotes(post: &PostDetails) -> Self {
        let automatic: &[&str] = match post.quote_policy {
            Some(QuotePolicy::Public) => &["public"],
            Some(QuotePolicy::Followers) => &["followers"],
            Some(_) | None => &[],
        };
        Self { automatic, manual: [], current_user: if post.may_quote == Some(true) { "automatic" } else { "denied" } }
    }
}
