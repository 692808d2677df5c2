//! The scrub: reads all rows in small steps, so that damage is found while other hosts still have good copies.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;

use serde::{Deserialize, Serialize};

use gaggle_base::convert;
use gaggle_base::id::VersionVector;
use gaggle_base::time::Wall;
use gaggle_engine::replica::rows::{Rows, Table, Walk};

/// The file of the [`Scrub`] in the store's folder.
const FILE: &str = "scrub";
/// What a row counts besides its bytes, so that a step of tiny rows is short too.
const ROW_BYTES: usize = 32;

/// The progress of the scrub. It is saved beside the store, so that a pass outlasts restarts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Scrub {
    /// The number of the table and the key at which the next step starts.
    next: (usize, Vec<u8>),
    /// What the store held. If it no longer opens, this shows whether a peer has its data.
    pub(crate) held: VersionVector,
    /// When all rows were last compared with the digest.
    pub(crate) verified: Option<Wall>,
}

impl Scrub {
    /// The saved progress, or the start if the file is missing or torn.
    pub(crate) fn load(store: &Path) -> Self {
        let read = || {
            let ((bytes, sum), _) =
                postcard::take_from_bytes::<(Vec<u8>, u32)>(&fs::read(store.join(FILE)).ok()?).ok()?;
            convert::decode(&bytes).ok().filter(|_| crc32fast::hash(&bytes) == sum)
        };
        read().unwrap_or_default()
    }

    /// Overwrites the file and syncs it. This is also the probe write, and needs no free space after the first time.
    pub(crate) fn save(&self, store: &Path) -> io::Result<()> {
        let bytes = convert::encode(self);
        let mut file = File::options().write(true).create(true).truncate(false).open(store.join(FILE))?;
        file.write_all(&convert::encode(&(&bytes, crc32fast::hash(&bytes))))?;
        file.sync_data()
    }

    /// Reads the next rows, which makes the store verify their checksums. Returns `Stop` at the end of a pass.
    pub(crate) fn step(&mut self, rows: &dyn Rows, mut bytes: usize) -> Walk {
        while let Some(table) = Table::ALL.get(self.next.0) {
            let mut rest = None;
            rows.ascend(*table, &self.next.1, &[], &mut |key, value| {
                if bytes == 0 {
                    rest = Some(key.to_vec());
                    return Walk::Stop;
                }
                bytes = bytes.saturating_sub(ROW_BYTES + key.len() + value.len());
                Walk::On
            });
            if let Some(key) = rest {
                self.next.1 = key;
                return Walk::On;
            }
            self.next = (self.next.0 + 1, Vec::new());
        }
        self.next.0 = 0;
        Walk::Stop
    }
}
