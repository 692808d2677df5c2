//! Moves the media files on this machine's disks into the bucket. It needs no running process, and may be repeated.

use std::io::{self, ErrorKind};

use futures_util::{StreamExt, stream};

use crate::error::Error;
use crate::reporter::Reporter;
use crate::topology_file::TopologyFile;
use gaggle_node::files::FileError;
use gaggle_node::runtime::hosts_here;

/// Files that are moved at once.
const IN_FLIGHT_MAX: usize = 4;

/// What has left the disks.
#[derive(Debug, Default)]
pub struct Moved {
    pub files: u64,
    pub bytes: u64,
    /// The damaged files that stay, because the bucket has no good copy yet.
    pub damaged: u64,
}

/// Moves the files of every host that has its data on this machine.
pub async fn move_to_bucket(file: &TopologyFile, reporter: &dyn Reporter) -> Result<Moved, Error> {
    let Some(bucket) = &file.settings.bucket else {
        let hint = "run `gaggle config set media.s3 URL`, then run this again";
        return Err(Error::invalid(format!("{} names no bucket", file.shown())).hint(hint));
    };
    let hosts = hosts_here(&file.topology, &file.base());
    if hosts.is_empty() {
        let hint = "run this on each host's machine, as the user that runs its processes";
        return Err(Error::invalid("no host has its data on this machine").hint(hint));
    }
    let failed = |error: io::Error| Error::failed(error).hint("no file is lost: fix that, then run this again");
    let mut moved = Moved::default();
    for host in hosts {
        let storage = &file.place(host).storage(Some(bucket));
        // The files of a store that cannot be read are moved too, and merely stay until they are known.
        let known = &file.place(host).known_files().unwrap_or_default();
        for shard in 0..=u8::MAX {
            let moves = stream::iter(storage.disk.list(shard).map_err(failed)?)
                .map(|(hash, listed)| async move { (hash, listed, storage.move_to_bucket(hash, listed, known).await) });
            let mut moves = moves.buffer_unordered(IN_FLIGHT_MAX);
            while let Some((hash, listed, result)) = moves.next().await {
                match result {
                    Ok(()) => (moved.files, moved.bytes) = (moved.files + 1, moved.bytes + listed.bytes),
                    Err(error) if is_damage(&error) => {
                        reporter.notice("damaged-media", &format!("{host} has no intact copy of {hash}"));
                        moved.damaged += 1;
                    }
                    Err(error) => return Err(failed(error.into())),
                }
                reporter.progress(&format!("{host}: {}%", u32::from(shard) * 100 / 256));
            }
        }
    }
    reporter.progress("");
    Ok(moved)
}

fn is_damage(error: &FileError) -> bool {
    match error {
        FileError::Unavailable => true,
        FileError::Io(error) => error.kind() == ErrorKind::InvalidData,
        FileError::DiskFull | FileError::Bucket(_) => false,
    }
}
