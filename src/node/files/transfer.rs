//! The thread for transfers, and messages and file contents on a QUIC stream. Every step has a deadline, and only one chunk
//! is in memory at a time.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::{Arc, LazyLock, Mutex, PoisonError, Weak};
use std::time::Duration;

use futures_util::FutureExt;
use minicbor::{Decode, Encode};
use tempfile::NamedTempFile;
use tokio::io::AsyncReadExt;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard, Semaphore, SemaphorePermit};
use tokio::time::{Interval, MissedTickBehavior};
use tokio_util::task::AbortOnDropHandle;

use super::disk::Draft;
use gaggle_base::convert::to_usize;
use gaggle_base::limits;
use gaggle_engine::wire::files::Content;
use gaggle_engine::wire::frame;
use gaggle_net::tasks::spawn_blocking;
use gaggle_net::{RecvStream, SendStream};
use gaggle_protocol::model::media::files::FileHash;
use gaggle_protocol::model::tagged;

/// Bytes that are read or written at once.
const CHUNK_BYTES: u64 = 128 << 10;
/// After the first bytes, which cover a picture, chunks are sent at this interval: about 50 MB/s. At full speed, a video would
/// take the CPU, the disk and the link from posts.
const CHUNK_INTERVAL: Duration = Duration::from_micros(2_600);
const UNPACED_BYTES: u64 = 4 << 20;

/// Runs the connections that this process opens for files, so that their encryption delays neither the node nor the
/// gateway. Its thread starts with the first transfer.
static TRANSFERS: LazyLock<io::Result<Runtime>> =
    LazyLock::new(|| Builder::new_multi_thread().worker_threads(1).thread_name("files").enable_all().build());

/// Runs work on the thread for transfers. Dropping the future cancels it.
pub(super) async fn on_transfer_thread<T: Send + 'static>(
    work: impl Future<Output = T> + Send + 'static,
) -> io::Result<T> {
    Ok(AbortOnDropHandle::new(transfers()?.spawn(work.boxed())).await?)
}

/// Runs work on the thread for transfers, and blocks until it is done.
pub(crate) fn block_on_transfer_thread<T: Send + 'static>(
    work: impl Future<Output = T> + Send + 'static,
) -> io::Result<T> {
    let (done, result) = std::sync::mpsc::sync_channel(1);
    transfers()?.spawn(async move { drop(done.send(work.await)) }.boxed());
    result.recv().map_err(io::Error::other)
}

fn transfers() -> io::Result<&'static Runtime> {
    TRANSFERS.as_ref().map_err(|error| io::Error::other(error.to_string()))
}

/// Limits the fetches from one kind of source: a few at once, and one for each file, so that many requests for a file cause
/// one transfer.
pub(super) struct Fetches {
    files: Mutex<BTreeMap<FileHash, Weak<AsyncMutex<()>>>>,
    permits: Semaphore,
}

impl Default for Fetches {
    fn default() -> Self {
        Self { files: Mutex::default(), permits: Semaphore::new(limits::FILE_TRANSFERS_MAX) }
    }
}

impl Fetches {
    /// Waits until the file may be fetched. The turn lasts until the result is dropped.
    pub(super) async fn turn(&self, hash: FileHash) -> (OwnedMutexGuard<()>, Option<SemaphorePermit<'_>>) {
        let lock = {
            let mut locks = self.files.lock().unwrap_or_else(PoisonError::into_inner);
            locks.retain(|_, lock| lock.strong_count() > 0);
            let lock = locks.get(&hash).and_then(Weak::upgrade).unwrap_or_default();
            locks.insert(hash, Arc::downgrade(&lock));
            lock
        };
        (lock.lock_owned().await, self.permits.acquire().await.ok())
    }
}

/// Runs disk work off the async threads.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    spawn_blocking(work).await?
}

/// Fails if one step of a transfer takes too long.
async fn step<T, E: std::fmt::Display>(work: impl Future<Output = Result<T, E>>) -> io::Result<T> {
    let result = tokio::time::timeout(limits::FILE_STALL_MAX, work).await?;
    result.map_err(|error| io::Error::other(error.to_string()))
}

/// Reads a file in chunks, and verifies it.
pub(super) struct Chunks {
    file: Arc<File>,
    content: Content,
    chunk_bytes: u64,
    hasher: Box<blake3::Hasher>,
}

impl Chunks {
    pub(super) fn new(file: &Arc<File>, content: Content, chunk_bytes: u64) -> Self {
        Self { file: Arc::clone(file), content, chunk_bytes, hasher: Box::default() }
    }

    /// The next chunk. Fails with `InvalidData` in place of the last one if the file does not match the hash.
    pub(super) async fn next(&mut self) -> io::Result<Option<Vec<u8>>> {
        let file = Arc::clone(&self.file);
        let content = self.content;
        let mut hasher = self.hasher.clone();
        let size = (content.bytes - hasher.count()).min(self.chunk_bytes);
        if size == 0 {
            return Ok(None);
        }
        let chunk;
        (self.hasher, chunk) = blocking(move || {
            let mut chunk = vec![0; to_usize(size)];
            let read = file.read_exact_at(&mut chunk, hasher.count());
            read.map_err(|error| io::Error::new(ErrorKind::InvalidData, error))?;
            hasher.update(&chunk);
            Ok((hasher, chunk))
        })
        .await?;
        if self.hasher.count() == content.bytes && content.hash != FileHash::from(self.hasher.finalize()) {
            return Err(io::Error::new(ErrorKind::InvalidData, format!("the file {} is damaged", content.hash)));
        }
        Ok(Some(chunk))
    }
}

/// Spaces the chunks of a long transfer.
pub(super) struct Pace {
    unpaced_bytes: u64,
    interval: Interval,
}

impl Pace {
    pub(super) fn after(unpaced_bytes: u64) -> Self {
        let mut interval = tokio::time::interval(CHUNK_INTERVAL);
        interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self { unpaced_bytes, interval }
    }

    /// Waits until the chunk that ends at this position may be sent.
    pub(super) async fn wait(&mut self, position: u64) {
        if position > self.unpaced_bytes {
            self.interval.tick().await;
        }
    }
}

/// Writes one message.
pub(super) async fn send<T: Encode<()> + Sync>(stream: &mut SendStream, message: &T) -> io::Result<()> {
    let body = tagged::encode(message);
    let length = u32::try_from(body.len()).map_err(io::Error::other)?;
    step(stream.write_all(&[&length.to_be_bytes()[..], &body].concat())).await
}

/// Reads one message, and rejects unknown fields: one might be a further condition for deleting a file.
pub(super) async fn receive<T: Encode<()> + for<'a> Decode<'a, ()>>(stream: &mut RecvStream) -> io::Result<T> {
    receive_after(stream, Duration::ZERO).await
}

/// [`receive`] for a response that the other side may need some time to prepare.
pub(super) async fn receive_after<T: Encode<()> + for<'a> Decode<'a, ()>>(
    stream: &mut RecvStream,
    work: Duration,
) -> io::Result<T> {
    let prefix = tokio::time::timeout(limits::FILE_STALL_MAX + work, stream.read_u32()).await??.to_be_bytes();
    let mut body = vec![0; frame::body_length(prefix, limits::FRAME_BYTES_MAX).map_err(io::Error::other)?];
    step(stream.read_exact(&mut body)).await?;
    tagged::decode_exact(&body).map_err(io::Error::other)
}

/// Writes a file's bytes. Fails with `InvalidData`, before the last chunk, if they do not match the hash.
pub(super) async fn send_file(stream: &mut SendStream, file: &Arc<File>, content: Content) -> io::Result<()> {
    let mut chunks = Chunks::new(file, content, CHUNK_BYTES);
    let mut pace = Pace::after(UNPACED_BYTES);
    while let Some(chunk) = chunks.next().await? {
        pace.wait(chunks.hasher.count()).await;
        step(stream.write_all(&chunk)).await?;
    }
    Ok(())
}

/// Reads a file's bytes into a temporary file in a folder, and verifies them.
pub(super) async fn receive_file(
    stream: &mut RecvStream,
    folder: PathBuf,
    content: Content,
) -> io::Result<NamedTempFile> {
    let mut draft = blocking(move || Draft::new(&folder).map(Box::new)).await?;
    for at in (0..content.bytes).step_by(to_usize(CHUNK_BYTES)) {
        let mut chunk = vec![0; to_usize((content.bytes - at).min(CHUNK_BYTES))];
        step(stream.read_exact(&mut chunk)).await?;
        draft = blocking(move || draft.append(&chunk).map(|()| draft)).await?;
    }
    blocking(move || draft.finish(content.hash)).await
}
