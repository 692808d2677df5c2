//! The values that an operator typed into a topology file. They are read without validation, because a file may be
//! complete only together with the cluster's settings.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use toml::{Table, Value};

use super::copy::Location;
use super::keys::{KEYS, Key};
use crate::convert::{path, text};
use crate::id::HostId;
use crate::limits::{CONFIGURATION_BYTES_MAX, SETTING_BYTES_MAX};
use crate::topology::source::Source;
use crate::topology::typed::{self, Overrides};

/// What a topology file says about the cluster's keys.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct TypedValues {
    /// By key; for a key that names a file, its content.
    pub(super) values: BTreeMap<&'static str, String>,
    /// The files that keys name.
    files: Vec<(&'static Key, PathBuf)>,
    pub(super) location: Location,
    /// The value of `this_host`.
    pub(super) named_host: Option<HostId>,
    /// The host whose private keys are here, if `this_host` names another: the file was copied from that one.
    pub(super) actual_host: Option<HostId>,
}

impl TypedValues {
    /// Reads the text of the file at `path`. One that is not TOML has no values.
    pub(super) fn new(path: &Path, text: &str) -> Self {
        let source = Source { text: &typed::repaired(text), file: "" };
        let root = Value::Table(typed::deserialize::<Table>(&source, &Overrides::new()).unwrap_or_default());
        let get = |dotted: &str| {
            let value = dotted.split('.').try_fold(&root, |table, name| table.get(name))?;
            Some(value.as_str().map_or_else(|| value.to_string(), str::to_owned))
        };
        let base = path.parent().unwrap_or(Path::new(""));
        let full = |typed: &str| base.join(path::as_meant(Path::new(typed), base));
        let mut values = BTreeMap::new();
        let mut files = Vec::new();
        for (key, value) in KEYS.iter().filter_map(|key| Some((key, get(key.path())?))) {
            if key.is_file() {
                values.extend(content(key, &full(&value)).map(|content| (key.name, content)));
                files.push((key, full(&value)));
            } else {
                values.insert(key.name, value);
            }
        }
        let certs = full(get("certs").as_deref().unwrap_or("certs"));
        let named_host: Option<HostId> = get("this_host").and_then(|name| name.parse().ok());
        let actual_host = named_host.and_then(|named| owner_of_keys(&root, &certs).filter(|owner| *owner != named));
        let location = Location { certs, cluster: get("cluster").unwrap_or_default() };
        Self { values, files, location, named_host, actual_host }
    }

    /// Whether a key names a file that this machine lacks, as it does on a new machine.
    pub(super) fn is_unreadable(&self, key: &Key) -> bool {
        !self.values.contains_key(key.name) && self.files.iter().any(|(named, _)| *named == key)
    }

    /// Whether the files that keys name are unchanged.
    pub(super) fn are_files_current(&self) -> bool {
        self.files.iter().all(|(key, path)| content(key, path).as_ref() == self.values.get(key.name))
    }

    /// The files that values come from.
    pub(super) fn paths(&self) -> impl Iterator<Item = PathBuf> {
        self.files.iter().map(|(_, path)| path.clone())
    }
}

fn content(key: &Key, path: &Path) -> Option<String> {
    // Opening a pipe would block.
    let text = path.is_file().then(|| text::read_file(path, CONFIGURATION_BYTES_MAX))?.ok()?;
    Some(key.extract(&text)).filter(|value| (1..=SETTING_BYTES_MAX).contains(&value.len()))
}

/// The only host of the file that has private keys in a folder.
fn owner_of_keys(root: &Value, certs: &Path) -> Option<HostId> {
    let has_key = |process: &Value| {
        process.get("id").and_then(Value::as_str).is_some_and(|id| certs.join(format!("private/{id}.key")).exists())
    };
    let is_here =
        |host: &&Value| host.get("process").and_then(Value::as_array).is_some_and(|all| all.iter().any(has_key));
    let mut here = root.get("host")?.as_array()?.iter().filter(is_here);
    let only = here.next().filter(|_| here.next().is_none())?;
    only.get("name")?.as_str()?.parse().ok()
}
