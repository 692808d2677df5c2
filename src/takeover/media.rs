//! Reads the former server's media files from a folder or a bucket.

use std::fs::File;
use std::io::{self, ErrorKind, Seek as _};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use gaggle_base::topology::BackupTarget;
use gaggle_net::tasks::spawn_blocking;
use gaggle_node::files::Objects;
use gaggle_ops::error::Error;

/// Where the files are.
#[derive(Clone)]
pub struct Media(Arc<Place>);

enum Place {
    Folder(PathBuf),
    Bucket(Objects),
}

/// What was read of one file, or why that file cannot be read.
pub(crate) type Found<T> = Result<T, String>;

impl Media {
    /// Checks the folder, or reads the bucket's credentials. It sends nothing.
    pub fn open(location: &BackupTarget) -> Result<Self, Error> {
        let place = match location {
            BackupTarget::Folder(folder) if folder.is_dir() => Place::Folder(folder.clone()),
            BackupTarget::Folder(other) => return Err(Error::invalid(format!("{} is not a folder", other.display()))),
            BackupTarget::Bucket(bucket) => Place::Bucket(Objects::open(bucket, Path::new("")).map_err(|error| {
                Error::invalid(format!("cannot use the bucket: {error}")).hint("give its key with --s3-credentials")
            })?),
        };
        Ok(Self(Arc::new(place)))
    }

    /// The bytes of a file.
    pub(crate) async fn size(&self, name: &str) -> Result<Found<u64>, Error> {
        self.read(name, |place, name| match place {
            Place::Folder(folder) => File::open(folder.join(name))?.metadata().map(|metadata| metadata.len()),
            Place::Bucket(objects) => objects.size(name),
        })
        .await
    }

    /// A file, or a temporary copy of an object.
    pub(crate) async fn file(&self, name: &str) -> Result<Found<File>, Error> {
        self.read(name, |place, name| match place {
            Place::Folder(folder) => File::open(folder.join(name)),
            Place::Bucket(objects) => {
                let mut file = tempfile::tempfile().map_err(io::Error::other)?;
                objects.get(name, &mut file)?;
                file.rewind().map(|()| file)
            }
        })
        .await
    }

    /// A bucket that fails stops the run. Otherwise each post would lose its pictures for a passing outage.
    async fn read<T: Send + 'static>(
        &self,
        name: &str,
        read: fn(&Place, &str) -> io::Result<T>,
    ) -> Result<Found<T>, Error> {
        if !Path::new(name).components().all(|part| matches!(part, Component::Normal(_))) {
            return Ok(Err("it is outside the media folder".to_owned()));
        }
        let place = Arc::clone(&self.0);
        let name = name.to_owned();
        match spawn_blocking(move || read(&place, &name)).await? {
            Err(error) if matches!(*self.0, Place::Bucket(_)) && error.kind() != ErrorKind::NotFound => {
                Err(Error::failed(format!("cannot read from the bucket: {error}"))
                    .hint("check its URL, and that its key may read and list; then run this again"))
            }
            result => Ok(result.map_err(|error| error.to_string())),
        }
    }
}
