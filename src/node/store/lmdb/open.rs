//! Opens a store, and first migrates it if it has rows of the [early layout](crate::store::early).
//!
//! A migration never changes the old store. It fills a new one in a subfolder and exchanges the two with one atomic
//! rename, so after a crash the folder has either the old store, which is migrated again, or the complete new one.
//!
//! Processes open a store under a shared lock on the data folder and migrate it under an exclusive one, so one process
//! migrates while the others wait. The migration also holds the old store's write lock. An older program that is still
//! running therefore commits nothing meanwhile, and afterwards finds that its files were replaced.

use std::error::Error;
use std::fs::{self, File};
use std::path::Path;

use rustix::fs::{CWD, RenameFlags, renameat_with};

use super::env::{self, Found, IfMissing, OpenFailure, Options, StoreEnv, StoreIdentity};
use super::handle::LmdbStore;
use super::rows::{FirstError, RowError, View};
use super::trap::InStore;
use crate::store::damage::{Damage, SUBFOLDER};
use crate::store::early;
use crate::store::interface::OpenError;
use gaggle_engine::replica::rows::Rows;

/// The subfolder of the data folder in which the new store is filled.
const DRAFT: &str = "migrating";
/// The subfolder that keeps the old store after a migration.
const KEPT: &str = "before-migration";

/// A store, by the layout of its rows.
enum Layout {
    Current(LmdbStore),
    Early(StoreEnv),
    /// Current tables with early rows: a backup was restored into them, or a release opened the store without a migration.
    Mixed(LmdbStore),
}

impl LmdbStore {
    /// Opens the data folder of a host. Creates it if it is missing, and migrates it if it has the early layout.
    pub fn open(folder: &Path, identity: &StoreIdentity) -> Result<Self, OpenError> {
        Ok(Self::open_or_diagnose(folder, identity)?)
    }

    /// As [`Self::open`], with an error that distinguishes damage.
    pub(crate) fn open_or_diagnose(folder: &Path, identity: &StoreIdentity) -> Result<Self, OpenFailure> {
        Self::open_with(folder, identity, Options::default())
    }

    /// As [`Self::open_or_diagnose`], with these options.
    pub(in crate::store) fn open_with(
        folder: &Path,
        identity: &StoreIdentity,
        options: Options,
    ) -> Result<Self, OpenFailure> {
        let open = || layout(folder, identity, options, IfMissing::Create);
        let shared = lock_shared(folder);
        if let Layout::Current(store) = open()? {
            return Ok(store);
        }
        drop(shared);
        let exclusive = File::open(folder).and_then(|file| file.lock().map(|()| file));
        let _exclusive = exclusive
            .map_err(|error| OpenFailure::unusable(folder, format!("cannot lock it for a migration: {error}")))?;
        // Another process may have migrated it meanwhile.
        let migrated = match open()? {
            Layout::Current(store) => return Ok(store),
            Layout::Early(env) => migrate(folder, identity, &env, None),
            Layout::Mixed(store) => migrate(folder, identity, &store.env, Some(&store)),
        };
        let context = "the migration from the early layout failed";
        migrated.map_err(|error| match error.downcast::<Damage>() {
            Ok(damage) => OpenFailure::damaged(folder, damage.context(context)),
            Err(error) => OpenFailure::unusable(folder, format!("{context}: {error}")),
        })?;
        require_current(folder, open()?)
    }

    /// Opens an existing store to read it, even while the host's processes run. Creates nothing, migrates nothing and
    /// takes no write lock.
    pub fn open_existing(folder: &Path, identity: &StoreIdentity) -> Result<Self, OpenError> {
        let _shared = lock_shared(folder);
        Ok(require_current(folder, layout(folder, identity, Options::default(), IfMissing::Fail)?)?)
    }
}

/// Waits for a migration to end, and holds off the next. If the folder is missing or unusable, opening it reports why.
fn lock_shared(folder: &Path) -> Option<File> {
    File::open(folder).ok().filter(|file| file.lock_shared().is_ok())
}

fn layout(
    folder: &Path,
    identity: &StoreIdentity,
    options: Options,
    missing: IfMissing,
) -> Result<Layout, OpenFailure> {
    let store = match env::open(folder, identity, options, missing)? {
        Found::Current(opened) => LmdbStore::of(*opened),
        Found::Early(env) => return Ok(Layout::Early(env)),
    };
    let mut is_mixed = false;
    // A damaged store still opens: the read that needs the damaged row reports it.
    let _ = store.inspect(|rows| is_mixed = early::has_rows(rows));
    Ok(if is_mixed { Layout::Mixed(store) } else { Layout::Current(store) })
}

fn require_current(folder: &Path, layout: Layout) -> Result<LmdbStore, OpenFailure> {
    let advice = "it has the early disk layout: stop all processes of the cluster, then start them with this version, \
                  which migrates the data";
    match layout {
        Layout::Current(store) => Ok(store),
        Layout::Early(_) | Layout::Mixed(_) => Err(OpenFailure::unusable(folder, advice)),
    }
}

/// Replaces the store in a data folder by a converted copy. `mixed` is the same store, if it has the current tables.
fn migrate(
    folder: &Path,
    identity: &StoreIdentity,
    old: &StoreEnv,
    mixed: Option<&LmdbStore>,
) -> Result<(), Box<dyn Error>> {
    tracing::info!(folder = %folder.display(), "migrating the store from the early layout");
    let _in_store = InStore::enter();
    let tables = env::early_tables(old)?;
    let _write_lock = old.write_txn()?;
    let draft = folder.join(DRAFT);
    if draft.try_exists()? {
        fs::remove_dir_all(&draft)?;
    }
    let new = layout(&draft, identity, Options::default(), IfMissing::Create);
    let new = new.and_then(|layout| require_current(&draft, layout)).map_err(OpenError::from)?;
    let txn = old.read_txn()?;
    let error = FirstError::default();
    let view = tables.as_ref().map(|dbs| View::new(dbs, &txn, &error));
    let early_rows = view.as_ref().map(|view| view as &dyn Rows);
    let mut converted = Err("its tables are missing".into());
    if let Some(store) = mixed {
        let read = store.inspect(|rows| converted = early::convert(early_rows.unwrap_or(rows), Some(rows), &new));
        check(read.map_err(|error| damage_or(store.damage_behind(&error), error))?)?;
    } else if let Some(rows) = early_rows {
        converted = early::convert(rows, None, &new);
    }
    // Before the result, because a damaged row makes all tables look empty.
    check(error.take())?;
    converted?;
    drop(new);
    renameat_with(CWD, draft.join(SUBFOLDER), CWD, folder.join(SUBFOLDER), RenameFlags::EXCHANGE)
        .map_err(|error| format!("the file system cannot exchange two folders ({error}): migrate on another one"))?;
    let kept = fs::rename(&draft, folder.join(KEPT)).map_or(draft, |()| folder.join(KEPT));
    File::open(folder)?.sync_all()?;
    tracing::info!(old = %kept.display(), "the store is migrated; delete the old copy when you no longer need it");
    Ok(())
}

fn check(error: Option<RowError>) -> Result<(), Box<dyn Error>> {
    match error {
        None => Ok(()),
        Some(RowError::Lmdb(error)) => Err(damage_or(env::damage_in(&error), error)),
        Some(RowError::Damaged(damage)) => Err(damage.into()),
    }
}

/// A migration fails with a [`Damage`] if the old store is damaged.
fn damage_or(damage: Option<Damage>, error: impl Error + 'static) -> Box<dyn Error> {
    damage.map_or_else(|| error.into(), Into::into)
}
