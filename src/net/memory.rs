//! Bounds the memory that incoming connections keep in quinn.
//!
//! Flow control counts payload bytes, but a frame that waits behind a gap keeps its whole datagram, and duplicates need
//! no credit. quinn does not report what it keeps, so it is estimated from above: every data frame that has arrived and
//! was not read costs one datagram. Discarded duplicates and the requests that open feeds count too, so an honest client
//! may have to reconnect once after hundreds of them. A closed connection counts until quinn has freed it, which its other
//! side can delay.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, ready};

use quinn::{Connection, RecvStream, TransportConfig};
use tokio::io::{AsyncRead, ReadBuf};

use crate::close::CloseCode;
use crate::datagrams::DATAGRAM_BYTES_MAX;

/// What an idle connection costs. It is charged until the connection proves an account or a process key.
const CONNECTION_BYTES: usize = 80 << 10;
/// Unread bytes for which a connection is never closed: its handshake and a few requests.
const ALLOWANCE_BYTES: usize = 16 * DATAGRAM_BYTES_MAX;
/// Above this many unread bytes, of one address or in all, connections that exceed their allowance are closed.
const ADDRESS_UNREAD_BYTES_MAX: usize = 16 << 20;
const UNREAD_BYTES_MAX: usize = 48 << 20;
/// Above this total, an address gets new connections only while it holds less than its share.
const CROWDED_BYTES: usize = 112 << 20;
const SHARE_BYTES: usize = 2 << 20;
/// Above this total, only the machines of the cluster still get their share.
const FULL_BYTES: usize = 160 << 20;

/// What is known about the memory of one connection.
#[derive(Debug, Default)]
pub struct Usage {
    /// Data frames that have arrived, at the last check.
    received: AtomicUsize,
    /// Data frames that were read.
    read: AtomicUsize,
    has_account: AtomicBool,
    is_process: AtomicBool,
}

impl Usage {
    /// The connection's key belongs to an account, so it leaves the pool that anonymous connections share.
    pub fn on_account(&self) {
        self.has_account.store(true, Relaxed);
    }

    /// The connection's key belongs to a process, which is trusted.
    pub(super) fn on_process(&self) {
        self.is_process.store(true, Relaxed);
    }

    fn cost(&self) -> Cost {
        if self.is_process.load(Relaxed) {
            return Cost::default();
        }
        let frames = self.received.load(Relaxed).saturating_sub(self.read.load(Relaxed));
        let unread = frames.saturating_mul(DATAGRAM_BYTES_MAX);
        let idle = if self.has_account.load(Relaxed) { 0 } else { CONNECTION_BYTES };
        Cost { unread, total: unread.saturating_add(idle) }
    }
}

/// A connection, and its usage. The pool checks the connection for as long as this exists.
#[derive(Debug)]
pub(super) struct Meter {
    pub(super) connection: Connection,
    pub(super) usage: Arc<Usage>,
}

impl Meter {
    pub(super) fn new(connection: Connection) -> Arc<Self> {
        Arc::new(Self { connection, usage: Arc::default() })
    }

    fn update(&self) {
        let frames = self.connection.stats().frame_rx;
        let received = frames.stream + frames.crypto + frames.datagram;
        self.usage.received.store(usize::try_from(received).unwrap_or(usize::MAX), Relaxed);
    }

    /// The frames that were read so far, and those that wait.
    pub(super) fn frames(&self) -> (usize, usize) {
        self.update();
        (self.usage.read.load(Relaxed), self.usage.cost().unread / DATAGRAM_BYTES_MAX)
    }
}

impl Drop for Meter {
    fn drop(&mut self) {
        self.update();
    }
}

/// A stream whose reads are credited to its connection.
#[derive(Debug)]
pub struct MeteredStream {
    pub(super) stream: RecvStream,
    pub(super) usage: Arc<Usage>,
}

impl AsyncRead for MeteredStream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let Self { stream, usage } = self.get_mut();
        if usage.is_process.load(Relaxed) {
            return AsyncRead::poll_read(Pin::new(stream), cx, buffer);
        }
        // `read_chunk` is cancel-safe, and returns the data of at least one frame unless the buffer is too short for it.
        let room = buffer.remaining();
        if let Some(chunk) = ready!(pin!(stream.read_chunk(room, true)).poll(cx))? {
            buffer.put_slice(&chunk.bytes);
            usage.read.fetch_add(usize::from(chunk.bytes.len() < room), Relaxed);
        }
        Poll::Ready(Ok(()))
    }
}

/// Estimated bytes.
#[derive(Debug, Clone, Copy, Default)]
struct Cost {
    unread: usize,
    total: usize,
}

/// The costs of all connections, and the decisions that follow from them.
#[derive(Debug, Default)]
struct Totals {
    all: Cost,
    by_address: BTreeMap<IpAddr, Cost>,
}

impl Totals {
    fn add(&mut self, address: IpAddr, cost: Cost) {
        for sum in [&mut self.all, self.by_address.entry(address).or_default()] {
            sum.unread = sum.unread.saturating_add(cost.unread);
            sum.total = sum.total.saturating_add(cost.total);
        }
    }

    fn of(&self, address: IpAddr) -> Cost {
        self.by_address.get(&address).copied().unwrap_or_default()
    }

    fn must_close(&self, address: IpAddr, cost: Cost) -> bool {
        cost.unread > ALLOWANCE_BYTES
            && (self.all.unread > UNREAD_BYTES_MAX || self.of(address).unread > ADDRESS_UNREAD_BYTES_MAX)
    }

    fn admits(&self, address: IpAddr, is_own_machine: impl FnOnce() -> bool) -> bool {
        self.all.total <= CROWDED_BYTES
            || (self.of(address).total < SHARE_BYTES && (self.all.total <= FULL_BYTES || is_own_machine()))
    }
}

#[derive(Debug)]
struct Entry {
    address: IpAddr,
    usage: Arc<Usage>,
    meter: Weak<Meter>,
    /// Only the connection holds its configuration, so this shows when quinn has freed it.
    config: Weak<TransportConfig>,
}

/// All incoming connections of an endpoint.
#[derive(Debug, Default)]
pub(super) struct Pool {
    entries: Vec<Entry>,
    totals: Totals,
}

impl Pool {
    /// Adds a connection that was accepted with a configuration of its own.
    pub(super) fn add(&mut self, address: IpAddr, meter: &Arc<Meter>, config: Weak<TransportConfig>) {
        self.totals.add(address, meter.usage.cost());
        self.entries.push(Entry { address, usage: Arc::clone(&meter.usage), meter: Arc::downgrade(meter), config });
    }

    /// Recounts, and closes the connections that keep too much.
    pub(super) fn check(&mut self) {
        self.entries.retain(|entry| entry.config.strong_count() > 0);
        self.totals = Totals::default();
        for entry in &self.entries {
            entry.meter.upgrade().inspect(|meter| meter.update());
            self.totals.add(entry.address, entry.usage.cost());
        }
        let greedy = self.entries.iter().filter(|entry| self.totals.must_close(entry.address, entry.usage.cost()));
        for meter in greedy.filter_map(|entry| entry.meter.upgrade()) {
            meter.connection.close(CloseCode::Busy.into(), b"too much data is waiting: reconnect");
        }
    }

    /// Whether some addresses get no new connection.
    pub(super) fn is_crowded(&self) -> bool {
        self.totals.all.total > CROWDED_BYTES
    }

    /// Whether an address gets a new connection.
    pub(super) fn admits(&self, address: IpAddr, is_own_machine: impl FnOnce() -> bool) -> bool {
        self.totals.admits(address, is_own_machine)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(number: u32) -> IpAddr {
        IpAddr::V4(number.into())
    }

    fn unread(frames: usize) -> Cost {
        Usage { received: frames.into(), ..Usage::default() }.cost()
    }

    #[test]
    fn an_address_that_keeps_too_much_loses_only_its_greedy_connections() {
        let mut totals = Totals::default();
        totals.add(address(2), unread(100));
        totals.add(address(1), unread(10_000));
        assert!(!totals.must_close(address(1), unread(10_000)));
        totals.add(address(1), unread(10_000));
        assert!(totals.must_close(address(1), unread(10_000)));
        assert!(!totals.must_close(address(1), unread(5)) && !totals.must_close(address(2), unread(100)));
        (3..7).for_each(|number| totals.add(address(number), unread(5_000)));
        assert!(totals.must_close(address(3), unread(5_000)) && !totals.must_close(address(2), unread(5)));
    }

    #[test]
    fn anonymous_connections_share_a_pool_that_no_address_can_fill() {
        let mut totals = Totals::default();
        let mut fill = |from: IpAddr| {
            while totals.admits(from, || false) {
                totals.add(from, unread(0));
            }
            totals.of(from).total
        };
        assert!(fill(address(0)) < CROWDED_BYTES + 2 * CONNECTION_BYTES);
        assert!(fill(address(1)) >= SHARE_BYTES);
        assert_eq!((2..100).map(|number| fill(address(number))).min(), Some(0));
        assert!(totals.all.total <= FULL_BYTES + CONNECTION_BYTES);
        assert!(totals.admits(address(100), || true), "a gateway must still get in");
    }

    #[test]
    fn an_account_pays_only_for_unread_frames_and_a_process_for_nothing() {
        let usage = Usage { received: 7.into(), read: 5.into(), ..Usage::default() };
        usage.on_account();
        assert_eq!(usage.cost().total, 2 * DATAGRAM_BYTES_MAX);
        usage.on_process();
        assert_eq!(usage.cost().total, 0);
    }
}
