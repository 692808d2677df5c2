//! The error type of the operator tools.

use gaggle_client::{ClientError, NoRandomness};
use gaggle_node::runtime::{BackupError, Blame};

/// What kind of thing went wrong. It decides the exit status of a command.
#[derive(Debug)]
pub enum Cause {
    /// The machine, a database or a child process failed.
    Failed,
    /// An argument or an input file is invalid.
    Invalid,
    /// The cluster did not become healthy.
    Degraded,
    /// A signal interrupted the tool.
    Interrupted,
    /// A request to the cluster failed.
    Client(Box<ClientError>),
}

/// Why a tool failed, and what the operator can do about it.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    pub cause: Cause,
    /// What happened.
    pub message: String,
    /// What to do next.
    pub hint: Option<String>,
    /// The line of the input that caused it, counted from 1.
    pub line: Option<u64>,
}

impl Error {
    pub(super) fn new(cause: Cause, message: impl ToString) -> Self {
        Self { cause, message: message.to_string(), hint: None, line: None }
    }

    pub fn failed(message: impl ToString) -> Self {
        Self::new(Cause::Failed, message)
    }

    pub fn invalid(message: impl ToString) -> Self {
        Self::new(Cause::Invalid, message)
    }

    #[must_use]
    pub fn hint(self, hint: impl Into<String>) -> Self {
        Self { hint: Some(hint.into()), ..self }
    }

    #[must_use]
    pub(super) fn at_line(self, line: u64) -> Self {
        Self { line: Some(line), ..self }
    }
}

impl From<ClientError> for Error {
    fn from(error: ClientError) -> Self {
        let message = error.to_string();
        Self::new(Cause::Client(Box::new(error)), message)
    }
}

impl From<BackupError> for Error {
    fn from(error: BackupError) -> Self {
        let cause = match error.blame {
            Blame::Request => Cause::Invalid,
            Blame::Machine => Cause::Failed,
            Blame::Interrupted => Cause::Interrupted,
        };
        Self::new(cause, error.message).hint(error.hint)
    }
}

impl From<NoRandomness> for Error {
    fn from(error: NoRandomness) -> Self {
        Self::failed(error)
    }
}

impl From<tokio::task::JoinError> for Error {
    fn from(error: tokio::task::JoinError) -> Self {
        Self::failed(format!("a background task failed: {error}"))
    }
}
