//! Objects under keys that the caller chooses, for automatic backups and takeovers. All calls block.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Write};
use std::path::Path;
use std::sync::Arc;

use futures_util::TryStreamExt;
use object_store::path::Path as Key;
use object_store::{MultipartUpload, ObjectStore, ObjectStoreExt};

use super::http::Patience;
use super::{Bucket, part_bytes};
use crate::files::error::FileError;
use crate::files::transfer::block_on_transfer_thread;
use gaggle_base::convert::to_usize;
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
            let mut objects = bucket.client()?.list(Some(&folder));
            let start = format!("{folder}/");
            let mut found = BTreeMap::new();
            while let Some(meta) = bucket.step(objects.try_next()).await? {
                found.extend(meta.location.as_ref().strip_prefix(&start).map(|key| (key.to_owned(), meta.size)));
            }
            Ok(found)
        };
        block_on_transfer_thread(list)?.map_err(plain)
    }

    /// Begins an object of up to this size. The size must be known, because some stores need parts of equal length.
    pub fn create(&self, key: &str, bytes_max: u64) -> Upload {
        let (bucket, key) = self.at(key);
        let part_bytes = to_usize(part_bytes(bytes_max));
        Upload { bucket, key, part_bytes, part: Vec::new(), multipart: None }
    }

    /// The size of an object. Fails with `NotFound` if there is none.
    pub fn size(&self, key: &str) -> io::Result<u64> {
        let (bucket, key) = self.at(key);
        let measure = async move {
            let client = bucket.client()?;
            let head = async {
                match client.head(&key).await {
                    Err(object_store::Error::NotFound { .. }) => Ok(None),
                    result => result.map(|found| Some(found.size)),
                }
            };
            bucket.step(head).await
        };
        Ok(block_on_transfer_thread(measure)?.map_err(plain)?.ok_or(ErrorKind::NotFound)?)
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

/// An object that is being written, with one part in memory. It appears only when it is finished.
pub struct Upload {
    bucket: Arc<Bucket>,
    key: Key,
    part_bytes: usize,
    part: Vec<u8>,
    /// `None` while the object may fit into one request.
    multipart: Option<Box<dyn MultipartUpload>>,
}

impl Upload {
    fn send_part(&mut self) -> io::Result<()> {
        let bucket = Arc::clone(&self.bucket);
        let key = self.key.clone();
        let begin = async move { bucket.step(bucket.client()?.put_multipart(&key)).await };
        let multipart = self.multipart.take().map_or_else(|| block_on_transfer_thread(begin)?.map_err(plain), Ok)?;
        let put = self.multipart.insert(multipart).put_part(std::mem::take(&mut self.part).into());
        let bucket = Arc::clone(&self.bucket);
        block_on_transfer_thread(async move { bucket.step(put).await })?.map_err(plain)
    }

    /// Sends the rest, and creates the object.
    pub fn finish(mut self) -> io::Result<()> {
        if self.multipart.is_some() {
            self.send_part()?;
        }
        let bucket = Arc::clone(&self.bucket);
        let key = self.key.clone();
        let whole = std::mem::take(&mut self.part);
        let Some(mut multipart) = self.multipart.take() else {
            let put = async move { bucket.step(bucket.client()?.put(&key, whole.into())).await };
            return block_on_transfer_thread(put)?.map(drop).map_err(plain);
        };
        let (result, multipart) =
            block_on_transfer_thread(async move { (bucket.step(multipart.complete()).await, multipart) })?;
        self.multipart = result.is_err().then_some(multipart);
        result.map(drop).map_err(plain)
    }
}

impl Write for Upload {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.part.len() == self.part_bytes && !bytes.is_empty() {
            self.send_part()?;
        }
        let count = bytes.len().min(self.part_bytes - self.part.len());
        self.part.extend_from_slice(&bytes[..count]);
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        let (bucket, Some(mut multipart)) = (Arc::clone(&self.bucket), self.multipart.take()) else { return };
        // If this fails too, the parts stay until the bucket's lifecycle rule removes them.
        let _ = block_on_transfer_thread(async move { bucket.step(multipart.abort()).await });
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn an_object_of_up_to_67_gb_has_at_most_a_thousand_parts() {
        let parts = |gigabytes: u64| (gigabytes * 1_000_000_000).div_ceil(super::part_bytes(gigabytes * 1_000_000_000));
        assert_eq!([1, 6, 67, 68, 2_000].map(parts), [191, 1_000, 1_000, 1_014, 10_000]);
    }
}
