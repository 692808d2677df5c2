//! Sends an app's write as its [attempts](crate::Attempts) decide, and waits for the host to catch up where they ask for that.

use std::sync::atomic::Ordering;

use tokio::time::{Instant, timeout};

use crate::act::AppRequest;
use crate::error::ClientError;
use crate::handle::Client;
use gaggle_base::error::{ErrorCode, Reason, Refusal};
use gaggle_base::time::{Wall, micros};
use gaggle_protocol::wire::client::{RequestBody, Response};

impl Client {
    /// Sends a write of an app's request.
    pub(super) async fn exchange_for_app(
        &self,
        act: &AppRequest,
        body: RequestBody,
        deadline: Instant,
    ) -> Result<Response, ClientError> {
        let mut attempts = act.attempts();
        let is_waiting = || act.sender.is_waiting();
        let wait = attempts.catch_up_wait(act.acted_at.elapsed(), is_waiting);
        // If a host is missing, the merge decides in the same way, but the app is not told of the conflict.
        if !wait.is_zero()
            && let Ok(Ok(reached)) = timeout(wait, Box::pin(self.catch_up(act.acted_at.elapsed()))).await
        {
            act.has_caught_up.store(reached.is_complete(), Ordering::Relaxed);
        }

        loop {
            let sent = Instant::now();
            let now = self.time();
            let date = |at: Instant| Wall(now.0.saturating_sub(micros(at.elapsed())));
            let mut terms = attempts.terms(now, act.acted_at.elapsed(), is_waiting);
            terms.acted_at = terms.acted_at.map(|at| at.max(act.previous));
            terms.effect_at = terms.effect_at.map(|at| at.max(act.previous).max(date(act.effect_from)));
            if act.has_caught_up.load(Ordering::Relaxed) {
                // The primary has every act that could conflict with this one, so it needs no earlier timestamp.
                terms.effect_at = None;
            }
            terms.follows = act.follows;
            terms.is_keyed = body.write_id().is_some_and(|id| act.has_made(id));
            terms.key_lifetime = act.key_lifetime().filter(|_| terms.is_keyed);
            let result = self.exchange(body.clone(), Some(terms), deadline).await;
            if let Err(ClientError::Refused(error)) = &result
                && let Some(reason @ (Reason::LeaseExpired | Reason::Overtaken)) = error.reason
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
}
