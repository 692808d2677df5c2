//! Lets root create files for the user that runs the processes.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::process::{Gid, Uid, getegid, geteuid};
use rustix::thread::{set_thread_res_gid, set_thread_res_uid};

use crate::failure::Failure;

/// While it exists, root acts as the owner of a folder, so that the user that runs the processes owns the files.
pub(crate) struct FolderOwner(Option<Gid>);

impl FolderOwner {
    /// Changes the user of this thread, and of those that it starts, to the owner of the folder that holds `path`.
    pub(crate) fn assume(path: &Path) -> Result<Self, Failure> {
        let folder = path.parent().and_then(|folder| folder.metadata().ok());
        let Some(folder) = folder.filter(|folder| geteuid().is_root() && folder.uid() != 0) else {
            return Ok(Self(None));
        };
        let guard = Self(Some(getegid()));
        set_thread_res_gid(None, Gid::from_raw(folder.gid()), None)
            .and_then(|()| set_thread_res_uid(None, Uid::from_raw(folder.uid()), None))
            .map_err(|error| Failure::failed(format!("cannot act as the owner of {}: {error}", path.display())))?;
        Ok(guard)
    }
}

impl Drop for FolderOwner {
    fn drop(&mut self) {
        if let Some(group) = self.0 {
            // If this fails, the next write as root fails and reports it.
            let _ = set_thread_res_uid(None, Uid::ROOT, None).and_then(|()| set_thread_res_gid(None, group, None));
        }
    }
}
