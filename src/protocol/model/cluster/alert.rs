//! Alerts: alarms that have lasted, and the messages that reach a site's staff.

use minicbor::{Decode, Encode};

use gaggle_base::id::ProcessId;
use gaggle_base::id::{HostId, UserId, UserName};
use gaggle_base::time::Wall;

/// A line of `gaggle status`, with an identity that survives changes of the figures in it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct ActiveAlarm {
    /// A code and what it is about, such as `host_down b`. Alarms with the same key are one incident.
    #[n(0)]
    pub key: String,
    /// The host without which nobody can tell whether the problem persists.
    #[n(1)]
    pub host: Option<HostId>,
    /// The problem, a colon, and what to do.
    #[n(2)]
    pub text: String,
    #[n(3)]
    pub kind: Option<AlarmKind>,
}

/// What an alarm is about, for the alarms that another process or a command acts on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub enum AlarmKind {
    #[n(0)]
    HostDown(#[n(0)] HostId),
    /// The host lacks entries that others have.
    #[n(1)]
    Lag(#[n(0)] HostId),
    /// The gateway reports why it does not serve.
    #[n(2)]
    Gateway(#[n(0)] ProcessId),
    /// The hosts' clocks differ, or new posts get wrong dates.
    #[n(3)]
    Clocks,
    /// The reporting host cannot connect to this host's gateway.
    #[n(4)]
    GatewayBlocked(#[n(0)] HostId),
}

impl ActiveAlarm {
    /// The same alarm with a kind.
    #[must_use]
    pub fn of_kind(self, kind: AlarmKind) -> Self {
        Self { kind: Some(kind), ..self }
    }

    /// An alarm that depends on no single host.
    pub fn new(key: impl Into<String>, text: impl Into<String>) -> Self {
        Self { key: key.into(), host: None, text: text.into(), kind: None }
    }

    /// An alarm about one host.
    pub fn of_host(code: &str, host: HostId, text: String) -> Self {
        Self { key: format!("{code} {host}"), host: Some(host), text, kind: None }
    }
}

/// What the latest message about an incident said.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, serde::Serialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub enum Stage {
    /// An alarm has lasted.
    #[n(0)]
    Opened,
    /// It has lasted another day.
    #[n(1)]
    Reminder,
    /// It is over.
    #[n(2)]
    Resolved,
    /// The cluster has dealt with a fault by itself.
    #[n(3)]
    Notice,
}

impl Stage {
    /// Whether the problem persists.
    pub fn is_open(self) -> bool {
        matches!(self, Self::Opened | Self::Reminder)
    }
}

/// The latest incident with one key. Each write of this record causes one message on every channel.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Incident {
    /// See [`ActiveAlarm::key`].
    #[n(0)]
    pub key: String,
    /// See [`ActiveAlarm::host`].
    #[n(1)]
    pub host: Option<HostId>,
    /// A line for each alarm or event.
    #[n(2)]
    pub text: String,
    /// What the latest message said.
    #[n(3)]
    pub stage: Stage,
    /// When the incident began.
    #[n(4)]
    pub since: Wall,
    /// When it reached this stage.
    #[n(5)]
    pub updated: Wall,
    /// The host that observed it. In a partition, each side reports the other.
    #[n(6)]
    pub observer: HostId,
    /// For a notice, the times of the newest events that have been reported.
    #[n(7)]
    pub events: Vec<Wall>,
}

/// A recipient of alerts, other than a push subscription.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum Channel {
    /// `[alerts] webhook`.
    #[n(0)]
    Webhook,
    /// The confirmed e-mail address of this admin.
    #[n(1)]
    Mail(#[n(0)] UserId),
}

/// The subject of a push message that only staff get.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum StaffTopic {
    /// The incident whose record has this key.
    #[n(0)]
    Incident(#[n(0)] UserId),
    /// A new report.
    #[n(1)]
    Report,
    /// A sign-up that awaits approval.
    #[n(2)]
    Applicant(#[n(0)] UserName),
    /// A new account that needed no approval.
    #[n(3)]
    Account(#[n(0)] UserName),
}
