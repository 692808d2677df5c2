//! Finds the account of a client's key, which the node needs for its quotas before it gets a request or a stream.
//!
//! While the store is on disk, another thread looks the key up, and that client's events wait in their order. They keep
//! their permits, so the limits of a connection bound them.

use std::time::Duration;

use super::{Driver, Event};
use gaggle_base::id::{ClientId, FeedId};
use gaggle_engine::mesh::io::{Input, Rank};
use gaggle_engine::mesh::share::Share;
use gaggle_engine::replica::rows::Rows;
use gaggle_engine::service::named_speaker;
use gaggle_engine::wire::client::RequestBody::{Execute, Perform, PreviousQuery, PreviousWrite, Query};

/// How long a key's account is cached. After that, a revoked key no longer uses its former owner's share of resources.
pub(super) const IDENTIFIED_FOR: Duration = Duration::from_secs(1);

impl Driver {
    /// Handles an event, unless it must wait for its client's account.
    pub(super) fn on_event(&mut self, event: Event) {
        let (Event::Request { client, .. } | Event::FeedOpened { client, .. }) = event else {
            return self.dispatch(event);
        };
        let needs_account = if let Event::Request { request, .. } = &event {
            matches!(request.body, PreviousQuery(_) | PreviousWrite(_) | Query(_) | Execute { .. } | Perform { .. })
        } else {
            true
        };
        if needs_account && !self.identifying.contains_key(&client) {
            self.identify(client);
        }
        match self.identifying.get_mut(&client) {
            Some(waiting) => waiting.push(event),
            None => self.dispatch(event),
        }
    }

    /// Reports a client's account to the node. An unregistered key may register at any time, so it is never cached.
    pub(super) fn identify(&mut self, id: ClientId) {
        let now = self.now().mono;
        let Some(client) = self.clients.get(&id).filter(|client| client.rank == Rank::User) else { return };
        let Some(key) = client.key.filter(|_| client.person.is_none_or(|(_, until)| now >= until)) else { return };
        let anonymous = Share::Address(client.addr);
        let read = move |rows: &dyn Rows| Input::ClientIdentified {
            client: id,
            share: named_speaker(rows, &key).map_or(anonymous, Share::Account),
        };
        if self.channels.store.is_on_disk() && self.channels.readers.keys.try_push(move |rows, ()| read(rows)) {
            self.identifying.insert(id, Vec::new());
        } else {
            self.read(read);
        }
    }

    pub(super) fn on_identified(&mut self, id: ClientId, share: Share) {
        let until = self.now().mono + IDENTIFIED_FOR;
        let mut waiting = self.identifying.remove(&id).into_iter().flatten();
        let Some(client) = self.clients.get_mut(&id) else { return };
        client.person = if let Share::Account(person) = share { Some((person, until)) } else { None };
        if client.person.is_some() {
            client.usage.on_account();
        }
        self.next.push_back(Input::ClientIdentified { client: id, share });
        if let Some(first) = waiting.next() {
            self.dispatch(first);
        }
        // The others arrived during the lookup, and the key may have registered before that.
        waiting.for_each(|event| self.on_event(event));
    }

    /// Drops a stream that was closed before the node learned of it.
    pub(super) fn forget_waiting_feed(&mut self, closed: FeedId) {
        for waiting in self.identifying.values_mut() {
            waiting.retain(|event| !matches!(event, Event::FeedOpened { feed, .. } if *feed == closed));
        }
    }
}
