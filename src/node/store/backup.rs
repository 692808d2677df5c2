//! The file format of backups: all rows of one host's store at one moment.
//!
//! A reader needs no store to check a file, and no more memory than one frame. Numbers are big-endian:
//!
//! | part | bytes |
//! |---|---|
//! | start | `gagglebackup`, version (4) |
//! | frame | length of the body (4), body, checksum (16) |
//!
//! The first byte of a body is its kind. `0` is the header, a [`BackupHead`] in postcard. `1` is rows: the number of
//! the table, then for each row the length of its key (2), the length of its value (4), key and value. `2` is the end,
//! with the number of all rows (8). There is one header, first, and one end, last. Tables are in the order of their
//! numbers, rows in the order of their keys. `3` and `4` are for media files ([`files`]); a backup without any has version 1.
//!
//! Each checksum covers the one before it, so a frame that was changed, removed, moved or repeated does not match. A
//! truncated file has no end. The header must agree with the rows. The tests flip every bit and truncate at every byte.

mod error;
mod files;

use std::collections::BTreeMap;
use std::io::{self, BufWriter, ErrorKind, Read, Write};
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::interface::{Store, StoreError};
use super::lmdb::{FORMAT, LmdbStore, StoreIdentity};
use super::spool;
pub use error::{CreateError, InvalidBackup, RestoreError};
pub(crate) use files::Media;
use files::{FILE, FileChecker, MISSING, VisitFile};
use gaggle_base::convert::{self, to_usize};
use gaggle_base::id::{Digest, HostId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_engine::replica::digest::{DigestSum, digest_of};
use gaggle_engine::replica::log::missing_entries;
use gaggle_engine::replica::memory_tables::Tables;
use gaggle_engine::replica::meta;
use gaggle_engine::replica::meta::StoreState;
use gaggle_engine::replica::rows::{Rows, Table, Walk};
use gaggle_engine::service;
use gaggle_engine::social::posts::uploads;
use gaggle_engine::social::search::index as search_index;
use gaggle_engine::wire::files::Content;

const MAGIC: [u8; 12] = *b"gagglebackup";
/// The newest file format, which has media files.
const VERSION: u32 = 2;
/// The format of a backup without media files.
const VERSION_ROWS_ONLY: u32 = 1;
const HEAD: u8 = 0;
const ROWS: u8 = 1;
const END: u8 = 2;
const SUM_BYTES: usize = 16;
/// Bytes before each row, for the lengths of its key and its value.
const LENGTHS_BYTES: usize = 6;
/// The prefixes in Meta that a reader keeps: the digests, the cluster version and the version vector. Other rows there
/// grow with the site, such as the one for each remote post.
const CHECKED_META: [&[u8]; 4] = [b"digest", b"local digest", b"kinds", b"v"];

type Sum = [u8; SUM_BYTES];

/// Whose rows a backup holds, and from when.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupHead {
    /// The cluster's name.
    pub cluster: String,
    /// The host.
    pub host: HostId,
    /// The disk format of the rows.
    pub disk_format: u32,
    /// When it was made, by the machine's clock.
    pub made: Wall,
    /// The number of entries applied until then.
    pub entries: u64,
    /// What the host held.
    pub vector: VersionVector,
    /// The digest of the merged rows.
    pub digest: Digest,
}

impl BackupHead {
    fn of(identity: &StoreIdentity, made: Wall, store_state: &StoreState) -> Self {
        Self {
            cluster: identity.cluster.clone(),
            host: identity.host,
            disk_format: FORMAT,
            made,
            entries: store_state.entries,
            vector: store_state.vector.clone(),
            digest: store_state.digest,
        }
    }

    /// Whose data folder the rows belong in.
    pub fn identity(&self) -> StoreIdentity {
        StoreIdentity { cluster: self.cluster.clone(), host: self.host }
    }

    /// Whether a store is in the state that this describes.
    fn describes(&self, store_state: &StoreState) -> bool {
        (self.entries, &self.vector, self.digest) == (store_state.entries, &store_state.vector, store_state.digest)
    }
}

fn next_sum(before: &Sum, length: [u8; 4], body: &[u8]) -> Sum {
    let mut hasher = blake3::Hasher::new();
    hasher.update(before).update(&length).update(body);
    let mut sum = [0; SUM_BYTES];
    sum.copy_from_slice(&hasher.finalize().as_bytes()[..SUM_BYTES]);
    sum
}

/// The first bytes of a file. They also take the place of a checksum before the first frame.
fn start(version: u32) -> [u8; MAGIC.len() + 4] {
    let mut bytes = [0; MAGIC.len() + 4];
    bytes[..MAGIC.len()].copy_from_slice(&MAGIC);
    bytes[MAGIC.len()..].copy_from_slice(&version.to_be_bytes());
    bytes
}

/// Writes a backup, row by row.
struct Writer<W> {
    out: W,
    sum: Sum,
    /// The unfinished frame of rows, if there is one.
    chunk: Vec<u8>,
    table: Table,
    rows: u64,
}

impl<W: Write> Writer<W> {
    fn begin(mut out: W, head: &BackupHead, version: u32) -> io::Result<Self> {
        out.write_all(&start(version))?;
        let mut body = vec![HEAD];
        body.extend(convert::encode(head));
        let mut writer = Self { out, sum: start(version), chunk: Vec::new(), table: Table::Meta, rows: 0 };
        writer.frame(&body)?;
        Ok(writer)
    }

    fn frame(&mut self, body: &[u8]) -> io::Result<()> {
        let length = u32::try_from(body.len()).ok().filter(|_| body.len() <= limits::BACKUP_FRAME_BYTES_MAX);
        let length =
            length.ok_or_else(|| io::Error::other("a row exceeds the size limit of a backup frame"))?.to_be_bytes();
        self.sum = next_sum(&self.sum, length, body);
        self.out.write_all(&length)?;
        self.out.write_all(body)?;
        self.out.write_all(&self.sum)
    }

    fn flush(&mut self) -> io::Result<()> {
        if self.chunk.is_empty() {
            return Ok(());
        }
        let mut chunk = std::mem::take(&mut self.chunk);
        self.frame(&chunk)?;
        chunk.clear();
        self.chunk = chunk;
        Ok(())
    }

    fn row(&mut self, table: Table, key: &[u8], value: &[u8]) -> io::Result<()> {
        let size = LENGTHS_BYTES + key.len() + value.len();
        if table != self.table || self.chunk.len() + size > limits::BACKUP_CHUNK_BYTES {
            self.flush()?;
            self.table = table;
        }
        if self.chunk.is_empty() {
            self.chunk.extend([ROWS, table as u8]);
        }
        let lengths = u16::try_from(key.len()).ok().zip(u32::try_from(value.len()).ok());
        let (key_length, value_length) = lengths.ok_or_else(|| io::Error::other("a row is too long for a backup"))?;
        self.chunk.extend(key_length.to_be_bytes());
        self.chunk.extend(value_length.to_be_bytes());
        self.chunk.extend(key);
        self.chunk.extend(value);
        self.rows += 1;
        Ok(())
    }

    /// Writes a table without its derived rows. It seeks past those, because they take a fifth of the store.
    fn table(&mut self, rows: &dyn Rows, table: Table) -> io::Result<()> {
        let mut next = Some(Vec::new());
        let mut result = Ok(());
        while let Some(from) = next.take() {
            rows.ascend(table, &from, &[], &mut |key, value| {
                if let Some(first) = key.first().filter(|first| search_index::has_row(table, &[**first])) {
                    next = first.checked_add(1).map(|after| vec![after]);
                    return Walk::Stop;
                }
                if !search_index::has_row(table, key) {
                    result = self.row(table, key, value);
                }
                if result.is_ok() { Walk::On } else { Walk::Stop }
            });
        }
        result
    }

    /// Continues the same backup in another output.
    fn switch_to<O>(mut self, out: O) -> io::Result<Writer<O>> {
        self.flush()?;
        self.out.flush()?;
        Ok(Writer { out, sum: self.sum, chunk: self.chunk, table: self.table, rows: self.rows })
    }

    fn end(mut self) -> io::Result<W> {
        self.flush()?;
        let body = [&[END][..], &self.rows.to_be_bytes()].concat();
        self.frame(&body)?;
        self.out.flush()?;
        Ok(self.out)
    }
}

/// Writes all rows of a store as they are at this moment. Others may write to the store meanwhile.
pub fn write_backup<W: Write>(
    store: &dyn Store,
    identity: &StoreIdentity,
    made: Wall,
    out: W,
    is_cancelled: &dyn Fn() -> bool,
) -> Result<W, CreateError> {
    write_backup_with_files(store, identity, made, out, Media::Omit, is_cancelled)
}

/// [`write_backup`], with a choice of what to do with media files.
pub(crate) fn write_backup_with_files<W: Write>(
    store: &dyn Store,
    identity: &StoreIdentity,
    made: Wall,
    mut out: W,
    media: Media<'_>,
    is_cancelled: &dyn Fn() -> bool,
) -> Result<W, CreateError> {
    let check_cancelled = || if is_cancelled() { Err(CreateError::Cancelled) } else { Ok(()) };
    let has_files = matches!(media, Media::Include(_));
    let needs_files = !matches!(media, Media::Omit);
    let write_rows = |rows: &dyn Rows, spool: &mut dyn Write| {
        let head = BackupHead::of(identity, made, &whole_state(rows)?);
        let needed = if needs_files { uploads::needed(rows, &[], made) } else { BTreeMap::new() };
        let version = if has_files && !needed.is_empty() { VERSION } else { VERSION_ROWS_ONLY };
        let mut writer =
            Writer::begin(BufWriter::with_capacity(2 * limits::BACKUP_CHUNK_BYTES, spool), &head, version)?;
        for table in Table::ALL {
            writer.table(rows, table)?;
        }
        Ok((writer.switch_to(io::sink())?, needed))
    };
    let read = |spool: &mut dyn Write| {
        let mut result = Err(CreateError::Cancelled);
        store.read(&mut |rows| result = write_rows(rows, spool))?;
        result
    };
    let (writer, needed) =
        spool::run(store.lease(), read, |bytes| check_cancelled().and_then(|()| Ok(out.write_all(bytes)?)))?;

    // The end is written last: the store reports damaged rows only when the read transaction has ended.
    let mut writer = writer.switch_to(out)?;
    match media {
        Media::Omit => {}
        Media::List(list) => list.extend(needed.into_iter().map(|(hash, file)| Content { hash, bytes: file.bytes })),
        Media::Include(open) => {
            for (hash, file) in needed {
                check_cancelled()?;
                files::frames(hash, open(hash, file.bytes)?.as_ref(), |body| writer.frame(body))?;
            }
        }
    }
    Ok(writer.end()?)
}

/// The state of a store, unless nobody could restore a backup of it.
fn whole_state(rows: &dyn Rows) -> Result<StoreState, CreateError> {
    let state = service::store_state(rows);
    if state.snapshot.is_some() {
        return Err(CreateError::Unfinished);
    }
    if missing_entries(rows) > 0 {
        return Err(StoreError::Damaged("entries are missing from the log: run `gaggle doctor`".to_owned()).into());
    }
    Ok(state)
}

/// Gets the table, key and value of each row.
type Visit<'a> = dyn FnMut(Table, &[u8], &[u8]) + 'a;

/// Whether a backup has been read to its end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Progress {
    /// There is more to read.
    More,
    /// Everything was read, and is valid.
    Done,
}

/// Reads the frames of a file.
#[derive(Debug)]
struct Frames<R> {
    input: R,
    body: Vec<u8>,
    sum: Sum,
    /// Where the next frame begins.
    at: u64,
}

impl<R: Read> Frames<R> {
    fn open(input: R) -> Result<Self, InvalidBackup> {
        let mut frames = Self { input, body: Vec::new(), sum: Sum::default(), at: 0 };
        let mut found = [0; MAGIC.len() + 4];
        frames.fill(&mut found)?;
        let (magic, version) = found.split_at(MAGIC.len());
        let version = version.try_into().map_or(0, u32::from_be_bytes);
        if magic != MAGIC || version == 0 {
            return Err(InvalidBackup::OtherFile);
        }
        if version > VERSION {
            return Err(InvalidBackup::Newer { what: "backup format", found: version, newest: VERSION });
        }
        frames.sum = found;
        frames.at = found.len() as u64;
        Ok(frames)
    }

    fn fill(&mut self, bytes: &mut [u8]) -> Result<(), InvalidBackup> {
        let at = self.at;
        self.input.read_exact(bytes).map_err(|source| match source.kind() == ErrorKind::UnexpectedEof {
            true => InvalidBackup::Truncated { at },
            false => InvalidBackup::Io { at, source },
        })
    }

    /// Reads a frame into `body`, and checks its sum.
    fn next(&mut self) -> Result<(), InvalidBackup> {
        let mut length = [0; 4];
        let mut sum = [0; SUM_BYTES];
        self.fill(&mut length)?;
        let size = to_usize(u32::from_be_bytes(length));
        if size > limits::BACKUP_FRAME_BYTES_MAX {
            return Err(damaged(self.at, format!("its length of {size} bytes is over the limit")));
        }
        let mut body = std::mem::take(&mut self.body);
        body.resize(size, 0);
        self.fill(&mut body)?;
        self.fill(&mut sum)?;
        if sum != next_sum(&self.sum, length, &body) {
            return Err(damaged(self.at, "its checksum does not match"));
        }
        self.body = body;
        self.sum = sum;
        self.at += (length.len() + size + SUM_BYTES) as u64;
        Ok(())
    }

    /// Checks that nothing follows.
    fn finish(&mut self) -> Result<(), InvalidBackup> {
        let at = self.at;
        match self.input.read(&mut [0]) {
            Ok(0) => Ok(()),
            Ok(_) => Err(damaged(at, "there is data after the end")),
            Err(source) => Err(InvalidBackup::Io { at, source }),
        }
    }
}

/// Reads a backup and checks it.
#[derive(Debug)]
pub struct BackupReader<R> {
    frames: Frames<R>,
    head: BackupHead,
    /// The table and key of the last row.
    last: (Table, Vec<u8>),
    rows: u64,
    digest: DigestSum,
    /// The host's own state, to compare it with the header.
    meta: Tables,
    files: FileChecker,
}

impl<R: Read> BackupReader<R> {
    /// Reads the header.
    pub fn open(input: R) -> Result<Self, InvalidBackup> {
        let mut frames = Frames::open(input)?;
        let at = frames.at;
        frames.next()?;
        let head: BackupHead = match frames.body.split_first() {
            Some((&HEAD, rest)) => convert::decode(rest).map_err(|why| damaged(at, why))?,
            Some(_) | None => return Err(damaged(at, "expected a header")),
        };
        if head.disk_format > FORMAT {
            return Err(InvalidBackup::Newer { what: "disk format", found: head.disk_format, newest: FORMAT });
        }
        Ok(Self {
            frames,
            head,
            last: (Table::Meta, Vec::new()),
            rows: 0,
            digest: DigestSum::default(),
            meta: Tables::default(),
            files: FileChecker::default(),
        })
    }

    /// The header.
    pub fn head(&self) -> &BackupHead {
        &self.head
    }

    /// Rows read so far.
    pub fn rows(&self) -> u64 {
        self.rows
    }

    /// Media files read so far.
    pub fn files(&self) -> u64 {
        self.files.count
    }

    /// Media files that were named as missing so far.
    pub(crate) fn missing_files(&self) -> u64 {
        self.files.missing
    }

    /// Bytes read so far.
    pub fn bytes(&self) -> u64 {
        self.frames.at
    }

    /// The version that a program must understand to read the rows, once all of them are read.
    pub fn version(&self) -> u16 {
        meta::version(&self.meta)
    }

    /// Reads one frame and visits its rows.
    pub fn step(&mut self, visit: &mut Visit<'_>) -> Result<Progress, InvalidBackup> {
        self.step_with_files(visit, &mut |_, _| {})
    }

    /// Reads one frame, and visits its rows or its part of a media file.
    pub(crate) fn step_with_files(
        &mut self,
        visit: &mut Visit<'_>,
        visit_file: &mut VisitFile<'_>,
    ) -> Result<Progress, InvalidBackup> {
        let at = self.frames.at;
        self.frames.next()?;
        let body = std::mem::take(&mut self.frames.body);
        let next = match body.split_first() {
            Some((&ROWS, rest)) => self.chunk(at, rest, visit).map(|()| Progress::More),
            Some((&FILE, rest)) => {
                self.files.part(rest, visit_file).map(|()| Progress::More).map_err(|why| damaged(at, why))
            }
            Some((&MISSING, rest)) => {
                self.files.note_missing(rest).map(|()| Progress::More).map_err(|why| damaged(at, why))
            }
            Some((&END, rest)) => self.end(at, rest).map(|()| Progress::Done),
            Some(_) | None => Err(damaged(at, "expected rows or the end marker")),
        };
        self.frames.body = body;
        next
    }

    fn chunk(&mut self, at: u64, bytes: &[u8], visit: &mut Visit<'_>) -> Result<(), InvalidBackup> {
        let (&number, mut rest) = bytes.split_first().ok_or_else(|| damaged(at, "the table number is missing"))?;
        let table = Table::ALL.into_iter().find(|table| *table as u8 == number);
        let table = table.ok_or_else(|| damaged(at, format!("there is no table {number}")))?;
        while !rest.is_empty() {
            let (key, value, after) = split_row(rest).ok_or_else(|| damaged(at, "a row is incomplete"))?;
            rest = after;
            if key.is_empty() || (table, key) <= (self.last.0, self.last.1.as_slice()) {
                return Err(damaged(at, "its rows are not in order"));
            }
            self.last.0 = table;
            self.last.1.clear();
            self.last.1.extend(key);
            self.rows += 1;
            self.digest.add(table, key, value);
            if table == Table::Meta && CHECKED_META.iter().any(|prefix| key.starts_with(prefix)) {
                self.meta.replace(table, key, Some(value.to_vec()));
                if self.meta.bytes() > limits::BACKUP_META_BYTES_MAX {
                    return Err(damaged(at, "the host's metadata is too large"));
                }
            }
            visit(table, key, value);
        }
        Ok(())
    }

    fn end(&mut self, at: u64, bytes: &[u8]) -> Result<(), InvalidBackup> {
        let claimed = bytes.try_into().map(u64::from_be_bytes).map_err(|_| damaged(at, "the end marker is invalid"))?;
        if claimed != self.rows {
            return Err(damaged(at, format!("there are {} rows, not {claimed}", self.rows)));
        }
        let found = self.digest.digest();
        if found != self.head.digest {
            return Err(damaged(at, format!("the rows have the digest {found}, not {}", self.head.digest)));
        }
        if !self.head.describes(&service::store_state(&self.meta)) {
            return Err(damaged(at, "the header does not match the rows"));
        }
        self.files.finish().map_err(|why| damaged(at, why))?;
        self.frames.finish()
    }
}

fn damaged(at: u64, what: impl std::fmt::Display) -> InvalidBackup {
    InvalidBackup::Damaged { at, what: what.to_string() }
}

/// Splits off the first row: key, value and the rest.
fn split_row(bytes: &[u8]) -> Option<(&[u8], &[u8], &[u8])> {
    let (key_length, rest) = bytes.split_first_chunk()?;
    let (value_length, rest) = rest.split_first_chunk()?;
    let (key, rest) = rest.split_at_checked(u16::from_be_bytes(*key_length).into())?;
    let (value, rest) = rest.split_at_checked(to_usize(u32::from_be_bytes(*value_length)))?;
    Some((key, value, rest))
}

/// Makes a store from a backup, in an empty folder. The host will begin a new incarnation (see
/// [`service::forget_origin`]).
///
/// After an error, remove the folder: it holds a part of a store.
pub fn restore_rows<R: Read>(
    folder: &Path,
    mut reader: BackupReader<R>,
    is_cancelled: &dyn Fn() -> bool,
) -> Result<(), RestoreError> {
    let store = LmdbStore::open(folder, &reader.head().identity())?;
    loop {
        if is_cancelled() {
            return Err(RestoreError::Cancelled);
        }
        let (step, _) = store.write(|rows| {
            let mut bytes = 0;
            while bytes < limits::RESTORE_BATCH_BYTES && !is_cancelled() {
                let step = reader.step(&mut |table, key, value| {
                    bytes += key.len() + value.len();
                    rows.put(table, key, value);
                });
                if !matches!(step, Ok(Progress::More)) {
                    return Ok(step);
                }
            }
            Ok(Ok(Progress::More))
        })?;
        if step? == Progress::Done {
            break;
        }
    }
    store.write(|rows| {
        service::forget_origin(rows);
        Ok(())
    })?;
    let mut is_equal = false;
    let digest = reader.head().digest;
    store.read(&mut |rows| {
        is_equal = reader.head().describes(&service::store_state(rows)) && digest_of(rows) == digest
    })?;
    if !is_equal {
        return Err(StoreError::Failed("the restored rows differ from those in the backup".to_owned()).into());
    }
    // A backup of the early layout has the same header, so only its rows identify it. Opening the store migrates them.
    drop(store);
    LmdbStore::open(folder, &reader.head().identity())?;
    Ok(())
}

#[cfg(test)]
mod tests;
