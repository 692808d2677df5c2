//! Infers the state of the network links between hosts from one status response.
//!
//! Each host reports whose heartbeats it receives. If the responding host gets none from a host but another host does,
//! that host is running and a link is cut. If no host gets any, a crash cannot be distinguished from isolation.

use serde::Serialize;

use gaggle_client::{HostId, HostStatus};

/// How the responding host reaches another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Reach {
    /// The responding host receives its heartbeats, or is that host.
    Direct,
    /// Only other hosts receive its heartbeats.
    Indirect,
    /// No reachable host receives its heartbeats.
    None,
}

/// Whether a link carries packets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum LinkState {
    Up,
    /// Both hosts are running, but heartbeats are lost in at least one direction.
    Cut,
    /// One of its hosts may be down, or neither reports on it.
    Unknown,
}

/// The link between two hosts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Link {
    pub hosts: [HostId; 2],
    pub state: LinkState,
    /// If it is cut, the hosts that reach both ends, and so forward their entries.
    pub via: Vec<HostId>,
}

/// Whether `by` receives the heartbeats of `of`, or `None` if there is no current report on that.
fn receives_from(by: &HostStatus, of: &HostStatus) -> Option<bool> {
    let heard = &by.report.as_ref().filter(|_| by.up)?.health.heard;
    heard.iter().find(|heard| heard.host == of.name).map(|heard| !heard.is_silent())
}

/// How `host`, which is one of `all`, is reached.
pub fn reach(host: &HostStatus, all: &[HostStatus]) -> Reach {
    let is_reported = |verdict| all.iter().any(|other| receives_from(other, host) == Some(verdict));
    if host.up {
        Reach::Direct
    // Require a report of silence too, because just after a crash all reports still list the host as alive.
    } else if is_reported(true) && is_reported(false) {
        Reach::Indirect
    } else {
        Reach::None
    }
}

fn state(one: &HostStatus, other: &HostStatus, all: &[HostStatus]) -> LinkState {
    let reports = [receives_from(one, other), receives_from(other, one)];
    if reports == [None, None] || [one, other].iter().any(|host| reach(host, all) == Reach::None) {
        LinkState::Unknown
    } else if reports.contains(&Some(false)) {
        LinkState::Cut
    } else {
        LinkState::Up
    }
}

/// The link of each pair of hosts.
pub fn links(all: &[HostStatus]) -> Vec<Link> {
    let link = |one: &HostStatus, other: &HostStatus| {
        let own = state(one, other, all);
        let reaches_both = |third: &&HostStatus| [one, other].iter().all(|end| state(end, third, all) == LinkState::Up);
        let via = all.iter().filter(|_| own == LinkState::Cut).filter(reaches_both).map(|third| third.name).collect();
        Link { hosts: [one.name, other.name], state: own, via }
    };
    all.iter().enumerate().flat_map(|(at, one)| all[at + 1..].iter().map(move |other| link(one, other))).collect()
}
