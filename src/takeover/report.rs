//! Counts what a takeover has read, and lists each exception in a file.

use std::fs::{File, OpenOptions};
use std::io::{BufWriter, Write as _};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use gaggle_ops::error::Error;

/// What has become of the rows of one kind. Each row that was read is either taken or omitted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Tally {
    pub what: String,
    /// Those that the cluster has stored, in this pass or an earlier one.
    pub taken: u64,
    /// Those of the taken ones that lack something.
    pub narrowed: u64,
    pub omitted: u64,
}

pub(crate) struct Report {
    tallies: Vec<Tally>,
    path: PathBuf,
    file: BufWriter<File>,
}

fn unwritable(path: &Path, error: &std::io::Error) -> Error {
    Error::failed(format!("cannot write to {}: {error}", path.display())).hint("choose another file with --exceptions")
}

impl Report {
    pub(crate) fn create(path: &Path) -> Result<Self, Error> {
        let file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path);
        let file = BufWriter::new(file.map_err(|error| unwritable(path, &error))?);
        Ok(Self { tallies: Vec::new(), path: path.to_owned(), file })
    }

    /// Gives some rows their place in the table, which they lose if there are none.
    pub(crate) fn reserve(&mut self, what: &str) {
        self.tally(what);
    }

    fn tally(&mut self, what: &str) -> &mut Tally {
        let index = self.tallies.iter().position(|tally| tally.what == what).unwrap_or_else(|| {
            self.tallies.push(Tally { what: what.to_owned(), ..Tally::default() });
            self.tallies.len() - 1
        });
        &mut self.tallies[index]
    }

    /// Counts a row that is in the cluster, with what it lacks there.
    pub(crate) fn taken(&mut self, what: &str, row: &str, narrowings: &[String]) -> Result<(), Error> {
        let tally = self.tally(what);
        tally.taken += 1;
        tally.narrowed += u64::from(!narrowings.is_empty());
        narrowings.iter().try_for_each(|reason| self.list("narrowed", row, reason))
    }

    /// Counts rows that are not in the cluster.
    pub(crate) fn omitted(&mut self, what: &str, row: &str, count: u64, reason: &str) -> Result<(), Error> {
        self.tally(what).omitted += count;
        self.list("omitted", row, reason)
    }

    fn list(&mut self, verdict: &str, row: &str, reason: &str) -> Result<(), Error> {
        let [row, reason] = [row, reason].map(|text| text.replace(char::is_control, " "));
        writeln!(self.file, "{verdict}\t{row}\t{reason}").map_err(|error| unwritable(&self.path, &error))
    }

    pub(crate) fn finish(mut self) -> Result<Vec<Tally>, Error> {
        self.file.flush().map_err(|error| unwritable(&self.path, &error))?;
        self.tallies.retain(|tally| tally.taken + tally.omitted > 0);
        Ok(self.tallies)
    }
}
