//! Reads and writes frames on a stream. The reader is cancel-safe; the writer joins small frames.

use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::{Semaphore, mpsc};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::close::CloseReason;
use gaggle_base::limits;
use gaggle_protocol::wire::frame::{self, FrameError, PREFIX_BYTES};

/// Bytes read at a time. Memory is allocated as bytes arrive, not as the length prefix claims.
const READ_BYTES: usize = 16 << 10;
/// A larger read buffer is released when it is empty.
const BUFFER_KEPT_BYTES: usize = 256 << 10;
/// Small frames are joined to writes of this many bytes.
const WRITE_BYTES: usize = 64 << 10;
/// Bytes queued for one stream. Without this limit, a thousand answers of a megabyte would fill the memory.
const WAITING_BYTES_MAX: usize = 4 * limits::FRAME_BYTES_MAX;

const _: () = assert!(limits::FRAME_BYTES_MAX + PREFIX_BYTES < WAITING_BYTES_MAX);

/// Why no frame was read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The other side sent something else: close with [`crate::CloseCode::BadFrame`].
    #[error(transparent)]
    Frame(#[from] FrameError),
    /// The stream ended or was reset in the middle of a frame, or before a required one.
    #[error("the stream ended too early")]
    Truncated,
    /// The connection is closed.
    #[error("the connection is closed: {0}")]
    Closed(CloseReason),
    /// Nothing arrived in the given time.
    #[error("nothing arrived within {0:?}")]
    Timeout(Duration),
}

/// Why a frame was not queued.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SendError {
    /// It is too long. That is our own mistake.
    #[error(transparent)]
    Frame(#[from] FrameError),
    /// The queue is full, because the other side reads too slowly.
    #[error("the queue is full")]
    Full,
    /// The writer has ended. Its task knows why.
    #[error("the stream is closed")]
    Closed,
}

/// Why bytes were not written.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WriteError {
    /// The other side reads nothing: close with [`crate::CloseCode::TooSlow`].
    #[error("the peer has read nothing for {0:?}")]
    Timeout(Duration),
    /// The sender gave the stream up.
    #[error("the peer reads too slowly")]
    GivenUp,
    /// The other side has stopped this stream.
    #[error("the peer stopped the stream")]
    Stopped,
    /// The connection is closed.
    #[error("the connection is closed: {0}")]
    Closed(CloseReason),
}

/// Decodes the body of a frame.
type Decoder<T> = fn(&[u8]) -> Result<T, FrameError>;

/// Reads frames from a stream.
#[derive(Debug)]
pub struct FrameReader<R> {
    stream: R,
    max: usize,
    /// Bytes that have arrived. Those before `start` are decoded.
    buffer: Vec<u8>,
    start: usize,
}

impl<R: AsyncRead + Unpin> FrameReader<R> {
    /// Frames of at most [`limits::FRAME_BYTES_MAX`].
    pub fn new(stream: R) -> Self {
        Self::with_max(stream, limits::FRAME_BYTES_MAX)
    }

    /// Frames of at most `max` bytes.
    pub fn with_max(stream: R, max: usize) -> Self {
        Self { stream, max, buffer: Vec::new(), start: 0 }
    }

    /// The next frame, or `None` if the stream has ended after the last one. Cancel-safe: the bytes of an incomplete
    /// frame stay in the buffer.
    pub async fn read<T: DeserializeOwned>(&mut self) -> Result<Option<T>, ReadError> {
        self.read_in_parts(|| ()).await
    }

    /// As [`Self::read`]. `on_part` is called whenever a part of the frame is there, and the rest is waited for.
    pub async fn read_in_parts<T: DeserializeOwned>(&mut self, on_part: impl FnMut()) -> Result<Option<T>, ReadError> {
        self.read_with(frame::decode_body, on_part).await
    }

    /// As [`Self::read_in_parts`], with another decoder.
    pub async fn read_with<T>(
        &mut self,
        decode: Decoder<T>,
        mut on_part: impl FnMut(),
    ) -> Result<Option<T>, ReadError> {
        loop {
            if let Some(message) = self.take(decode)? {
                return Ok(Some(message));
            }
            if !self.undecoded().is_empty() {
                on_part();
            }
            self.make_room();
            match self.stream.read_buf(&mut self.buffer).await {
                Ok(0) if self.undecoded().is_empty() => return Ok(None),
                Ok(0) => return Err(ReadError::Truncated),
                Ok(_) => {}
                Err(error) => return Err(read_error(&error)),
            }
        }
    }

    /// As [`Self::read`], for a frame that must arrive soon, such as a `Hello`.
    pub async fn read_within<T: DeserializeOwned>(&mut self, wait: Duration) -> Result<T, ReadError> {
        match timeout(wait, self.read()).await {
            Ok(Ok(Some(message))) => Ok(message),
            Ok(Ok(None)) => Err(ReadError::Truncated),
            Ok(Err(error)) => Err(error),
            Err(_) => Err(ReadError::Timeout(wait)),
        }
    }

    fn undecoded(&self) -> &[u8] {
        &self.buffer[self.start..]
    }

    /// Decodes the first frame, if it is complete.
    fn take<T>(&mut self, decode: Decoder<T>) -> Result<Option<T>, ReadError> {
        let Some((prefix, rest)) = self.undecoded().split_first_chunk::<PREFIX_BYTES>() else { return Ok(None) };
        let length = frame::body_length(*prefix, self.max)?;
        let Some(body) = rest.get(..length) else { return Ok(None) };
        let message = decode(body)?;
        self.start += PREFIX_BYTES + length;
        Ok(Some(message))
    }

    /// Drops decoded bytes, and makes room for the next read.
    fn make_room(&mut self) {
        if self.start == self.buffer.len() {
            self.buffer.clear();
            if self.buffer.capacity() > BUFFER_KEPT_BYTES {
                self.buffer.shrink_to(READ_BYTES);
            }
        } else if self.start > 0 {
            self.buffer.drain(..self.start);
        }
        self.start = 0;
        self.buffer.reserve(READ_BYTES);
    }
}

/// Finds quinn's error inside an I/O error.
fn read_error(error: &std::io::Error) -> ReadError {
    match error.get_ref().and_then(|inner| inner.downcast_ref::<quinn::ReadError>()) {
        Some(quinn::ReadError::ConnectionLost(end)) => ReadError::Closed(end.clone().into()),
        Some(_) | None => ReadError::Truncated,
    }
}

fn write_error(error: &std::io::Error) -> WriteError {
    match error.get_ref().and_then(|inner| inner.downcast_ref::<quinn::WriteError>()) {
        Some(quinn::WriteError::ConnectionLost(end)) => WriteError::Closed(end.clone().into()),
        Some(_) | None => WriteError::Stopped,
    }
}

/// Queues frames for a [`FrameWriter`]. Clones share the stream, which ends when the last of them is dropped.
#[derive(Debug, Clone)]
pub struct FrameSender {
    queue: mpsc::Sender<Vec<u8>>,
    /// A permit for each byte that may be queued. The writer returns them.
    bytes: Arc<Semaphore>,
    given_up: CancellationToken,
}

impl FrameSender {
    /// Queues a message, or fails at once if there is no room.
    pub fn try_send<T: Serialize>(&self, message: &T) -> Result<(), SendError> {
        let frame = frame::encode(message)?;
        let place = self.queue.try_reserve().map_err(|error| match error {
            mpsc::error::TrySendError::Full(()) => SendError::Full,
            mpsc::error::TrySendError::Closed(()) => SendError::Closed,
        })?;
        // No frame is longer than a `u32` can say.
        let bytes = u32::try_from(frame.len()).unwrap_or(u32::MAX);
        self.bytes.try_acquire_many(bytes).map_err(|_| SendError::Full)?.forget();
        place.send(frame);
        Ok(())
    }

    /// Bytes that are queued.
    pub fn waiting(&self) -> usize {
        WAITING_BYTES_MAX.saturating_sub(self.bytes.available_permits())
    }

    /// Ends the writer at once, and drops what is queued.
    pub fn give_up(&self) {
        self.given_up.cancel();
    }
}

/// Writes queued frames to a stream. Run it in a task of its own.
#[derive(Debug)]
pub struct FrameWriter<W> {
    stream: W,
    queue: mpsc::Receiver<Vec<u8>>,
    bytes: Arc<Semaphore>,
    given_up: CancellationToken,
    wait: Duration,
}

impl<W: AsyncWrite + Unpin> FrameWriter<W> {
    /// A writer whose queue holds `waiting_max` frames and whose writes may take [`limits::STREAM_TIMEOUT`].
    pub fn new(stream: W, waiting_max: usize) -> (FrameSender, Self) {
        Self::with_wait(stream, waiting_max, limits::STREAM_TIMEOUT)
    }

    /// As [`Self::new`], with another timeout.
    pub fn with_wait(stream: W, waiting_max: usize, wait: Duration) -> (FrameSender, Self) {
        let (sender, queue) = mpsc::channel(waiting_max);
        let bytes = Arc::new(Semaphore::new(WAITING_BYTES_MAX));
        let given_up = CancellationToken::new();
        let sender = FrameSender { queue: sender, bytes: Arc::clone(&bytes), given_up: given_up.clone() };
        (sender, Self { stream, queue, bytes, given_up, wait })
    }

    /// Writes until all senders are dropped, and then ends the stream.
    pub async fn run(self) -> Result<(), WriteError> {
        let given_up = self.given_up.clone();
        given_up.run_until_cancelled_owned(self.write_all()).await.unwrap_or(Err(WriteError::GivenUp))
    }

    async fn write_all(mut self) -> Result<(), WriteError> {
        while let Some(mut joined) = self.queue.recv().await {
            while joined.len() < WRITE_BYTES {
                let Ok(next) = self.queue.try_recv() else { break };
                joined.extend_from_slice(&next);
            }
            // In parts, so that the timeout is for each part and not for a whole frame.
            for part in joined.chunks(WRITE_BYTES) {
                self.write(part).await?;
                self.bytes.add_permits(part.len());
            }
        }
        self.stream.shutdown().await.map_err(|error| write_error(&error))
    }

    async fn write(&mut self, part: &[u8]) -> Result<(), WriteError> {
        match timeout(self.wait, self.stream.write_all(part)).await {
            Ok(written) => written.map_err(|error| write_error(&error)),
            Err(_) => Err(WriteError::Timeout(self.wait)),
        }
    }
}
