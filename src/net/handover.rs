//! Carries the gateway's listening socket across a restart in place, so that new connections wait instead of being refused.
//!
//! The successor already inherits one descriptor, the restart lock, as its standard input. To pass two without unsafe code,
//! the predecessor queues both on a Unix socket and makes that the standard input.

use std::fs::File;
use std::io::{self, IoSlice, IoSliceMut};
use std::mem::MaybeUninit;
use std::net::{SocketAddr, TcpListener};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixDatagram;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage, SendFlags,
    recvmsg, sendmsg,
};
use tokio_util::sync::CancellationToken;

/// How long a gateway may delay a restart. It limits each step of its drain itself, so only a stuck one takes this long.
const DRAIN_WAIT: Duration = Duration::from_secs(40);

/// The state that the gateway's thread and the restart share.
#[derive(Debug, Default)]
pub struct Handover {
    /// The predecessor's socket, until the gateway takes it.
    inherited: Mutex<Option<TcpListener>>,
    /// A duplicate of the gateway's socket.
    kept: Mutex<Option<TcpListener>>,
    /// Whether the gateway may have accepted connections.
    is_serving: AtomicBool,
    restarting: CancellationToken,
    drained: CancellationToken,
}

impl Handover {
    /// The handover of this process, which runs at most one gateway.
    pub fn get() -> &'static Self {
        static HANDOVER: LazyLock<Handover> = LazyLock::new(Handover::default);
        &HANDOVER
    }

    /// Unpacks what a predecessor left on the standard input, if anything. The socket is kept only if it has the gateway's
    /// address.
    pub fn receive(&self, gateway: Option<SocketAddr>) -> io::Result<()> {
        let Some([lock, listener]) = unpack(io::stdin()) else { return Ok(()) };
        *locked(&self.inherited) =
            Some(TcpListener::from(listener)).filter(|listener| listener.local_addr().ok() == gateway);
        Ok(rustix::stdio::dup2_stdin(lock)?)
    }

    /// The predecessor's socket, if there is one.
    pub fn take(&self) -> Option<TcpListener> {
        locked(&self.inherited).take()
    }

    /// Keeps the gateway's socket open until the successor has it.
    pub fn keep(&self, listener: &TcpListener) {
        *locked(&self.kept) = listener.try_clone().ok();
    }

    /// Closes the kept socket, because the gateway has failed.
    pub fn release(&self) {
        *locked(&self.kept) = None;
        self.set_drained();
    }

    /// Reports that the gateway begins to accept connections.
    pub fn set_serving(&self) {
        self.is_serving.store(true, Ordering::SeqCst);
    }

    /// Returns when the gateway must stop accepting connections.
    pub async fn restarting(&self) {
        self.restarting.cancelled().await;
    }

    /// Reports that the gateway has finished its requests.
    pub fn set_drained(&self) {
        self.drained.cancel();
    }

    /// Asks the gateway, if there is one, to finish its requests, and waits for that.
    pub async fn drain(&self) {
        self.restarting.cancel();
        if self.is_serving.load(Ordering::SeqCst) {
            let _ = tokio::time::timeout(DRAIN_WAIT, self.drained.cancelled()).await;
        }
    }

    /// The successor's standard input: the lock, packed with the socket if there is one.
    pub fn successor_input(&self, lock: File) -> OwnedFd {
        locked(&self.kept).take().and_then(|listener| pack(&lock, &listener).ok()).unwrap_or_else(|| lock.into())
    }
}

fn locked<T>(slot: &Mutex<T>) -> MutexGuard<'_, T> {
    slot.lock().unwrap_or_else(PoisonError::into_inner)
}

fn pack(lock: &File, listener: &TcpListener) -> io::Result<OwnedFd> {
    let (sender, receiver) = UnixDatagram::pair()?;
    let descriptors = [lock.as_fd(), listener.as_fd()];
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(2))];
    let mut control = SendAncillaryBuffer::new(&mut space);
    control.push(SendAncillaryMessage::ScmRights(&descriptors));
    sendmsg(&sender, &[IoSlice::new(&[0])], &mut control, SendFlags::empty())?;
    Ok(receiver.into())
}

fn unpack(input: impl AsFd) -> Option<[OwnedFd; 2]> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(2))];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    recvmsg(input, &mut [IoSliceMut::new(&mut [0])], &mut control, RecvFlags::DONTWAIT | RecvFlags::CMSG_CLOEXEC)
        .ok()?;
    let RecvAncillaryMessage::ScmRights(descriptors) = control.drain().next()? else { return None };
    descriptors.collect::<Vec<_>>().try_into().ok()
}
