//! Direct access to a store's databases, for tests.

use super::handle::LmdbStore;
use super::pages::Page;
use super::seal::seal_value;
use super::tables::{KEY_FORMAT, Stored};
use gaggle_engine::replica::rows::{Table, Walk};

impl LmdbStore {
    /// Takes the journal into the tables.
    pub(in crate::store) fn flush(&self) {
        self.rewrite_journal().unwrap();
    }

    /// Writes a plain row without adding its checksum.
    pub(in crate::store) fn put_raw(&self, table: Table, key: &[u8], stored: &[u8]) {
        self.flush();
        let mut txn = self.env.write_txn().unwrap();
        self.dbs.plain[table as usize].put(&mut txn, key, stored).unwrap();
        txn.commit().unwrap();
    }

    /// Every row of every table, with its checksum.
    pub(in crate::store) fn all_raw(&self) -> Vec<(Table, Vec<u8>, Vec<u8>)> {
        self.flush();
        let txn = self.env.read_txn().unwrap();
        let mut rows = Vec::new();
        for table in Table::ALL {
            let add = &mut |key: &[u8], stored: Stored<'_>| {
                let stored = match stored {
                    Stored::Sealed(sealed) => sealed.to_vec(),
                    Stored::Verified(value) => seal_value(table, key, &value),
                };
                rows.push((table, key.to_vec(), stored));
                Walk::On
            };
            let places = self.dbs.places(&self.dbs.layout(&txn).unwrap(), table);
            places.walk(&txn, &Default::default(), (&[], &[]), std::cmp::Ordering::Less, add).unwrap();
        }
        rows
    }

    /// The rows as LMDB has them, each with the number of its database.
    pub(in crate::store) fn dump_databases(&self) -> Vec<(usize, Vec<u8>, Vec<u8>)> {
        self.flush();
        let txn = self.env.read_txn().unwrap();
        let mut all = Vec::new();
        for (number, db) in self.dbs.all().enumerate() {
            all.extend(db.iter(&txn).unwrap().map(Result::unwrap).map(|(key, row)| (number, key.into(), row.into())));
        }
        all
    }

    /// Writes what [`Self::dump_databases`] has returned.
    pub(in crate::store) fn load_databases(&self, rows: &[(usize, Vec<u8>, Vec<u8>)]) {
        let mut txn = self.env.write_txn().unwrap();
        for (number, key, row) in rows {
            self.dbs.all().nth(*number).unwrap().put(&mut txn, key, row).unwrap();
        }
        txn.commit().unwrap();
    }

    /// The pages of the file that are in the page cache. If the file system has no disk, those are all.
    pub(in crate::store) fn cached_pages(&self) -> Vec<usize> {
        let path = self.env.path().join("data.mdb");
        let maps = std::fs::read_to_string("/proc/self/maps").unwrap();
        let map = maps.lines().find(|line| line.ends_with(path.to_str().unwrap())).unwrap();
        let first = usize::from_str_radix(map.split_once('-').unwrap().0, 16).unwrap() / rustix::param::page_size();
        (0..=self.env.info().last_page_number).filter(|page| Page(first + page).is_cached()).collect()
    }

    pub(in crate::store) fn fetch_blocks<'k>(&self, keys: impl Iterator<Item = (Table, &'k [u8])>) {
        self.dbs.fetch_blocks(&self.env.write_txn().unwrap(), keys).unwrap();
    }

    /// Changes the disk format that the folder claims to have.
    pub(in crate::store) fn set_format(&self, format: u32) {
        self.flush();
        let mut txn = self.env.write_txn().unwrap();
        self.dbs.identity.put(&mut txn, KEY_FORMAT, &format.to_be_bytes()).unwrap();
        txn.commit().unwrap();
    }

    pub(in crate::store) fn format(&self) -> u32 {
        let txn = self.env.read_txn().unwrap();
        u32::from_be_bytes(self.dbs.identity.get(&txn, KEY_FORMAT).unwrap().unwrap().try_into().unwrap())
    }

    pub(in crate::store) fn plain_rows(&self, table: Table) -> u64 {
        self.dbs.plain[table as usize].len(&self.env.read_txn().unwrap()).unwrap()
    }
}
