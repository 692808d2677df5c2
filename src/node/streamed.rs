//! Large files that pass through once, such as backups. In the page cache they would displace the store.

use std::io::{self, Read, Write};
use std::num::NonZeroU64;
use std::os::fd::AsFd;

use rustix::fs::{Advice, fadvise};

/// The bytes between two releases. A smaller file stays in the cache.
const RELEASE_BYTES: u64 = 4 << 20;

/// A file that is read or written from its start, and leaves the page cache on the way.
///
/// A release also starts to write the pages that are dirty, and the next one removes them. So the final sync has little
/// left to do, and does not hold up the store's commits.
#[derive(Debug)]
pub struct Streamed<F> {
    file: F,
    position: u64,
}

impl<F: AsFd> Streamed<F> {
    /// Wraps a file whose position is at its start.
    pub fn new(file: F) -> Self {
        Self { file, position: 0 }
    }

    /// The file, positioned after the bytes so far.
    pub fn into_inner(self) -> F {
        self.file
    }

    fn advance(&mut self, bytes: usize) {
        let before = self.position;
        self.position += bytes as u64;
        if before / RELEASE_BYTES != self.position / RELEASE_BYTES {
            // It is only advice, and a pipe rejects it.
            let _ = fadvise(&self.file, 0, NonZeroU64::new(self.position), Advice::DontNeed);
        }
    }
}

impl<F: AsFd + Read> Read for Streamed<F> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.file.read(buffer).inspect(|bytes| self.advance(*bytes))
    }
}

impl<F: AsFd + Write> Write for Streamed<F> {
    fn write(&mut self, buffer: &[u8]) -> io::Result<usize> {
        self.file.write(buffer).inspect(|bytes| self.advance(*bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

#[cfg(test)]
mod tests {
    use std::io::Seek;

    use super::*;

    /// The bytes that this thread has read from a disk.
    fn bytes_from_disk() -> Option<u64> {
        let counters = std::fs::read_to_string("/proc/thread-self/io").ok()?;
        counters.lines().find_map(|line| line.strip_prefix("read_bytes: ")?.parse().ok())
    }

    #[test]
    fn a_large_file_leaves_the_page_cache() {
        // The usual temporary folder is often on tmpfs.
        let mut file = tempfile::tempfile_in(std::env::current_exe().unwrap().parent().unwrap()).unwrap();
        let content = vec![7; 10 << 20];
        Streamed::new(&file).write_all(&content).and_then(|()| file.sync_all()).unwrap();
        let read_plainly = |mut file: &std::fs::File| {
            let before = bytes_from_disk().unwrap_or(0);
            file.rewind().and_then(|()| io::copy(&mut file, &mut io::sink())).unwrap();
            bytes_from_disk().unwrap_or(0) - before
        };
        fadvise(&file, 0, None, Advice::DontNeed).unwrap();
        if read_plainly(&file) == 0 {
            return eprintln!("skipped: this file system reads no disk");
        }
        let mut copy = Vec::new();
        file.rewind().and_then(|()| io::copy(&mut Streamed::new(&file), &mut copy)).unwrap();
        assert!(copy == content);
        assert!(read_plainly(&file) >= RELEASE_BYTES);
    }
}
