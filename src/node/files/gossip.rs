//! What hosts exchange over the file protocol besides media: their [events](super::events), and the state of their replicas.
//! Unlike replication, this needs no working store on the side that asks.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::sync::{Notify, mpsc};

use super::events::EventFolder;
use super::handle::Files;
use super::peers::{Peer, Peers};
use super::transfer::{blocking, on_transfer_thread};
use gaggle_base::id::{HostId, ProcessId};
use gaggle_engine::wire::events::{Event, EventExchange};
use gaggle_engine::wire::files::{FileRequest, FileResponse, Replica};

/// Events are collected for this long, so that storing them does not compete with the failover that caused them.
const LINGER: Duration = Duration::from_millis(250);
/// The most events that are stored together.
const BATCH_MAX: usize = 64;

async fn exchange(peer: &Peer, ours: EventExchange) -> io::Result<EventExchange> {
    let FileResponse::Events(theirs) = peer.call(&FileRequest::Events(ours)).await? else {
        return Err(io::Error::other("the host did not exchange events"));
    };
    Ok(theirs)
}

impl Peers {
    /// The events that are not among `known`, from each host that responds.
    pub async fn events(&self, known: &BTreeSet<String>) -> BTreeMap<HostId, EventExchange> {
        let ours = || EventExchange { names: known.clone(), events: Vec::new() };
        self.with_each(&BTreeSet::new(), |peer| async move { exchange(&peer, ours()).await }).await
    }
}

impl Files {
    /// The replicas of the other hosts that respond.
    pub(crate) async fn peer_replicas(&self) -> Vec<Replica> {
        let files = self.clone();
        let ask = |peer: Peer| async move {
            let FileResponse::Replica(replica) = peer.call(&FileRequest::Replica).await? else {
                return Err(io::Error::other("the host did not describe its replica"));
            };
            Ok(replica)
        };
        let found = on_transfer_thread(async move { files.0.peers.with_each(&BTreeSet::new(), ask).await });
        found.await.unwrap_or_default().into_values().collect()
    }

    /// This host's replica of the history.
    pub fn events(&self) -> EventFolder {
        EventFolder::new(&self.0.folder, self.0.host)
    }

    /// Stores a process's events. After that, and whenever `due` is notified, merges the history with other hosts'.
    pub(crate) async fn keep_history(self, me: ProcessId, events: mpsc::Receiver<Event>, due: Arc<Notify>) {
        let work = async move {
            tokio::join!(self.store_events(me, events, &due), self.spread_events(&due));
        };
        if let Err(error) = on_transfer_thread(work.boxed()).await {
            tracing::error!(%error, "events are not recorded");
        }
    }

    async fn store_events(&self, me: ProcessId, mut events: mpsc::Receiver<Event>, due: &Notify) {
        while let Some(first) = events.recv().await {
            let folder = self.events();
            let until = tokio::time::Instant::now() + LINGER;
            let mut batch = vec![folder.stamp(&first, Some(me))];
            while batch.len() < BATCH_MAX
                && let Ok(Some(next)) = tokio::time::timeout_at(until, events.recv()).await
            {
                batch.push(folder.stamp(&next, Some(me)));
            }
            match blocking(move || folder.add_own(&batch)).await {
                Ok(()) => due.notify_one(),
                Err(error) => tracing::warn!(%error, event = ?first, "cannot record events"),
            }
        }
    }

    async fn spread_events(&self, due: &Notify) {
        // The history at the last round, and the hosts that have it.
        let mut spread = BTreeSet::new();
        let mut informed = BTreeSet::new();
        loop {
            due.notified().await;
            let folder = self.events();
            let Ok(names) = blocking(move || Ok(folder.names())).await else { continue };
            if names != spread {
                spread = names;
                informed = BTreeSet::new();
            }
            let merged = self.0.peers.with_each(&informed, |peer| merge(peer, self.events(), spread.clone())).await;
            informed.extend(merged.into_keys());
        }
    }
}

/// Fetches the events that this host lacks, then sends those that the peer lacks.
async fn merge(peer: Peer, folder: EventFolder, names: BTreeSet<String>) -> io::Result<()> {
    let theirs = exchange(&peer, EventExchange { names, events: Vec::new() }).await?;
    let ours = blocking(move || folder.add(&theirs.events).map(|()| folder.beyond(&theirs.names))).await?;
    if ours.events.is_empty() { Ok(()) } else { exchange(&peer, ours).await.map(drop) }
}
