//! The options of an import.

use std::path::PathBuf;

use serde::Deserialize;

use gaggle_client::v2::Visibility;

/// What the user says about a file.
#[derive(Debug, Clone)]
pub struct Options {
    /// The name of the file, which can identify a list.
    pub name: String,
    /// What a CSV file lists, if its name and header do not say.
    pub list: Option<ListKind>,
    /// The widest visibility that a post gets.
    pub visibility: Option<Visibility>,
    /// The folder for temporary files.
    pub scratch: PathBuf,
}

/// What a CSV file lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "snake_case")]
pub enum ListKind {
    Follows,
    Blocks,
    Mutes,
    Lists,
    Bookmarks,
    Domains,
}

impl ListKind {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Follows => "follows",
            Self::Blocks => "blocks",
            Self::Mutes => "mutes",
            Self::Lists => "lists",
            Self::Bookmarks => "bookmarks",
            Self::Domains => "domains",
        }
    }

    /// The kind that the name of a file implies. Mastodon's list of blocks has no header, and looks like any list of names.
    pub fn of_file(name: &str) -> Option<Self> {
        let name = name.to_lowercase();
        if name.contains("domain") {
            return name.contains("block").then_some(Self::Domains);
        }
        let words = [("following", Self::Follows), ("follows", Self::Follows), ("block", Self::Blocks)];
        let words =
            words.into_iter().chain([("mute", Self::Mutes), ("bookmark", Self::Bookmarks), ("lists", Self::Lists)]);
        let kinds: Vec<Self> = words.filter(|(word, _)| name.contains(word)).map(|(_, kind)| kind).collect();
        kinds.first().copied().filter(|first| kinds.iter().all(|kind| kind == first))
    }
}
