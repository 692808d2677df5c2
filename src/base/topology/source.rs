//! The text of a topology file, and errors that point to one of its lines.

use std::ops::Range;

/// What is wrong with a topology file, and where.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{file}:{line}: {reason}")]
pub struct TopologyError {
    file: String,
    line: usize,
    reason: String,
}

impl TopologyError {
    /// What is wrong, without the place.
    pub fn reason(&self) -> &str {
        &self.reason
    }
}

/// The text of a topology file and its name.
#[derive(Debug, Clone, Copy)]
pub(super) struct Source<'a> {
    pub(super) text: &'a str,
    pub(super) file: &'a str,
}

impl Source<'_> {
    /// The number of the line on which a span starts.
    pub(super) fn line(&self, span: &Range<usize>) -> usize {
        let start = span.start.min(self.text.len());
        1 + self.text.as_bytes()[..start].iter().filter(|byte| **byte == b'\n').count()
    }

    /// An error at the line on which a span starts.
    pub(super) fn error(&self, span: Range<usize>, reason: impl Into<String>) -> TopologyError {
        TopologyError { file: self.file.to_owned(), line: self.line(&span), reason: reason.into() }
    }
}
