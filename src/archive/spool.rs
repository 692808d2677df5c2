//! The posts of an archive in a temporary file, so that they can be read back oldest first: a parent before its replies.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write;
use std::os::unix::fs::FileExt;

use super::container::{Container, check_space};
use super::items;
use super::old_post::{OldPost, Skipped};
use super::old_profile::OldProfile;
use super::report::{Error, Outcome, Report};
use super::source::Source;
use gaggle_base::id::UserId;
use gaggle_client::v2::{Collection, Visibility, key_of};

/// Where a post is in the file. Places sort by time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    micros: u64,
    /// The number at the end of its URL. Archives have whole seconds, and a thread is often posted within one.
    number: u64,
    offset: u64,
    bytes: usize,
}

/// The posts and the profile of an archive.
pub(super) struct Spool {
    file: File,
    pub(super) places: Vec<Place>,
    pub(super) profile: OldProfile,
    /// See [`Source::own_marks`].
    pub(super) marks: BTreeSet<(UserId, Collection)>,
}

impl Spool {
    /// Converts all posts into `file`. It reads the whole list first, so a damaged one imports nothing.
    pub(super) fn fill(
        archive: &mut Container,
        mut file: File,
        widest: Option<Visibility>,
    ) -> Result<(Self, Report), Error> {
        let (mut source, names) = Source::of(archive, widest)?;
        let mut places = Vec::new();
        let mut offset = 0;
        let mut report = Report { kind: "posts", ..Report::default() };
        let mut uris = BTreeSet::new();
        for name in names {
            items::each(&name, archive.read(&name)?.0, &mut |item| {
                let Some(converted) = source.post(&name, &item) else { return Ok(()) };
                report.total += 1;
                Error::check_posts(report.total)?;
                match converted {
                    Ok(mut post) => {
                        let (micros, number) = source.position(&post);
                        post.micros = micros;
                        post.visibility = post.visibility.max(widest.unwrap_or_default());
                        let bytes = gaggle_base::convert::encode(&post);
                        check_space(&file, bytes.len() as u64)?;
                        file.write_all(&bytes).map_err(Error::scratch)?;

                        uris.insert(key_of(&post.uri));
                        places.push(Place { micros, number, offset, bytes: bytes.len() });
                        offset += bytes.len() as u64;
                    }
                    Err(Skipped { reason, uri }) => report.count(Outcome::Skipped(reason.to_owned()), &uri),
                }
                Ok(())
            })?;
        }
        places.sort_unstable();
        source.report_rest(archive, &mut report);
        let profile = source.profile(archive, &mut report);
        Ok((Self { file, places, profile, marks: Source::own_marks(archive, &uris) }, report))
    }

    pub(super) fn read(&self, place: Place) -> Result<OldPost, Error> {
        let mut bytes = vec![0; place.bytes];
        self.file.read_exact_at(&mut bytes, place.offset).map_err(Error::scratch)?;
        postcard::from_bytes(&bytes).map_err(Error::scratch)
    }
}
