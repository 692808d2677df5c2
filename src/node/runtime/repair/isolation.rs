//! Starts [handovers](crate::files::handover) while this process is its host's primary and all other hosts appear down.

use std::sync::Arc;

use tokio::sync::{mpsc, oneshot};

use super::host::Repair;
use crate::files::FileServer;
use crate::files::handover::Progress;
use crate::runtime::event::Event;
use crate::runtime::system::clock::sleep_until_beat;
use crate::store::Store;
use gaggle_base::limits;
use gaggle_engine::wire::client::HostStatus;
use gaggle_engine::wire::events::{self, EventKind};

/// Runs until the node ends.
pub(in crate::runtime) async fn watch(repair: Repair, store: Arc<dyn Store>, node: mpsc::Sender<Event>) -> Option<()> {
    let server = FileServer::new(repair.files.clone(), &store);
    let host = repair.place.host;
    let mut handover: Option<Progress> = None;
    while repair.place.topology.hosts.len() > 1 {
        sleep_until_beat(limits::HANDOVER_INTERVAL).await;
        let (asker, status) = oneshot::channel();
        node.send(Event::Status(asker)).await.ok()?;
        let fits = |one: &HostStatus| if one.name == host { one.serving == Some(repair.me) } else { !one.up };
        let is_isolated = status.await.ok()?.0.hosts.iter().all(fits);
        // The first interval is left to replication.
        let Some(progress) = handover.as_mut().filter(|_| is_isolated) else {
            handover = is_isolated.then(Progress::default);
            continue;
        };
        match server.hand_over(progress.clone()).await {
            Ok((next, is_done)) => {
                *progress = next;
                if is_done && std::mem::take(&mut progress.has_sent) {
                    let found = format!("a machine with the keys of {host} took writes, and no host connects to it");
                    let event = events::Event::new(EventKind::Repair, found, "handed all of them over");
                    gaggle_net::LocalStatus::get().record(event);
                }
            }
            Err(error) => tracing::debug!(%error, "cannot hand writes over"),
        }
    }
    None
}
