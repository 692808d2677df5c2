//! Frames: a four-byte big-endian length, then that many bytes of postcard.
//!
//! The length is checked against the limit before anything is allocated, and bytes after the message's end are an
//! error: two decoders must never disagree on what a frame says.

use serde::Serialize;
use serde::de::DeserializeOwned;

use gaggle_base::convert;
use gaggle_base::limits::FRAME_BYTES_MAX;

/// Bytes of the length prefix.
pub const PREFIX_BYTES: usize = 4;

/// Bytes that are not a frame of the expected kind.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// The length prefix is over the limit.
    #[error("a frame of {length} bytes is over the limit of {max}")]
    TooLong {
        /// What the prefix says.
        length: usize,
        /// What is allowed.
        max: usize,
    },
    /// The body is not the expected message.
    #[error("invalid frame: {0}")]
    Malformed(String),
}

/// The body's length, from its prefix.
pub fn body_length(prefix: [u8; PREFIX_BYTES], max: usize) -> Result<usize, FrameError> {
    let length = convert::to_usize(u32::from_be_bytes(prefix));
    if length > max { Err(FrameError::TooLong { length, max }) } else { Ok(length) }
}

/// A message with its prefix, of at most [`FRAME_BYTES_MAX`].
pub fn encode<T: Serialize>(message: &T) -> Result<Vec<u8>, FrameError> {
    let mut prefix = Vec::with_capacity(convert::USUAL_BYTES);
    prefix.resize(PREFIX_BYTES, 0);
    let mut frame = convert::append(prefix, message);
    let length = frame.len() - PREFIX_BYTES;
    let max = FRAME_BYTES_MAX;
    let prefix = u32::try_from(length).ok().filter(|_| length <= max).ok_or(FrameError::TooLong { length, max })?;
    frame[..PREFIX_BYTES].copy_from_slice(&prefix.to_be_bytes());
    Ok(frame)
}

/// Reads a body; every byte must be used.
pub fn decode_body<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, FrameError> {
    convert::decode(bytes).map_err(FrameError::Malformed)
}
