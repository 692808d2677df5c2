//! Tests of the pages that a store reads from the disk.

use super::identity;
use crate::store::LmdbStore;

#[test]
fn the_kernel_does_not_read_ahead_in_the_map() {
    let folder = tempfile::tempdir().unwrap();
    let _store = LmdbStore::open(folder.path(), &identity()).unwrap();
    let file = folder.path().join("store/data.mdb").canonicalize().unwrap();
    let maps = std::fs::read_to_string("/proc/self/smaps").unwrap();
    let (_, map) = maps.split_once(file.to_str().unwrap()).unwrap();
    let flags = map.lines().find(|line| line.starts_with("VmFlags:")).unwrap();
    assert!(flags.split(' ').any(|flag| flag == "rr"), "{flags}");
}
