//! Messages and file contents on a QUIC stream. Every step has a deadline, and only one chunk is in memory at a time.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::Arc;

use minicbor::{Decode, Encode};
use tempfile::NamedTempFile;
use tokio::io::AsyncReadExt;

use super::disk::Draft;
use crate::convert::to_usize;
use crate::limits;
use crate::net::{RecvStream, SendStream};
use crate::social::model::tagged;
use crate::wire::files::Content;
use crate::wire::frame;

/// Bytes that are read or written at once.
const CHUNK_BYTES: u64 = 128 << 10;

/// Runs disk work off the async threads.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await?
}

/// Fails if one step of a transfer takes too long.
async fn step<T, E: std::fmt::Display>(work: impl Future<Output = Result<T, E>>) -> io::Result<T> {
    let result = tokio::time::timeout(limits::FILE_STALL_MAX, work).await?;
    result.map_err(|error| io::Error::other(error.to_string()))
}

/// The sizes of the chunks of a file, each with its offset.
fn chunks(bytes: u64) -> impl Iterator<Item = (u64, usize)> {
    (0..bytes).step_by(to_usize(CHUNK_BYTES)).map(move |at| (at, to_usize((bytes - at).min(CHUNK_BYTES))))
}

/// Writes one message.
pub(super) async fn send<T: Encode<()> + Sync>(stream: &mut SendStream, message: &T) -> io::Result<()> {
    let body = tagged::encode(message);
    let length = u32::try_from(body.len()).map_err(io::Error::other)?;
    step(stream.write_all(&[&length.to_be_bytes()[..], &body].concat())).await
}

/// Reads one message, and rejects unknown fields: one might be a further condition for deleting a file.
pub(super) async fn receive<T: Encode<()> + for<'a> Decode<'a, ()>>(stream: &mut RecvStream) -> io::Result<T> {
    let prefix = step(stream.read_u32()).await?.to_be_bytes();
    let mut body = vec![0; frame::body_length(prefix, limits::FRAME_BYTES_MAX).map_err(io::Error::other)?];
    step(stream.read_exact(&mut body)).await?;
    tagged::decode_exact(&body).map_err(io::Error::other)
}

/// Writes a file's bytes. Fails with `InvalidData`, before the last chunk, if they do not match the hash.
pub(super) async fn send_file(stream: &mut SendStream, file: &Arc<File>, content: Content) -> io::Result<()> {
    let mut hasher = Box::new(blake3::Hasher::new());
    for (at, size) in chunks(content.bytes) {
        let file = Arc::clone(file);
        let chunk;
        (hasher, chunk) = blocking(move || {
            let mut chunk = vec![0; size];
            file.read_exact_at(&mut chunk, at).map_err(|error| io::Error::new(ErrorKind::InvalidData, error))?;
            hasher.update(&chunk);
            Ok((hasher, chunk))
        })
        .await?;
        if hasher.count() == content.bytes && content.hash != hasher.finalize().into() {
            return Err(io::Error::new(ErrorKind::InvalidData, format!("the file {} is damaged", content.hash)));
        }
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
    for (_, size) in chunks(content.bytes) {
        let mut chunk = vec![0; size];
        step(stream.read_exact(&mut chunk)).await?;
        draft = blocking(move || draft.append(&chunk).map(|()| draft)).await?;
    }
    blocking(move || draft.finish(content.hash)).await
}
