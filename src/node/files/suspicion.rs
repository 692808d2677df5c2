//! The signs that a store is empty, rolled back or a copy, and the operator's decision to accept it.
//!
//! A week-old snapshot is a valid store, so it can notice its age only by what the lost week has left outside: pictures
//! and backups. Whoever finds such a sign records it beside the store. The store is then *suspect*: one alarm is raised,
//! and no host deletes anything by itself. That ends when the sign is gone or accepted.
//!
//! An acceptance is an event, because events reach all hosts even while no store serves. It covers one sign, up to its own
//! time. `tests/it/setup/mishaps` plays the mishaps out.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::disk;
use super::events::EventFolder;
use crate::store::DataFolder;
use gaggle_base::id::HostId;
use gaggle_base::limits;
use gaggle_base::time::{Wall, micros};
use gaggle_engine::wire::events::EventKind;
use gaggle_engine::wire::health::{Alarm, SUSPECT_ALARM};
use gaggle_net::LocalStatus;
use gaggle_protocol::wire::event_states::State;

/// What makes a store suspect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sign {
    /// It was empty on a machine that should have data. The host serves nobody until it is filled.
    NoData,
    /// The host's disk has media files that no host knows.
    DiskFiles,
    /// The media bucket has files that no host knows.
    BucketFiles,
    /// The media bucket has the mark of another history.
    BucketMark,
    /// Automatic backups have writes that no host has.
    Backups,
    /// Single backup files have writes that no host has.
    BackupFiles,
}

impl Sign {
    const ALL: [Self; 6] =
        [Self::NoData, Self::DiskFiles, Self::BucketFiles, Self::BucketMark, Self::Backups, Self::BackupFiles];

    /// Its name in stored files and events.
    pub fn name(self) -> &'static str {
        match self {
            Self::NoData => "no-data",
            Self::DiskFiles => "disk-files",
            Self::BucketFiles => "bucket-files",
            Self::BucketMark => "bucket-mark",
            Self::Backups => "backups",
            Self::BackupFiles => "backup-files",
        }
    }

    /// What follows from accepting it.
    pub fn consequence(self) -> &'static str {
        match self {
            Self::NoData => "the site will open without its accounts and posts",
            Self::DiskFiles | Self::BucketFiles => "they will be deleted permanently",
            Self::BucketMark => "this store will delete the files of its deleted posts, even if the other needs them",
            Self::Backups => "they will be pruned, the newest at the age of 30 days",
            Self::BackupFiles => "they will be replaced in their turn",
        }
    }

    fn acceptance(self) -> State {
        State::Accepted(self.name().to_owned())
    }
}

/// What was found of one sign.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// A sentence for the operator.
    pub text: String,
    /// The date of the newest thing found. An acceptance counts if it is not older.
    pub newest: Wall,
    /// The names of the backups, which a later comparison may no longer be able to recognise.
    pub items: BTreeSet<String>,
}

impl Finding {
    /// A finding without items.
    pub fn new(text: impl Into<String>, newest: Wall) -> Self {
        Self { text: text.into(), newest, items: BTreeSet::new() }
    }
}

/// The findings of one host, which its processes and commands share. All calls block.
#[derive(Debug, Clone)]
pub struct Suspicion {
    folder: DataFolder,
    host: HostId,
}

impl Suspicion {
    pub(crate) fn new(folder: &Path, host: HostId) -> Self {
        Self { folder: DataFolder(folder.to_owned()), host }
    }

    fn events(&self) -> EventFolder {
        EventFolder::new(&self.folder.0, self.host)
    }

    /// Records the result of looking for a sign.
    pub fn set(&self, sign: Sign, finding: Option<&Finding>) -> io::Result<()> {
        if finding.is_none() && !self.was_found(sign) {
            return Ok(());
        }
        self.folder.write_note(sign.name(), &serde_json::to_vec(&finding)?)
    }

    /// Whether this store has ever had a sign.
    pub(crate) fn was_found(&self, sign: Sign) -> bool {
        self.folder.note(sign.name()).exists()
    }

    /// The last finding of a sign, accepted or not.
    pub fn recorded(&self, sign: Sign) -> Option<Finding> {
        serde_json::from_slice(&fs::read(self.folder.note(sign.name())).ok()?).ok()
    }

    /// The finding of a sign, unless it is accepted.
    pub fn open(&self, sign: Sign) -> Option<Finding> {
        self.recorded(sign).filter(|finding| Some(finding.newest) > self.accepted(sign))
    }

    /// All findings that are not accepted.
    pub fn all_open(&self) -> Vec<(Sign, Finding)> {
        Sign::ALL.into_iter().filter_map(|sign| Some((sign, self.open(sign)?))).collect()
    }

    /// When a sign was last accepted. A clock that was ahead must not accept what has yet to happen.
    pub(crate) fn accepted(&self, sign: Sign) -> Option<Wall> {
        let latest = Wall(disk::now().0.saturating_add(micros(limits::TRIM_SKEW_MAX)));
        let all = self.events().latest(usize::MAX, |kind| kind == EventKind::Accept.name());
        all.iter()
            .find(|event| event.state() == Some(sign.acceptance()) && event.time <= latest)
            .map(|event| event.time)
    }

    /// Accepts all that exists of a sign, on every host. `reason` appears in the event.
    pub fn accept(&self, sign: Sign, reason: &str) {
        self.accept_until(sign, reason, disk::now());
    }

    /// Like [`Self::accept`], for what existed at an earlier time.
    pub(super) fn accept_until(&self, sign: Sign, reason: &str, time: Wall) {
        self.events().record_at(&sign.acceptance().event(reason), time);
    }

    /// Raises or ends this process's alarm. Missing data is left to the refill, which knows whether a peer supplies it.
    pub fn report(&self, status: &LocalStatus) {
        let open = self.all_open().into_iter().map(|(sign, finding)| (sign != Sign::NoData).then_some(finding.text));
        let texts = open.collect::<Option<Vec<_>>>().filter(|texts| !texts.is_empty());
        status.set_alarms("suspicion", Vec::from_iter(texts.map(|texts| self.alarm(&texts.join(", and ")))));
    }

    pub(crate) fn alarm(&self, found: &str) -> Alarm {
        let host = self.host;
        Alarm::new(
            SUSPECT_ALARM,
            format!("{found}, so automatic deletion is paused"),
            format!(
                "likely causes are a disk that is not mounted, an old snapshot, a restore, or a copy of the site; mount the \
                 disk, stop the copy, or restore the newest backup (`gaggle init --restore`, `gaggle backup restore`); if \
                 this is the real site and no better data exists, run `gaggle store accept` on {host}"
            ),
        )
    }
}
