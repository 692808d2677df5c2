//! Streams a backup without media files, and verifies it on its way.

use std::io::{self, BufReader, BufWriter, ErrorKind, PipeReader, Read, Write};
use std::path::Path;

use tokio_util::sync::CancellationToken;

use super::{BUFFER_BYTES, BackupError, BackupSummary, MediaSource, open_host, read_to_end};
use crate::files::Content;
use crate::runtime::place::HostPlace;
use crate::runtime::settings;
use crate::store::{BackupReader, CreateError, DataFolder, LmdbStore, Media, write_backup_with_files};
use gaggle_base::id::VersionVector;
use gaggle_base::time::Wall;
use gaggle_base::topology::BucketConfig;
use gaggle_engine::replica::position::Position;
use gaggle_engine::service;
use gaggle_protocol::model::payload::Payload;

/// A host that is open for a backup. All calls block.
pub struct RowsSource {
    place: HostPlace,
    store: LmdbStore,
    media: MediaSource,
}

/// A verified backup without media files, and the files that it needs.
pub struct RowsBackup {
    /// The backup's header, row count and size.
    pub summary: BackupSummary,
    /// Its position in the store's history.
    pub position: Position,
    /// The media files that its rows need.
    pub needed: Vec<Content>,
    /// The source of those files. No media file is garbage-collected while it exists.
    pub source: MediaSource,
}

impl RowsSource {
    /// `scratch` is a folder for media files that must be fetched.
    pub fn open(place: &HostPlace, bucket: Option<&BucketConfig>, scratch: &Path) -> Result<Self, BackupError> {
        let (store, media) = open_host(place, bucket, scratch.to_owned())?;
        Ok(Self { place: place.clone(), store, media })
    }

    /// The size of the store's files.
    pub fn store_bytes(&self) -> u64 {
        DataFolder(self.place.folder()).store_bytes()
    }

    /// The store's position at a vector, or else now.
    pub fn position(&self, at: Option<&VersionVector>) -> Result<Position, BackupError> {
        settings::read(&self.store, |rows| {
            Position::at::<Payload>(rows, at.unwrap_or(&service::store_state(rows).vector))
        })
        .map_err(|error| BackupError::io(&self.place.folder(), &error))
    }

    /// Writes the rows. The outer error is that of `out`. After either, the caller must discard what was written.
    pub fn write(
        self,
        made: Wall,
        out: &mut dyn Write,
        cancel: &CancellationToken,
    ) -> io::Result<Result<RowsBackup, BackupError>> {
        let Self { place, store, .. } = &self;
        let (input, pipe) = io::pipe()?;
        let folder = place.folder();
        let mut needed = Vec::new();
        let mut failure = None;
        let mut written = Ok(());
        let verified = std::thread::scope(|scope| {
            scope.spawn(|| {
                let pipe = BufWriter::with_capacity(BUFFER_BYTES, pipe);
                let media = Media::List(&mut needed);
                let is_cancelled = || cancel.is_cancelled();
                written = write_backup_with_files(store, &place.identity(), made, pipe, media, &is_cancelled).map(drop);
            });
            let reader =
                BackupReader::open(BufReader::with_capacity(BUFFER_BYTES, Tee { input, out, failure: &mut failure }));
            read_to_end(reader.map_err(|error| BackupError::invalid(&folder, &error))?, &folder, cancel)
        });
        failure.map_or(Ok(()), Err)?;
        // Whichever end fails first closes the pipe, and so makes the other fail.
        let is_cause =
            |error: &CreateError| !matches!(error, CreateError::Io(error) if error.kind() == ErrorKind::BrokenPipe);
        let contents = match written.err().filter(is_cause) {
            Some(error) => Err(BackupError::create(place, &folder, error)),
            None => verified.map_err(|error| error.or_damage(place, store)),
        };
        Ok(contents.and_then(|contents| {
            let position = self.position(Some(&contents.summary.head.vector))?;
            Ok(RowsBackup { summary: contents.summary, position, needed, source: self.media })
        }))
    }
}

/// Passes on what is read.
struct Tee<'a> {
    input: PipeReader,
    out: &'a mut dyn Write,
    failure: &'a mut Option<io::Error>,
}

impl Read for Tee<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.input.read(buffer)?;
        self.out.write_all(&buffer[..count]).map_err(|error| self.failure.insert(error).kind())?;
        Ok(count)
    }
}
