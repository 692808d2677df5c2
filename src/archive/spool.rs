//! The posts of an archive in a temporary file, so that they can be read back oldest first: a parent before its replies.

use std::fs::File;
use std::io::Write;
use std::os::unix::fs::FileExt;

use serde_json::Value;

use super::container::{Container, check_space};
use super::old_post::{OldPost, Skipped};
use super::report::{Error, Outcome, Report};
use super::{items, mastodon, twitter};
use crate::client::v2::Visibility;
use crate::limits;

/// Where a post is in the file. Places sort by time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    micros: u64,
    /// The number at the end of its URL. Archives have whole seconds, and a thread is often posted within one.
    number: u64,
    offset: u64,
    bytes: usize,
}

/// The posts of an archive.
pub(super) struct Spool {
    file: File,
    pub(super) places: Vec<Place>,
}

impl Spool {
    /// Converts all posts into `file`. It reads the whole list first, so a damaged one imports nothing.
    pub(super) fn fill(
        archive: &mut Container,
        mut file: File,
        widest: Option<Visibility>,
    ) -> Result<(Self, Report), Error> {
        let (names, convert) = sources(archive, widest)?;
        let (mut places, mut offset, mut report) = (Vec::new(), 0, Report { kind: "posts", ..Report::default() });
        for name in names {
            items::each(&name, archive.read(&name)?.0, &mut |item| {
                report.total += 1;
                if report.total > limits::ARCHIVE_POSTS_MAX {
                    let max = limits::ARCHIVE_POSTS_MAX;
                    return Err(Error::Invalid(format!("the archive has more than the limit of {max} posts")));
                }
                match convert(&item) {
                    Ok(mut post) => {
                        post.visibility = post.visibility.max(widest.unwrap_or_default());
                        let bytes = crate::convert::encode(&post);
                        check_space(&file, bytes.len() as u64)?;
                        file.write_all(&bytes).map_err(Error::scratch)?;
                        let number = post.uri.rsplit('/').next().and_then(|id| id.parse().ok()).unwrap_or(0);
                        places.push(Place { micros: post.micros, number, offset, bytes: bytes.len() });
                        offset += bytes.len() as u64;
                    }
                    Err(Skipped { reason, uri }) => report.count(Outcome::Skipped(reason.to_owned()), &uri),
                }
                Ok(())
            })?;
        }
        places.sort_unstable();
        Ok((Self { file, places }, report))
    }

    pub(super) fn read(&self, place: Place) -> Result<OldPost, Error> {
        let mut bytes = vec![0; place.bytes];
        self.file.read_exact_at(&mut bytes, place.offset).map_err(Error::scratch)?;
        postcard::from_bytes(&bytes).map_err(Error::scratch)
    }
}

type Converter = fn(&Value) -> Result<OldPost, Skipped>;

/// The files that have posts, and the converter of their items.
fn sources(archive: &mut Container, widest: Option<Visibility>) -> Result<(Vec<String>, Converter), Error> {
    if archive.has(mastodon::OUTBOX) {
        return Ok((vec![mastodon::OUTBOX.to_owned()], mastodon::post));
    }
    let names: Vec<String> = archive.names().filter(|name| twitter::has_tweets(name)).map(str::to_owned).collect();
    if names.is_empty() {
        let message = "this is not a Mastodon or Twitter archive: it has neither outbox.json nor tweets.js";
        return Err(Error::Invalid(message.to_owned()));
    }
    if widest.is_none() && archive.has(twitter::PROTECTED_HISTORY) {
        let message = "this account's tweets were protected at some time: choose the visibility that they get here";
        let history = archive.read(twitter::PROTECTED_HISTORY)?.0;
        items::each(twitter::PROTECTED_HISTORY, history, &mut |_| Err(Error::Invalid(message.to_owned())))?;
    }
    Ok((names, twitter::post))
}
