//! Advice to the kernel about pages of the store's map. It never changes what a read returns, so failures are ignored.
//!
//! The systemd units forbid `mincore`, so a process cannot ask what the page cache holds. It asks which pages it has mapped
//! instead: those that it has read, and that the kernel has not reclaimed since. Mistaking a cached page for a missing one
//! is cheap, because [`request`] skips it, and [`release`] spares it if another process uses it.

#![expect(unsafe_code, reason = "`madvise` has no safe wrapper")]

use std::ffi::{c_int, c_void};
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::sync::LazyLock;

use rustix::param::page_size;

/// The pages of one request. The kernel truncates a request to the disk's read-ahead, which is 128 KiB by default.
pub(super) const RUN_PAGES_MAX: usize = 32;

/// The page table of this process, with eight bytes for each page. Without it, no page counts as mapped.
static PAGE_TABLE: LazyLock<Option<File>> = LazyLock::new(|| File::open("/proc/self/pagemap").ok());
/// The bit of an entry that says that its page is in memory.
const PRESENT: u64 = 1 << 63;

/// A page of the address space, by its number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Page(pub(super) usize);

impl Page {
    /// The page in which these bytes start. It does not read them.
    pub(super) fn of(bytes: &[u8]) -> Self {
        Self(bytes.as_ptr().addr() / page_size())
    }

    /// The pages of these bytes, up to a limit: a damaged row can claim any length.
    pub(super) fn all_of(bytes: &[u8]) -> impl Iterator<Item = Self> {
        let end = (bytes.as_ptr().addr() + bytes.len()).div_ceil(page_size());
        (Self::of(bytes).0..end).take(RUN_PAGES_MAX).map(Self)
    }

    /// Whether reading it would cause a page fault, which may wait for the disk.
    pub(super) fn is_unmapped(self) -> bool {
        let mut entry = [0; 8];
        let read = PAGE_TABLE.as_ref().and_then(|table| table.read_exact_at(&mut entry, self.0 as u64 * 8).ok());
        read.is_none() || u64::from_ne_bytes(entry) & PRESENT == 0
    }

    /// Whether the page cache holds it.
    #[cfg(test)]
    pub(super) fn is_cached(self) -> bool {
        let mut state = 0;
        // SAFETY: The kernel checks the address, and writes one byte for the one page.
        let result = unsafe { libc::mincore(self.address(), 1, &raw mut state) };
        result == 0 && state & 1 == 1
    }

    fn address(self) -> *mut c_void {
        std::ptr::without_provenance_mut(self.0 * page_size())
    }
}

/// Starts to read sorted pages, and does not wait for them.
pub(super) fn request(pages: &[Page]) {
    advise(pages, libc::MADV_WILLNEED);
}

/// Waits until sorted pages are read. Before Linux 5.14, it does nothing.
pub(super) fn wait_for(pages: &[Page]) {
    advise(pages, libc::MADV_POPULATE_READ);
}

/// Removes those of the sorted pages from the page cache that this process has read and no other has.
pub(super) fn release(pages: &[Page]) {
    advise(pages, libc::MADV_PAGEOUT);
}

fn advise(pages: &[Page], advice: c_int) {
    for run in pages.chunk_by(|one, next| one.0 + 1 == next.0).flat_map(|run| run.chunks(RUN_PAGES_MAX)) {
        // SAFETY: The kernel checks the range, and none of these kinds of advice changes the contents of any memory.
        unsafe { libc::madvise(run[0].address(), run.len() * page_size(), advice) };
    }
}
