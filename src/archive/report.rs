//! The progress and result of an import.

use std::io;

use serde::Serialize;

use gaggle_client::ClientError;

/// The different reasons that a report lists, and the examples of each.
const NOTES_MAX: usize = 50;
const EXAMPLES_MAX: usize = 3;
const EXAMPLE_CHARS_MAX: usize = 200;

/// Why an import stopped.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The file is damaged, too large, or of another kind.
    #[error("{0}")]
    Invalid(String),
    /// Nothing says what a list is for.
    #[error(
        "the name of the file does not say whether it lists follows, blocks, mutes, lists or bookmarks: choose one"
    )]
    UnknownList,
    /// This machine or an upload failed.
    #[error("{0}")]
    Failed(String),
    /// A request to the cluster failed.
    #[error(transparent)]
    Client(#[from] ClientError),
}

impl Error {
    /// Fails if an archive has so many posts that it is over the limit.
    pub(super) fn check_posts(count: u64) -> Result<(), Self> {
        let max = gaggle_base::limits::ARCHIVE_POSTS_MAX;
        if count > max {
            Err(Self::Invalid(format!("the archive has more than the limit of {max} posts")))
        } else {
            Ok(())
        }
    }

    pub(super) fn damaged(reason: impl std::fmt::Display) -> Self {
        Self::Invalid(format!("the archive is damaged or incomplete ({reason}): download it again"))
    }

    pub(super) fn scratch(error: impl std::fmt::Display) -> Self {
        Self::Failed(format!("cannot use a temporary file: {error}"))
    }

    /// The error of a copy from the archive to a temporary file.
    pub(super) fn of_copy(error: io::Error) -> Self {
        if error.kind() == io::ErrorKind::StorageFull { Self::scratch(error) } else { Self::damaged(error) }
    }
}

/// What an import has done so far. Its JSON form is part of the CLI's output and of the API.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Report {
    /// What is imported: `posts`, or the name of a list. Empty while the file is being read.
    pub kind: &'static str,
    /// The posts or rows in the file.
    pub total: u64,
    pub imported: u64,
    /// Those that were here already.
    pub existing: u64,
    pub skipped: u64,
    /// What was skipped or changed, and why.
    pub notes: Vec<Note>,
    /// Why the import is waiting, if it is.
    pub waiting: Option<String>,
}

/// One reason, and how often it applied.
#[derive(Debug, Clone, Serialize)]
pub struct Note {
    pub reason: String,
    pub count: u64,
    /// The first posts or rows that it applied to.
    pub examples: Vec<String>,
}

/// What became of one post or row.
#[derive(Debug)]
pub(super) enum Outcome {
    Imported,
    /// Only a part was imported. The text says which.
    Partial(String),
    Existing,
    Skipped(String),
}

impl Report {
    /// The posts or rows that have been dealt with.
    pub fn done(&self) -> u64 {
        self.imported + self.existing + self.skipped
    }

    pub(super) fn count(&mut self, outcome: Outcome, example: &str) {
        match outcome {
            Outcome::Imported => self.imported += 1,
            Outcome::Partial(reason) => {
                self.imported += 1;
                self.note(&reason, example);
            }
            Outcome::Existing => self.existing += 1,
            Outcome::Skipped(reason) => {
                self.skipped += 1;
                self.note(&format!("skipped: {reason}"), example);
            }
        }
    }

    pub(super) fn note(&mut self, reason: &str, example: &str) {
        let find = |reason: &str| self.notes.iter().position(|note| note.reason == reason);
        let reason = if find(reason).is_none() && self.notes.len() >= NOTES_MAX { "other problems" } else { reason };
        let at = find(reason).unwrap_or(self.notes.len());
        if at == self.notes.len() {
            self.notes.push(Note { reason: reason.to_owned(), count: 0, examples: Vec::new() });
        }
        let note = &mut self.notes[at];
        note.count += 1;
        if note.examples.len() < EXAMPLES_MAX {
            note.examples.push(example.chars().take(EXAMPLE_CHARS_MAX).collect());
        }
    }
}
