//! Decides when an alarm opens an incident, and when that is repeated or resolved.
//!
//! Every gateway times the alarms, and one of them writes the incidents. The replicated records show which messages
//! were sent, so a successor neither repeats a message nor starts its wait again.
//!
//! An incident is `Opened` once its alarm has lasted for the configured time. It gets a `Reminder` each day, and is
//! `Resolved` once the alarm has been absent for a while. Faults that are already over are reported as a `Notice`.
//!
//! The writer is the first gateway in the topology that reaches a primary. Its entry causes one job per recipient,
//! which does nothing if the record was overwritten.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use gaggle_base::id::HostId;
use gaggle_base::limits;
use gaggle_base::time::{DAY, Instant, Wall, micros};
use gaggle_protocol::model::cluster::alert::{ActiveAlarm, Incident, Stage};

/// An alarm is over once it has been absent for as long as it had to last, within these bounds.
const QUIET_MIN: Duration = Duration::from_secs(5);
const QUIET_MAX: Duration = Duration::from_secs(60);
/// The incidents that are open at once. Further alarms wait.
const OPEN_MAX: usize = 32;
/// The bytes of an incident's text. The rest is cut off.
const TEXT_BYTES_MAX: usize = 1_500;
/// The key under which events are reported, and the least time between two such notices.
const NOTICE_KEY: &str = "repair";
const NOTICE_PAUSE: Duration = Duration::from_secs(3_600);
/// The events in an [`Observation`].
pub const NOTICE_EVENTS_MAX: usize = 32;

const _: () = assert!(2 * TEXT_BYTES_MAX < limits::LARGE_RECORD_BYTES_MAX);

/// What a gateway knows at one moment.
#[derive(Debug, Clone, Default)]
pub struct Observation {
    /// Its monotonic clock.
    pub now: Instant,
    /// The cluster's time.
    pub wall: Wall,
    /// The alarms of `gaggle status`.
    pub alarms: Vec<ActiveAlarm>,
    /// The hosts that it does not reach.
    pub hosts_down: Vec<HostId>,
    /// The time and text of the newest faults that the cluster has dealt with. They are too short for an alarm to last.
    pub events: Vec<(Wall, String)>,
}

/// One gateway's timers. Losing them only delays a message.
#[derive(Debug)]
pub struct IncidentTracker {
    host: HostId,
    after: Duration,
    latest: Observation,
    /// Since when each alarm has been present without a break.
    present: BTreeMap<String, Instant>,
    /// Since when the alarm of each open incident has been absent.
    absent: BTreeMap<String, Instant>,
    /// When each event was first seen.
    events: BTreeMap<Wall, Instant>,
}

/// Keeps the times of these keys, and gives new ones the time `now`.
fn track<K: Ord>(times: &mut BTreeMap<K, Instant>, keys: impl Iterator<Item = K>, now: Instant) {
    let known = std::mem::take(times);
    for key in keys {
        let since = known.get(&key).copied().unwrap_or(now);
        times.insert(key, since);
    }
}

impl IncidentTracker {
    /// The tracker of a gateway on `host`, for which an alarm must last for `after`.
    pub fn new(host: HostId, after: Duration) -> Self {
        Self {
            host,
            after,
            latest: Observation::default(),
            present: Default::default(),
            absent: Default::default(),
            events: Default::default(),
        }
    }

    /// Advances the timers.
    pub fn observe(&mut self, seen: Observation) {
        track(&mut self.present, seen.alarms.iter().map(|alarm| alarm.key.clone()), seen.now);
        track(&mut self.events, seen.events.iter().map(|(time, _)| *time), seen.now);
        self.absent.retain(|key, _| !self.present.contains_key(key));
        self.latest = seen;
    }

    /// The records to write, given the stored ones by their keys.
    pub fn decide(&mut self, stored: &BTreeMap<String, Incident>) -> Vec<Incident> {
        let Observation { now, wall, ref hosts_down, .. } = self.latest;
        let open = || stored.values().filter(|incident| incident.stage.is_open());
        // The alarms of a host disappear when it goes down, but that does not resolve them.
        let is_unknown = |incident: &Incident| incident.host.is_some_and(|host| hosts_down.contains(&host));
        let gone = open().filter(|incident| !self.present.contains_key(&incident.key) && !is_unknown(incident));
        track(&mut self.absent, gone.map(|incident| incident.key.clone()), now);

        let quiet = self.after.clamp(QUIET_MIN, QUIET_MAX);
        let mut writes = Vec::new();
        for incident in open() {
            if self.absent.get(&incident.key).is_some_and(|since| now.since(*since) >= quiet) {
                writes.push(Incident { stage: Stage::Resolved, updated: wall, ..incident.clone() });
            } else if self.present.contains_key(&incident.key) && self.is_older(incident, DAY) {
                writes.push(Incident { stage: Stage::Reminder, ..self.of_alarms(&incident.key, incident.since) });
            }
        }
        let lasted = self.present.iter().map(|(key, since)| (key, now.since(*since)));
        let new = lasted.filter(|(key, age)| *age >= self.after && !open().any(|incident| incident.key == **key));
        let opened = new.map(|(key, age)| self.of_alarms(key, Wall(wall.0.saturating_sub(micros(age)))));
        writes.extend(opened.take(OPEN_MAX.saturating_sub(open().count())));
        writes.extend(self.notice(stored.get(NOTICE_KEY)));
        writes
    }

    /// Whether an incident was last updated at least `age` ago. A date that far in the future counts too, so that a
    /// clock that was ahead does not silence an incident.
    fn is_older(&self, incident: &Incident, age: Duration) -> bool {
        self.latest.wall.0.abs_diff(incident.updated.0) >= micros(age)
    }

    fn of_alarms(&self, key: &str, since: Wall) -> Incident {
        let alarms = || self.latest.alarms.iter().filter(|alarm| alarm.key == key);
        let lines: Vec<_> = alarms().map(|alarm| alarm.text.as_str()).collect();
        Incident { host: alarms().find_map(|alarm| alarm.host), ..self.incident(key, &lines, since) }
    }

    /// One message for the last day's events that no notice has covered.
    fn notice(&self, last: Option<&Incident>) -> Option<Incident> {
        let Observation { now, wall, ref events, .. } = self.latest;
        let mut reported: BTreeSet<Wall> = last.iter().flat_map(|last| &last.events).copied().collect();
        let is_new = |time: &Wall| !reported.contains(time) && wall.0.saturating_sub(time.0) < micros(DAY);
        let (times, lines): (Vec<Wall>, Vec<&str>) =
            events.iter().filter(|(time, _)| is_new(time)).map(|(time, text)| (*time, text.as_str())).unzip();
        let first_seen = times.iter().filter_map(|time| self.events.get(time)).min()?;
        if now.since(*first_seen) < self.after || last.is_some_and(|last| !self.is_older(last, NOTICE_PAUSE)) {
            return None;
        }
        reported.extend(&times);
        let events = reported.into_iter().rev().take(2 * NOTICE_EVENTS_MAX).collect();
        Some(Incident { stage: Stage::Notice, events, ..self.incident(NOTICE_KEY, &lines, *times.iter().min()?) })
    }

    fn incident(&self, key: &str, lines: &[&str], since: Wall) -> Incident {
        let mut text = lines.join("\n");
        text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
        let key = key.to_owned();
        let updated = self.latest.wall;
        let observer = self.host;
        Incident { key, host: None, text, stage: Stage::Opened, since, updated, observer, events: Vec::new() }
    }
}

#[cfg(test)]
mod tests {
    use super::Stage::{Notice, Opened, Reminder, Resolved};
    use super::*;

    const MINUTE: u64 = 60_000_000;

    fn host() -> HostId {
        "b".parse().unwrap()
    }

    /// The minute and stage of each message in three days. Two gateways lead in turn, and one restarts every 1,000 minutes.
    fn messages(observe: impl Fn(u64) -> Observation) -> Vec<(u64, Stage)> {
        let start = || IncidentTracker::new("a".parse().unwrap(), Duration::from_secs(300));
        let mut gateways = [start(), start()];
        let mut stored = BTreeMap::new();
        let mut sent = Vec::new();
        for minute in 0..3 * 1_440 {
            if minute % 1_000 == 0 {
                gateways[0] = start();
            }
            let now = Instant::from_micros(minute * MINUTE);
            let wall = Wall(minute * MINUTE);
            gateways.iter_mut().for_each(|gateway| gateway.observe(Observation { now, wall, ..observe(minute) }));
            for incident in gateways[usize::from(minute % 20 >= 10)].decide(&stored) {
                sent.push((minute, incident.stage));
                stored.insert(incident.key.clone(), incident);
            }
        }
        sent
    }

    /// A disk alarm whose text keeps changing, during these spans of minutes.
    fn disk(minute: u64, spans: &[(u64, u64)]) -> Observation {
        let during = spans.iter().filter(|(from, to)| (*from..*to).contains(&minute));
        let alarms = during.map(|_| ActiveAlarm::of_host("disk_low", host(), format!("{minute} MiB"))).collect();
        Observation { alarms, ..Observation::default() }
    }

    #[test]
    fn an_incident_has_one_message_a_daily_reminder_and_an_end_across_changes_of_writer() {
        let sent = messages(|minute| disk(minute, &[(7, 3_002), (3_100, 3_112)]));
        assert_eq!(sent[..4], [(12, Opened), (1_452, Reminder), (2_892, Reminder), (3_003, Resolved)]);
        assert_eq!(sent[4..], [(3_105, Opened), (3_113, Resolved)]);
    }

    #[test]
    fn short_alarms_and_short_breaks_cause_no_message() {
        assert_eq!(messages(|minute| disk(minute, &[(0, 4), (5, 9)])), []);
        assert_eq!(messages(|minute| disk(minute, &[(0, 12), (13, 32)])), [(5, Opened), (33, Resolved)]);
    }

    #[test]
    fn the_death_of_a_host_does_not_resolve_its_incidents() {
        let down = |minute| Vec::from_iter((10..52).contains(&minute).then(host));
        let sent = messages(|minute| Observation { hosts_down: down(minute), ..disk(minute, &[(0, 10)]) });
        assert_eq!(sent, [(5, Opened), (53, Resolved)]);
    }

    #[test]
    fn repairs_are_reported_together_and_once_even_if_one_is_dated_ahead() {
        let history = [(1, 1), (2, 900_000), (20, 20), (500, 500)];
        let sent = messages(|minute| {
            let known = history.iter().filter(|(arrival, _)| *arrival <= minute);
            let events = known.map(|(_, date)| (Wall(date * MINUTE), "€".repeat(999))).collect();
            Observation { events, ..Observation::default() }
        });
        assert_eq!(sent, [(6, Notice), (66, Notice), (505, Notice)]);
    }
}
