//! Read-ahead for long walks, in place of the kernel's. Callers do not declare a scan: any walk becomes one as it goes on.
//!
//! - A walk over packed rows requests its next blocks, wherever they are in the file, so that the disk reads them in parallel.
//! - LMDB does not reveal the next page of plain rows. Such a walk reads ahead only while its pages follow each other.
//! - If the store fits in memory, the first scan that misses a page also has the whole file read in order, which takes far
//!   fewer requests. After a reboot, that scan is the scrub.
//! - Otherwise a walk towards the end of a table releases what it has requested, so that a backup does not evict the pages
//!   that users need. Pages that any running process had read before stay in memory.
//! - Such a walk also widens its window, and reads across small gaps. A table's blocks are scattered, but among thousands of
//!   them most have close neighbours, and rented disks limit requests more tightly than bytes.

use std::cmp::Ordering;
use std::collections::VecDeque;
use std::fs::File;
use std::num::NonZeroU64;
use std::os::unix::fs::FileExt;
use std::sync::OnceLock;
use std::thread::{self, JoinHandle};

use heed::{Env, WithoutTls};
use rustix::fs::{Advice, fadvise};

use super::pages::{self, Page, RUN_PAGES_MAX};

/// A walk is a scan from this step on. A step is a block, or a page of plain rows.
const SCAN_STEPS_MIN: usize = 4;
/// The steps between two requests of a long scan. It stays one to two strides ahead.
const STRIDE_MAX: usize = 64;
/// The same for a walk over a whole table of a store on disk, if the machine has the memory.
const WIDE_STRIDE_MAX: usize = 4_096;
/// A wide stride reads two pages with one request if they are at most so far apart.
const GAP_PAGES_MAX: usize = 12;
/// The pages that a thread requests before it waits for them, so that users' reads never queue behind many.
const BATCH_PAGES: usize = 128;
/// The bytes of the file that are requested at once while it is loaded. A user's read may have to wait behind them.
const LOAD_BYTES: u64 = 1 << 20;

/// What the scans of one store share.
pub(super) struct Pager {
    env: Env<WithoutTls>,
    /// The pages of the largest store that fits in memory.
    cached_pages: u64,
    /// The thread that reads the whole file. It has a descriptor of its own, so the store can close without waiting for it.
    loader: OnceLock<Option<JoinHandle<()>>>,
}

impl Pager {
    pub(super) fn new(env: Env<WithoutTls>, cached_bytes: u64) -> Self {
        Self { env, cached_pages: cached_bytes / rustix::param::page_size() as u64, loader: OnceLock::new() }
    }

    /// Whether the store is too large for memory, or is still being loaded.
    pub(super) fn is_on_disk(&self) -> bool {
        !self.fits() || matches!(self.loader.get(), Some(Some(loader)) if !loader.is_finished())
    }

    fn fits(&self) -> bool {
        (self.env.info().last_page_number as u64) < self.cached_pages
    }

    /// The longest stride of a walk over a whole table.
    fn wide_stride(&self) -> usize {
        let pages = if self.fits() { 0 } else { self.cached_pages / 6 };
        usize::try_from(pages).unwrap_or(usize::MAX).clamp(STRIDE_MAX, WIDE_STRIDE_MAX).next_power_of_two()
    }

    fn start_loading(&self) {
        self.loader.get_or_init(|| {
            let file = self.env.try_clone_inner_file().ok()?;
            thread::Builder::new().name("loader".into()).spawn(move || load(&file)).ok()
        });
    }
}

/// Brings a file into the page cache. Plain reads would cache it in large folios, which every commit would then write whole.
fn load(file: &File) {
    for end in (1..).map(|number| number * LOAD_BYTES) {
        // The kernel may truncate each request.
        for start in (end - LOAD_BYTES..end).step_by(RUN_PAGES_MAX << 12) {
            let _ = fadvise(file, start, NonZeroU64::new(end - start), Advice::WillNeed);
        }
        if file.read_exact_at(&mut [0], end - 1).is_err() {
            return;
        }
    }
}

/// Requests those of the pages that are not mapped, and returns them in order.
pub(super) fn fetch(wanted: Vec<Page>) -> Vec<Page> {
    let wanted = missing(wanted);
    pages::request(&wanted);
    wanted
}

/// [`fetch`] with fewer and larger requests. It waits for each batch, and releases the pages of the gaps at once.
fn fetch_across_gaps(wanted: Vec<Page>) -> Vec<Page> {
    let wanted = missing(wanted);
    for batch in wanted.chunks(BATCH_PAGES) {
        let gaps = missing(gaps_in(batch));
        let mut all = [batch, &gaps].concat();
        all.sort_unstable();
        pages::request(&all);
        pages::wait_for(&all);
        pages::release(&gaps);
    }
    wanted
}

/// The pages between close neighbours among sorted ones.
fn gaps_in(wanted: &[Page]) -> Vec<Page> {
    let close = wanted.iter().zip(wanted.iter().skip(1)).filter(|(one, next)| next.0 - one.0 <= GAP_PAGES_MAX);
    close.flat_map(|(one, next)| one.0 + 1..next.0).map(Page).collect()
}

fn missing(mut wanted: Vec<Page>) -> Vec<Page> {
    wanted.sort_unstable();
    wanted.dedup();
    wanted.retain(|page| page.is_unmapped());
    wanted
}

/// The read-ahead of one walk.
pub(super) struct ReadAhead<'p> {
    pager: Option<&'p Pager>,
    /// Whether the walk may continue to the end of its table. The lists that users read have bounds, or start at the end.
    is_unbounded: bool,
    /// The page of the current step.
    page: Page,
    step: usize,
    /// The last step whose block has been requested.
    requested: usize,
    /// The pages to release, each batch with the last step that needs it.
    borrowed: VecDeque<(usize, Vec<Page>)>,
}

impl<'p> ReadAhead<'p> {
    /// For a walk over the keys below `to` (empty: to the end), in which each has this order to the next.
    pub(super) fn new(pager: Option<&'p Pager>, to: &[u8], order: Ordering) -> Self {
        let is_unbounded = to.is_empty() && order.is_lt();
        Self { pager, is_unbounded, page: Page(0), step: 0, requested: 0, borrowed: VecDeque::new() }
    }

    /// The walk is in the block that starts with these bytes. `following` yields the further blocks of its range.
    pub(super) fn at_block<'t, I: Iterator<Item = heed::Result<(&'t [u8], &'t [u8])>>>(
        &mut self,
        start: &[u8],
        following: impl FnOnce() -> heed::Result<I>,
    ) -> heed::Result<()> {
        let wide = self.pager.filter(|_| self.is_unbounded && self.step > STRIDE_MAX).map(Pager::wide_stride);
        let Some(steps) = self.advance(Page::of(start), wide.unwrap_or(STRIDE_MAX)) else { return Ok(()) };
        let mut wanted = Vec::new();
        for (step, block) in (self.step + 1..=self.step + steps).zip(following()?) {
            // An error must end the walk, because LMDB rejects any further use of the transaction.
            wanted.extend(Page::all_of(block?.1).filter(|_| step > self.requested));
        }
        self.request(steps, wanted);
        Ok(())
    }

    /// The walk is at the plain row with this key.
    pub(super) fn at_row(&mut self, key: &[u8]) {
        let before = self.page;
        let page = Page::of(key);
        let Some(steps) = self.advance(page, STRIDE_MAX) else { return };
        // Branch pages lie between consecutive leaves.
        let is_in_order = (before.0..before.0 + 4).contains(&page.0);
        if is_in_order || self.pager.is_some_and(Pager::fits) {
            self.request(steps, (page.0 + 1..=page.0 + steps).map(Page).collect());
        }
    }

    /// Moves to a page. If a request is due, returns the number of steps that it should cover.
    fn advance(&mut self, page: Page, stride_max: usize) -> Option<usize> {
        if std::mem::replace(&mut self.page, page) == page || self.pager.is_none() {
            return None;
        }
        self.step += 1;
        while let Some((_, passed)) = self.borrowed.front().filter(|(last, _)| *last < self.step) {
            pages::release(passed);
            self.borrowed.pop_front();
        }
        // The window grows with the walk, so one that stops early has requested at most twice what it has read.
        let stride = (1_usize << self.step.ilog2()).clamp(SCAN_STEPS_MIN, 2 * stride_max) / 2;
        (self.step >= SCAN_STEPS_MIN && self.step.is_multiple_of(stride)).then_some(2 * stride)
    }

    fn request(&mut self, steps: usize, wanted: Vec<Page>) {
        self.requested = self.step + steps;
        let missing = if steps > 2 * STRIDE_MAX { fetch_across_gaps(wanted) } else { fetch(wanted) };
        match self.pager.filter(|_| !missing.is_empty()) {
            Some(pager) if pager.fits() => pager.start_loading(),
            Some(_) if self.is_unbounded => self.borrowed.push_back((self.requested, missing)),
            Some(_) | None => {}
        }
    }
}

impl Drop for ReadAhead<'_> {
    fn drop(&mut self) {
        self.borrowed.iter().for_each(|(_, borrowed)| pages::release(borrowed));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_small_gaps_are_read() {
        assert_eq!(gaps_in(&[1, 2, 5, 6 + GAP_PAGES_MAX].map(Page)), [3, 4].map(Page));
        assert_eq!(gaps_in(&[0, GAP_PAGES_MAX].map(Page)).len(), GAP_PAGES_MAX - 1);
    }
}
