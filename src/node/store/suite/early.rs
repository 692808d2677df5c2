//! The migration of stores that commit 262ff237 wrote. `tests/it/data/released.rs` does the same with running clusters.
//!
//! The fixtures are that commit's own: one store, the same store after retention has removed posts, and the same store
//! after a new incarnation. Their comments say what its users saw.

use std::path::Path;

use tempfile::TempDir;

use super::formats::{Dump, ask, commit, from_text, identity, mark, open, shown};
use crate::store::lmdb::create_early;
use crate::store::{LmdbStore, Store, StoreIdentity};
use gaggle_base::id::Epoch;
use gaggle_engine::replica::meta::StoreState;
use gaggle_engine::replica::rows::Table;
use gaggle_engine::replica::snapshot::Part;
use gaggle_engine::service::read_chunk;
use gaggle_engine::service::{Write, store_state};
use gaggle_protocol::model::requests::operation::Operation;

/// What users saw, and the rows.
fn fixture(name: &str) -> (Vec<String>, Dump) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../../tests/formats/{name}.txt"));
    let text = std::fs::read_to_string(path).unwrap();
    from_text(&text.replace("\nEdges ", "\nTopics ").replace("\nJoinedBy ", "\nSettings "))
}

fn folder_with(rows: &Dump) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    create_early(folder.path(), &identity(), rows);
    folder
}

fn data_file(folder: &Path) -> Vec<u8> {
    std::fs::read(folder.join("store/data.mdb")).unwrap()
}

fn state(store: &LmdbStore) -> StoreState {
    let mut state = None;
    store.read(&mut |rows| state = Some(store_state(rows))).unwrap();
    state.unwrap()
}

#[test]
fn users_see_after_the_migration_what_they_saw_before() {
    for name in ["early-disk", "early-disk-trimmed", "early-disk-retired"] {
        let (expected, rows) = fixture(name);
        let folder = folder_with(&rows);
        let before = data_file(folder.path());
        let store = open(folder.path());
        assert_eq!(shown(&store)[1..], expected[1..], "{name}");
        assert!(data_file(&folder.path().join("before-migration")) == before, "the old store is kept unchanged");
        let migrated = state(&store);
        drop(store);
        assert_eq!(state(&open(folder.path())), migrated, "it is migrated once");
        assert_eq!(state(&open(folder_with(&rows).path())), migrated, "every host gets the same result");
    }
}

#[test]
fn a_request_that_is_retried_after_the_migration_has_no_second_effect() {
    let folder = folder_with(&fixture("early-disk").1);
    let store = open(folder.path());
    let epoch = store.take_epoch(&mark()).unwrap().epoch;
    commit(
        &store,
        epoch,
        30_000_000,
        Write::SetOrigin(gaggle_base::id::Origin { host: identity().host, incarnation: 9 }),
    );
    let before = state(&store).vector;
    commit(&store, epoch, 31_000_000, ask(1, "a-3", Operation::post("hello, bob".parse().unwrap())));
    commit(&store, epoch, 32_000_000, ask(1, "a-2", Operation::follow("bob")));
    assert_eq!(state(&store).vector, before);
    commit(&store, epoch, 33_000_000, ask(1, "a-9", Operation::post("new".parse().unwrap())));
    assert_ne!(state(&store).vector, before);
}

#[test]
fn a_host_that_lagged_behind_a_trim_converges() {
    let folders = ["early-disk", "early-disk-trimmed"].map(|name| folder_with(&fixture(name).1));
    let [lagging, ahead] = folders.each_ref().map(|folder| open(folder.path()));
    for (from, to) in [(&ahead, &lagging), (&lagging, &ahead)] {
        let vector = state(from).vector;
        assert!(!state(to).vector.covers(&vector), "replication would send nothing");
        let mut bytes = Vec::new();
        from.read(&mut |rows| bytes = read_chunk(rows, &[], usize::MAX).bytes).unwrap();
        commit(to, Epoch::ZERO, 0, Write::Snapshot(Part { at: Vec::new(), bytes, next: None, vector }));
    }
    assert_eq!((state(&lagging).vector, state(&lagging).digest), (state(&ahead).vector, state(&ahead).digest));
    assert_eq!(shown(&lagging)[1..], fixture("early-disk-trimmed").0[1..]);
}

#[test]
fn an_interrupted_migration_starts_again() {
    let (expected, rows) = fixture("early-disk");
    let folder = folder_with(&rows);
    std::fs::create_dir_all(folder.path().join("migrating/store")).unwrap();
    std::fs::write(folder.path().join("migrating/store/data.mdb"), "half written").unwrap();
    assert_eq!(shown(&open(folder.path()))[1..], expected[1..]);
    assert!(!folder.path().join("migrating").exists());
}

#[test]
fn a_store_that_is_not_migrated_is_left_unchanged() {
    let rows = fixture("early-disk").1;
    let post = rows.iter().position(|row| row.0 == Table::Posts).unwrap();
    let mut damaged = rows.clone();
    let mut incomplete = rows.clone();
    damaged[post].2[0] ^= 1;
    incomplete.remove(post);
    let other = StoreIdentity { cluster: "other".into(), ..identity() };
    type Open = fn(&Path, &StoreIdentity) -> Result<LmdbStore, crate::store::OpenError>;
    let cases: [(_, Open, _, _); 4] = [
        (&rows, LmdbStore::open_existing, identity(), "early disk layout"),
        (&rows, LmdbStore::open, other, "belongs to lenss/lenss3"),
        (&damaged, LmdbStore::open, identity(), "damaged row in Posts"),
        (&incomplete, LmdbStore::open, identity(), "is missing"),
    ];
    for (rows, open, identity, expected) in cases {
        let folder = folder_with(rows);
        let before = data_file(folder.path());
        let error = open(folder.path(), &identity).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
        assert!(data_file(folder.path()) == before && !folder.path().join("store/journal").exists(), "{expected}");
    }
}
