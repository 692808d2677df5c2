//! The result of one check.

use gaggle_base::id::ProcessId;

/// What one check found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// The name of the check. Programs read it, so it does not change.
    pub check: &'static str,
    pub message: String,
    /// How to fix the problem, or `None` if the check passed.
    pub hint: Option<String>,
    /// Set if it is about whether a gateway serves.
    pub(super) gateway: Option<GatewayEvidence>,
}

/// How the state of a gateway became known.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum GatewayEvidence {
    /// The doctor connected to it.
    Probe(ProcessId),
    /// It reported why it does not serve.
    Report(ProcessId),
}

/// A check that passed.
pub(super) fn good(check: &'static str, message: impl Into<String>) -> Finding {
    Finding { check, message: message.into(), hint: None, gateway: None }
}

/// A problem, and how to fix it.
pub(super) fn bad(check: &'static str, message: impl Into<String>, hint: impl Into<String>) -> Finding {
    Finding { check, message: message.into(), hint: Some(hint.into()), gateway: None }
}
