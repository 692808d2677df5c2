//! Whether each outside service works, as all gateways know it.
//!
//! Any gateway may send the next message, and so may `gaggle alerts test`. So the state of a service is its newest event in
//! the cluster's history, and every gateway raises the alarm from that.

use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_engine::wire::events::{EventKind, Recorded};
use gaggle_net::tasks::spawn_blocking;
use gaggle_node::files::EventFolder;
use gaggle_protocol::wire::event_states::{OutsideService, State};

/// The events about services.
pub(crate) struct Record {
    folder: EventFolder,
    /// The newest comes first.
    events: Vec<Recorded>,
}

impl Record {
    /// Reads this machine's replica of the history.
    pub(crate) async fn load(folder: EventFolder) -> Self {
        let read = folder.clone();
        let is_wanted = |kind: &str| kind == EventKind::Alert.name();
        let events = spawn_blocking(move || read.latest(limits::EVENTS_PER_KIND_MAX, is_wanted)).await;
        Self { folder, events: events.unwrap_or_default() }
    }

    /// Whether any service has ever failed.
    pub(crate) fn has_failures(&self) -> bool {
        self.events.iter().any(is_failure)
    }

    pub(crate) fn newest(&self, service: &OutsideService) -> Option<&Recorded> {
        self.events.iter().find(|event| event.state().is_some_and(|state| state.service() == Some(service)))
    }

    /// What is wrong with a service, if it fails.
    pub(crate) fn failure(&self, service: &OutsideService) -> Option<&str> {
        self.newest(service).filter(|event| is_failure(event)).map(|event| event.found.as_str())
    }

    /// Records an event if a service has begun to fail, gives another response, or works again.
    pub(crate) async fn set(&mut self, service: &OutsideService, outcome: Result<(), &str>) {
        let event = match outcome {
            Ok(()) => State::Works(service.clone()).event(""),
            Err(response) => State::Fails(service.clone()).event(response),
        };
        let problem = outcome.is_err().then_some(event.found.as_str());
        if problem.map(without_times) == self.failure(service).map(without_times) {
            return;
        }
        tracing::warn!("{}", event.found);

        let folder = self.folder.clone();
        let after = self.newest(service).map_or(Wall(0), |last| last.time);
        // The task fails only if the process ends.
        let _ = spawn_blocking(move || folder.record_after(&event, after)).await;
        *self = Self::load(self.folder.clone()).await;
    }
}

/// Whether an event says that its service fails.
pub(crate) fn is_failure(event: &Recorded) -> bool {
    matches!(event.state(), Some(State::Fails(_)))
}

/// The words of an answer without the long numbers. An error about an expired certificate has the current time.
fn without_times(answer: &str) -> Vec<&str> {
    let is_time = |word: &&str| word.bytes().filter(u8::is_ascii_digit).count() > 3;
    let is_count = |pair: &[&str]| pair.get(1).is_some_and(|next| next.starts_with("seconds"));
    let words = Vec::from_iter(answer.split_whitespace());
    (0..words.len()).filter(|at| !is_time(&words[*at]) && !is_count(&words[*at..])).map(|at| words[at]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_that_differs_only_in_its_time_is_the_same() {
        let expired = |now: u64| {
            format!("verification time {now} (UNIX), not valid after 1700000000 ({} seconds ago)", now % 1_000)
        };
        assert_eq!(without_times(&expired(1_700_000_060)), without_times(&expired(1_700_000_120)));
        assert_ne!(without_times("responded with 535 5.7.8"), without_times("responded with 454 4.7.0"));
    }
}
