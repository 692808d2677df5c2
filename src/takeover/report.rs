//! Counts what a takeover has read, lists each exception in a file, and sums up those of each account.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::fs::{File, OpenOptions};
use std::io::{BufWriter, Write as _};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use crate::items::OldId;
use gaggle_ops::error::Error;

/// The most lines in the summary for an account, and the most characters of each.
const SUMMARY_LINES_MAX: usize = 20;
const LINE_CHARS_MAX: usize = 200;

/// The table and the id of a row, and the account that is told of its exceptions.
pub(crate) type Subject<'a> = (&'a dyn Display, Option<&'a str>);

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
    /// How often each kind of exception concerns each account.
    by_account: BTreeMap<OldId, BTreeMap<String, u64>>,
}

fn unwritable(path: &Path, error: &std::io::Error) -> Error {
    Error::failed(format!("cannot write to {}: {error}", path.display())).hint("choose another file with --exceptions")
}

/// A reason without the numbers and paths in which rows of one kind differ.
fn without_ids(reason: &str) -> String {
    let is_id = |word: &str| word.contains(|char: char| char.is_ascii_digit() || char == '/');
    let words = reason.split(' ').map(|word| if is_id(word) { "…" } else { word });
    Vec::from_iter(words).join(" ").chars().take(LINE_CHARS_MAX).collect()
}

impl Report {
    pub(crate) fn create(path: &Path) -> Result<Self, Error> {
        let file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path);
        let file = BufWriter::new(file.map_err(|error| unwritable(path, &error))?);
        Ok(Self { tallies: Vec::new(), path: path.to_owned(), file, by_account: BTreeMap::new() })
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
    pub(crate) fn taken(&mut self, what: &str, row: Subject<'_>, narrowings: &[String]) -> Result<(), Error> {
        let tally = self.tally(what);
        tally.taken += 1;
        tally.narrowed += u64::from(!narrowings.is_empty());
        self.list("narrowed", what, row, narrowings)
    }

    /// Counts rows that are not in the cluster.
    pub(crate) fn omitted(&mut self, what: &str, row: Subject<'_>, count: u64, reason: &str) -> Result<(), Error> {
        self.tally(what).omitted += count;
        self.list("omitted", what, row, &[reason])
    }

    fn list(
        &mut self,
        verdict: &str,
        what: &str,
        (row, owner): Subject<'_>,
        reasons: &[impl AsRef<str>],
    ) -> Result<(), Error> {
        let mut kinds = BTreeSet::new();
        for reason in reasons {
            let [row, reason] = [&row.to_string(), reason.as_ref()].map(|text| text.replace(char::is_control, " "));
            writeln!(self.file, "{verdict}\t{row}\t{reason}").map_err(|error| unwritable(&self.path, &error))?;
            kinds.insert(format!("{what}, {verdict}: {}", without_ids(&reason)));
        }
        for (owner, kind) in kinds.into_iter().filter_map(|kind| Some((owner?, kind))) {
            *self.by_account.entry(owner.to_owned()).or_default().entry(kind).or_default() += 1;
        }
        Ok(())
    }

    /// For each account that has exceptions, a line for each kind of them.
    pub(crate) fn summaries(&self) -> impl Iterator<Item = (&str, String)> {
        self.by_account.iter().map(|(account, kinds)| {
            let line = |(kind, count): (&String, &u64)| format!("{count} × {kind}");
            let mut lines = Vec::from_iter(kinds.iter().take(SUMMARY_LINES_MAX).map(line));
            lines.extend((kinds.len() > SUMMARY_LINES_MAX).then(|| "The staff have a list of the rest.".to_owned()));
            (account.as_str(), lines.join("\n"))
        })
    }

    pub(crate) fn finish(mut self) -> Result<Vec<Tally>, Error> {
        self.file.flush().map_err(|error| unwritable(&self.path, &error))?;
        self.tallies.retain(|tally| tally.taken + tally.omitted > 0);
        Ok(self.tallies)
    }
}
