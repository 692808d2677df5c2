//! The files in `tests/formats` record what released versions wrote, so they are read-only history.
//!
//! A test that disagrees with one of them has found a compatibility break: fix the code, not the file. A new format gets
//! a new file, and a row here with the output of `sha256sum`.

use std::path::Path;

use data_encoding::HEXLOWER;
use ring::digest::{SHA256, digest};

/// The name and SHA-256 of each recorded file.
const FROZEN: &[(&str, &str)] = &[
    ("backup-1.txt", "4374a8054ee076e1a20648ecdd7af6474c5be83bab03c28b1d9a5a70956ed423"),
    ("disk-1.txt", "af909163df0a0a7d5cd4c39f59b36c8af140e76e847b3bc77693bd3b449d9679"),
    ("wire-1.txt", "00702df476a8b74f1687c6179095a4a79fe6c5dfd08385ac8a39a776c617d9d6"),
];

#[test]
fn recorded_files_never_change() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/formats");
    for (name, pinned) in FROZEN {
        let bytes = std::fs::read(folder.join(name)).unwrap_or_else(|error| panic!("{name} is missing: {error}"));
        let found = HEXLOWER.encode(digest(&SHA256, &bytes).as_ref());
        assert_eq!(found, *pinned, "{name} has changed: restore it, and record the new format in a new file");
    }
    for file in std::fs::read_dir(folder).unwrap() {
        let name = file.unwrap().file_name();
        assert!(FROZEN.iter().any(|(pinned, _)| name == *pinned), "pin the hash of {name:?} in {}", file!());
    }
}
