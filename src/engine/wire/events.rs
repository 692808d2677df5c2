//! Events: what a process found, and what it did about it. `gaggle events` shows their history.

/// What an event is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum EventKind {
    /// A process took over a duty.
    Election,
    /// A host or a process failed or returned.
    Outage,
    /// Data was repaired.
    Repair,
    /// Stored data is damaged.
    Damage,
    /// A clock was wrong.
    Clock,
    /// A backup was made or restored.
    Backup,
    /// A disk hangs, or a store is nearly full.
    Storage,
}

impl EventKind {
    /// The name in the history.
    pub fn name(self) -> &'static str {
        match self {
            Self::Election => "election",
            Self::Outage => "outage",
            Self::Repair => "repair",
            Self::Damage => "damage",
            Self::Clock => "clock",
            Self::Backup => "backup",
            Self::Storage => "storage",
        }
    }
}

/// Something that operators should be able to look up later. It must not contain secrets or users' texts.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Event {
    /// What it is about.
    pub kind: EventKind,
    /// What was found.
    pub found: String,
    /// What was done.
    pub done: String,
}

impl Event {
    /// An event. The runtime adds the time and the process.
    pub fn new(kind: EventKind, found: impl Into<String>, done: impl Into<String>) -> Self {
        Self { kind, found: found.into(), done: done.into() }
    }
}
