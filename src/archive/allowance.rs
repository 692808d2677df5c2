//! Limits the bytes that a parser may read.

use std::io::{self, Read, Seek, SeekFrom};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The bytes that a [`Metered`] reader may still read.
#[derive(Debug, Clone, Default)]
pub(super) struct Allowance(Arc<AtomicU64>);

impl Allowance {
    pub(super) fn set(&self, bytes: u64) {
        self.0.store(bytes, Ordering::Relaxed);
    }

    pub(super) fn meter<R>(&self, input: R) -> Metered<R> {
        Metered { input, left: self.clone() }
    }
}

/// A reader that fails once its allowance is used up. It bounds the memory of a parser that has no limits of its own.
pub(super) struct Metered<R> {
    input: R,
    left: Allowance,
}

impl<R: Read> Read for Metered<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.input.read(buffer)?;
        let left = self.left.0.load(Ordering::Relaxed).checked_sub(read as u64);
        self.left.set(left.ok_or_else(|| io::Error::other("a header, directory or post is implausibly large"))?);
        Ok(read)
    }
}

impl<R: Seek> Seek for Metered<R> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.input.seek(to)
    }
}
