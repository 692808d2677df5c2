//! Rescues the writes of a machine that can connect to other hosts but gets no connections from them, such as a clone
//! at another address.
//!
//! Replication needs a connection in each direction, whereas the file protocol responds on the caller's connection. So
//! a primary that receives nothing from any peer tries every two seconds to *hand over* its writes through the file
//! protocol. It sends the entries that a peer lacks. Where the original machine has used the same sequence numbers for
//! other entries, it sends the rows instead. An event is recorded once the peer has them all.
//!
//! The peer does not acknowledge storing them. Each pass looks up what it has stored, and sends the rest again.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use futures_util::FutureExt as _;

use super::peers::Peer;
use super::server::{FileServer, read};
use super::transfer::{blocking, on_transfer_thread};
use gaggle_base::id::{Origin, Seq, VersionVector};
use gaggle_base::limits;
use gaggle_engine::replica::repair::{Finding, RepairQuery, RepairRequest};
use gaggle_engine::replica::rows::Rows;
use gaggle_engine::service;
use gaggle_engine::wire::files::{FileRequest, FileResponse};
use gaggle_engine::wire::repair::Handover;

/// The entries that one request verifies.
const PAGE_ENTRIES: u64 = 1_024;
/// The pause after each message, because the peer's primary cannot slow the sender down.
const PACE: Duration = Duration::from_millis(5);

/// How far a handover has come.
#[derive(Debug, Clone, Default)]
pub(crate) struct Progress {
    /// This host's entries that a peer has in its tables.
    verified: VersionVector,
    /// Whether anything was sent.
    pub(crate) has_sent: bool,
}

impl Progress {
    async fn send(&mut self, peer: &Peer, handover: Handover) -> io::Result<()> {
        if peer.call(&FileRequest::Handover(handover)).await? != FileResponse::Forwarded {
            return Err(io::Error::other("the host did not accept a handover"));
        }
        self.has_sent = true;
        tokio::time::sleep(PACE).await;
        Ok(())
    }
}

impl FileServer {
    /// Runs one pass. Also returns whether a peer had all of this host's entries before it.
    pub(crate) async fn hand_over(&self, mut progress: Progress) -> io::Result<(Progress, bool)> {
        let server = self.clone();
        let pass = async move { server.handover_pass(&mut progress).await.map(|is_done| (progress, is_done)) };
        on_transfer_thread(pass.boxed()).await?
    }

    async fn handover_pass(&self, progress: &mut Progress) -> io::Result<bool> {
        let state = self.read_store(service::store_state).await?;
        let own: VersionVector = state.vector.iter().filter(|(origin, _)| origin.host == self.files.0.host).collect();
        progress.verified.merge(&state.cut);
        if progress.verified.covers(&own) {
            return Ok(true);
        }
        let Some(peer) = self.files.0.peers.next(&mut BTreeSet::new()).await else { return Ok(false) };
        let FileResponse::Replica(replica) = peer.call(&FileRequest::Replica).await? else { return Ok(false) };
        for end in Vec::from_iter(own.common(&replica.held).iter()) {
            self.send_forked(&peer, end, &state.vector, progress).await?;
        }
        let after: Vec<_> = state.vector.iter().map(|(origin, _)| (origin, replica.held.get(origin))).collect();
        let found = self.read_store(move |rows| service::read_log(rows, &after, limits::BATCH_BYTES_MAX)).await?;
        if !found.batches.is_empty() {
            progress.send(&peer, Handover::Entries(found.batches)).await?;
        }
        Ok(false)
    }

    /// Sends the rows of the writes up to `end` whose sequence numbers belong to other entries at the peer, oldest
    /// first. Such a fork occurs when a running machine is cloned with its memory.
    async fn send_forked(
        &self,
        peer: &Peer,
        (origin, end): (Origin, Seq),
        held: &VersionVector,
        progress: &mut Progress,
    ) -> io::Result<()> {
        let mut from = progress.verified.get(origin);
        let failed = || io::Error::other("a store cannot be compared");
        while from < end {
            let upto = Seq(from.0 + PAGE_ENTRIES).min(end);
            let common = VersionVector::from(vec![(origin, upto)]);
            let request = RepairRequest { id: 0, common, query: RepairQuery::Fingerprint(upto.0 - from.0) };
            let Finding::Summary(ours, _) = self.evaluate(request).await? else { return Err(failed()) };
            let request = |query| RepairRequest { id: 0, common: held.clone(), query };
            let response = peer.call(&FileRequest::Repair(request(RepairQuery::Verify(ours)))).await?;
            let FileResponse::Finding(Finding::Differing(missing)) = response else { return Err(failed()) };
            if missing.is_empty() && progress.verified.get(origin) == from {
                progress.verified.raise(origin, upto);
            }
            for span in missing {
                let Finding::Rows(chunk, _) = self.evaluate(request(RepairQuery::Fetch(span))).await? else {
                    return Err(failed());
                };
                progress.send(peer, Handover::Rows(chunk)).await?;
            }
            from = upto;
        }
        Ok(())
    }

    async fn evaluate(&self, request: RepairRequest) -> io::Result<Finding> {
        self.read_store(move |rows| request.evaluate(rows)).await
    }

    async fn read_store<T: Send + 'static>(
        &self,
        reader: impl FnMut(&dyn Rows) -> T + Send + 'static,
    ) -> io::Result<T> {
        let server = self.clone();
        blocking(move || read(&*server.store, reader)).await
    }
}
