//! The files of an enrolled machine: its topology, its copy of the roster, and the public keys that it trusts.

use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use crate::error::Error;
use crate::topology_file::TopologyFile;
use gaggle_base::topology::read_text;
use gaggle_base::topology::shared::Layers;
use gaggle_engine::hosts::{self, MARKER, Member, Membership, Rewrite, Roster, settings_of};
use gaggle_node::files::disk;
use gaggle_node::runtime::FIRST_INVITE;
use gaggle_node::settings::local;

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
        self.certs.join(FIRST_INVITE)
    }

    /// This machine's copy of the roster. If it is missing or damaged, the cluster's replaces it.
    pub(super) fn roster(&self) -> Roster {
        fs::read(self.roster_path()).ok().and_then(|bytes| hosts::decode(&bytes).ok()).unwrap_or_default()
    }

    /// The text of the topology file.
    pub(super) fn text(&self) -> Result<String, Error> {
        read_text(&self.topology).map_err(|error| file_error(&self.topology, &error))
    }

    /// The error for a topology file without the marker.
    pub(super) fn no_marker(&self) -> Error {
        Error::invalid(format!("{} has lost the line above its first [[host]]", self.topology.display()))
            .hint(format!("restore it: {}", MARKER.trim_end()))
    }

    /// The topology file with the cluster's settings.
    pub(super) fn layers(&self) -> Result<Layers, Error> {
        Ok(Layers::with_text(&self.topology, self.text()?))
    }

    /// Rewrites the files that differ from the roster. Keys come first, so that broken settings never delay a revocation.
    /// `previous` is the last topology that the caller had written. Returns the layers that it started from.
    pub(super) fn follow(&self, roster: &Roster, own: &Member, previous: &str) -> Result<(Membership, Layers), Error> {
        let membership = self.save_keys(roster, own)?;
        let layers = self.layers()?;
        settings_of(layers.text()).ok_or_else(|| self.no_marker())?;
        let rewrite =
            Rewrite { host: own.name, members: &membership.members, overrides: &layers.overrides(), roster, previous };
        let text = rewrite.apply(layers.text()).map_err(|reason| {
            Error::invalid(format!("cannot update {}: {reason}", self.topology.display())).hint("fix its settings")
        })?;
        // Once `this_host` is corrected, the values of a copied file would pass for edits.
        let is_marked = layers.misnamed_host().is_none() || layers.adopt(disk::now()) == layers.copy;
        if !is_marked {
            local::adopt(&layers).map_err(|error| file_error(&self.certs, &error))?;
        } else if text != layers.text() && self.text()? == layers.text() {
            write_file(&self.topology, text.as_bytes())?;
        }
        Ok((membership, layers))
    }

    /// Saves the roster, and trusts exactly the keys of its members. `own` is this machine.
    pub(super) fn save_keys(&self, roster: &Roster, own: &Member) -> Result<Membership, Error> {
        write_file(&self.roster_path(), &hosts::encode(roster))?;
        let mut membership = roster.membership(own.founder);
        // A machine that was replaced must not take its successor's entry for its own.
        membership.members.retain(|member| member.id() == own.id() || member.name != own.name);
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
}

pub(super) fn file_error(path: &Path, error: &io::Error) -> Error {
    Error::failed(format!("cannot use {}: {error}", path.display())).hint("check its owner and the free space")
}

/// Replaces a file atomically and durably, unless it has this content. It keeps its mode; a new one is readable by all.
pub fn write_file(path: &Path, bytes: &[u8]) -> Result<(), Error> {
    let mode = fs::metadata(path).map_or(0o644, |present| present.permissions().mode());
    local::replace_file(path, bytes, mode).map_err(|error| file_error(path, &error))
}
