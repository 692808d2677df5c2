//! A topology file on this machine, and the keys, data folders and processes that belong to it.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};

use crate::error::Error;
use gaggle_base::id::{HostId, ProcessId};
use gaggle_base::topology::shared::Layers;
use gaggle_base::topology::{BackupConfig, HostSpec, ProcessSpec, Settings, Topology};
use gaggle_client::{ClientOptions, Identity, Keyring, PublicKey};
use gaggle_net::nat::{self, is_foreign};
use gaggle_node::runtime::{HostPlace, Occupied, effective_topology, occupied};

/// The file that commands use by default, relative to the working directory.
pub const DEFAULT_TOPOLOGY: &str = "topology/lenss.toml";
/// The file that the Debian package uses.
pub const SYSTEM_TOPOLOGY: &str = "/etc/gaggle/topology.toml";
/// The file that `gaggle init` writes if the package is installed.
pub const SYSTEM_MANAGED_TOPOLOGY: &str = "/var/lib/gaggle/topology.toml";
/// A systemd unit that exists only if the package is installed.
const SYSTEM_TARGET: &str = "/usr/lib/systemd/system/gaggle.target";
/// The package's folder for keys and data. Its owner is the user that runs the processes.
pub(super) const SYSTEM_HOME: &str = "/var/lib/gaggle";

/// A parsed topology and the path that it was read from.
#[derive(Debug, Clone)]
pub struct TopologyFile {
    pub path: PathBuf,
    pub topology: Topology,
    pub settings: Settings,
}

impl TopologyFile {
    /// Reads and validates a file, and applies the cluster's settings.
    pub fn read(path: &Path) -> Result<Self, Error> {
        let full = path.display();
        let layers = Layers::read(path).map_err(|error| {
            Error::invalid(format!("{full}: {error}")).hint("specify a topology file with --topology FILE")
        })?;
        let name = path.file_name().map_or_else(|| path.to_string_lossy(), |name| name.to_string_lossy());
        let (topology, settings) = effective_topology(&layers, &name)
            .map_err(|error| Error::invalid(error).hint(format!("fix {full}, then run: gaggle config check {full}")))?;
        let file = Self { path: path.to_owned(), topology, settings };
        nat::detect_host(&file.topology, &file.settings, &file.base());
        Ok(file)
    }

    /// The file's path, for messages.
    pub fn shown(&self) -> String {
        shown(&self.path)
    }

    /// The folder that relative paths in the file start from.
    pub fn base(&self) -> PathBuf {
        match self.path.parent() {
            Some(parent) if !parent.as_os_str().is_empty() => parent.to_owned(),
            Some(_) | None => PathBuf::from("."),
        }
    }

    /// The folder of public keys.
    pub fn certs(&self) -> PathBuf {
        self.base().join(&self.topology.certs)
    }

    /// The `[backup]` table, for commands that need it.
    pub fn backup(&self) -> Result<&BackupConfig, Error> {
        let hint = match self.settings.is_drill {
            true => {
                "this cluster is a practice restore, which makes none; `backup list` and `backup check` take the original's folder or URL"
            }
            false => "turn them on: gaggle config set backup.to FOLDER-OR-URL",
        };
        self.settings.backup.as_ref().ok_or_else(|| Error::invalid("automatic backups are off").hint(hint))
    }

    /// The location of a host's data.
    pub fn place(&self, host: HostId) -> HostPlace {
        HostPlace { topology: self.settings.bound(&self.topology), base: self.base(), host }
    }

    /// What keeps a host's processes from starting on this machine, if anything does.
    pub fn occupied(&self, host: HostId) -> std::io::Result<Option<Occupied>> {
        occupied(&self.settings.bound(&self.topology), &self.base(), host)
    }

    /// Whether a process listens on an address that this machine does not have.
    pub(super) fn is_elsewhere(&self, process: &ProcessSpec) -> bool {
        is_foreign(self.settings.listen(process).ip())
    }

    /// The hosts that belong to this machine.
    pub fn hosts_here(&self) -> Vec<HostId> {
        if let Some(this_host) = self.settings.this_host {
            return self.topology.host(this_host).map(|host| host.id).into_iter().collect();
        }
        // Every machine can bind the unspecified address, so the advertised address or the private key decides.
        let runs_elsewhere = |process: &ProcessSpec| {
            self.settings.listen(process).ip().is_unspecified()
                && (process.addr.ip().is_unspecified() || is_foreign(process.addr.ip()))
                && !self.private_key(process.id).exists()
        };
        let is_here = |host: &&HostSpec| match self.occupied(host.id) {
            Ok(Some(Occupied::Elsewhere(..))) => false,
            Ok(Some(Occupied::Running(_))) => true,
            Ok(None | Some(Occupied::InUse(..))) => !host.processes.iter().all(runs_elsewhere),
            // Only the user that runs the processes can read their pid files.
            Err(_) => !host.processes.iter().any(|process| self.is_elsewhere(process)),
        };
        self.topology.hosts.iter().filter(is_here).map(|host| host.id).collect()
    }

    /// Whether this is the file that the package's systemd units use.
    pub fn is_of_package(&self) -> bool {
        let is_same = |system| self.path.canonicalize().is_ok_and(|own| own == system);
        let is_system = |path: &&str| Path::new(path).canonicalize().is_ok_and(is_same);
        [SYSTEM_TOPOLOGY, SYSTEM_MANAGED_TOPOLOGY].iter().any(is_system) && is_package_installed()
    }

    /// The shell command that starts these hosts on this machine.
    pub fn start_command(&self, hosts: &[HostId]) -> String {
        let is_managed = self.settings.this_host.is_some();
        if is_managed && self.is_of_package() {
            return "systemctl enable --now gaggle".to_owned();
        }
        if !hosts.is_empty() && self.is_of_package() {
            let processes = self.topology.processes().filter(|process| hosts.contains(&process.host));
            let units: String = processes.map(|process| format!(" gaggle@{}", process.id)).collect();
            return format!("systemctl enable --now{units}");
        }
        let file = match self.shown() {
            path if path == DEFAULT_TOPOLOGY => String::new(),
            path => format!(" --topology {path}"),
        };
        let hosts = match hosts {
            _ if is_managed => String::new(),
            [] => " --host NAME, on the machine of that host".to_owned(),
            all if all.len() == self.topology.hosts.len() => String::new(),
            some => some.iter().map(|host| format!(" --host {host}")).collect(),
        };
        format!("gaggle up{file}{hosts}")
    }

    /// The path of a process's private key, which exists only on that process's machine.
    pub fn private_key(&self, id: ProcessId) -> PathBuf {
        Keyring::private_key(&self.certs(), id)
    }

    /// The processes whose public keys are readable on this machine, with those keys.
    pub(super) fn public_keys(&self) -> BTreeMap<ProcessId, PublicKey> {
        let Ok(keyring) = Keyring::load(&self.certs()) else { return BTreeMap::new() };
        keyring.iter().filter(|(id, _)| self.topology.process(*id).is_some()).collect()
    }

    /// A key that authenticates an operator.
    pub(super) fn operator(&self) -> Result<Identity, Error> {
        self.identities().pop().map(|(_, identity)| identity).ok_or_else(|| {
            Error::failed("this command needs the private key of a cluster process")
                .hint("run it on a cluster machine, as the user that runs Gaggle")
        })
    }

    /// The options with which to connect as an operator.
    pub(super) fn operator_options(&self) -> Result<ClientOptions, Error> {
        Ok(ClientOptions::from_topology(&self.path)?.identity(self.operator()?))
    }

    /// The readable private keys that match their public keys, each with its process's host. Any of them authenticates an
    /// operator.
    pub(super) fn identities(&self) -> Vec<(HostId, Identity)> {
        let public_keys = self.public_keys();
        let load = |process: &ProcessSpec| {
            let identity = Identity::load(&self.private_key(process.id)).ok()?;
            (public_keys.get(&process.id) == Some(&identity.public_key())).then_some((process.host, identity))
        };
        self.topology.processes().filter_map(load).collect()
    }
}

/// Whether the Debian package is installed.
fn is_package_installed() -> bool {
    Path::new(SYSTEM_TARGET).exists()
}

/// Whether this user may set up the package's services: root, or the user that runs them.
pub fn may_use_package() -> bool {
    let me = rustix::process::geteuid();
    is_package_installed()
        && (me.is_root() || Path::new(SYSTEM_HOME).metadata().is_ok_and(|home| home.uid() == me.as_raw()))
}

/// Formats a path for messages: relative to the working directory and without `..`, if it is inside that directory.
/// Services run in the root directory, where paths stay absolute.
pub fn shown(path: &Path) -> String {
    let folder = std::env::current_dir().unwrap_or_default();
    let goes_up = path.components().any(|part| part == Component::ParentDir);
    let direct = path.canonicalize().ok().filter(|direct| goes_up && direct.starts_with(&folder));
    let path = direct.as_deref().unwrap_or(path);
    let below =
        path.strip_prefix(&folder).ok().filter(|below| !below.as_os_str().is_empty() && folder.parent().is_some());
    below.unwrap_or(path).display().to_string()
}
