//! Decides which writes the free space of the store allows.
//!
//! As the disk fills, writes stop in the order of their importance. Other servers' posts stop first, at twice the
//! *reserve*, and clients' writes stop at the reserve. Entries that other hosts have already accepted may use half of
//! it. Maintenance and writes that free space continue until a commit fails.

use gaggle_base::limits;
use gaggle_base::time::Instant;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    /// All writes are accepted.
    Enough,
    /// Only the reserve is left, so clients may only make writes that free space.
    Reserve,
    /// A commit has failed for lack of space.
    Full { retry_at: Instant },
}

/// The store's free space, as its last commit has reported it.
#[derive(Debug)]
pub(super) struct FreeSpace {
    state: State,
    bytes: u64,
}

impl FreeSpace {
    pub(super) fn new(bytes: u64) -> Self {
        let mut space = Self { state: State::Enough, bytes };
        space.on_committed(bytes);
        space
    }

    /// Records the space that a commit has left. Recovery needs twice the reserve, so that the state does not flap.
    pub(super) fn on_committed(&mut self, bytes: u64) {
        let needed = if self.is_enough() { limits::DISK_RESERVE } else { limits::DISK_RESERVE * 2 };
        self.state = if bytes < needed { State::Reserve } else { State::Enough };
        self.bytes = bytes;
    }

    /// Records that a commit has failed for lack of space.
    pub(super) fn on_full(&mut self, now: Instant) {
        self.state = State::Full { retry_at: now + limits::DISK_LOOK_INTERVAL };
    }

    /// Whether clients may make any write.
    pub(super) fn is_enough(&self) -> bool {
        self.state == State::Enough
    }

    /// Whether clients may only make writes that free space.
    pub(super) fn is_in_reserve(&self) -> bool {
        self.state == State::Reserve
    }

    /// Whether the last commit has failed.
    pub(super) fn is_full(&self) -> bool {
        matches!(self.state, State::Full { .. })
    }

    /// Whether other servers' posts and activities are stored.
    pub(super) fn takes_remote_writes(&self) -> bool {
        self.bytes >= limits::DISK_RESERVE * 2
    }

    /// Whether replicated entries are stored.
    pub(super) fn takes_entries(&self) -> bool {
        self.is_enough() || self.bytes >= limits::DISK_RESERVE / 2
    }

    /// Returns whether a full store should be tried again now, and if so schedules the next try.
    pub(super) fn take_due_retry(&mut self, now: Instant) -> bool {
        let is_due = self.poll_timeout().is_some_and(|retry_at| now >= retry_at);
        if is_due {
            self.on_full(now);
        }
        is_due
    }

    /// When a full store is tried again.
    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        match self.state {
            State::Full { retry_at } => Some(retry_at),
            State::Enough | State::Reserve => None,
        }
    }
}
