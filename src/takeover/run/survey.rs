//! Reads a whole source before the first pass writes anything.

use super::planning::items_of;
use crate::media::Media;
use crate::needs::Needs;
use crate::source::checksums::Detail;
use crate::source::table::Source;
use gaggle_ops::error::Error;
use gaggle_ops::reporter::Reporter;

/// If a server has at least so many files and the folder has none of them, it is the wrong folder.
const FILES_TO_JUDGE: usize = 3;

/// Finds out whether the media are in the right place.
#[derive(Default)]
pub(super) struct MediaCheck {
    has_a_file: bool,
    /// The first paths that are missing.
    missing: Vec<String>,
}

impl MediaCheck {
    pub(super) fn note<T>(&mut self, path: &str, found: &Result<T, String>) {
        self.has_a_file |= found.is_ok();
        if found.is_err() && self.missing.len() < FILES_TO_JUDGE {
            self.missing.push(path.to_owned());
        }
    }

    pub(super) fn finish(&self) -> Result<(), Error> {
        match self.missing.first() {
            Some(example) if !self.has_a_file && self.missing.len() == FILES_TO_JUDGE => {
                Err(Error::invalid("--media has none of the server's files, so nothing was written")
                    .hint(format!("it must name the folder or the bucket that has {example}")))
            }
            Some(_) | None => Ok(()),
        }
    }
}

/// Fails if a row has an unknown value, or if the media folder is the wrong one.
pub(super) async fn read(source: &Source, media: &Media, reporter: &dyn Reporter) -> Result<(), Error> {
    let mut count = 0;
    let mut check = MediaCheck::default();
    for table in source.tables() {
        let mut listing = source.list(table, Detail::Columns).await?;
        loop {
            reporter.progress(&format!("checked {count} rows: {}", table.what));
            let rows = listing.page().await?;
            if rows.is_empty() {
                break;
            }
            count += rows.len();

            for row in rows.into_iter().filter_map(|listed| listed.row) {
                let items = items_of(table, &row)?.unwrap_or_default();
                for file in Needs::of(&items).files {
                    if !check.has_a_file {
                        check.note(&file.path, &media.size(&file.path).await?);
                    }
                }
            }
        }
    }
    check.finish()
}
