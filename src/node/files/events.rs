//! The cluster's history of events: a folder on each host, with one immutable file per event.
//!
//! It is outside the store, because it must work when the store is damaged, full or restored. A file's name follows from
//! its content, so processes need no lock and hosts merge by union. Each keeps the newest events of each kind.
//!
//! A file is named by its event's time and hash. A process stores its events after a quarter of a second, and merges
//! its host's folder with every other host's. Primaries retry for hosts that were unreachable.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::path::{Path, PathBuf};

use minicbor::bytes::ByteVec;

use super::disk;
use gaggle_base::id::{HostId, ProcessId};
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_engine::wire::events::{Event, EventExchange, Recorded};
use gaggle_protocol::model::tagged;

/// Bytes of an encoded event, with space for the fields of later releases.
const EVENT_BYTES_MAX: usize = 4 * limits::EVENT_TEXT_BYTES_MAX;
/// Bytes of the name of a kind.
const KIND_BYTES_MAX: usize = 16;

/// An event and its name, if the bytes are one. Names sort by time, and end with the kind.
pub fn parse_event(bytes: &[u8]) -> Option<(String, Recorded)> {
    let event: Recorded = tagged::decode(bytes).ok().filter(|_| bytes.len() <= EVENT_BYTES_MAX)?;
    let is_kind =
        (1..=KIND_BYTES_MAX).contains(&event.kind.len()) && event.kind.bytes().all(|c| c.is_ascii_lowercase());
    is_kind.then(|| (format!("{:020}-{}.{}", event.time.0, &blake3::hash(bytes).to_hex()[..16], event.kind), event))
}

/// The names that are within the limit of their kind.
fn newest(names: &BTreeSet<String>) -> BTreeSet<String> {
    let mut counts = BTreeMap::new();
    let kept = names.iter().rev().filter(|name| {
        let count = counts.entry(Path::new(*name).extension()).or_insert(0);
        *count += 1;
        *count <= limits::EVENTS_PER_KIND_MAX
    });
    kept.cloned().collect()
}

/// One host's replica of the history. All calls block.
#[derive(Debug, Clone)]
pub struct EventFolder {
    path: PathBuf,
    host: HostId,
}

impl EventFolder {
    /// The history in a host's data folder.
    pub fn new(data: &Path, host: HostId) -> Self {
        Self { path: data.join("events"), host }
    }

    /// Where a process keeps its recent measurements. That file is neither an event nor replicated.
    pub fn samples_file(&self, process: ProcessId) -> PathBuf {
        self.path.join(format!("samples-{process}.json"))
    }

    /// Encodes an event that happens now on this host.
    pub(super) fn stamp(&self, event: &Event, process: Option<ProcessId>) -> ByteVec {
        tagged::encode(&Recorded::new(event, disk::now(), self.host, process)).into()
    }

    /// Stores an event that happens now. A failure is only logged, because it must not stop the work that it describes.
    pub fn record(&self, event: &Event, process: Option<ProcessId>) {
        self.store(event, self.stamp(event, process));
    }

    /// Like [`Self::record`], for an event that must sort after another, even if that host's clock was ahead.
    pub fn record_after(&self, event: &Event, other: Wall) {
        self.record_at(event, disk::now().max(Wall(other.0.saturating_add(1))));
    }

    /// Like [`Self::record`], with a given time.
    pub(super) fn record_at(&self, event: &Event, time: Wall) {
        self.store(event, tagged::encode(&Recorded::new(event, time, self.host, None)).into());
    }

    fn store(&self, event: &Event, bytes: ByteVec) {
        if let Err(error) = self.add_own(&[bytes]) {
            tracing::warn!(%error, ?event, "cannot record an event");
        }
    }

    /// The names of all events.
    pub(super) fn names(&self) -> BTreeSet<String> {
        let files = fs::read_dir(&self.path).into_iter().flatten().flatten();
        let names = files.filter_map(|file| file.file_name().into_string().ok());
        names.filter(|name| name.starts_with(|c: char| c.is_ascii_digit())).collect()
    }

    /// The events that are not among `known`. Deletes a file that does not match its name, so that a peer replaces it.
    pub fn beyond(&self, known: &BTreeSet<String>) -> EventExchange {
        let mut names = self.names();
        let mut events = Vec::new();
        for name in &names - known {
            let Ok(bytes) = fs::read(self.path.join(&name)) else { continue };
            if parse_event(&bytes).is_some_and(|(expected, _)| expected == name) {
                events.push(bytes.into());
            } else if fs::remove_file(self.path.join(&name)).is_ok() {
                names.remove(&name);
            }
        }
        EventExchange { names, events }
    }

    /// The newest events whose kind is wanted, the newest first.
    pub fn latest(&self, count: usize, is_wanted: impl Fn(&str) -> bool) -> Vec<Recorded> {
        let names = self.names().into_iter().rev().filter(|name| name.rsplit('.').next().is_some_and(&is_wanted));
        names.filter_map(|name| Some(parse_event(&fs::read(self.path.join(name)).ok()?)?.1)).take(count).collect()
    }

    /// Stores this host's own events durably.
    pub(super) fn add_own(&self, events: &[ByteVec]) -> io::Result<()> {
        self.add(events)?;
        for (name, _) in events.iter().filter_map(|bytes| parse_event(bytes)) {
            ignore(ErrorKind::NotFound, File::open(self.path.join(name)).and_then(|file| file.sync_data()))?;
        }
        File::open(&self.path)?.sync_all()
    }

    /// Stores events, and deletes those over the limit. Their own host has synced them, and hundreds of syncs here would
    /// slow down commits.
    pub(super) fn add(&self, events: &[ByteVec]) -> io::Result<()> {
        if events.is_empty() {
            return Ok(());
        }
        // Not recursively: a data folder that an operator has removed must not reappear.
        ignore(ErrorKind::AlreadyExists, fs::create_dir(&self.path))?;
        let new: BTreeMap<_, _> = events.iter().filter_map(|bytes| Some((parse_event(bytes)?.0, bytes))).collect();
        let old = self.names();
        let kept = newest(&old.iter().chain(new.keys()).cloned().collect());
        for name in kept.difference(&old) {
            // With ordinary permissions, because root may have made a backup. The data folder is private.
            let mut file = tempfile::Builder::new().make_in(&self.path, |path| File::create_new(path))?;
            file.write_all(new[name])?;
            file.persist(self.path.join(name))?;
        }
        for name in old.difference(&kept) {
            ignore(ErrorKind::NotFound, fs::remove_file(self.path.join(name)))?;
        }
        Ok(())
    }
}

/// Ignores the error that means that another process was faster.
fn ignore(kind: ErrorKind, result: io::Result<()>) -> io::Result<()> {
    result.or_else(|error| if error.kind() == kind { Ok(()) } else { Err(error) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use gaggle_base::time::Wall;
    use gaggle_engine::wire::events::EventKind;

    fn event(kind: EventKind, time: u64) -> Recorded {
        Recorded::new(&Event::new(kind, "€".repeat(500), "done"), Wall(time), "a".parse().unwrap(), None)
    }

    fn folder_with(events: impl IntoIterator<Item = Recorded>) -> (tempfile::TempDir, EventFolder) {
        let data = tempfile::tempdir().unwrap();
        let folder = EventFolder::new(data.path(), "a".parse().unwrap());
        events.into_iter().for_each(|event| folder.add(&[tagged::encode(&event).into()]).unwrap());
        (data, folder)
    }

    fn times(folder: &EventFolder) -> Vec<u64> {
        folder.beyond(&BTreeSet::new()).events.iter().map(|bytes| parse_event(bytes).unwrap().1.time.0).collect()
    }

    #[test]
    fn many_elections_displace_only_older_elections() {
        let elections = (2..=210).chain([3, 210]).map(|time| event(EventKind::Election, time));
        let (_data, folder) = folder_with([event(EventKind::Repair, 1)].into_iter().chain(elections));
        assert_eq!(times(&folder), [1].into_iter().chain(11..=210).collect::<Vec<_>>());
    }

    #[test]
    fn invalid_and_damaged_events_are_dropped() {
        let mut invalid = event(EventKind::Repair, 3);
        invalid.kind = "a/b".to_owned();
        let (_data, folder) = folder_with([event(EventKind::Repair, 1), event(EventKind::Repair, 2), invalid]);
        fs::write(folder.path.join(folder.names().first().unwrap()), "torn").unwrap();
        assert_eq!((times(&folder), folder.names().len()), (vec![2], 1));
    }
}
