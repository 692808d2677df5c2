//! A setting as it is replicated, and a machine's copy of all of them.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use minicbor::{Decode, Encode};

use super::keys::{Key, Scope};
use crate::id::{HostId, UserId};
use crate::time::Wall;
use crate::topology::model::Topology;

/// The value of one key. Of two for the same key, the greater counts.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(map)]
pub struct Setting {
    /// The name of its [`Key`]. A later release may have more.
    #[n(0)]
    pub key: String,
    /// When it was changed, in milliseconds since 1970, and after every change that its author knew. Zero for a value
    /// that was found in a file at an unknown time: it counts only where a machine's own file has none.
    #[n(1)]
    pub stamp: u64,
    /// The host in whose topology file it was typed; `None` for a command or the web UI.
    #[n(2)]
    pub file_of: Option<HostId>,
    /// `None` if it was unset.
    #[n(3)]
    pub value: Option<String>,
    /// The admin who set it in the web UI; `None` for an operator. Admins are not trusted with the machines.
    #[n(4)]
    pub admin: Option<UserId>,
}

impl fmt::Debug for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Setting").field("key", &self.key).field("stamp", &self.stamp).finish_non_exhaustive()
    }
}

/// The newest settings that a machine has ever seen. A lagging, emptied or restored store therefore reverts none.
#[derive(Clone, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct LocalCopy {
    /// The settings, by key.
    #[n(0)]
    pub settings: BTreeMap<String, Setting>,
    /// The values of a managed topology file when they were last adopted. What differs from them is an edit.
    #[n(1)]
    pub adopted: Option<BTreeMap<String, String>>,
    /// The settings that a file can depend on, as they were when this machine's was last valid, if they have changed since.
    #[n(2)]
    pub fallback: Option<BTreeMap<String, Setting>>,
}

/// Whether a file can be valid only thanks to the cluster's value of this key, as `[acme]` needs `web.url`. None is a secret.
fn is_prerequisite(key: &Key) -> bool {
    key.scope == Scope::Network || key.table() == "log"
}

impl fmt::Debug for LocalCopy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.settings.values()).finish()
    }
}

impl LocalCopy {
    /// Keeps the greater setting of each key. Merging commutes, associates and absorbs repeats.
    pub fn merge(&mut self, settings: impl IntoIterator<Item = Setting>) {
        for setting in settings {
            if self.settings.get(&setting.key).is_none_or(|known| *known < setting) {
                self.settings.insert(setting.key.clone(), setting);
            }
        }
    }

    /// Makes the prerequisites of an earlier copy the fallback, if they differ and there is no older one.
    pub fn keep_fallback(&mut self, earlier: &Self) {
        let prerequisites = |copy: &Self| {
            let mut settings = copy.settings.clone();
            settings.retain(|name, _| Key::named(name).is_some_and(is_prerequisite));
            settings
        };
        if prerequisites(earlier) != prerequisites(self) {
            self.fallback.get_or_insert_with(|| prerequisites(earlier));
        }
    }

    /// The copy with its prerequisites set back to the fallback, if it has one.
    pub(super) fn reverted(&self) -> Option<Self> {
        let mut copy = self.clone();
        let fallback = copy.fallback.take()?;
        copy.settings.retain(|name, _| !Key::named(name).is_some_and(is_prerequisite));
        copy.settings.extend(fallback);
        Some(copy)
    }

    /// The highest stamp.
    pub fn revision(&self) -> u64 {
        self.settings.values().map(|setting| setting.stamp).max().unwrap_or(0)
    }

    /// The stamp of a new change. It wins even if an earlier one came from a clock that was ahead.
    pub fn next_stamp(&self, now: Wall) -> u64 {
        (now.0 / 1_000).max(self.revision().saturating_add(1))
    }

    /// The copy with empty strings for secrets, and for unknown keys, which may be secrets.
    pub fn redacted(&self) -> Self {
        let mut copy = self.clone();
        let values = copy.settings.iter_mut().filter_map(|(name, setting)| Some((name, setting.value.as_mut()?)));
        for (name, value) in values.chain(copy.adopted.iter_mut().flatten()) {
            if Key::named(name).is_none_or(Key::is_secret) {
                value.clear();
            }
        }
        copy
    }
}

/// Where a machine keeps its copy. Several clusters may share a folder of keys.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Location {
    /// The folder of keys.
    pub certs: PathBuf,
    pub(super) cluster: String,
}

impl Location {
    /// The location for a topology whose file is in the folder `base`.
    pub fn of(topology: &Topology, base: &Path) -> Self {
        Self { certs: base.join(&topology.certs), cluster: topology.cluster.clone() }
    }

    /// The redacted copy, which the commands of every user read.
    pub fn public(&self) -> PathBuf {
        self.certs.join(format!("{}.settings", self.cluster))
    }

    /// The whole copy. It exists only if there are secrets.
    pub fn private(&self) -> PathBuf {
        self.secret("settings")
    }

    /// The file with the value of the key that has this name.
    pub fn secret(&self, name: &str) -> PathBuf {
        self.certs.join("private").join(format!("{}.{name}", self.cluster))
    }

    /// Reads as much as this user may. The store replaces a copy that is missing or damaged.
    pub fn read(&self) -> LocalCopy {
        let read = |path: PathBuf| minicbor::decode(&std::fs::read(path).ok()?).ok();
        read(self.private()).or_else(|| read(self.public())).unwrap_or_default()
    }
}
