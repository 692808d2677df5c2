//! Copies a store in key order, without decoding its rows, and puts the copy in the place of a host's store.
//!
//! [Shrinking](super::shrink) copies the host's own store, and [cloning] another host's.

use std::cmp::Ordering;
use std::error::Error;
use std::fs::{self, DirBuilder, File};
use std::ops::Bound;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};

use heed::{PutFlags, RoTxn};
use rustix::fs::{CWD, RenameFlags, renameat_with};
use serde_bytes::Bytes;

use super::env::{self, Found, IfMissing, Options, StoreIdentity};
use super::handle::LmdbStore;
use super::read_ahead::ReadAhead;
use super::rows::Newer;
use super::trap::InStore;
use crate::store::damage::{DataFolder, SUBFOLDER};
use crate::store::interface::{OpenError, Store, disk_bytes};
use gaggle_base::{capability, limits};
use gaggle_engine::mesh::cloning;
use gaggle_engine::replica::meta;
use gaggle_engine::replica::meta::StoreState;
use gaggle_engine::service;
use gaggle_engine::wire::VERSION;
use gaggle_engine::wire::files::{CloneHead, ClonePart};

/// The bytes after which a part ends.
const PART_BYTES: usize = 128 << 10;
/// The bytes of one transaction of the copy, which are in memory twice.
const BATCH_BYTES: usize = 8 << 20;

/// The failure of a copy is only reported, because it leaves every store as it was.
pub(crate) type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

/// Opens a store without migrating it.
pub(super) fn open(folder: &Path, identity: &StoreIdentity, if_missing: IfMissing) -> Result<LmdbStore> {
    match env::open(folder, identity, Options::default(), if_missing).map_err(OpenError::from)? {
        Found::Current(opened) => Ok(LmdbStore::of(*opened)),
        Found::Early(_) => Err("it has the early layout".into()),
    }
}

/// One moment of a store that is being copied.
pub(crate) struct Original<'s> {
    pub(crate) head: CloneHead,
    store: &'s LmdbStore,
    txn: RoTxn<'s, heed::WithoutTls>,
    _in_store: InStore,
}

impl LmdbStore {
    /// Begins to read a copy. While others may write, the caller needs a [lease](Store::lease).
    pub(crate) fn original(&self) -> Result<Original<'_>> {
        let _in_store = InStore::enter();
        let (txn, place) = self.begin_read()?;
        let rows = self.dbs.all().map(|db| db.len(&txn)).sum::<heed::Result<_>>()?;
        let head = CloneHead { bytes: self.taken()?, rows, journal: place.newer.record() };
        Ok(Original { head, store: self, txn, _in_store })
    }

    fn state(&self) -> Result<StoreState> {
        let mut state = None;
        self.read(&mut |rows| state = Some(service::store_state(rows)))?;
        Ok(state.ok_or("the store has read nothing")?)
    }

    /// Fails unless another host could start from these rows.
    pub(crate) fn check_cloneable(&self) -> Result<()> {
        let StoreState { version, snapshot, unheld, .. } = self.state()?;
        if !(capability::VERSION_OLDEST..=VERSION).contains(&version) {
            return Err(format!("a store at cluster version {version} cannot be cloned").into());
        }
        if snapshot.is_some() || !unheld.is_empty() { Err("it is being filled itself".into()) } else { Ok(()) }
    }
}

impl Original<'_> {
    /// Reads all databases. It fails if a damaged page hides rows, which salvage could then no longer find.
    pub(crate) fn each_part(self, mut visit: impl FnMut(ClonePart) -> Result<()>) -> Result<()> {
        let Self { store, txn, .. } = &self;
        for (database, db) in (0..).zip(store.dbs.all()) {
            let empty = || ClonePart { database, rows: 0, bytes: Vec::new() };
            let mut part = empty();
            let mut left = db.len(txn)?;
            let mut ahead = ReadAhead::new(Some(&store.pager), &[], Ordering::Less);
            for row in db.iter(txn)? {
                let (key, value) = row?;
                match std::ptr::eq(db, &store.dbs.identity) {
                    true => ahead.at_block(value, || db.range(txn, &(Bound::Excluded(key), Bound::Unbounded)))?,
                    false => ahead.at_row(key),
                }
                if value.len() > limits::FRAME_BYTES_MAX - 2 * PART_BYTES {
                    return Err("a row has an impossible length".into());
                }
                postcard::to_io(&(Bytes::new(key), Bytes::new(value)), &mut part.bytes)?;
                (part.rows, left) = (part.rows + 1, left.checked_sub(1).ok_or("it has more rows than it counts")?);
                if part.bytes.len() >= PART_BYTES || left == 0 {
                    visit(std::mem::replace(&mut part, empty()))?;
                }
            }
            if left > 0 {
                return Err("some of its rows cannot be read".into());
            }
        }
        Ok(())
    }
}

/// A copy that is being written, in a subfolder of the data folder whose store it is to replace.
pub(crate) struct Draft {
    store: LmdbStore,
    identity: StoreIdentity,
    journal: Vec<u8>,
    /// The parts of the next transaction.
    batch: Vec<ClonePart>,
    place: DraftPlace,
}

/// The folder of a draft, which is deleted on drop. After the exchange it has the former store.
struct DraftPlace {
    data: DataFolder,
    own: PathBuf,
    /// The free space that the draft must leave.
    spare_bytes: u64,
}

impl Drop for DraftPlace {
    fn drop(&mut self) {
        // The next draft tries again.
        let _ = fs::remove_dir_all(&self.own);
    }
}

impl DraftPlace {
    fn check_space(&self, bytes: u64) -> Result<()> {
        match (bytes + self.spare_bytes).saturating_sub(disk_bytes(&self.data.0)?.0) {
            0 => Ok(()),
            lacking => Err(format!("the disk lacks {} MB for the copy", lacking.div_ceil(1_000_000)).into()),
        }
    }

    /// Fails before any work is done if the file system cannot exchange folders, like ZFS before 2.2.
    fn check_exchange(&self) -> Result<()> {
        let [one, other] = [SUBFOLDER, "probe"].map(|name| self.own.join(name));
        [&one, &other].into_iter().try_for_each(|path| DirBuilder::new().recursive(true).mode(0o700).create(path))?;
        let exchanged = renameat_with(CWD, one, CWD, other, RenameFlags::EXCHANGE);
        Ok(exchanged.map_err(|error| format!("the file system cannot exchange two folders: {error}"))?)
    }

    /// One atomic rename, so after a crash the host has either store, whole.
    fn exchange(&self) -> Result<()> {
        renameat_with(CWD, self.own.join(SUBFOLDER), CWD, self.data.store(), RenameFlags::EXCHANGE)?;
        Ok(File::open(&self.data.0)?.sync_all()?)
    }
}

impl Draft {
    /// Creates an empty draft in `own`, which nobody else may be using.
    pub(crate) fn create(data: &DataFolder, own: PathBuf, identity: &StoreIdentity, head: &CloneHead) -> Result<Self> {
        // A store that has run short accepts writes again with so much.
        Self::leaving(2 * limits::DISK_RESERVE, data, own, identity, head)
    }

    /// Like [`Self::create`], with a choice of the space that must stay free.
    pub(super) fn leaving(
        spare_bytes: u64,
        data: &DataFolder,
        own: PathBuf,
        identity: &StoreIdentity,
        head: &CloneHead,
    ) -> Result<Self> {
        let _ = fs::remove_dir_all(&own);
        let place = DraftPlace { data: data.clone(), own, spare_bytes };
        let present = data.store().symlink_metadata()?;
        if !present.is_dir() || present.dev() != data.0.metadata()?.dev() {
            return Err("the store's folder is a link or a mount point".into());
        }
        place.check_space(head.bytes)?;
        place.check_exchange()?;
        let store = open(&place.own, identity, IfMissing::Create)?;
        let mut txn = store.env.write_txn()?;
        store.dbs.identity.clear(&mut txn)?;
        txn.commit()?;
        Ok(Self { store, identity: identity.clone(), journal: head.journal.clone(), batch: Vec::new(), place })
    }

    /// Adds the next part.
    pub(crate) fn append(&mut self, part: ClonePart) -> Result<()> {
        self.batch.push(part);
        if self.batch.len() * PART_BYTES >= BATCH_BYTES { self.commit(|_, _| Ok(())) } else { Ok(()) }
    }

    fn commit(&mut self, last: impl FnOnce(&Self, &mut heed::RwTxn<'_>) -> Result<()>) -> Result<()> {
        self.place.check_space(0)?;
        let batch = std::mem::take(&mut self.batch);
        let mut txn = self.store.env.write_txn()?;
        for part in batch {
            let db = self.store.dbs.all().nth(part.database.into()).ok_or("it has an unknown database")?;
            let mut rest = &part.bytes[..];
            while !rest.is_empty() {
                let (key, value): (&Bytes, &Bytes);
                ((key, value), rest) = postcard::take_from_bytes(rest)?;
                db.put_with_flags(&mut txn, PutFlags::APPEND, key, value)?;
            }
        }
        last(self, &mut txn)?;
        Ok(txn.commit()?)
    }

    /// Writes the last rows, and closes the copy.
    fn close(mut self) -> Result<DraftPlace> {
        self.commit(|Self { store, identity, journal, .. }, txn| {
            let mut newer = Newer::default();
            newer.add(journal)?;
            newer.write(&store.dbs, txn, None)?;
            Ok(store.dbs.identity.put(txn, env::KEY_HOST, identity.host.to_string().as_bytes())?)
        })?;
        Ok(self.place)
    }

    /// Replaces the store that this is a copy of, which no process may have open.
    pub(super) fn replace_original(self) -> Result<()> {
        let place = self.close()?;
        place.data.copy_notes(&DataFolder(place.own.clone()))?;
        place.exchange()
    }

    /// Verifies a copy of another host's store, and replaces `present` by it. All processes must then restart.
    pub(crate) fn install_clone(self, present: &LmdbStore) -> Result<()> {
        let identity = self.identity.clone();
        let place = self.close()?;
        // Opening it checks its format and its cluster.
        let clone = open(&place.own, &identity, IfMissing::Fail)?;
        clone.check_cloneable()?;
        clone.verify().map_err(|error| match clone.damage_behind(&error) {
            Some(damage) => format!("the copy is damaged ({})", damage.0),
            None => error.to_string(),
        })?;
        clone.write(|rows| {
            meta::adopt(rows);
            Ok(())
        })?;
        let cloned = clone.state()?.vector;
        drop(clone);
        place.data.pass_notes_to_clone(&DataFolder(place.own.clone()))?;
        // No process opens the store while the first lock is held, and none commits during the second. Afterwards a commit
        // finds that its files were replaced.
        let folder = File::open(&place.data.0)?;
        folder.lock()?;
        let _write_lock = present.env.write_txn()?;
        present.check()?;
        if !cloning::may_replace(&present.state()?.vector, &cloned) {
            return Err("this host has stored other writes meanwhile".into());
        }
        place.exchange()
    }
}
