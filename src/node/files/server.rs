//! The server of the file protocol. Every process runs one, on its host's storage.

use std::io::{self, ErrorKind};
use std::sync::Arc;

use tokio::task::JoinSet;

use super::error::FileError;
use super::handle::Files;
use super::suspicion::{Sign, Suspicion};
use super::transfer::{self, blocking};
use super::{clone, plan};
use crate::store::{DataFolder, LmdbStore, Store};
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_engine::replica::rows::Rows;
use gaggle_engine::service;
use gaggle_engine::wire::files::{Consent, Content, FileRequest, FileResponse, Proposal, Replica};
use gaggle_engine::wire::repair::Handover;
use gaggle_net::{Link, LocalStatus, RecvStream, SendStream};
use gaggle_protocol::model::media::files::FileHash;

/// A host's files together with its tables.
#[derive(Clone)]
pub(crate) struct FileServer {
    pub(super) files: Files,
    pub(super) store: Arc<dyn Store>,
    /// The same store, if it is on disk and can therefore be cloned.
    on_disk: Option<Arc<LmdbStore>>,
    /// The status of its node. The thread for transfers may serve several.
    pub(super) status: &'static LocalStatus,
}

/// Runs one read transaction. Blocks.
pub(super) fn read<T>(store: &dyn Store, mut reader: impl FnMut(&dyn Rows) -> T) -> io::Result<T> {
    let mut result = None;
    store.read(&mut |rows| result = Some(reader(rows))).map_err(io::Error::other)?;
    result.ok_or_else(|| io::Error::other("the store did not run the read"))
}

impl FileServer {
    pub(crate) fn new(files: Files, store: &Arc<dyn Store>) -> Self {
        Self { files, store: Arc::clone(store), on_disk: None, status: LocalStatus::get() }
    }

    /// A server that also lets other hosts clone the store.
    pub(crate) fn of_disk(files: Files, store: &Arc<LmdbStore>) -> Self {
        Self { on_disk: Some(Arc::clone(store)), ..Self::new(files, &(Arc::clone(store) as Arc<dyn Store>)) }
    }

    /// Serves a connection until it ends. The caller has checked that the other side has the key of a process.
    /// `forward` passes a handover to the node, and returns whether there was space for it.
    pub(crate) async fn serve(&self, link: &Link, forward: impl Fn(Handover) -> bool + Clone + Send + 'static) {
        link.widen();
        link.limit_sent(limits::FILE_WINDOW_BYTES);
        let mut requests = JoinSet::new();
        while let Ok((mut out, mut input)) = link.accept_bi().await {
            while requests.try_join_next().is_some() {}
            let server = self.clone();
            let forward = forward.clone();
            requests.spawn(async move {
                if let Err(error) = server.respond(&mut out, &mut input, forward).await {
                    tracing::debug!(%error, "a file request failed");
                    // The other side may be gone.
                    let _ = transfer::send(&mut out, &FileResponse::Failed(error.to_string())).await;
                }
            });
        }
    }

    async fn respond(
        &self,
        out: &mut SendStream,
        input: &mut RecvStream,
        forward: impl Fn(Handover) -> bool,
    ) -> io::Result<()> {
        let storage = &self.files.0.storage;
        let response = match transfer::receive(input).await? {
            FileRequest::Get(content) => return self.send_file(out, content).await,
            FileRequest::Clone => return clone::send(out, self.on_disk.clone().ok_or(ErrorKind::Unsupported)?).await,
            FileRequest::Put(content) => {
                let received = transfer::receive_file(input, storage.temporary(content).await?, content).await?;
                storage.keep(received.path(), content).await?;
                FileResponse::Stored
            }
            FileRequest::Collect(proposal) => FileResponse::Consent(self.consent(proposal).await?),
            FileRequest::Known(hashes) => FileResponse::Known(self.known(hashes).await?),
            FileRequest::Events(theirs) => {
                let folder = self.files.events();
                FileResponse::Events(
                    blocking(move || folder.add(&theirs.events).map(|()| folder.beyond(&theirs.names))).await?,
                )
            }
            FileRequest::Replica => FileResponse::Replica(self.blocking(Self::replica).await?),
            FileRequest::Repair(request) => {
                let store = Arc::clone(&self.store);
                FileResponse::Finding(blocking(move || read(&*store, |rows| request.evaluate(rows))).await?)
            }
            FileRequest::Handover(handover) => {
                forward(handover).then_some(FileResponse::Forwarded).ok_or(ErrorKind::ResourceBusy)?
            }
            FileRequest::Push(content) => FileResponse::Pushed(self.files.push(content).await?),
            FileRequest::Pull(content) => match self.files.pull(content).await {
                Err(FileError::Unavailable) => FileResponse::Unavailable,
                result => result.map(|_| FileResponse::Stored)?,
            },
        };
        transfer::send(out, &response).await
    }

    /// The state of this host's store. Blocks.
    fn replica(&self) -> io::Result<Replica> {
        let state = read(&*self.store, service::store_state)?;
        let folder = DataFolder(self.files.0.folder.clone());
        let is_whole = state.snapshot.is_none() && folder.finding().is_none() && !folder.is_refilling();
        let is_unfilled = Some(folder.is_refilling() || self.suspicion().open(Sign::NoData).is_some());
        Ok(Replica { held: state.vector, is_intact: is_whole && self.store.check().is_ok(), is_unfilled })
    }

    pub(super) fn suspicion(&self) -> Suspicion {
        Suspicion::new(&self.files.0.folder, self.files.0.host)
    }

    /// Runs work that blocks on another thread.
    pub(super) async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Self) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let server = self.clone();
        blocking(move || work(&server)).await
    }

    /// Until when this host's ledger or tables know each of these files.
    pub(super) async fn known(&self, hashes: Vec<FileHash>) -> io::Result<Vec<Option<Wall>>> {
        self.blocking(move |server| {
            let ledger = server.files.0.storage.ledger.find(&hashes);
            let chunks = hashes.chunks(limits::FILES_PROPOSED_MAX);
            let known = chunks.map(|chunk| read(&*server.store, |rows| ledger.with_tables(rows, chunk)));
            Ok(known.collect::<io::Result<Vec<_>>>()?.concat())
        })
        .await
    }

    /// The proposed files that may be deleted. There are none during a backup, which may have yet to fetch one.
    pub(super) async fn consent(&self, proposal: Proposal) -> io::Result<Consent> {
        let owns_files = self.owns_files().await;
        let now = self.status.expiry_time().await.measured;
        self.blocking(move |Self { files, store, .. }| {
            let agreed = read(&**store, |rows| plan::consent(rows, &files.0.hosts, &proposal, now))?;
            // A backup that starts later reads rows that have released the files.
            let may_delete = owns_files && !files.0.storage.disk.is_removal_prevented()?;
            Ok(if may_delete { agreed } else { Consent { files: Vec::new(), ..agreed } })
        })
        .await
    }

    async fn send_file(&self, out: &mut SendStream, content: Content) -> io::Result<()> {
        let storage = &self.files.0.storage;
        let file = storage.open(content).await?;
        transfer::send(out, &FileResponse::Found).await?;
        let Err(error) = transfer::send_file(out, &Arc::new(file), content).await else { return Ok(()) };
        // No message may follow a part of a file. A stream that is closed already needs no reset.
        let _ = out.reset(0_u32.into());
        if error.kind() == ErrorKind::InvalidData {
            storage.scrub(content.hash).await?;
        }
        Err(error)
    }
}
