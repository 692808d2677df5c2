//! The queue of requests that wait until the high watermark covers their session token.
//!
//! The token names the entries that a client has seen or written, perhaps on another host. Waiting for them keeps the
//! client from going back in time (guarantee P3). The requests of one client keep their order.

use std::collections::{BTreeSet, VecDeque};

use crate::mesh::share::Share;
use crate::wire::client::{ActTerms, Request};
use gaggle_base::id::{ClientId, PublicKey, VersionVector};
use gaggle_base::limits;
use gaggle_base::rate_limit::Counts;
use gaggle_base::time::Instant;

/// A request with the identity of its sender.
#[derive(Debug, Clone)]
pub(crate) struct ClientRequest {
    pub(crate) client: ClientId,
    pub(crate) key: PublicKey,
    pub(crate) share: Share,
    /// Whether some other host was unreachable when the request arrived.
    pub(crate) is_cut_off: bool,
    pub(crate) request: Request,
    /// Set if it is an app's act.
    pub(crate) terms: Option<ActTerms>,
}

/// The requests that wait, in order of arrival.
#[derive(Debug, Default)]
pub(crate) struct WaitingRequests {
    queue: VecDeque<(Instant, ClientRequest)>,
    clients: Counts<ClientId>,
    shares: Counts<Share>,
}

impl WaitingRequests {
    pub(crate) fn has_room(&self, share: Share) -> bool {
        self.queue.len() < limits::TOKEN_WAITS_MAX && self.shares.of(&share) < limits::ACCOUNT_REQUESTS_MAX
    }

    /// Whether this client has a waiting request, which its next one must not overtake.
    pub(crate) fn has_any_of(&self, client: ClientId) -> bool {
        self.clients.of(&client) > 0
    }

    pub(crate) fn push(&mut self, now: Instant, request: ClientRequest) {
        self.count(&request);
        self.queue.push_back((now, request));
    }

    fn count(&mut self, request: &ClientRequest) {
        self.clients.add(request.client);
        self.shares.add(request.share);
    }

    /// Removes and returns the picked requests, in order.
    fn take(&mut self, mut is_picked: impl FnMut(&ClientRequest) -> bool) -> Vec<ClientRequest> {
        let mut taken = Vec::new();
        for (since, request) in std::mem::take(&mut self.queue) {
            if is_picked(&request) {
                taken.push(self.uncount(request));
            } else {
                self.queue.push_back((since, request));
            }
        }
        taken
    }

    fn uncount(&mut self, request: ClientRequest) -> ClientRequest {
        self.clients.remove(&request.client);
        self.shares.remove(&request.share);
        request
    }

    /// Removes and returns the requests that can run at this high watermark.
    pub(crate) fn take_ready(&mut self, high_watermark: &VersionVector) -> Vec<ClientRequest> {
        let mut blocked = BTreeSet::new();
        self.take(|ClientRequest { client, request, .. }| {
            // Once a client's request is blocked, its later ones are too. There may be a thousand, so skip their
            // tokens.
            let is_ready = !blocked.contains(client) && high_watermark.covers(&request.token.vector);
            if !is_ready {
                blocked.insert(*client);
            }
            is_ready
        })
    }

    /// Removes and returns the requests that have waited for `TOKEN_WAIT`.
    pub(crate) fn take_expired(&mut self, now: Instant) -> Vec<ClientRequest> {
        let mut expired = Vec::new();
        while let Some((_, request)) = self.queue.pop_front_if(|(since, _)| now >= *since + limits::TOKEN_WAIT) {
            expired.push(self.uncount(request));
        }
        expired
    }

    /// Returns expired requests to the front of the queue, which keeps each client's order. They take the deadline of
    /// the next request, because a later one would delay that request's expiry.
    pub(crate) fn put_back(&mut self, now: Instant, requests: Vec<ClientRequest>) {
        let since = self.queue.front().map_or(now, |(since, _)| *since);
        for request in requests.into_iter().rev() {
            self.count(&request);
            self.queue.push_front((since, request));
        }
    }

    pub(crate) fn take_all(&mut self) -> Vec<ClientRequest> {
        self.take(|_| true)
    }

    pub(crate) fn on_client_closed(&mut self, client: ClientId) {
        if self.has_any_of(client) {
            self.take(|request| request.client == client);
        }
    }

    /// When the first request expires.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.queue.front().map(|(since, _)| *since + limits::TOKEN_WAIT)
    }

    pub(crate) fn check_invariants(&self) {
        assert_eq!([self.clients.total(), self.shares.total()], [self.queue.len(); 2]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::client::RequestBody;
    use gaggle_base::id::{SessionToken, UserId};

    #[test]
    fn a_requeued_request_does_not_delay_the_expiry_of_others() {
        let request = |client| {
            let request = Request { number: 0, token: SessionToken::default(), key: None, body: RequestBody::Status };
            let share = Share::Account(UserId::NOBODY);
            ClientRequest {
                client: ClientId(client),
                key: PublicKey([0; 32]),
                share,
                is_cut_off: false,
                request,
                terms: None,
            }
        };
        let mut waiting = WaitingRequests::default();
        let begun = Instant::from_micros(1);
        let later = begun + limits::TOKEN_WAIT / 2;
        waiting.push(begun, request(1));
        waiting.push(later, request(2));
        let expired = waiting.take_expired(begun + limits::TOKEN_WAIT);
        waiting.put_back(begun + limits::TOKEN_WAIT, expired);
        assert_eq!(waiting.poll_timeout(), Some(later + limits::TOKEN_WAIT));
        let clients = waiting.take_expired(later + limits::TOKEN_WAIT).into_iter().map(|one| one.client);
        assert_eq!(clients.collect::<Vec<_>>(), [ClientId(1), ClientId(2)]);
    }
}
