//! Both ends of the transfer of a [clone](gaggle_engine::mesh::cloning). Each reads or writes its store on a thread of its own.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use tokio::sync::mpsc;

use super::handle::Files;
use super::peers::{Peer, unexpected};
use super::transfer::{self, Pace, blocking, on_transfer_thread};
use crate::store::{LEASE_POLL, LmdbStore, Store};
use gaggle_base::id::HostId;
use gaggle_engine::wire::files::{CloneHead, ClonePart, FileRequest, FileResponse, Replica};
use gaggle_net::{RecvStream, SendStream};

/// The parts that wait between the network and the disk.
pub(crate) const QUEUED_PARTS: usize = 12;
/// So much is sent at full speed, which is over before users notice it.
const UNPACED_BYTES: u64 = 64 << 20;

/// Sends a store. The read transaction ends when the receiver is gone or stalls, or its lease is revoked.
pub(super) async fn send(out: &mut SendStream, store: Arc<LmdbStore>) -> io::Result<()> {
    let (queue, mut messages) = mpsc::channel(QUEUED_PARTS);
    let read = move || {
        store.check_cloneable()?;
        let lease = store.lease();
        let original = store.original()?;
        queue.blocking_send(FileResponse::Clone(original.head.clone()))?;
        original.each_part(|part| {
            while lease.check().map(|()| queue.capacity() == 0 && !queue.is_closed())? {
                std::thread::sleep(LEASE_POLL);
            }
            Ok(queue.blocking_send(FileResponse::ClonePart(part))?)
        })
    };
    let write = async move {
        let mut pace = Pace::after(UNPACED_BYTES);
        let mut bytes = 0;
        while let Some(message) = messages.recv().await {
            if let FileResponse::ClonePart(part) = &message {
                bytes += part.bytes.len() as u64;
            }
            pace.wait(bytes).await;
            transfer::send(out, &message).await?;
        }
        Ok(())
    };
    // An error of the store must not interrupt a message, because its own message follows.
    let (written, read) = tokio::join!(write, blocking(move || read().map_err(io::Error::other)));
    written.and(read)
}

/// A connection to a host that could be cloned.
pub(crate) struct Candidate {
    peer: Peer,
    pub(crate) replica: Replica,
}

/// A clone that is arriving.
pub(crate) struct Download {
    pub(crate) head: CloneHead,
    input: RecvStream,
    _connection: (SendStream, Peer),
}

impl Files {
    /// The host that responds first, among those that are not in `skipped`.
    pub(crate) async fn next_candidate(&self, mut skipped: BTreeSet<HostId>) -> Option<Candidate> {
        let files = self.clone();
        let find = async move {
            loop {
                let peer = files.0.peers.next(&mut skipped).await?;
                if let Ok(FileResponse::Replica(replica)) = peer.call(&FileRequest::Replica).await {
                    return Some(Candidate { peer, replica });
                }
            }
        };
        on_transfer_thread(find).await.ok()?
    }
}

impl Candidate {
    pub(crate) fn host(&self) -> HostId {
        self.peer.host
    }

    /// Asks for its store.
    pub(crate) async fn download(self) -> io::Result<Download> {
        let (out, mut input) = self.peer.request(&FileRequest::Clone).await?;
        let response = transfer::receive(&mut input).await?;
        let FileResponse::Clone(head) = response else { return Err(unexpected(response)) };
        Ok(Download { head, input, _connection: (out, self.peer) })
    }
}

impl Download {
    /// Passes all parts on, or as many as the queue's reader takes. `progress` gets the share so far, in percent.
    pub(crate) async fn pass_on(
        mut self,
        queue: mpsc::Sender<ClonePart>,
        mut progress: impl FnMut(u64),
    ) -> io::Result<()> {
        let mut rows = 0;
        let mut bytes = 0;
        while rows < self.head.rows {
            let response = transfer::receive(&mut self.input).await?;
            let FileResponse::ClonePart(part) = response else { return Err(unexpected(response)) };
            rows = rows.saturating_add(part.rows);
            bytes += part.bytes.len() as u64;
            // The donor's size includes the free parts of its pages, so this ends below 100.
            progress(bytes * 100 / self.head.bytes.max(1));
            if queue.send(part).await.is_err() {
                break;
            }
        }
        Ok(())
    }
}
