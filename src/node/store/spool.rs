//! Separates a long read of the store from the destination of its bytes, which may be slow or may hang.
//!
//! The read has a thread of its own. What the destination cannot take yet waits compressed in a scratch file beside the
//! store, so the transaction lasts only as long as the disk needs. Where that file does not fit, the read waits for the
//! destination, for as long as its [lease](super::lease) lasts.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, ErrorKind, Read, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use flate2::Compression;
use flate2::bufread::{DeflateDecoder, DeflateEncoder};
use rustix::fs::{FallocateFlags, fallocate};

use super::interface::disk_bytes;
use super::lease::{LEASE_POLL, Lease, short_of_space};
use crate::streamed::Streamed;
use gaggle_base::convert::to_usize;
use gaggle_base::limits;

/// The chunks that wait in memory.
const IN_MEMORY_MAX: usize = 4;
/// The scratch file is given up when less is free, which is shortly before uploads would fail.
const FREE_BYTES_MIN: u64 = limits::FILES_DISK_RESERVE + (8 << 20);
/// It is kept while the destination takes a chunk within this time, because each chunk frees its space. The space may also
/// be short only because the destination is on the same disk.
const STALLED_AFTER: Duration = Duration::from_secs(10);

/// Runs `read` on another thread, and passes each of its writes to `deliver`. If either fails, both end.
pub(super) fn run<T: Send, E: Send + From<io::Error>>(
    lease: Lease,
    read: impl FnOnce(&mut dyn Write) -> Result<T, E> + Send,
    deliver: impl FnMut(&[u8]) -> Result<(), E>,
) -> Result<T, E> {
    let scratch = lease.folder().and_then(Scratch::create);
    run_with(scratch, lease, read, deliver)
}

fn run_with<T: Send, E: Send + From<io::Error>>(
    scratch: Option<Scratch>,
    lease: Lease,
    read: impl FnOnce(&mut dyn Write) -> Result<T, E> + Send,
    mut deliver: impl FnMut(&[u8]) -> Result<(), E>,
) -> Result<T, E> {
    let spool = &Spool { queue: Mutex::default(), changed: Condvar::new(), scratch };
    std::thread::scope(|scope| {
        let _closing = Closing(spool);
        let reader = scope.spawn(move || {
            let _closing = Closing(spool);
            let file = spool.scratch.as_ref().map(|scratch| Streamed::new(&scratch.file));
            // The lease ends with this statement.
            let result = read(&mut Input { spool, lease, file, end: 0 })?;
            spool.wait_until(|queue| Ok(queue.chunks.is_empty()))?;
            Ok(result)
        });
        while let Some(chunk) = spool.pop()? {
            deliver(&chunk)?;
        }
        reader.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

enum Chunk {
    InMemory(Vec<u8>),
    InScratch(Range<u64>),
}

#[derive(Default)]
struct Queue {
    chunks: VecDeque<Chunk>,
    /// The bytes of those that are in the scratch file.
    scratch_bytes: u64,
    is_closed: bool,
}

struct Spool {
    queue: Mutex<Queue>,
    changed: Condvar,
    scratch: Option<Scratch>,
}

impl Spool {
    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Fails if the destination has failed, or has stalled while the site needs the space of the scratch file.
    fn wait_until(&self, is_ready: impl Fn(&Queue) -> io::Result<bool>) -> io::Result<()> {
        let mut queue = self.lock();
        let mut stalled = Duration::ZERO;
        while !queue.is_closed {
            if queue.scratch_bytes > 0 && self.scratch.as_ref().is_some_and(|scratch| scratch.must_go(stalled)) {
                return Err(short_of_space());
            }
            if is_ready(&queue)? {
                return Ok(());
            }

            let (locked, wait) = self.changed.wait_timeout(queue, LEASE_POLL).unwrap_or_else(PoisonError::into_inner);
            queue = locked;
            stalled = if wait.timed_out() { stalled + LEASE_POLL } else { Duration::ZERO };
        }
        Err(ErrorKind::BrokenPipe.into())
    }

    /// The next chunk, or `None` once the reader has ended.
    fn pop(&self) -> io::Result<Option<Vec<u8>>> {
        let waited = self.changed.wait_while(self.lock(), |queue| queue.chunks.is_empty() && !queue.is_closed);
        let mut queue = waited.unwrap_or_else(PoisonError::into_inner);
        self.changed.notify_all();
        let range = match queue.chunks.pop_front() {
            None => return Ok(None),
            Some(Chunk::InMemory(bytes)) => return Ok(Some(bytes)),
            Some(Chunk::InScratch(range)) => range,
        };
        queue.scratch_bytes -= range.end - range.start;
        // Under the lock, because closing empties the file.
        let compressed = self.scratch.as_ref().ok_or(ErrorKind::NotFound)?.take(range)?;
        drop(queue);
        read_all(DeflateDecoder::new(&compressed[..])).map(Some)
    }
}

/// Closes a spool when either end is done, and frees its space at once, although the other end may hang.
struct Closing<'a>(&'a Spool);

impl Drop for Closing<'_> {
    fn drop(&mut self) {
        *self.0.lock() = Queue { is_closed: true, ..Queue::default() };
        self.0.changed.notify_all();
        let _ = self.0.scratch.as_ref().map(|scratch| scratch.file.set_len(0));
    }
}

/// The reader's end.
struct Input<'a> {
    spool: &'a Spool,
    lease: Lease,
    file: Option<Streamed<&'a File>>,
    /// The length of the scratch file.
    end: u64,
}

impl Write for Input<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let spool = self.spool;
        let fits_in_memory = |queue: &Queue| queue.chunks.len() < IN_MEMORY_MAX;
        spool.wait_until(|queue| {
            self.lease.check()?;
            let fits = |scratch: &Scratch| scratch.has_space(queue.scratch_bytes, bytes.len() as u64);
            Ok(fits_in_memory(queue) || spool.scratch.as_ref().is_some_and(fits))
        })?;
        let start = self.end;
        let chunk = match self.file.as_mut().filter(|_| !fits_in_memory(&spool.lock())) {
            None => Chunk::InMemory(bytes.to_vec()),
            Some(file) => {
                let compressed = read_all(DeflateEncoder::new(bytes, Compression::fast()))?;
                file.write_all(&compressed)?;
                self.end += compressed.len() as u64;
                Chunk::InScratch(start..self.end)
            }
        };
        let mut queue = spool.lock();
        queue.scratch_bytes += self.end - start;
        queue.chunks.push_back(chunk);
        spool.changed.notify_all();
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn read_all(mut input: impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    input.read_to_end(&mut bytes).map(|_| bytes)
}

/// A file without a name, so a killed backup leaves nothing behind.
struct Scratch {
    file: File,
    /// Measures the free space of its disk.
    free_bytes: Box<dyn Fn() -> u64 + Sync>,
    /// The free space that it does not touch.
    reserve: u64,
    /// See [`STALLED_AFTER`].
    patience: Duration,
}

impl Scratch {
    fn create(folder: &Path) -> Option<Self> {
        let (free, size) = disk_bytes(folder).ok()?;
        // It must not be what raises the alarm about low space.
        let alarm = Some(limits::disk_low_bytes(size)).filter(|low| free > *low);
        let reserve = FREE_BYTES_MIN.max(alarm.unwrap_or(0));

        let file = tempfile::tempfile_in(folder).ok()?;
        let folder = folder.to_owned();
        let free_bytes = Box::new(move || disk_bytes(&folder).map_or(0, |(free, _)| free));
        Some(Self { file, free_bytes, reserve, patience: STALLED_AFTER })
    }

    /// It takes up to two thirds of the space above the reserve. The rest is for what users write meanwhile.
    fn has_space(&self, used: u64, more: u64) -> bool {
        (self.free_bytes)() > self.reserve + more + used / 2
    }

    /// Whether it is given up, if the destination has taken nothing for so long.
    fn must_go(&self, stalled: Duration) -> bool {
        stalled >= self.patience && (self.free_bytes)() < FREE_BYTES_MIN
    }

    /// Reads the oldest chunk, and frees its space. The destination may be on the same disk.
    fn take(&self, range: Range<u64>) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; to_usize(range.end - range.start)];
        self.file.read_exact_at(&mut bytes, range.start)?;
        // A file system without holes frees it at the end.
        let _ = fallocate(&self.file, FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE, 0, range.end);
        Ok(bytes)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::sync::{Arc, mpsc};

    use super::*;

    /// Spools 100 chunks. Once all are read, the disk is short of space and the destination pauses. Returns how many arrive.
    fn spool(patience: Duration) -> io::Result<usize> {
        let is_short = Arc::new(AtomicBool::new(false));
        let (measured, measurements) = mpsc::sync_channel(0);
        let shared = Arc::clone(&is_short);
        let free_bytes = Box::new(move || {
            let _ = measured.try_send(());
            if shared.load(Ordering::SeqCst) { 0 } else { u64::MAX }
        });
        let scratch = Scratch { file: tempfile::tempfile()?, free_bytes, reserve: 0, patience };

        let (running, ended) = mpsc::channel::<()>();
        let read = |out: &mut dyn Write| {
            let _running = running;
            (0..100).try_for_each(|byte| out.write_all(&[byte; 1_000]))
        };
        let mut delivered = 0;
        let deliver = |_: &[u8]| {
            if delivered == 0 {
                ended.recv().unwrap_err();
                is_short.store(true, Ordering::SeqCst);
                // It stalls for as long as the reader still looks at the disk.
                while measurements.recv_timeout(50 * LEASE_POLL).is_ok() {}
            }
            delivered += 1;
            Ok(())
        };
        run_with(Some(scratch), Lease::default(), read, deliver).map(|()| delivered)
    }

    #[test]
    fn a_lack_of_space_ends_a_spool_only_if_its_destination_has_stalled() {
        assert_eq!(spool(STALLED_AFTER).unwrap(), 100);
        assert_eq!(spool(Duration::ZERO).unwrap_err().kind(), ErrorKind::StorageFull);
    }
}
