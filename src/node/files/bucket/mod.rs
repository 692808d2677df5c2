//! Files in an S3-compatible bucket. Use it only on the thread for transfers, where its connections run.
//!
//! Each put creates a new object, `PREFIX/CLUSTER/HASH/TIME`. S3 has no portable conditional delete, so with one key per
//! hash, deleting an unused file could destroy a concurrent upload of the same content. The price is one listing per
//! download.

mod access;
mod http;
pub(super) mod objects;

use std::error::Error;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryStreamExt};
use object_store::aws::AmazonS3;
use object_store::path::Path as Key;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};
use tempfile::NamedTempFile;
use tokio::time::{Instant, timeout};

use super::disk::{self, Draft};
use super::error::FileError;
use super::plan::Object;
use super::transfer::{Chunks, blocking};
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_base::topology::BucketConfig;
use gaggle_engine::wire::files::Content;
use gaggle_protocol::model::media::files::FileHash;
use http::{NO_RESPONSE, Patience};

/// Larger files are uploaded in parts, of which one is in memory at a time. S3 allows none smaller, and no more.
const PART_BYTES: u64 = 5 << 20;
const PARTS_MAX: u64 = 10_000;
/// Some providers allow only so many. An upload keeps to that while its parts need not be larger than this.
const PORTABLE_PARTS_MAX: u64 = 1_000;
const PORTABLE_PART_BYTES_MAX: u64 = 64 << 20;
/// After a listing has failed, requests fail at once for this long, so that they do not queue behind a dead store.
const OUTAGE_PAUSE: Duration = Duration::from_secs(2);
/// The characters of a failure's reason that are reported.
const REASON_CHARS_MAX: usize = 200;
/// The name of the mark. Earlier releases overwrite it to check that they can write.
const MARK: &str = "probe";
/// A larger object is no mark. This is enough for the longest version vector.
const MARK_BYTES_MAX: u64 = 1 << 20;

/// A cluster's part of a bucket.
pub(super) struct Bucket {
    pub(super) config: BucketConfig,
    /// The folder of the topology file.
    base: PathBuf,
    root: Key,
    patience: Patience,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// It is dropped after a failure, so that a replaced credentials file takes effect.
    client: Option<AmazonS3>,
    /// When a listing last failed, and why.
    outage: Option<(Instant, String)>,
}

/// The innermost cause. Unlike the whole error, it is the same for each request of an outage.
fn reason(mut error: &dyn Error) -> String {
    while let Some(source) = error.source() {
        error = source;
    }
    let text = error.to_string();
    let (start, xml) = text.split_once('<').unwrap_or((&text, ""));
    let code = xml.split_once("Code>").and_then(|(_, rest)| rest.split('<').next()).unwrap_or_default();
    // Stores report a signature for another region with this code. Their own message is omitted, because it may repeat a key.
    let hint = if code == "AuthorizationHeaderMalformed" { " (set AWS_REGION to the bucket's region)" } else { "" };
    start.chars().chain(code.chars()).chain(hint.chars()).filter(|c| !c.is_control()).take(REASON_CHARS_MAX).collect()
}

/// The size of the parts of an upload.
fn part_bytes(total: u64) -> u64 {
    total.div_ceil(PORTABLE_PARTS_MAX).clamp(PART_BYTES, PORTABLE_PART_BYTES_MAX).max(total.div_ceil(PARTS_MAX))
}

impl Bucket {
    /// Opens nothing yet.
    pub(super) fn new(config: &BucketConfig, base: &Path, cluster: &str) -> Self {
        let root = Key::from(config.prefix.as_str()).join(cluster);
        Self { config: config.clone(), base: base.to_owned(), root, patience: Patience::MEDIA, state: Mutex::default() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn client(&self) -> Result<AmazonS3, FileError> {
        let mut state = self.state();
        if let Some((_, reason)) = state.outage.as_ref().filter(|(at, _)| at.elapsed() < OUTAGE_PAUSE) {
            return Err(FileError::Bucket(reason.clone()));
        }
        let client = state.client.take().map_or_else(|| access::client(&self.config, &self.base, self.patience), Ok);
        Ok(state.client.insert(client.map_err(|error| FileError::Bucket(error.to_string()))?).clone())
    }

    /// Awaits a request, or the next part of a response. The client limits how long that may stall.
    async fn step<T>(&self, work: impl Future<Output = object_store::Result<T>>) -> Result<T, FileError> {
        work.await.map_err(|error| {
            self.state().client = None;
            FileError::Bucket(reason(&error))
        })
    }

    fn key(&self, object: Object) -> Key {
        self.root.clone().join(object.hash.to_string()).join(object.stored.0.to_string())
    }

    /// `None` for a key that Gaggle would not write. Such an object is never touched.
    fn object(&self, meta: &ObjectMeta) -> Option<Object> {
        let hash = meta.location.parent()?.filename()?.parse().ok()?;
        let stored = meta.location.filename()?.parse().ok()?;
        Some(Object { hash, stored: Wall(stored), bytes: meta.size }).filter(|found| self.key(*found) == meta.location)
    }

    /// Begins to list all objects.
    pub(super) fn list(&self) -> Result<Listing<'_>, FileError> {
        self.list_below(&self.root)
    }

    fn list_below(&self, start: &Key) -> Result<Listing<'_>, FileError> {
        Ok(Listing { bucket: self, objects: self.client()?.list(Some(start)).fuse().boxed(), ahead: None })
    }

    /// The objects of a file that have the right size, newest first.
    pub(super) async fn find(&self, content: Content) -> Result<Vec<Object>, FileError> {
        let mut listing = self.list_below(&self.root.clone().join(content.hash.to_string()))?;
        let mut objects = listing.shard(content.hash.0[0]).await?;
        objects.retain(|object| object.bytes == content.bytes);
        objects.sort_unstable_by_key(|object| std::cmp::Reverse(object.stored));
        Ok(objects)
    }

    /// Creates an object. Fails with `InvalidData`, and creates none, if the file does not match the hash.
    pub(super) async fn put(&self, file: &Arc<File>, content: Content) -> Result<Object, FileError> {
        let object = Object { hash: content.hash, stored: disk::now(), bytes: content.bytes };
        self.put_key(self.key(object), file, content).await.map(|()| object)
    }

    async fn put_key(&self, key: Key, file: &Arc<File>, content: Content) -> Result<(), FileError> {
        let client = self.client()?;
        let mut parts = Chunks::new(file, content, part_bytes(content.bytes));
        if content.bytes <= PART_BYTES {
            let whole = parts.next().await?.unwrap_or_default();
            return self.step(client.put(&key, whole.into())).await.map(drop);
        }
        let mut upload = self.step(client.put_multipart(&key)).await?;
        let result = async {
            while let Some(part) = parts.next().await? {
                self.step(upload.put_part(part.into())).await?;
            }
            self.step(upload.complete()).await
        }
        .await;
        if result.is_err() {
            // If this fails too, the parts stay until the bucket's lifecycle rule removes them.
            let _ = self.step(upload.abort()).await;
        }
        result.map(drop)
    }

    /// Downloads an object into a temporary file in a folder. `None` if it does not match its hash.
    pub(super) async fn get(&self, object: Object, folder: &Path) -> Result<Option<NamedTempFile>, FileError> {
        let client = self.client()?;
        let key = self.key(object);
        let folder = folder.to_owned();
        let mut body = self.step(client.get(&key)).await?.into_stream();
        let mut draft = blocking(move || Draft::new(&folder).map(Box::new)).await?;
        let mut bytes = 0;
        while bytes <= object.bytes
            && let Some(chunk) = self.step(body.try_next()).await?
        {
            bytes += chunk.len() as u64;
            draft = blocking(move || draft.append(&chunk).map(|()| draft)).await?;
        }
        match draft.finish(object.hash) {
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                tracing::warn!(%key, "an object in the media bucket is damaged");
                Ok(None)
            }
            result => Ok(Some(result?)),
        }
    }

    /// Downloads and verifies a file. `Unavailable` if no object has its content.
    pub(super) async fn fetch(&self, content: Content, folder: &Path) -> Result<NamedTempFile, FileError> {
        let mut result = Err(FileError::Unavailable);
        // A superseded object may be deleted during its download, and the next listing then has its successor.
        for _ in 0..2 {
            result = self.fetch_listed(content, folder).await;
            if !matches!(result, Err(FileError::Bucket(_))) {
                break;
            }
        }
        result
    }

    async fn fetch_listed(&self, content: Content, folder: &Path) -> Result<NamedTempFile, FileError> {
        for object in self.find(content).await? {
            if let Some(file) = self.get(object, folder).await? {
                return Ok(file);
            }
        }
        Err(FileError::Unavailable)
    }

    pub(super) async fn delete(&self, object: Object) -> Result<(), FileError> {
        self.delete_key(self.key(object)).await
    }

    async fn delete_key(&self, key: Key) -> Result<(), FileError> {
        let client = self.client()?;
        let delete = async {
            // Another host may have been faster, which some stores report.
            let is_gone = |error: &_| matches!(error, object_store::Error::NotFound { .. });
            client.delete(&key).await.or_else(|error| if is_gone(&error) { Ok(()) } else { Err(error) })
        };
        // A backup that stops another host's pruning relies on this limit, which includes all retries.
        let deleted = timeout(limits::BUCKET_WAIT, self.step(delete)).await;
        deleted.unwrap_or_else(|_| Err(FileError::Bucket(NO_RESPONSE.to_owned())))
    }

    /// Checks that the bucket can be read.
    pub(super) async fn probe_read(&self) -> Result<(), FileError> {
        self.find(Content { hash: FileHash([0; 32]), bytes: 0 }).await.map(drop)
    }

    /// Checks that the bucket can be written, and leaves its mark as it is.
    pub(super) async fn probe_write(&self) -> Result<(), FileError> {
        self.write_mark(self.read_mark().await?).await
    }

    /// The object in which a store says how far its history has come. It is empty if there is none.
    pub(super) async fn read_mark(&self) -> Result<Vec<u8>, FileError> {
        let client = self.client()?;
        let key = self.root.clone().join(MARK);
        let read = async {
            match client.get(&key).await {
                Ok(found) if found.meta.size <= MARK_BYTES_MAX => Ok(found.bytes().await?.into()),
                Ok(_) | Err(object_store::Error::NotFound { .. }) => Ok(Vec::new()),
                Err(error) => Err(error),
            }
        };
        self.step(read).await
    }

    pub(super) async fn write_mark(&self, bytes: Vec<u8>) -> Result<(), FileError> {
        let client = self.client()?;
        let key = self.root.clone().join(MARK);
        self.step(client.put(&key, bytes.into())).await.map(drop)
    }
}

/// One pass over objects, in the order of their hashes. It needs a request for each thousand.
pub(super) struct Listing<'a> {
    bucket: &'a Bucket,
    objects: BoxStream<'static, object_store::Result<ObjectMeta>>,
    /// The first object of a later shard.
    ahead: Option<Object>,
}

impl Listing<'_> {
    async fn next(&mut self) -> Result<Option<Object>, FileError> {
        while self.ahead.is_none() {
            let next = self.bucket.step(self.objects.try_next()).await;
            if let Err(FileError::Bucket(reason)) = &next {
                self.bucket.state().outage = Some((Instant::now(), reason.clone()));
            }
            let Some(meta) = next? else { break };
            self.ahead = self.bucket.object(&meta);
        }
        Ok(self.ahead.take())
    }

    /// The objects of a shard. Ask for the shards in ascending order.
    pub(super) async fn shard(&mut self, shard: u8) -> Result<Vec<Object>, FileError> {
        let mut objects = Vec::new();
        while let Some(object) = self.next().await? {
            if object.hash.0[0] < shard {
                return Err(FileError::Bucket("it does not list keys in order".to_owned()));
            }
            if object.hash.0[0] > shard {
                self.ahead = Some(object);
                break;
            }
            objects.push(object);
        }
        Ok(objects)
    }
}
