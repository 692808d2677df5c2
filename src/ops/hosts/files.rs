//! The files of an enrolled machine: its topology, its copy of the roster, and the public keys that it trusts.

use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use crate::error::Error;
use crate::topology_file::TopologyFile;
use gaggle_base::topology::read_text;
use gaggle_client::hosts::{self, MARKER, Member, Membership, Roster, render, settings_of};

/// The paths of an enrolled machine.
#[derive(Debug, Clone)]
pub(super) struct Files {
    pub(super) topology: PathBuf,
    pub(super) certs: PathBuf,
}

impl Files {
    pub(super) fn of(file: &TopologyFile) -> Self {
        Self { topology: file.path.clone(), certs: file.certs() }
    }

    /// It lives beside the keys, so that a host whose data folder was emptied still knows the others.
    fn roster_path(&self) -> PathBuf {
        self.certs.join("roster")
    }

    /// The first user's invite, until the running cluster has it.
    pub(super) fn first_invite(&self) -> PathBuf {
        self.certs.join("private").join("first-invite")
    }

    /// This machine's copy of the roster. If it is missing or damaged, the cluster's replaces it.
    pub(super) fn roster(&self) -> Roster {
        fs::read(self.roster_path()).ok().and_then(|bytes| hosts::decode(&bytes).ok()).unwrap_or_default()
    }

    /// The text of the topology file.
    pub(super) fn text(&self) -> Result<String, Error> {
        read_text(&self.topology).map_err(|error| file_error(&self.topology, &error))
    }

    /// The operator's part of the topology file's text.
    pub(super) fn settings<'a>(&self, text: &'a str) -> Result<&'a str, Error> {
        settings_of(text).ok_or_else(|| {
            Error::invalid(format!("{} has lost the line above its first [[host]]", self.topology.display()))
                .hint(format!("restore it: {}", MARKER.trim_end()))
        })
    }

    /// Saves the roster, and trusts exactly the keys of its members. `own` is this machine.
    pub(super) fn save_keys(&self, roster: &Roster, own: &Member) -> Result<Membership, Error> {
        write_file(&self.roster_path(), &hosts::encode(roster))?;
        let mut membership = roster.membership(own.founder);
        // A machine that was replaced must not take its successor's entry for its own.
        membership.members.retain(|member| member == own || member.name != own.name);
        let path = |id| self.certs.join(format!("{id}.pub"));
        let is_member = |name| membership.members.iter().any(|member| member.name == name);
        let former = roster.enrolled.values().filter(|member| !is_member(member.name) && member.name != own.name);
        for (id, _) in former.flat_map(Member::processes) {
            match fs::remove_file(path(id)) {
                Err(error) if error.kind() != ErrorKind::NotFound => return Err(file_error(&path(id), &error)),
                Ok(()) | Err(_) => {}
            }
        }
        for (id, key) in membership.members.iter().flat_map(Member::processes) {
            write_file(&path(id), format!("{key}\n").as_bytes())?;
        }
        Ok(membership)
    }

    /// Writes the topology file with these settings and members.
    pub(super) fn save_topology(&self, settings: &str, members: &[Member]) -> Result<(), Error> {
        let text = render(settings, members).map_err(|reason| {
            Error::invalid(format!("cannot update {}: {reason}", self.topology.display())).hint("fix its settings")
        })?;
        write_file(&self.topology, text.as_bytes())
    }
}

pub(super) fn file_error(path: &Path, error: &io::Error) -> Error {
    Error::failed(format!("cannot use {}: {error}", path.display())).hint("check its owner and the free space")
}

/// Replaces a file atomically and durably, unless it has this content. It keeps its mode; a new one is readable by all.
pub fn write_file(path: &Path, bytes: &[u8]) -> Result<(), Error> {
    if fs::read(path).is_ok_and(|present| present == bytes) {
        return Ok(());
    }
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let write = || {
        fs::create_dir_all(folder)?;
        let mut file = tempfile::NamedTempFile::new_in(folder)?;
        let mode = fs::metadata(path).map_or(Permissions::from_mode(0o644), |present| present.permissions());
        file.as_file().set_permissions(mode)?;
        file.write_all(bytes)?;
        file.as_file().sync_all()?;
        file.persist(path)?;
        File::open(folder)?.sync_all()
    };
    write().map_err(|error| file_error(path, &error))
}
