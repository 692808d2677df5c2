//! Sends an app's write as its [`Attempts`] decide, and waits for the host to catch up where they ask for that.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use crate::act::AppRequest;
use crate::act_attempts::{Attempts, REPORT_WAIT};
use crate::error::ClientError;
use crate::handle::Client;
use gaggle_base::error::{ErrorCode, Reason, Refusal};
use gaggle_base::id::VersionVector;
use gaggle_protocol::wire::client::{RequestBody, Response};

/// The pause between two checks of whether the host has caught up.
const STATUS_PAUSE: Duration = Duration::from_millis(100);

impl Client {
    /// Sends a write of an app's request.
    pub(super) async fn exchange_for_app(
        &self,
        act: &AppRequest,
        body: RequestBody,
        deadline: Instant,
    ) -> Result<Response, ClientError> {
        let (mut attempts, is_waiting) = (Attempts::new(act.timing()), || act.sender.is_waiting());
        let wait = attempts.catch_up_wait(act.acted_at.elapsed(), is_waiting);
        if !wait.is_zero() {
            // A host may be away for weeks. The primary then decides by the entries that it has.
            let _ = timeout(wait, Box::pin(self.catch_up())).await;
        }
        loop {
            let sent = Instant::now();
            let mut terms = attempts.terms(self.time(), act.acted_at.elapsed(), is_waiting);
            terms.acted_at = terms.acted_at.map(|at| at.max(act.previous));
            (terms.follows, terms.is_keyed) = (act.follows, body.write_id().is_some_and(|id| act.has_made(id)));
            terms.key_lifetime = act.key_lifetime().filter(|_| terms.is_keyed);
            let result = self.exchange(body.clone(), Some(terms), deadline).await;
            if let Err(ClientError::Refused(error)) = &result
                && let Some(reason @ (Reason::LeaseExpired | Reason::Overtaken)) = error.reason()
            {
                if attempts.on_returned(reason, sent.elapsed(), is_waiting) && Instant::now() < deadline {
                    continue;
                }
                return Err(Refusal::new(ErrorCode::Busy, &error.message).into());
            }
            result.iter().filter_map(Response::written).for_each(|written| act.on_written(&written.accepted));
            return result;
        }
    }

    /// Waits until every host is up, and the serving host holds what any of them held at the start.
    async fn catch_up(&self) -> Result<(), ClientError> {
        let (process, mut goal) = (self.as_itself(), None);
        if process.status().await?.hosts.len() == 1 {
            return Ok(());
        }
        sleep(REPORT_WAIT).await;
        loop {
            let (hosts, serving) = (process.status().await?.hosts, self.served_by().map(|(host, _)| host));
            if goal.is_none() && hosts.iter().all(|host| host.up && host.serving.is_some()) {
                let all = goal.insert(VersionVector::new());
                hosts.iter().for_each(|host| all.merge(&host.vector));
            }
            let held = hosts.iter().find(|host| Some(host.name) == serving).map(|host| &host.vector);
            if held.zip(goal.as_ref()).is_some_and(|(held, goal)| held.covers(goal)) {
                return Ok(());
            }
            sleep(STATUS_PAUSE).await;
        }
    }
}
