//! Tests of the scrub, of salvage from the files, and of the size limit.

use std::collections::BTreeSet;

use super::{LmdbStore, RowStore, Store, Table, begin, identity, lmdb, requests, with_journal, writer};
use crate::store::{DataFolder, OpenFailure, Scrub, StoreIdentity, carve};
use gaggle_base::id::VersionVector;
use gaggle_base::time::Wall;
use gaggle_engine::replica::rows::{Rows, Walk};

#[test]
fn the_scrub_reaches_the_last_row_in_small_steps_across_restarts() {
    let folder = tempfile::tempdir().unwrap();
    let store = lmdb(folder.path());
    store.put(Table::Users, &[(b"a", b"1"), (b"b", b"2"), (b"c", b"3")]).unwrap();
    let step = || {
        let mut scrub = Scrub::load(folder.path());
        let mut walk = Walk::On;
        let read = store.read(&mut |rows| walk = scrub.step(rows, 1));
        scrub.save(folder.path()).unwrap();
        read.ok().map(|()| walk)
    };
    assert_eq!([step(), step(), step()], [Walk::On, Walk::On, Walk::Stop].map(Some));
    store.put_raw(Table::SettingsBySubject, b"z", b"no checksum");
    assert_eq!([step(), step(), step()], [Some(Walk::On), Some(Walk::On), None]);
    assert!(LmdbStore::is_damaged(folder.path()));
}

/// The simulator has no checksums, so the scrub's mutants run here, on a real store.
#[test]
fn the_scrub_finds_a_damaged_row_that_nobody_reads_and_its_mutants_do_not() {
    let finds_damage = |step: fn(&mut Scrub, &dyn Rows) -> Walk| {
        let folder = tempfile::tempdir().unwrap();
        let store = lmdb(folder.path());
        let mut scrub = Scrub::default();
        store.put(Table::Users, &[(b"a", b"1"), (b"b", b"2"), (b"c", b"3")]).unwrap();
        store.put_raw(Table::SettingsBySubject, b"z", b"no checksum");
        for _ in 0..10 {
            let _ = store.read(&mut |rows| _ = step(&mut scrub, rows));
        }
        LmdbStore::is_damaged(folder.path())
    };
    assert!(finds_damage(|scrub, rows| scrub.step(rows, 1)));
    assert!(!finds_damage(|_, _| Walk::Stop), "no scrub");
    assert!(!finds_damage(|_, rows| Scrub::default().step(rows, 1)), "a scrub that forgets its position");
}

#[test]
fn a_store_that_is_set_aside_commits_nothing_and_yields_its_log() {
    for journal in super::JOURNALS {
        let folder = tempfile::tempdir().unwrap();
        let store = with_journal(folder.path(), journal);
        let data = DataFolder(folder.path().to_owned());
        let epoch = store.take_epoch(&writer("W1", 1)).unwrap().epoch;
        store.commit(epoch, Wall(1), [begin(1), requests()].concat()).unwrap();
        let log: BTreeSet<_> = store.all(Table::Log).into_iter().map(|(_, entry)| entry).collect();
        let id = data.store_id().unwrap();
        let aside = data.set_aside(id, &VersionVector::new()).unwrap().unwrap();
        assert!(store.commit(epoch, Wall(2), begin(2)).is_err());
        drop(store);
        let mut found = BTreeSet::new();
        carve(&aside.0, &[Table::Log], &mut |_, _, entry| found.extend([entry.to_vec()]));
        assert_eq!((found.len(), found), (26, log));

        drop(lmdb(folder.path()));
        assert!(data.set_aside(id, &VersionVector::new()).unwrap().is_none(), "a late sibling leaves the new store");
        assert!(data.is_refilling() && aside.is_salvage_due());
        data.abandon_repairs().unwrap();
        assert!(!data.is_refilling() && !aside.is_salvage_due() && data.was_set_aside(id));
    }
}

#[test]
fn a_store_that_has_lost_the_names_of_its_tables_is_not_created_again() {
    let folder = tempfile::tempdir().unwrap();
    lmdb(folder.path()).put(Table::Users, &[(b"a", b"1")]).unwrap();
    let path = folder.path().join("store/data.mdb");
    let mut bytes = std::fs::read(&path).unwrap();
    while let Some(at) = bytes.windows(8).position(|name| name == b"identity") {
        bytes[at + 7] ^= 1;
    }
    std::fs::write(path, bytes).unwrap();
    assert!(matches!(LmdbStore::open_or_diagnose(folder.path(), &identity()), Err(OpenFailure::Damaged { .. })));
}

#[test]
fn a_missing_journal_is_damage_and_a_foreign_store_is_not() {
    let folder = tempfile::tempdir().unwrap();
    drop(lmdb(folder.path()));
    let other = StoreIdentity { cluster: "another".to_owned(), ..identity() };
    assert!(matches!(LmdbStore::open_or_diagnose(folder.path(), &other), Err(OpenFailure::Other(_))));
    std::fs::remove_file(folder.path().join("store/journal")).unwrap();
    let outcome = LmdbStore::open_or_diagnose(folder.path(), &identity());
    let Err(OpenFailure::Damaged { damage, .. }) = outcome else { panic!("{outcome:?}") };
    assert_eq!(damage.0, "its journal cannot be read: the journal is damaged");
}

#[test]
fn a_truncated_journal_makes_an_open_store_unusable() {
    let folder = tempfile::tempdir().unwrap();
    let store = lmdb(folder.path());
    assert!(!store.is_unusable());
    std::fs::write(folder.path().join("store/journal"), []).unwrap();
    let error = store.take_epoch(&writer("W1", 1)).unwrap_err();
    assert_eq!(store.damage_behind(&error).unwrap().to_string(), error.to_string());
    assert!(store.is_unusable() && store.check().is_err());
}

#[test]
fn the_free_space_of_a_store_ends_at_its_limit() {
    let folder = tempfile::tempdir().unwrap();
    let store = LmdbStore::open(folder.path(), &identity()).unwrap().with_limit(Some(1_000_000));
    assert!((900_000..1_000_000).contains(&store.take_epoch(&writer("W1", 1)).unwrap().disk.free));
}
