//! A clone replaces a store only if it is intact, and has all that the store has.

use super::*;
use gaggle_engine::wire::VERSION;
use gaggle_engine::wire::files::ClonePart;

/// Commits a user's posts under an origin, and leaves a last write in the journal.
fn fill(store: &LmdbStore, incarnation: u32, version: u16) {
    let epoch = store.take_epoch(&writer("W5", 5)).unwrap().epoch;
    for writes in [begin(incarnation), requests(), vec![(WriteId(1), Write::RaiseVersion(version))]] {
        store.commit(epoch, Wall(1_000_000), writes).unwrap();
    }
}

/// Clones a donor into a new host, after `prepare` has changed either. Returns the error, if the host has kept its store.
fn try_clone(version: u16, prepare: fn(&LmdbStore, &LmdbStore), in_transit: fn(&mut ClonePart)) -> Result<(), String> {
    let folders = [0; 2].map(|_| tempfile::tempdir().unwrap());
    let own = StoreIdentity { host: "two".parse().unwrap(), ..identity() };
    let donor = with_journal(folders[0].path(), 4 << 10);
    let data = DataFolder(folders[1].path().to_owned());
    let present = LmdbStore::open(&data.0, &own).unwrap();
    data.write_note(DONORS, b"one\n").unwrap();
    fill(&donor, 1, version);
    prepare(&donor, &present);
    let original = donor.original().unwrap();
    let id = data.store_id().unwrap();
    assert!(!original.head.journal.is_empty());
    let mut draft = Draft::create(&data, data.0.join("draft"), &own, &original.head).unwrap();
    let copied = original.each_part(|mut part| {
        in_transit(&mut part);
        draft.append(part)
    });
    let result = copied.and_then(|()| draft.install_clone(&present)).map_err(|error| error.to_string());
    assert_eq!([present.check().is_err(), data.was_replaced_by_clone(id)], [result.is_ok(); 2]);
    assert!(!data.0.join("draft").exists() && data.finding().is_none());
    result?;
    drop(present);
    let clone = LmdbStore::open(&data.0, &own).unwrap();
    assert_eq!(store_state(&clone), StoreState { origin: None, ..store_state(&donor) });
    assert!(Table::ALL[1..].iter().all(|table| clone.all(*table) == donor.all(*table)));
    clone.read(&mut |rows| assert_eq!(gaggle_engine::replica::meta::writer(rows), None)).unwrap();
    Ok(())
}

#[test]
fn a_clone_has_the_rows_of_its_donor_without_its_origin() {
    try_clone(VERSION, |_, _| {}, |_| {}).unwrap();
}

#[test]
fn a_store_is_kept_if_its_clone_is_damaged_too_new_or_lacks_its_writes() {
    let flip = |part: &mut ClonePart| *part.bytes.last_mut().unwrap() ^= u8::from(part.database == Table::Log as u8);
    let add_row = |donor: &LmdbStore, _: &LmdbStore| donor.put(Table::Users, &[(b"stray", b"1")]).unwrap();
    for (result, reason) in [
        (try_clone(VERSION, |_, _| {}, flip), "damaged row in Log"),
        (try_clone(VERSION, add_row, |_| {}), "rows are missing or outdated"),
        (try_clone(VERSION + 1, |_, _| {}, |_| {}), "cannot be cloned"),
        (try_clone(VERSION, |_, own| fill(own, 2, VERSION), |_| {}), "other writes"),
    ] {
        assert!(result.as_ref().is_err_and(|error| error.contains(reason)), "{reason}: {result:?}");
    }
}
