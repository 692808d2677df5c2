//! Events: what a process found, and what it did about it. `gaggle events` shows their history.

use std::collections::BTreeSet;

use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};

use super::event_states::{OutsideService, State};
use gaggle_base::id::{HostId, ProcessId};
use gaggle_base::limits;
use gaggle_base::time::Wall;

/// What an event is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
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
    /// A setting was changed.
    Settings,
    /// A channel for alerts failed, or works again.
    Alert,
    /// `[failover] command` moved the floating address, or failed.
    Failover,
    /// An operator has accepted a suspect store.
    Accept,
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
            Self::Settings => "settings",
            Self::Alert => "alert",
            Self::Failover => "failover",
            Self::Accept => "accept",
        }
    }
}

/// Something that operators should be able to look up later. It must not contain secrets or users' texts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    /// What it is about.
    pub kind: EventKind,
    /// What was found.
    pub found: String,
    /// What was done.
    pub done: String,
    /// What other processes read from it.
    pub state: Option<State>,
}

impl Event {
    /// An event. The runtime adds the time and the process.
    pub fn new(kind: EventKind, found: impl Into<String>, done: impl Into<String>) -> Self {
        Self { kind, found: found.into(), done: done.into(), state: None }
    }
}

// Releases before 0.1.18 stored only words. Their events stay in the history, and are read by these.
const FAILS: &str = " fails: ";
const WORKS: &str = " works again";
const ACCEPTED: &str = "accepted the store (";

impl State {
    /// The event that records it. `detail` is a failing service's response, or the reason for an acceptance.
    pub fn event(self, detail: &str) -> Event {
        let event = match &self {
            Self::Works(service) => Event::new(EventKind::Alert, format!("{service}{WORKS}"), "cleared the alarm"),
            Self::Fails(service) => {
                Event::new(EventKind::Alert, format!("{service}{FAILS}{detail}"), "raised an alarm")
            }
            Self::Accepted(sign) => Event::new(EventKind::Accept, detail, format!("{ACCEPTED}{sign})")),
        };
        Event { state: Some(self), ..event }
    }

    /// The state in an event that an earlier release has stored.
    fn in_words_of(event: &Recorded) -> Option<Self> {
        if event.kind == EventKind::Accept.name() {
            return Some(Self::Accepted(event.done.strip_prefix(ACCEPTED)?.strip_suffix(')')?.to_owned()));
        }
        if event.kind != EventKind::Alert.name() {
            return None;
        }
        match event.found.split_once(FAILS) {
            Some((service, _)) => OutsideService::named(service).map(Self::Fails),
            None => OutsideService::named(event.found.strip_suffix(WORKS)?).map(Self::Works),
        }
    }
}

/// An event in the history.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Recorded {
    /// The time by the clock of the machine that recorded it.
    #[n(0)]
    pub time: Wall,
    /// The host that recorded it.
    #[n(1)]
    pub host: HostId,
    /// The process that recorded it; `None` for a command.
    #[n(2)]
    pub process: Option<ProcessId>,
    /// The name of its kind. A later release may have more kinds.
    #[n(3)]
    pub kind: String,
    /// What was found.
    #[n(4)]
    pub found: String,
    /// What was done.
    #[n(5)]
    pub done: String,
    /// See [`Self::state`].
    #[n(6)]
    pub state: Option<State>,
}

impl Recorded {
    /// Adds the time and the source to an event, and cuts its texts to their limit.
    pub fn new(event: &Event, time: Wall, host: HostId, process: Option<ProcessId>) -> Self {
        let cut = |text: &str| text[..text.floor_char_boundary(limits::EVENT_TEXT_BYTES_MAX)].to_owned();
        Self {
            time,
            host,
            process,
            kind: event.kind.name().to_owned(),
            found: cut(&event.found),
            done: cut(&event.done),
            state: event.state.clone(),
        }
    }

    /// The state that it records, if any.
    pub fn state(&self) -> Option<State> {
        self.state.clone().or_else(|| State::in_words_of(self))
    }
}

/// A part of a host's history. Two hosts exchange these until both have the union.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct EventExchange {
    /// The names of all events that the sender has.
    #[n(0)]
    pub names: BTreeSet<String>,
    /// Encoded [`Recorded`] events that the receiver lacks. They stay encoded, so that unknown fields are passed on.
    #[n(1)]
    pub events: Vec<ByteVec>,
}
