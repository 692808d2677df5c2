//! Fetches each list daily, in the first gateway that is up, and raises the alarms of lists.

use std::sync::Arc;
use std::time::Duration;

use super::subscriptions::Blocklists;
use crate::hosting::readiness::leader;
use crate::server::state::Gateway;
use crate::worker::{Step, Worker};
use gaggle_base::id::ProcessId;
use gaggle_base::time::{DAY, Wall, micros};
use gaggle_client::v2::DomainRules;
use gaggle_client::v2::blocklist::Blocklist;
use gaggle_client::{Alarm, LocalStatus};

/// The pause between two looks at the lists, and before a failed fetch is repeated.
const PAUSE: Duration = Duration::from_secs(2);
const RETRY_AFTER: Duration = Duration::from_hours(1);
/// The held domains that an alarm names.
const NAMED_MAX: usize = 5;
const ALARMS: &str = "blocklists";

/// The worker of a gateway. Dropping it ends its alarms.
pub(crate) struct Refresh(pub(crate) ProcessId);

impl Drop for Refresh {
    fn drop(&mut self) {
        LocalStatus::get().set_alarms(ALARMS, Vec::new());
    }
}

impl Worker for Refresh {
    const TASK: &str = "refresh the subscribed blocklists";

    async fn step(&mut self, gateway: &Arc<Gateway>) -> Step {
        let Some(federation) = &gateway.federation else { return Ok(Duration::MAX) };
        let rules = federation.loaded().map(|loaded| loaded.rules).filter(|rules| !rules.caused().lists.is_empty());
        let is_leader =
            rules.is_some() && LocalStatus::get().cluster().await.and_then(|health| leader(&health)) == Some(self.0);
        let rules = rules.filter(|_| is_leader);
        LocalStatus::get().set_alarms(ALARMS, rules.iter().flat_map(|rules| alarms(rules.caused())).collect());

        let lists = Blocklists { operator: gateway.client(), topology: &gateway.topology, settings: &gateway.settings };
        let known = Vec::from_iter(rules.iter().flat_map(|rules| &rules.caused().lists).map(|list| list.value.clone()));
        for list in known {
            if is_due(&list, lists.operator.cluster_time()) {
                lists.refresh(list).await?;
                federation.reload(&lists.operator).await?;
            }
        }
        Ok(PAUSE)
    }

    fn retry_pause(&self) -> Duration {
        Duration::from_secs(30)
    }
}

/// A time far ahead comes from a wrong clock, and must not stop the fetches.
fn is_due(list: &Blocklist, now: Wall) -> bool {
    let (last, pause) = list.failure.as_ref().map_or((list.fetched, DAY), |(at, _)| (*at, RETRY_AFTER));
    now.0.abs_diff(last.0) >= micros(pause)
}

fn alarms(rules: &DomainRules) -> Vec<Alarm> {
    let mut alarms = Vec::new();
    for list in rules.lists.iter().map(|list| &list.value) {
        let label = list.label();
        if let Some((_, why)) = &list.failure {
            let problem = format!("the blocklist {label} cannot be fetched, so its last blocks stay: {why}");
            alarms.push(Alarm::new(
                "blocklist_failing",
                problem,
                "run `gaggle federation refresh`, or unsubscribe from it",
            ));
        }
        let held = Vec::from_iter(rules.held(list.key()).into_keys());
        if !held.is_empty() {
            let more = if held.len() > NAMED_MAX { " and others" } else { "" };
            let named = held[..held.len().min(NAMED_MAX)].join(", ");
            let problem = format!("the blocklist {label} would cut follows with {named}{more}");
            alarms.push(Alarm::new("blocklist_held", problem, "block or allow each: see `gaggle federation status`"));
        }
    }
    alarms
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_is_due_after_a_day_or_an_hour_after_a_failure() {
        let hour = |number: u64| Wall(number * micros(RETRY_AFTER));
        let list = Blocklist {
            url: String::new(),
            admin: None,
            fetched: hour(100),
            domains: 1,
            failure: None,
            subscribed: hour(1),
        };
        assert_eq!([100, 123, 124, 1].map(|now| is_due(&list, hour(now))), [false, false, true, true]);
        let failed = Blocklist { failure: Some((hour(124), String::new())), ..list };
        assert_eq!([124, 125].map(|now| is_due(&failed, hour(now))), [false, true]);
    }
}
