//! Pulses on the network: authenticated UDP datagrams beside a QUIC connection.
//!
//! QUIC acknowledges each of its datagrams within 25 ms, so even an empty heartbeat costs two packets, of about 120
//! bytes together. A [`Pulse`] is one packet of about 42 bytes, between the same two sockets:
//!
//! | bytes | content |
//! |---|---|
//! | 1 | the id of the key, so that the receiver need not try every key |
//! | 2 to 11 | the pulse |
//! | 8 | the first bytes of the pulse's HMAC-SHA256 |
//!
//! No QUIC packet is that short (RFC 9000, section 10.3). The key is exported from the connection's TLS session (RFC
//! 8446, section 7.5), so a pulse proves the same sender as the connection does (P10), and only while that lasts. Only
//! the side that opened the connection sends. Pulses are not encrypted, because their timing reveals all they say.

use std::io;
use std::sync::{Arc, Mutex, PoisonError};

use quinn::udp::Transmit;
use quinn::{AsyncUdpSocket, Connection};
use ring::hmac;
use tokio::sync::mpsc;

use gaggle_base::convert;
use gaggle_protocol::wire::heartbeat::Pulse;

/// A datagram of up to this length is a pulse, and a longer one is QUIC's.
pub(super) const PULSE_BYTES_MAX: usize = 20;
/// The label under which the key is exported.
const KEY_LABEL: &[u8] = b"EXPERIMENTAL gaggle pulses";
/// Pulses of one connection that wait for their reader. Further ones are dropped.
const WAITING_MAX: usize = 64;

/// The key for the pulses of one connection.
#[derive(Debug)]
struct Key {
    id: u8,
    mac: hmac::Key,
}

impl Key {
    /// Fails only before the end of the handshake.
    fn of(connection: &Connection) -> Option<Self> {
        let mut exported = [0; 33];
        connection.export_keying_material(&mut exported, KEY_LABEL, &[]).ok()?;
        let [id, secret @ ..] = exported;
        Some(Self { id, mac: hmac::Key::new(hmac::HMAC_SHA256, &secret) })
    }

    /// An integer, so that comparing it takes constant time.
    fn tag(&self, body: &[u8]) -> u64 {
        hmac::sign(&self.mac, body).as_ref().iter().take(8).fold(0, |tag, byte| (tag << 8) | u64::from(*byte))
    }

    fn seal(&self, pulse: Pulse) -> Vec<u8> {
        let body = convert::encode(&pulse);
        [&[self.id], body.as_slice(), &self.tag(&body).to_be_bytes()].concat()
    }

    fn open(&self, datagram: &[u8]) -> Option<Pulse> {
        let (body, tag) = datagram.strip_prefix(&[self.id])?.split_last_chunk()?;
        (self.tag(body) == u64::from_be_bytes(*tag)).then(|| convert::decode(body).ok())?
    }
}

/// Accepts each number once, also out of order, so that replayed pulses cannot keep a dead host up.
#[derive(Debug, Default)]
struct ReplayWindow {
    highest: u64,
    /// Bit `n` is set if `highest - n` was accepted.
    accepted: u64,
}

impl ReplayWindow {
    fn accept(&mut self, number: u64) -> bool {
        let shifted = |bits: u64, by: u64| if by < u64::from(u64::BITS) { bits << by } else { 0 };
        self.accepted = shifted(self.accepted, number.saturating_sub(self.highest));
        self.highest = self.highest.max(number);
        let new = shifted(1, self.highest - number) & !self.accepted;
        self.accepted |= new;
        new != 0
    }
}

/// Sends the pulses of one connection.
#[derive(Debug)]
pub struct PulseSender {
    socket: Arc<dyn AsyncUdpSocket>,
    connection: Connection,
    key: Key,
}

impl PulseSender {
    pub(super) fn new(socket: Arc<dyn AsyncUdpSocket>, connection: &Connection) -> Option<Self> {
        Some(Self { socket, connection: connection.clone(), key: Key::of(connection)? })
    }

    /// Sends a pulse without waiting. It is lost if the socket's buffer is full.
    pub fn send(&self, pulse: Pulse) -> io::Result<()> {
        let destination = self.connection.remote_address();
        let contents = &self.key.seal(pulse);
        self.socket.try_send(&Transmit { destination, ecn: None, contents, segment_size: None, src_ip: None })
    }
}

/// The connections of one endpoint whose pulses are read.
#[derive(Debug, Default)]
pub(super) struct PulseReaders(Mutex<Vec<Reader>>);

#[derive(Debug)]
struct Reader {
    key: Key,
    window: ReplayWindow,
    queue: mpsc::Sender<Pulse>,
}

impl PulseReaders {
    /// The pulses of a connection from now on, until the receiver is dropped.
    pub(super) fn subscribe(&self, connection: &Connection) -> Option<mpsc::Receiver<Pulse>> {
        Key::of(connection).map(|key| self.insert(key))
    }

    fn insert(&self, key: Key) -> mpsc::Receiver<Pulse> {
        let (queue, pulses) = mpsc::channel(WAITING_MAX);
        let mut readers = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        readers.retain(|reader| !reader.queue.is_closed());
        readers.push(Reader { key, window: ReplayWindow::default(), queue });
        pulses
    }

    /// Passes a datagram to the reader whose key it proves, or drops it.
    pub(super) fn deliver(&self, datagram: &[u8]) {
        for reader in self.0.lock().unwrap_or_else(PoisonError::into_inner).iter_mut() {
            if let Some(pulse) = reader.key.open(datagram).filter(|pulse| reader.window.accept(pulse.number)) {
                let _ = reader.queue.try_send(pulse);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// All have the same id.
    fn key(secret: u8) -> Key {
        Key { id: 7, mac: hmac::Key::new(hmac::HMAC_SHA256, &[secret; 32]) }
    }

    fn sealed(secret: u8, number: u64) -> Vec<u8> {
        key(secret).seal(Pulse::from_parts(number))
    }

    fn numbers(pulses: &mut mpsc::Receiver<Pulse>) -> Vec<u64> {
        std::iter::from_fn(|| pulses.try_recv().ok()).map(|pulse| pulse.number).collect()
    }

    #[test]
    fn a_pulse_has_its_recorded_bytes_and_is_shorter_than_any_quic_packet() {
        assert_eq!(data_encoding::HEXLOWER.encode(&sealed(1, 300)), "07ac02001e0e65d47bba5727");
        assert_eq!(sealed(1, u64::MAX).len(), PULSE_BYTES_MAX);
    }

    #[test]
    fn only_intact_pulses_reach_the_reader_with_their_key() {
        let readers = PulseReaders::default();
        let mut first = readers.insert(key(1));
        let mut second = readers.insert(key(2));
        let intact = sealed(1, 300);
        for at in 0..intact.len() {
            let mut damaged = intact.clone();
            damaged[at] ^= 1;
            readers.deliver(&damaged);
            readers.deliver(&intact[..at]);
        }
        readers.deliver(&sealed(3, 300));
        assert_eq!((numbers(&mut first), numbers(&mut second)), (vec![], vec![]));
        readers.deliver(&intact);
        assert_eq!((numbers(&mut first), numbers(&mut second)), (vec![300], vec![]));
    }

    #[test]
    fn reordered_pulses_count_and_replayed_ones_do_not() {
        let readers = PulseReaders::default();
        let mut pulses = readers.insert(key(1));
        for number in [5, 5, 3, 6, 3, 5, 100, 6, 36, 37, 37, u64::MAX, 100] {
            readers.deliver(&sealed(1, number));
        }
        assert_eq!(numbers(&mut pulses), [5, 3, 6, 100, 37, u64::MAX]);
    }
}
