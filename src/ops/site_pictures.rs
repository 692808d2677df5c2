//! Stores the files of the site's icon and emoji. Operators have no account to upload with, so they push files to the hosts
//! as an import does.

use std::fs::{self, File};
use std::path::Path;

use crate::error::Error;
use crate::media_folder::{MediaFolder, Pushed};
use crate::reporter::Reporter;
use crate::topology_file::TopologyFile;
use gaggle_client::v2::FileRef;
use gaggle_node::files::disk;

/// Stores a temporary file in the cluster, and renames it on the way. A record must refer to it within the grace period.
pub async fn store(
    topology: &TopologyFile,
    path: &Path,
    content_type: &str,
    reporter: &dyn Reporter,
) -> Result<FileRef, Error> {
    let failed = |error| Error::failed(format!("{}: {error}", path.display()));
    let content = File::open(path).and_then(|file| disk::content_of(&file)).map_err(failed)?;
    fs::rename(path, path.with_file_name(content.hash.to_string())).map_err(failed)?;
    let file = FileRef { hash: content.hash, bytes: content.bytes, content_type: content_type.to_owned() };
    match MediaFolder::new(topology, path.with_file_name(""))?.push(&file).await? {
        Pushed::Replicated => {}
        Pushed::UnderReplicated => {
            reporter.notice("few-copies", "the file has too few copies so far; the other hosts will fetch it");
        }
        Pushed::Absent => return Err(Error::failed(format!("{} was removed meanwhile", path.display()))),
    }
    Ok(file)
}
