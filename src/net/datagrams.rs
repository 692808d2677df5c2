//! A socket wrapper that gives each received datagram a buffer of its own.
//!
//! quinn allocates one buffer for all datagrams that the kernel has coalesced (GRO), up to 64 KiB, and one unread byte
//! of a stream keeps all of it. Behind this wrapper a frame keeps at most [`DATAGRAM_BYTES_MAX`], which is what
//! [`super::memory`] charges for it. Datagrams that are too short for QUIC go to [`super::pulses`].

use std::io::{self, IoSliceMut};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, ready};

use memmap2::MmapMut;
use quinn::udp::{BATCH_SIZE, RecvMeta, Transmit};
use quinn::{AsyncUdpSocket, UdpPoller};
use tokio::sync::Notify;

use super::pulses::{PULSE_BYTES_MAX, PulseReaders};

/// The longest datagram that an endpoint accepts, as it advertises in the handshake. Longer ones are dropped.
pub(super) const DATAGRAM_BYTES_MAX: usize = 1_472;
/// The receiver is notified each time that so many bytes have arrived.
const NOTIFY_BYTES: usize = 512 << 10;

/// A socket that returns one datagram per buffer.
#[derive(Debug)]
pub(super) struct SingleDatagrams {
    socket: Arc<dyn AsyncUdpSocket>,
    batch: Mutex<Batch>,
    arrived: Arc<Notify>,
    pulses: Arc<PulseReaders>,
}

/// What one read of the socket has returned.
struct Batch {
    /// One slot of equal size for each element of `metas`. An idle process touches few pages of these 3 MiB. They are
    /// mapped, because the allocator would write zeros to all of them whenever it reuses memory.
    bytes: MmapMut,
    metas: [RecvMeta; BATCH_SIZE],
    /// The slots that are filled.
    filled: usize,
    /// The slot and the offset in it of the next datagram.
    next: (usize, usize),
    /// Bytes since the last notification.
    unreported: usize,
}

impl std::fmt::Debug for Batch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Batch").field("filled", &self.filled).finish_non_exhaustive()
    }
}

impl Batch {
    fn slot_bytes(&self) -> usize {
        self.bytes.len() / BATCH_SIZE
    }

    fn poll_fill(&mut self, socket: &dyn AsyncUdpSocket, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let slot_bytes = self.slot_bytes();
        let mut slots = self.bytes.chunks_mut(slot_bytes);
        let mut slots: [_; BATCH_SIZE] = std::array::from_fn(|_| IoSliceMut::new(slots.next().unwrap_or_default()));
        self.filled = ready!(socket.poll_recv(cx, &mut slots, &mut self.metas))?;
        self.next = (0, 0);
        self.unreported += self.metas.iter().take(self.filled).map(|meta| meta.len).sum::<usize>();
        Poll::Ready(Ok(()))
    }

    /// Moves the next datagram that fits into `buffer`.
    fn pop(&mut self, buffer: &mut [u8]) -> Option<RecvMeta> {
        loop {
            let (slot, offset) = self.next;
            let meta = *self.metas[..self.filled].get(slot)?;
            let len = meta.stride.min(meta.len - offset);
            self.next = if len > 0 && offset + len < meta.len { (slot, offset + len) } else { (slot + 1, 0) };
            if (1..=buffer.len().min(DATAGRAM_BYTES_MAX)).contains(&len) {
                buffer[..len].copy_from_slice(&self.bytes[slot * self.slot_bytes() + offset..][..len]);
                return Some(RecvMeta { len, stride: len, ..meta });
            }
        }
    }
}

impl SingleDatagrams {
    /// Wraps a socket. `arrived` is notified as data arrives, so that an idle process needs no timer to check its memory.
    pub(super) fn new(
        socket: Arc<dyn AsyncUdpSocket>,
        arrived: Arc<Notify>,
        pulses: Arc<PulseReaders>,
    ) -> io::Result<Self> {
        let bytes = MmapMut::map_anon(DATAGRAM_BYTES_MAX * socket.max_receive_segments() * BATCH_SIZE)?;
        let batch = Batch { bytes, metas: [RecvMeta::default(); BATCH_SIZE], filled: 0, next: (0, 0), unreported: 0 };
        Ok(Self { socket, batch: Mutex::new(batch), arrived, pulses })
    }

    /// Moves the next QUIC datagram into `buffer`, and delivers the pulses before it.
    fn pop_quic(&self, batch: &mut Batch, buffer: &mut [u8]) -> Option<RecvMeta> {
        loop {
            let meta = batch.pop(buffer)?;
            if meta.len > PULSE_BYTES_MAX {
                return Some(meta);
            }
            self.pulses.deliver(&buffer[..meta.len]);
        }
    }
}

impl AsyncUdpSocket for SingleDatagrams {
    fn poll_recv(
        &self,
        cx: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        metas: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        let mut batch = self.batch.lock().unwrap_or_else(PoisonError::into_inner);
        if batch.next.0 >= batch.filled {
            ready!(batch.poll_fill(&*self.socket, cx))?;
        }
        if batch.unreported >= NOTIFY_BYTES {
            batch.unreported = 0;
            self.arrived.notify_one();
        }
        // The count may be zero. quinn then calls again, within its limit on work per poll.
        let popped = buffers
            .iter_mut()
            .zip(metas)
            .map_while(|(buffer, meta)| self.pop_quic(&mut batch, buffer).map(|new| *meta = new));
        Poll::Ready(Ok(popped.count()))
    }

    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Arc::clone(&self.socket).create_io_poller()
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        self.socket.try_send(transmit)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }

    fn max_transmit_segments(&self) -> usize {
        self.socket.max_transmit_segments()
    }

    fn may_fragment(&self) -> bool {
        self.socket.may_fragment()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn coalesced_datagrams_are_split_and_oversized_or_empty_ones_dropped() {
        const SLOT: usize = 4_000;
        let mut metas = [RecvMeta::default(); BATCH_SIZE];
        for (meta, (len, stride)) in metas.iter_mut().zip([(2_500, 1_000), (3_000, 3_000), (0, 0), (7, 7)]) {
            meta.len = len;
            meta.stride = stride;
        }
        let mut bytes = MmapMut::map_anon(SLOT * BATCH_SIZE).unwrap();
        (0..).zip(bytes.chunks_mut(1_000)).for_each(|(number, chunk)| chunk.fill(number));
        let mut batch = Batch { bytes, metas, filled: 4, next: (0, 0), unreported: 0 };
        let mut buffer = [0; SLOT];
        let popped = std::iter::from_fn(|| batch.pop(&mut buffer).map(|meta| (meta.len, meta.stride, buffer[0])));
        assert_eq!(popped.collect::<Vec<_>>(), [(1_000, 1_000, 0), (1_000, 1_000, 1), (500, 500, 2), (7, 7, 12)]);
    }
}
