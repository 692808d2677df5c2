//! Determines a command's cluster, the processes to connect to, and the profile to act as.
//!
//! A topology file decides where posts and passwords are sent. A file that is merely found in the current folder is
//! therefore trusted less than one that the user named.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::process::geteuid;

use crate::failure::{Failure, Kind};
use crate::options::GlobalOptions;
use crate::output::Output;
use crate::profile::{ProcessRow, Profile, Profiles};
use gaggle_base::id::{HostId, ProcessId, PublicKey, UserName};
use gaggle_base::topology::ProcessSpec;
use gaggle_client::{Identity, IdentityError, Keyring};
use gaggle_ops::hosts::write_file;
use gaggle_ops::media_folder::MediaFolder;
pub(crate) use gaggle_ops::topology_file::TopologyFile;
use gaggle_ops::topology_file::{DEFAULT_TOPOLOGY, SYSTEM_MANAGED_TOPOLOGY, SYSTEM_TOPOLOGY, may_use_package, shown};

/// The file that `gaggle init` writes without the package, relative to the user's data folder.
const MANAGED_TOPOLOGY: &str = "cluster/topology.toml";
/// Where `gaggle up` puts the built-in reference cluster, relative to the same folder. Its keys and data go below `reference`.
const REFERENCE_TOPOLOGY: &str = "reference/topology/lenss.toml";
/// The text of the built-in reference topology.
pub(crate) const REFERENCE_TEXT: &str = include_str!("../../topology/lenss.toml");

/// The environment in which every command runs.
#[derive(Debug, Clone)]
pub(crate) struct Context {
    /// The global flags.
    pub(crate) options: GlobalOptions,
    /// The output settings.
    pub(crate) output: Output,
    /// The profiles of this machine.
    pub(crate) profiles: Profiles,
    /// The whole command line, for `completion` and `man`.
    pub(crate) command_line: fn() -> clap::Command,
    /// The client API that gateways serve.
    pub(crate) api: gaggle_web::Api,
}

/// Checks and descriptions of a topology file, for commands.
pub(crate) trait TopologyFileExt {
    /// The cluster's name and this file's path, for display.
    fn cluster(&self) -> String;

    /// Refuses a host that the file does not have.
    fn check_host(&self, id: HostId) -> Result<(), Failure>;

    /// Refuses a process that the file does not have.
    fn check_process(&self, id: ProcessId) -> Result<(), Failure>;

    /// Rejects root on a packaged installation, whose services could not use the files that root creates.
    fn check_user(&self) -> Result<(), Failure>;

    /// The URL of the web UI, if a host that `counts` accepts has a gateway.
    fn page_url(&self, counts: impl Fn(HostId) -> bool) -> Option<String>;

    /// The processes whose public keys are on this machine.
    fn known_processes(&self) -> Result<Vec<ProcessRow>, Failure>;
}

impl TopologyFileExt for TopologyFile {
    fn cluster(&self) -> String {
        format!("{} ({})", self.topology.cluster, self.shown())
    }

    fn check_host(&self, id: HostId) -> Result<(), Failure> {
        self.topology.host(id).map(|_| ()).ok_or_else(|| {
            let known: Vec<String> = self.topology.hosts.iter().map(|host| host.id.to_string()).collect();
            Failure::usage(format!("the topology has no host {id}")).hint(format!("its hosts are {}", known.join(", ")))
        })
    }

    fn check_process(&self, id: ProcessId) -> Result<(), Failure> {
        self.topology.process(id).map(|_| ()).ok_or_else(|| {
            let known: Vec<String> = self.topology.processes().map(|process| process.id.to_string()).collect();
            Failure::usage(format!("the topology has no process {id}"))
                .hint(format!("its processes are {}", known.join(", ")))
        })
    }

    fn check_user(&self) -> Result<(), Failure> {
        if !self.is_of_package() || !geteuid().is_root() {
            return Ok(());
        }
        let unit = if self.settings.this_host.is_some() { "gaggle" } else { "gaggle.target" };
        Err(Failure::usage("the packaged services run as the user gaggle, which cannot use files created by root").hint(
            format!("start them with `systemctl start {unit}`, and run other commands with `runuser -u gaggle -- gaggle ...`"),
        ))
    }

    fn page_url(&self, counts: impl Fn(HostId) -> bool) -> Option<String> {
        let mut processes = self.topology.processes().filter(|process| counts(process.host));
        let addr = processes.find_map(|process| process.http)?;
        let web = &self.topology.web;
        let scheme = if self.settings.is_https(&self.topology) { "https" } else { "http" };
        Some(web.url.as_ref().map_or_else(|| format!("{scheme}://{addr}"), |url| url.clone()))
    }

    fn known_processes(&self) -> Result<Vec<ProcessRow>, Failure> {
        let keyring = Keyring::load(&self.certs()).map_err(|error| Failure::identity(error.to_string()))?;
        let row = |process: &ProcessSpec| {
            let key = keyring.key(process.id)?;
            Some(ProcessRow {
                id: process.id,
                host: process.host,
                addr: process.addr,
                role: process.role,
                key: key.to_string(),
            })
        };
        Ok(self.topology.processes().filter_map(row).collect())
    }
}

/// A cluster, and the processes through which a client can connect to it.
#[derive(Debug, Clone)]
pub(crate) struct Target {
    /// The cluster's name.
    pub(crate) cluster: String,
    /// Its topology file; none if only the profile knows the cluster.
    pub(crate) file: Option<TopologyFile>,
    /// The processes that a client can connect to. It is never empty.
    pub(crate) processes: Vec<ProcessRow>,
}

impl Target {
    /// The base URLs of the gateways: the cluster's URL, or else one gateway of each host.
    pub(crate) fn gateways(&self) -> Vec<String> {
        let Some(file) = &self.file else { return Vec::new() };
        let mut urls: Vec<String> =
            file.topology.hosts.iter().filter_map(|host| file.page_url(|id| id == host.id)).collect();
        urls.dedup();
        urls
    }

    /// The cluster's name and the source of its process list, for display.
    pub(crate) fn shown(&self) -> String {
        self.file.as_ref().map_or_else(|| format!("{} (as of the last login)", self.cluster), TopologyFile::cluster)
    }

    /// An operator's identity: any readable private key of a process that matches the process's published key.
    pub(crate) fn operator(&self) -> Result<Identity, Failure> {
        let key = self.file.as_ref().and_then(|file| {
            let load = |row: &ProcessRow| Some((Identity::load(&file.private_key(row.id)).ok()?, row.public_key()?));
            let mut keys = self.processes.iter().filter_map(load);
            keys.find(|(own, known)| own.public_key() == *known).map(|(own, _)| own)
        });
        key.ok_or_else(|| {
            Failure::identity("this command needs the private key of a cluster process")
                .hint("run it on a cluster machine, as the user that runs Gaggle, with --topology FILE")
        })
    }

    /// How to start the cluster.
    pub(crate) fn start_command(&self) -> String {
        self.file.as_ref().map_or_else(|| "gaggle up".to_owned(), |file| file.start_command(&file.hosts_here()))
    }
}

impl ProcessRow {
    /// The process's public key, or `None` if the stored text is invalid.
    pub(crate) fn public_key(&self) -> Option<PublicKey> {
        self.key.parse().ok()
    }
}

/// Whether a topology file may be used without being named: it and its folder must belong to the user or to root.
fn is_trusted(path: &Path) -> bool {
    let me = geteuid();
    // As in git, root also trusts the user who ran `sudo`.
    let sudo = std::env::var("SUDO_UID").ok().and_then(|uid| uid.parse().ok()).filter(|_| me.is_root());
    let is_own =
        |path: &Path| path.metadata().is_ok_and(|found| [0, sudo.unwrap_or(me.as_raw())].contains(&found.uid()));
    path.ancestors().take(2).all(is_own)
}

/// The topology file that a profile remembers, unless another user may have recreated it in a world-writable folder
/// such as /tmp.
fn remembered_file(profile: &Profile) -> Option<PathBuf> {
    let is_world_writable = |folder: &Path| folder.metadata().is_ok_and(|found| found.mode() & 0o002 != 0);
    profile.file.topology.clone().filter(|path| is_trusted(path) || !path.ancestors().any(is_world_writable))
}

impl Context {
    /// A folder of media files, to exchange with the cluster of the topology file.
    pub(crate) fn media_folder(&self, path: PathBuf) -> Result<MediaFolder, Failure> {
        Ok(MediaFolder::new(&self.topology()?, path)?)
    }

    /// The file that the user named, or else the one that `gaggle init` wrote, or else the one in the current folder.
    /// [`Self::target_of_profile`] limits how far commands with a profile trust it.
    fn topology_path(&self) -> Result<Option<PathBuf>, Failure> {
        if let Some(named) = &self.options.topology {
            return Ok(Some(named.clone()));
        }
        let managed = [self.profiles.home().join(MANAGED_TOPOLOGY), SYSTEM_MANAGED_TOPOLOGY.into()];
        if let Some(path) = managed.into_iter().find(|path| path.exists()) {
            return Ok(Some(path));
        }
        let here = Path::new(DEFAULT_TOPOLOGY);
        if !here.exists() {
            return Ok(None);
        }
        if is_trusted(here) {
            return Ok(Some(here.to_owned()));
        }
        // The file's owner could redirect posts and passwords to another cluster.
        Err(Failure::usage(format!("{DEFAULT_TOPOLOGY} is owned by another user"))
            .hint(format!("if you trust it, pass --topology {DEFAULT_TOPOLOGY}")))
    }

    /// The topology file, for commands that need the file itself.
    pub(crate) fn topology(&self) -> Result<TopologyFile, Failure> {
        let Some(path) = self.any_topology_path()? else {
            return Err(Failure::usage(format!("no topology file found at {DEFAULT_TOPOLOGY} or {SYSTEM_TOPOLOGY}"))
                .hint("try a cluster with `gaggle up`, create one with `gaggle init`, or pass --topology FILE"));
        };
        Ok(TopologyFile::read(&path)?)
    }

    /// The topology file. Without any configuration, it writes the built-in reference cluster's to the user's data folder.
    pub(crate) fn topology_or_reference(&self) -> Result<TopologyFile, Failure> {
        if self.any_topology_path()?.is_none() {
            write_file(&self.reference_path(), REFERENCE_TEXT.as_bytes())?;
        }
        self.topology()
    }

    /// The topology file of the built-in reference cluster.
    pub(crate) fn reference_path(&self) -> PathBuf {
        self.profiles.home().join(REFERENCE_TOPOLOGY)
    }

    fn any_topology_path(&self) -> Result<Option<PathBuf>, Failure> {
        if let Some(path) = self.topology_path()? {
            return Ok(Some(path));
        }
        let of_profile = self.optional_profile()?.as_ref().and_then(remembered_file);
        Ok(of_profile.into_iter().chain([SYSTEM_TOPOLOGY.into(), self.reference_path()]).find(|path| path.exists()))
    }

    /// Where `gaggle init` writes the topology file.
    pub(crate) fn path_for_init(&self) -> Result<PathBuf, Failure> {
        match &self.options.topology {
            Some(named) => Ok(named.clone()),
            None if !may_use_package() => Ok(self.profiles.home().join(MANAGED_TOPOLOGY)),
            None if !Path::new(SYSTEM_TOPOLOGY).exists() => Ok(SYSTEM_MANAGED_TOPOLOGY.into()),
            None => Err(Failure::usage(format!("this machine is already configured by {SYSTEM_TOPOLOGY}"))
                .hint("to start over, stop Gaggle and move that file and the contents of /var/lib/gaggle aside")),
        }
    }

    /// The command that starts this machine's host, without `--topology` if this command had none.
    pub(crate) fn start_command(&self, file: &TopologyFile) -> String {
        let is_default = self.options.topology.is_none() && !file.is_of_package();
        if is_default { "gaggle up".to_owned() } else { file.start_command(&file.hosts_here()) }
    }

    /// The cluster that a command without a profile talks to.
    pub(crate) fn target(&self) -> Result<Target, Failure> {
        let profile = self.optional_profile()?;
        let Some(path) = self.topology_path()? else {
            return match profile {
                Some(profile) => self.target_of_profile(&profile),
                None => Self::target_of_file(self.topology()?),
            };
        };
        // The file takes precedence, even if the current profile belongs to another cluster.
        let file = TopologyFile::read(&path)?;
        let same = profile.filter(|profile| profile.file.cluster == file.topology.cluster);
        Self::target_with(file, same.as_ref())
    }

    /// The profile, if there is one, for commands that need none. A broken current profile does not stop them.
    fn optional_profile(&self) -> Result<Option<Profile>, Failure> {
        match self.profile_if_any() {
            Err(_) if self.options.profile.is_none() => Ok(None),
            found => found,
        }
    }

    /// The cluster of a profile. The profile's topology file, if it still exists, overrides the remembered processes.
    ///
    /// A different file that the user did not name may only update the addresses of processes whose keys the profile
    /// knows. An attacker could otherwise reuse the cluster's name to collect posts and passwords.
    pub(crate) fn target_of_profile(&self, profile: &Profile) -> Result<Target, Failure> {
        let remembered = profile.file.processes.clone();
        let is_of = |file: &TopologyFile| file.topology.cluster == profile.file.cluster;
        let is_known = |row: &ProcessRow| profile.file.processes.iter().any(|before| before.key == row.key);
        let file = match &self.options.topology {
            Some(path) => Some(TopologyFile::read(path)?),
            None => {
                let here = self.topology_path()?.map(|path| TopologyFile::read(&path)).transpose()?;
                let own = remembered_file(profile).and_then(|path| self.file_if_usable(&path)).filter(is_of);
                let is_other = |here: &TopologyFile| here.path.canonicalize().ok() != profile.file.topology;
                let knows = |here: &TopologyFile| here.known_processes().is_ok_and(|rows| rows.iter().any(is_known));
                if let Some(here) = here.filter(|here| is_of(here) && is_other(here) && knows(here)) {
                    let mut target = Self::target_with(here, Some(profile))?;
                    target.processes.retain(is_known);
                    return Ok(Target { file: own, ..target });
                }
                own
            }
        };
        let Some(file) = file else {
            if remembered.is_empty() {
                return Self::target_of_file(self.topology()?);
            }
            return Ok(Target { cluster: profile.file.cluster.clone(), file: None, processes: remembered });
        };
        if !is_of(&file) {
            return Err(Failure::usage(format!(
                "the profile of {} belongs to the cluster {}, but {} describes the cluster {}",
                profile.file.name,
                profile.file.cluster,
                file.path.display(),
                file.topology.cluster
            ))
            .hint("use another profile (--as NAME) or another profile directory (GAGGLE_HOME)"));
        }
        Self::target_with(file, Some(profile))
    }

    /// Reads the file that a profile remembers, if it still exists. An invalid file must not lock the user out, but it
    /// causes a warning, because the processes cannot use it either.
    fn file_if_usable(&self, path: &Path) -> Option<TopologyFile> {
        match TopologyFile::read(path) {
            Err(failure) if path.exists() => {
                self.output.notice("topology-broken", &format!("ignoring {}: {}", path.display(), failure.message));
                None
            }
            found => found.ok(),
        }
    }

    /// The cluster of a topology file.
    pub(crate) fn target_of_file(file: TopologyFile) -> Result<Target, Failure> {
        Self::target_with(file, None)
    }

    /// The cluster of a topology file. Its processes come before those that a profile remembers.
    fn target_with(file: TopologyFile, profile: Option<&Profile>) -> Result<Target, Failure> {
        let mut processes = file.known_processes()?;
        // Drop what the profile copied from this same file. Otherwise a removed machine would be trusted forever.
        let renewed = file.path.canonicalize().ok().filter(|_| !processes.is_empty());
        let profile = profile.filter(|profile| renewed.is_none() || profile.file.topology != renewed);
        for row in profile.into_iter().flat_map(|profile| &profile.file.processes) {
            if processes.iter().all(|known| known.id != row.id) {
                processes.push(row.clone());
            }
        }
        if processes.is_empty() {
            let certs = file.certs();
            let certs = certs.canonicalize().unwrap_or(certs);
            let message = format!(
                "{} has never run on this machine: {} contains none of its keys",
                file.cluster(),
                shown(&certs)
            );
            let hint = format!(
                "start it ({}), or copy the *.pub files from its machines into that directory",
                file.start_command(&file.hosts_here())
            );
            return Err(Failure::new(Kind::Unreachable, message).hint(hint));
        }
        Ok(Target { cluster: file.topology.cluster.clone(), file: Some(file), processes })
    }

    /// The name of the profile for a login. The cluster's name is appended if a profile of another cluster has that
    /// name.
    pub(crate) fn profile_name(&self, name: &UserName) -> Result<UserName, Failure> {
        let Some(path) = self.topology_path()? else { return Ok(name.clone()) };
        let cluster = TopologyFile::read(&path)?.topology.cluster;
        match self.profiles.find(name) {
            Ok(Some(profile)) if profile.file.cluster != cluster => format!("{name}-{cluster}").parse().map_err(|_| {
                Failure::usage(format!("{name} already has a profile for the cluster {}", profile.file.cluster))
                    .hint("set GAGGLE_HOME to another profile directory")
            }),
            Ok(_) | Err(_) => Ok(name.clone()),
        }
    }

    /// The profile of `--as`, or the current one, if there is one.
    fn profile_if_any(&self) -> Result<Option<Profile>, Failure> {
        match &self.options.profile {
            Some(name) => self.profile_named(name).map(Some),
            None => match self.profiles.current()? {
                Some(name) => self.profiles.find(&name),
                None => Ok(None),
            },
        }
    }

    fn profile_named(&self, name: &UserName) -> Result<Profile, Failure> {
        self.profiles.find(name)?.ok_or_else(|| {
            Failure::usage(format!("there is no profile {name} on this machine"))
                .hint(format!("create it: gaggle login {name}"))
        })
    }

    /// The profile of the user who runs this command.
    pub(crate) fn profile(&self) -> Result<Profile, Failure> {
        if let Some(profile) = self.profile_if_any()? {
            return Ok(profile);
        }
        Err(match self.profiles.current()? {
            Some(name) => Failure::usage(format!("the current profile, {name}, no longer exists"))
                .hint(format!("create it again (gaggle login {name}) or choose another (gaggle profiles)")),
            None => Failure::usage("you are not logged in").hint("log in first: gaggle login NAME"),
        })
    }

    /// Warns after a login or logout if `GAGGLE_AS` still selects a profile other than the current one.
    pub(crate) fn tell_if_overruled(&self, current: Option<&UserName>) {
        let name = std::env::var("GAGGLE_AS").unwrap_or_default();
        if !name.is_empty() && current.is_none_or(|current| !current.as_str().eq_ignore_ascii_case(&name)) {
            self.output.notice("profile", &format!("commands still run as {name} until you unset GAGGLE_AS"));
        }
    }

    /// The profile's key.
    pub(crate) fn identity(profile: &Profile) -> Result<Identity, Failure> {
        Identity::load(&profile.key_path()).map_err(|error| {
            let is_missing = matches!(error, IdentityError::Missing { .. });
            let name = &profile.file.name;
            let hint =
                format!("`gaggle login {name} --password` (or --code) creates a new key; otherwise ask an operator");
            if is_missing { Failure::from(error).hint(hint) } else { error.into() }
        })
    }

    /// The host of `--via`, which must be one of the cluster's.
    pub(crate) fn via(&self, target: &Target) -> Result<Option<HostId>, Failure> {
        let Some(via) = self.options.via else { return Ok(None) };
        let in_file = target.file.as_ref().is_some_and(|file| file.topology.host(via).is_some());
        if in_file || target.processes.iter().any(|process| process.host == via) {
            return Ok(Some(via));
        }
        Err(Failure::usage(format!("unknown host {via} in the cluster {}", target.cluster))
            .hint("`gaggle status` lists the hosts; if the host is new, copy the topology file and its public keys to this machine"))
    }
}

#[cfg(test)]
mod tests;
