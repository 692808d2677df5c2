//! The media files of an export: a folder in which each file is named by its hash.

use std::fs::{DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::PathBuf;

use crate::error::Error;
use crate::topology_file::TopologyFile;
use gaggle_client::Identity;
use gaggle_client::v2::FileRef;
use gaggle_node::files::{Content, FileError, Peers, disk};

/// What became of a file that an import needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pushed {
    /// As many hosts have it as the topology asks for.
    Replicated,
    /// Fewer have it, but at least one.
    UnderReplicated,
    /// The folder lacks it.
    Absent,
}

/// A folder of media files, and the cluster that they come from or go to.
pub struct MediaFolder {
    path: PathBuf,
    peers: Peers,
    /// The copies that an imported file needs.
    copies: u32,
}

impl MediaFolder {
    /// Needs the private key of one of the cluster's processes.
    pub fn new(file: &TopologyFile, path: PathBuf) -> Result<Self, Error> {
        let usable = |(id, public)| {
            let key = file.private_key(id);
            Identity::load(&key).is_ok_and(|own| own.public_key() == public).then_some(key)
        };
        let key = file.public_keys().into_iter().find_map(usable);
        let key = key.ok_or_else(|| Error::failed("copying media needs the private key of a cluster process"))?;
        let hosts = file.topology.hosts.clone();
        let copies = file.topology.ack.copies(u32::try_from(hosts.len()).unwrap_or(u32::MAX));
        Ok(Self { path, peers: Peers::new(hosts, file.certs(), key), copies })
    }

    fn error(&self, error: impl std::fmt::Display) -> Error {
        Error::failed(format!("{}: {error}", self.path.display()))
    }

    /// The file in the folder, and whether it has the right content.
    fn open(&self, content: Content) -> io::Result<Option<(File, bool)>> {
        let Some(file) = disk::found(File::open(self.path.join(content.hash.to_string())))? else { return Ok(None) };
        let is_intact = disk::content_of(&file)? == content;
        Ok(Some((file, is_intact)))
    }

    /// Fetches a file unless the folder has it. Returns `false` if no reachable host has it.
    pub async fn save(&self, file: &FileRef) -> Result<bool, Error> {
        let content = Content::from(file);
        let failed = |error: io::Error| self.error(error);
        DirBuilder::new().recursive(true).mode(0o700).create(&self.path).map_err(failed)?;
        if self.open(content).map_err(failed)?.is_some_and(|(_, is_intact)| is_intact) {
            return Ok(true);
        }
        let fetched = match self.peers.fetch(content, &self.path).await {
            Ok(fetched) => fetched,
            Err(FileError::Unavailable) => return Ok(false),
            Err(FileError::DiskFull) => return Err(self.error("the disk is nearly full")),
            Err(error @ (FileError::Bucket(_) | FileError::Io(_))) => return Err(failed(error.into())),
        };
        fetched.as_file().sync_all().map_err(failed)?;
        fetched.persist(self.path.join(content.hash.to_string())).map_err(|error| self.error(error))?;
        Ok(true)
    }

    /// Stores a file of the folder in the cluster.
    pub(super) async fn push(&self, file: &FileRef) -> Result<Pushed, Error> {
        let content = Content::from(file);
        let Some((file, is_intact)) = self.open(content).map_err(|error| self.error(error))? else {
            return Ok(Pushed::Absent);
        };
        if !is_intact {
            let message = format!("{} is damaged", self.path.join(content.hash.to_string()).display());
            return Err(Error::invalid(message).hint("export it again, or remove it to import its post without it"));
        }
        self.push_content(file, content).await
    }

    /// Stores any file in the cluster, as it is. The inner error is why it cannot be read.
    pub async fn store(&self, file: File) -> Result<io::Result<Content>, Error> {
        let hashed = tokio::task::spawn_blocking(move || disk::content_of(&file).map(|content| (file, content)));
        match hashed.await? {
            Ok((file, content)) => self.push_content(file, content).await.map(|_| Ok(content)),
            Err(error) => Ok(Err(error)),
        }
    }

    async fn push_content(&self, file: File, content: Content) -> Result<Pushed, Error> {
        match self.peers.push(file, content, self.copies).await.synced {
            0 => Err(Error::failed(format!("no host accepts the media file {}", content.hash))
                .hint("check the hosts' versions and free space with `gaggle status`, then import again")),
            copies if copies < self.copies => Ok(Pushed::UnderReplicated),
            _ => Ok(Pushed::Replicated),
        }
    }
}
