//! The result of one check.

/// What one check found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// The name of the check. Programs read it, so it does not change.
    pub check: &'static str,
    pub message: String,
    /// How to fix the problem, or `None` if the check passed.
    pub hint: Option<String>,
}

/// A check that passed.
pub(super) fn good(check: &'static str, message: impl Into<String>) -> Finding {
    Finding { check, message: message.into(), hint: None }
}

/// A problem, and how to fix it.
pub(super) fn bad(check: &'static str, message: impl Into<String>, hint: impl Into<String>) -> Finding {
    Finding { check, message: message.into(), hint: Some(hint.into()) }
}
