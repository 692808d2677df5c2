//! Objects under keys that the caller chooses, for automatic backups. All calls block.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, ErrorKind, Write};
use std::path::Path;
use std::sync::Arc;

use futures_util::TryStreamExt;
use object_store::path::Path as Key;
use object_store::{ObjectStore, ObjectStoreExt};

use super::Bucket;
use super::http::Patience;
use crate::files::disk;
use crate::files::error::FileError;
use crate::files::transfer::block_on_transfer_thread;
use gaggle_base::topology::BucketConfig;

/// The objects below a bucket's prefix. Keys are relative to that prefix.
pub struct Objects(Arc<Bucket>);

/// The error with its reason, and without mention of media.
fn plain(error: FileError) -> io::Error {
    if let FileError::Bucket(reason) = error { io::Error::other(reason) } else { error.into() }
}

impl Objects {
    /// Reads the credentials, and sends nothing. `base` is the folder that their path starts from.
    pub fn open(config: &BucketConfig, base: &Path) -> io::Result<Self> {
        let bucket = Bucket {
            root: Key::from(config.prefix.as_str()),
            patience: Patience::BACKUP,
            ..Bucket::new(config, base, "")
        };
        bucket.client().map_err(plain)?;
        Ok(Self(Arc::new(bucket)))
    }

    fn at(&self, key: &str) -> (Arc<Bucket>, Key) {
        (Arc::clone(&self.0), Key::from(format!("{}/{key}", self.0.root)))
    }

    /// The sizes of all objects below a folder, by their keys relative to it.
    pub fn list(&self, folder: &str) -> io::Result<BTreeMap<String, u64>> {
        let (bucket, folder) = self.at(folder);
        let list = async move {
            let (mut objects, start) = (bucket.client()?.list(Some(&folder)), format!("{folder}/"));
            let mut found = BTreeMap::new();
            while let Some(meta) = bucket.step(objects.try_next()).await? {
                found.extend(meta.location.as_ref().strip_prefix(&start).map(|key| (key.to_owned(), meta.size)));
            }
            Ok(found)
        };
        block_on_transfer_thread(list)?.map_err(plain)
    }

    /// Stores a whole file.
    pub fn put(&self, key: &str, file: &File) -> io::Result<()> {
        let ((bucket, key), content, file) =
            (self.at(key), disk::streamed_content_of(file)?, Arc::new(file.try_clone()?));
        block_on_transfer_thread(async move { bucket.put_key(key, &file, content).await })?.map_err(plain)
    }

    /// Copies an object to `out`. Fails with `NotFound` if there is none.
    pub fn get(&self, key: &str, out: &mut dyn Write) -> io::Result<()> {
        let (bucket, key) = self.at(key);
        let open = async move {
            let client = bucket.client()?;
            let get = async {
                match client.get(&key).await {
                    Err(object_store::Error::NotFound { .. }) => Ok(None),
                    result => result.map(|found| Some(found.into_stream())),
                }
            };
            bucket.step(get).await
        };
        let mut body = block_on_transfer_thread(open)?.map_err(plain)?.ok_or(ErrorKind::NotFound)?;
        loop {
            let chunk;
            let bucket = Arc::clone(&self.0);
            (chunk, body) = block_on_transfer_thread(async move {
                let chunk = bucket.step(body.try_next()).await;
                (chunk, body)
            })?;
            let Some(chunk) = chunk.map_err(plain)? else { return Ok(()) };
            out.write_all(&chunk)?;
        }
    }

    /// Deletes an object, if it exists.
    pub fn delete(&self, key: &str) -> io::Result<()> {
        let (bucket, key) = self.at(key);
        block_on_transfer_thread(async move { bucket.delete_key(key).await })?.map_err(plain)
    }
}
