//! What all network tasks of a process share.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use crate::files::FileServer;
use crate::runtime::event::Event;
use crate::runtime::system::clock::sleep_until_beat;
use crate::runtime::system::file_times::FileTimes;
use gaggle_base::id::{ClientId, FeedId, HostId, ProcessId, PublicKey};
use gaggle_base::topology::Topology;
use gaggle_engine::mesh::damage::Upkeep;
use gaggle_engine::mesh::io::{Input, Rank};
use gaggle_engine::wire::client::ServerFrame;
use gaggle_engine::wire::peer::PeerHello;
use gaggle_net::tasks::Tracker;
use gaggle_net::{CloseCode, Keyring, Link, NodeEndpoint};

/// The interval at which the folder of public keys is checked. A key that is removed stops working within this time, and
/// one that is overwritten in place within four times as long.
const KEYS_PAUSE: Duration = Duration::from_millis(500);
/// At every so many checks, its files are checked too, because overwriting one does not change the folder.
const FILE_ROUNDS: u64 = 4;

/// What all network tasks of a process share. Only the keyring and the counter ever change.
pub(crate) struct Shared {
    /// Our endpoint.
    pub(crate) endpoint: NodeEndpoint,
    /// The cluster.
    pub(crate) topology: Topology,
    /// This process.
    pub(crate) me: ProcessId,
    /// Its host.
    pub(crate) host: HostId,
    /// Our `Hello` to peers.
    pub(crate) hello: PeerHello,
    /// The driver's queue for everything but client traffic.
    pub(crate) events: mpsc::Sender<Event>,
    /// The driver's queue for client traffic, which has a lower priority.
    pub(crate) client_events: mpsc::Sender<Event>,
    /// Owns the tasks.
    pub(crate) tasks: Tracker,
    /// Cancels the tasks at shutdown.
    pub(crate) cancel: CancellationToken,
    /// The keys of all processes. A connection ends when the key that it was proved with is replaced.
    pub(crate) keyring: watch::Sender<Keyring>,
    /// The next number for a client or feed.
    pub(crate) numbers: AtomicU64,
    /// The host's media files. An embedded process has none.
    pub(crate) files: Option<FileServer>,
}

impl Shared {
    /// The key of a process.
    pub(crate) fn key_of(&self, id: ProcessId) -> Option<PublicKey> {
        self.find(|keyring| keyring.key(id))
    }

    /// The process of the topology that has this key.
    pub(crate) fn process_of(&self, key: &PublicKey) -> Option<ProcessId> {
        let process = self.find(|keyring| keyring.process(key));
        process.filter(|id| *id != self.me && self.topology.process(*id).is_some())
    }

    /// The privileges of a client with this key. A miss does not reload the keyring, because most keys belong to users.
    pub(crate) fn rank_of(&self, key: Option<&PublicKey>) -> Rank {
        match key.and_then(|key| self.keyring.borrow().process(key)) {
            Some(_) => Rank::Operator,
            None => Rank::User,
        }
    }

    /// Searches the keyring, and reloads it from disk if that finds nothing.
    fn find<T>(&self, look: impl Fn(&Keyring) -> Option<T>) -> Option<T> {
        let found = look(&self.keyring.borrow());
        found.or_else(|| {
            self.keyring.send_if_modified(Keyring::refresh);
            look(&self.keyring.borrow())
        })
    }

    /// Reloads the keyring periodically until the process ends.
    pub(crate) async fn watch_keys(self: Arc<Self>) {
        let folder = self.keyring.borrow().folder().to_owned();
        let mut times = FileTimes::default();
        let mut round = 0;
        while self.cancel.run_until_cancelled(sleep_until_beat(KEYS_PAUSE)).await.is_some() {
            round += 1;
            if round % FILE_ROUNDS == 0 || times.may_have_changed([&folder]) {
                self.keyring.send_if_modified(Keyring::refresh);
            }
        }
    }

    /// Closes a connection when its key begins or ceases to be a process's. Never returns.
    pub(crate) async fn close_with_key(&self, link: &Link) {
        if let Some(key) = link.peer_key() {
            // At its first start, a process connects before its key was read here.
            let process = self.find(|keyring| keyring.process(&key));
            let mut keyring = self.keyring.subscribe();
            // It fails only when the keyring is gone, and this process with it.
            let _ = keyring.wait_for(|keyring| keyring.process(&key) != process).await;
            link.close(CloseCode::Goodbye, "the keys of the cluster have changed");
        }
        std::future::pending().await
    }

    /// Serves a connection of the file protocol, if its key is that of a process.
    pub(crate) async fn serve_files(&self, link: &Link) {
        let process = link.peer_key().and_then(|key| self.find(|keyring| keyring.process(&key)));
        let node = self.events.clone();
        let forward = move |handover| node.try_send(Event::Input(Input::Upkeep(Upkeep::Handover(handover)))).is_ok();
        match self.files.as_ref().filter(|_| process.is_some_and(|id| self.topology.process(id).is_some())) {
            Some(files) => files.serve(link, forward).await,
            None => link.close(CloseCode::WrongIdentity, "no process of this cluster has this key"),
        }
    }

    /// Allocates a client id.
    pub(crate) fn next_client(&self) -> ClientId {
        ClientId(self.numbers.fetch_add(1, Ordering::Relaxed))
    }

    /// Allocates a feed id.
    pub(crate) fn next_feed(&self) -> FeedId {
        FeedId(self.numbers.fetch_add(1, Ordering::Relaxed))
    }

    /// Our `Hello` to clients.
    pub(crate) fn greeting(&self) -> ServerFrame {
        ServerFrame::Hello { versions: self.hello.versions, process: self.me, host: self.host }
    }
}
