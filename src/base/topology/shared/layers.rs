//! Decides between a machine's topology file and the cluster's settings. For each key, the first of these counts:
//!
//! 1. an edit of a managed file that the cluster has not adopted yet;
//! 2. the cluster's value;
//! 3. the file's value;
//! 4. a value that was found in another machine's managed file;
//! 5. the default.
//!
//! No change of the cluster's settings may keep a host from starting. Where its values do not fit the file, the file's
//! count. If the file is invalid on its own too, the cluster's values with which it was last valid count.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fmt, io};

use super::copy::{LocalCopy, Location, Setting};
use super::keys::{KEYS, Key, Scope};
use super::typed_values::TypedValues;
use crate::id::HostId;
use crate::limits::SETTING_BYTES_MAX;
use crate::time::Wall;
use crate::topology::file::{expand_paths, read_text};
use crate::topology::model::Topology;
use crate::topology::settings::Settings;
use crate::topology::source::TopologyError;
use crate::topology::typed::Overrides;

/// A topology file and its machine's copy of the cluster's settings, as of one moment.
#[derive(Clone, PartialEq, Eq)]
pub struct Layers {
    path: PathBuf,
    text: String,
    typed: TypedValues,
    /// The cluster's settings.
    pub copy: LocalCopy,
}

/// Where a value comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Origin {
    /// Nobody has set it.
    Default,
    /// This machine's topology file.
    File,
    /// The cluster's settings.
    Cluster,
}

/// What is in effect. Paths are expanded, and DNS names are not resolved.
pub struct Resolved {
    /// The topology.
    pub topology: Topology,
    /// Its other settings.
    pub settings: Settings,
    /// The tables in which the cluster's values do not fit this file or each other, so that they are ignored. A change
    /// that was validated against another machine's file can cause that, and so can changes on both sides of a partition.
    pub rejected: BTreeMap<&'static str, TopologyError>,
}

/// A valid combination of a file and the cluster's settings.
struct Combination {
    parsed: (Topology, Settings),
    overrides: Overrides,
    rejected: BTreeMap<&'static str, TopologyError>,
}

/// The topology and settings in effect for a file, if it is readable and valid. DNS names are not resolved.
pub fn load(file: &Path) -> Option<(Topology, Settings)> {
    Layers::read(file).ok()?.resolve("").ok().map(|resolved| (resolved.topology, resolved.settings))
}

impl fmt::Debug for Layers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Layers").field("path", &self.path).finish_non_exhaustive()
    }
}

impl Layers {
    /// Reads a topology file, the files of its secrets, and the copy.
    pub fn read(path: &Path) -> io::Result<Self> {
        Ok(Self::with_text(path, read_text(path)?))
    }

    /// Like [`Self::read`], if the file had this text.
    pub fn with_text(path: &Path, text: String) -> Self {
        let typed = TypedValues::new(path, &text);
        Self { path: path.to_owned(), text, copy: typed.location.read(), typed }
    }

    /// Whether reading again would give the same. It parses no TOML, so it is cheap enough for polling.
    pub fn is_current(&self) -> bool {
        read_text(&self.path).is_ok_and(|text| text == self.text)
            && self.typed.are_files_current()
            && self.location().read() == self.copy
    }

    /// The files that [`Self::is_current`] reads.
    pub fn paths(&self) -> Vec<PathBuf> {
        let own = [self.path.clone(), self.location().private(), self.location().public()];
        own.into_iter().chain(self.typed.paths()).collect()
    }

    /// The text of the file.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Where the copy is.
    pub fn location(&self) -> &Location {
        &self.typed.location
    }

    /// This machine's host, if the file is a copy of another machine's.
    pub fn misnamed_host(&self) -> Option<HostId> {
        self.typed.actual_host
    }

    /// This machine's host, if the file is managed.
    pub fn host(&self) -> Option<HostId> {
        self.typed.actual_host.or(self.typed.named_host)
    }

    fn in_file(&self, key: &Key) -> Option<&str> {
        self.typed.values.get(key.name).map(String::as_str)
    }

    /// Whether the file has a value for a key, in effect or not.
    pub fn is_in_file(&self, key: &Key) -> bool {
        self.in_file(key).is_some()
    }

    /// Whether the cluster adopts this file's value of a key.
    fn is_adoptable(&self, key: &Key) -> bool {
        self.host().is_some() && key.scope == Scope::Site
    }

    /// Whether an operator has changed a key in the file since its last adoption. Copying a file is not an edit, because
    /// its values may be long outdated. Neither is deleting a line that the cluster overrides.
    fn is_edited(&self, key: &Key) -> bool {
        let Some(adopted) = self.copy.adopted.as_ref().filter(|_| self.misnamed_host().is_none()) else { return false };
        let before = adopted.get(key.name).map(String::as_str);
        let now = self.in_file(key);
        let is_that_line = |setting: &Setting| setting.file_of.is_some() && setting.value.as_deref() == before;
        self.is_adoptable(key)
            && !self.typed.is_unreadable(key)
            && before != now
            && (now.is_some() || self.copy.settings.get(key.name).is_some_and(is_that_line))
    }

    /// The cluster's setting of a key, if it counts.
    fn in_cluster(&self, key: &Key) -> Option<&Setting> {
        let setting = self.copy.settings.get(key.name).filter(|_| !self.is_edited(key))?;
        // A file with a server of its own must not get the login for another machine's.
        let has_own = self.in_file(key).is_some() || key.needs().any(|other| self.in_file(other).is_some());
        let counts = match (setting.stamp, &setting.value) {
            (0, _) => !has_own || self.typed.is_unreadable(key),
            (_, None) => self.is_adoptable(key),
            (_, Some(_)) => true,
        };
        counts.then_some(setting)
    }

    /// The value of a key, unless it has its default. It may be a secret.
    pub fn value(&self, key: &Key) -> Option<&str> {
        self.in_cluster(key).map_or_else(|| self.in_file(key), |setting| setting.value.as_deref())
    }

    /// The value or default of a key; `None` for a secret.
    pub fn shown(&self, key: &Key, resolved: &Resolved) -> Option<String> {
        let value = self.value(key).map(str::to_owned);
        value.or_else(|| key.default_in(&resolved.topology, &resolved.settings)).filter(|_| !key.is_secret())
    }

    /// Where the value of a key comes from.
    pub fn origin(&self, key: &Key) -> Origin {
        match self.in_cluster(key) {
            Some(Setting { value: Some(_), .. }) => Origin::Cluster,
            None if self.in_file(key).is_some() || self.typed.is_unreadable(key) => Origin::File,
            Some(_) | None => Origin::Default,
        }
    }

    /// The host from whose file the cluster has adopted the value of a key.
    pub fn adopted_from(&self, key: &Key) -> Option<HostId> {
        self.in_cluster(key).filter(|setting| setting.value.is_some())?.file_of
    }

    /// Whether the file has a value for a key that is not in effect.
    pub fn is_overridden(&self, key: &Key) -> bool {
        self.in_file(key).is_some_and(|typed| self.value(key) != Some(typed))
    }

    /// The keys that must still be set before the value of this one has an effect.
    pub fn missing_for(&self, key: &Key) -> Vec<&'static str> {
        let is_set = |key: &Key| self.origin(key) != Origin::Default;
        key.needs().filter(|other| is_set(key) && !is_set(other)).map(|other| other.name).collect()
    }

    /// The cluster's setting of a key, if the parser would not find the same in the file.
    fn replacement(&self, key: &Key) -> Option<&Setting> {
        let differs =
            |setting: &&Setting| setting.value.as_deref() != self.in_file(key) || self.typed.is_unreadable(key);
        self.in_cluster(key).filter(differs)
    }

    /// What replaces the file's values in the tables that `is_wanted` selects.
    fn overrides_in(&self, is_wanted: impl Fn(&str) -> bool) -> Overrides {
        let literal = |key: &Key, value: &str| {
            if key.is_file() {
                let path = std::path::absolute(self.location().secret(key.name)).ok()?;
                return Some(key.literal(&path.to_string_lossy()));
            }
            // It is empty in a redacted copy.
            (!value.is_empty()).then(|| key.literal(value))
        };
        // An unset key counts too: a hand-written file may have relied on it.
        let is_unset = |key: &Key| self.copy.settings.get(key.name).is_some_and(|setting| setting.value.is_none());
        let is_shared =
            |table| KEYS.iter().any(|key| key.table() == table && (self.in_cluster(key).is_some() || is_unset(key)));
        let mut overrides = Overrides::new();
        for key in KEYS.iter().filter(|key| is_wanted(key.table())) {
            // An incomplete edit stays an error, so that it does not turn a feature off on every host.
            let is_incomplete = !self.missing_for(key).is_empty() && !key.needs().any(|other| self.is_edited(other));
            if is_incomplete && is_shared(key.table()) {
                overrides.insert(key.path(), None);
            } else if let Some(setting) = self.replacement(key) {
                overrides.insert(key.path(), setting.value.as_deref().and_then(|value| literal(key, value)));
            }
        }
        overrides
    }

    /// What replaces the file's values.
    pub fn overrides(&self) -> Overrides {
        self.combine("").map_or_else(|_| self.overrides_in(|_| true), |combination| combination.overrides)
    }

    /// Combines the file with as many of the cluster's tables as fit it.
    fn combine_tables(&self, file_name: &str) -> Result<Combination, TopologyError> {
        let parse = |tables: &[&str]| {
            let overrides = self.overrides_in(|table| tables.contains(&table));
            Topology::parse_overridden(&self.text, file_name, &overrides).map(|parsed| (parsed, overrides))
        };
        let mut tables: Vec<&'static str> = KEYS.iter().map(Key::table).collect();
        tables.dedup();
        let mut rejected = BTreeMap::new();
        let (parsed, overrides) = parse(&tables).or_else(|error| {
            // The file may be valid only with the first tables, which the later ones depend on.
            let start = (0..tables.len()).find_map(|count| Some((count, parse(&tables[..count]).ok()?)));
            let (count, mut best) = start.ok_or(error)?;
            let mut accepted = tables[..count].to_vec();
            for table in &tables[count..] {
                accepted.push(*table);
                match parse(&accepted) {
                    Ok(more) => best = more,
                    Err(error) => rejected.extend(accepted.pop().map(|table| (table, error))),
                }
            }
            Ok::<_, TopologyError>(best)
        })?;
        Ok(Combination { parsed, overrides, rejected })
    }

    /// Like [`Self::combine_tables`], with the copy's fallback as the last resort.
    fn combine(&self, file_name: &str) -> Result<Combination, TopologyError> {
        self.combine_tables(file_name).or_else(|error| {
            let Some(copy) = self.copy.reverted() else { return Err(error) };
            let earlier = Self { copy, ..self.clone() };
            let mut combination = earlier.combine_tables(file_name).map_err(|_| error.clone())?;
            let reverted = KEYS.iter().filter(|key| earlier.value(key) != self.value(key));
            combination.rejected.extend(reverted.map(|key| (key.table(), error.clone())));
            Ok(combination)
        })
    }

    /// Whether the copy has a fallback although the file is valid without it. It must then be dropped, or it could make
    /// a later mistake in the file valid with outdated settings.
    pub fn has_unused_fallback(&self) -> bool {
        self.copy.fallback.is_some() && self.combine_tables("").is_ok()
    }

    /// Validates the combination. `file_name` appears in errors only.
    pub fn resolve(&self, file_name: &str) -> Result<Resolved, TopologyError> {
        let Combination { parsed, rejected, .. } = self.combine(file_name)?;
        let (topology, mut settings) = expand_paths(parsed, &self.path);
        let credentials = Key::named("media.s3_credentials").and_then(|key| self.replacement(key));
        settings.credentials_stamp =
            credentials.filter(|_| settings.bucket.is_some()).map_or(0, |setting| setting.stamp);
        settings.this_host = self.host();
        let admin_of = |name: &str| Key::named(name).and_then(|key| self.replacement(key)?.admin);
        settings.alerts.webhook_admin = admin_of("alerts.webhook");
        settings.alerts.ping_admin = admin_of("alerts.ping");
        // The gateway that accepted an admin's server could not see the password in this machine's file.
        let has_own_password = Key::named("email.password").is_some_and(|key| self.origin(key) == Origin::File);
        if let Some(email) = &mut settings.email {
            email.admin = admin_of("email.smtp");
            email.login.take_if(|_| has_own_password && email.admin.is_some());
        }
        // A practice restore would take the original's address, and an admin must not run programs on the machines.
        settings.failover.take_if(|_| settings.is_drill || admin_of("failover.command").is_some());
        let credentials = Key::named("backup.s3_credentials").and_then(|key| self.value(key));
        settings.backup_credentials_hash = credentials.map(|text| blake3::hash(text.as_bytes()).into());
        if settings.is_drill {
            settings.email = None;
            settings.alerts.webhook = None;
            settings.alerts.ping = None;
            settings.backup = None;
        }
        Ok(Resolved { topology, settings, rejected })
    }

    /// The copy after it has taken the edits of a managed file, and the values for which it had no setting.
    pub fn adopt(&self, now: Wall) -> LocalCopy {
        let mut copy = self.copy.clone();
        let stamp = self.copy.next_stamp(now);
        for key in KEYS.iter().filter(|key| self.is_adoptable(key) && !self.typed.is_unreadable(key)) {
            let name = key.name.to_owned();
            let value = self.in_file(key).map(str::to_owned);
            if value.as_ref().is_some_and(|value| value.len() > SETTING_BYTES_MAX) {
                continue;
            }
            let adopted = copy.adopted.get_or_insert_default();
            match &value {
                Some(value) => adopted.insert(name.clone(), value.clone()),
                None => adopted.remove(&name),
            };
            if self.is_edited(key) {
                copy.merge([Setting { key: name, stamp, file_of: self.host(), value, admin: None }]);
            } else if value.is_some() && !copy.settings.contains_key(&name) && !key.controls_access() {
                copy.merge([Setting { key: name, stamp: 0, file_of: self.host(), value, admin: None }]);
            }
        }
        copy
    }
}
