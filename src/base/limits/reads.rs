//! The limits of reader threads and of stream delivery.

/// Threads of a primary for short reads. One thread encodes the responses of all.
pub const READER_THREADS_MAX: usize = 8;
/// Bytes in a primary's query cache, if the machine has eight times as much.
pub const READ_CACHES_BYTES_MAX: usize = 128 << 20;
/// Frames of one stream that are not yet written. Beyond that, the stream falls behind and later continues at its cursor.
pub const STREAM_FRAMES_UNWRITTEN_MAX: usize = 2;
/// Multiplexed frames that wait in a client for one stream's reader. Beyond that, the stream is reopened at its cursor.
pub const STREAM_INBOX_FRAMES_MAX: usize = 256;
/// The same limit in encoded bytes. A larger frame is accepted if no other waits.
pub const STREAM_INBOX_BYTES_MAX: u32 = 256 << 10;
