//! Imports what a user brings from another site: a Mastodon or Twitter archive, or one of Mastodon's CSV lists.
//!
//! The command line and the gateway both run [`import`], as the user, and differ only in their [`Destination`]. Every write
//! has an id that derives from the file, or is a toggle, so an import that stopped is resumed by running it again.
//! Posts and media pass through temporary files, and only an index of them is held in memory.

#![expect(missing_docs, reason = "public only for the other members of the workspace")]

mod allowance;
mod choices;
mod container;
mod destination;
mod html;
mod items;
mod list_file;
mod lists;
mod long_tweets;
mod mastodon;
mod old_post;
mod old_profile;
mod options;
mod posts;
mod profile;
mod report;
mod source;
mod split;
mod spool;
mod tweet_fields;
mod twitter;

use std::fs::File;

pub use destination::{Destination, Picture, ResolveError, UploadError};
pub use html::to_source;
pub use options::{ListKind, Options};
pub use report::{Error, Report};

use container::Format;
use gaggle_client::v2::Client;

/// Whether a file is a zip or tar.gz file.
pub fn is_archive(file: &File) -> bool {
    Format::of(file).is_some()
}

/// Imports a file for the client's account. `report` says what was done, also after an error.
pub async fn import(
    client: &Client,
    destination: &impl Destination,
    file: File,
    options: Options,
    report: &mut Report,
) -> Result<(), Error> {
    match Format::of(&file) {
        Some(format) => posts::import(client, destination, file, format, options, report).await,
        None => lists::import(client, destination, list_file::read(file, &options)?, report).await,
    }
}
