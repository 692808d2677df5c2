//! The settings of QUIC for each kind of connection.

use std::sync::Arc;
use std::time::Duration;

use quinn::{AckFrequencyConfig, IdleTimeout, TransportConfig, VarInt};

use gaggle_base::limits;

/// The assumed round trip until one is measured. With the default of 333 ms, a lost first packet costs a second. If the
/// other side is further away, a packet is sent twice, which does no harm.
const INITIAL_RTT: Duration = Duration::from_millis(20);
/// Unidirectional streams: the two lanes of a link, and some more.
const UNI_STREAMS_MAX: u32 = 8;
/// Bytes of datagrams that may wait in each direction: about sixty heartbeats.
const DATAGRAM_BUFFER_BYTES: usize = 64 << 10;
/// Between processes, a packet counts as lost when this many later ones have been acknowledged. With the default of 3,
/// reordered packets look lost. The congestion window then shrinks to two packets, heartbeats are delayed, and a
/// healthy host seems down.
const PACKET_THRESHOLD: u32 = 32;
/// It also counts as lost when a later one has been acknowledged and this many round trips have passed. The default is
/// 9/8. So a real loss is noticed at most one round trip later.
const TIME_THRESHOLD: f32 = 2.0;
/// The other side sends an acknowledgement for this many packets, or after 25 ms. With the default of 1, every second packet costs one, and
/// two wake-ups: between processes only one side of a connection talks, and a timeline has four packets. This must stay below the smallest
/// congestion windows of a link that works.
const UNACKNOWLEDGED_MAX: u32 = 7;

/// Bytes on all streams of a connection that have arrived and were not read. The default is no limit.
pub(super) const RECEIVE_WINDOW_BYTES: u32 = 8 << 20;
/// The same until the other side has proved that it is a process of the cluster: a window cannot be taken back.
const STRANGER_WINDOW_BYTES: u32 = 128 << 10;

/// For accepted connections. Nobody knows yet whether it is a peer or a client, so this allows what either needs. The
/// shorter idle timeout of both sides applies, so a peer gets its own.
pub(crate) fn accepting() -> Arc<TransportConfig> {
    let mut config = base(limits::CLIENT_IDLE_TIMEOUT);
    config.receive_window(VarInt::from_u32(STRANGER_WINDOW_BYTES));
    config.ack_frequency_config(Some(few_acknowledgements()));
    Arc::new(config)
}

/// For connections to a peer. They need no keep-alives, because there are heartbeats.
pub(crate) fn peer() -> Arc<TransportConfig> {
    let mut config = base(limits::PEER_IDLE_TIMEOUT);
    config.packet_threshold(PACKET_THRESHOLD);
    config.time_threshold(TIME_THRESHOLD);
    config.ack_frequency_config(Some(few_acknowledgements()));
    Arc::new(config)
}

/// For connections of a client: with keep-alives, and without datagrams or streams that the server opens.
pub(crate) fn client() -> Arc<TransportConfig> {
    let mut config = base(limits::CLIENT_IDLE_TIMEOUT);
    config.keep_alive_interval(Some(limits::CLIENT_IDLE_TIMEOUT / 3));
    config.datagram_receive_buffer_size(None);
    config.max_concurrent_uni_streams(VarInt::from_u32(0));
    Arc::new(config)
}

/// For connections that carry files. Keep-alives cover a slow sync, and an upload waits only seconds for a dead host.
pub(crate) fn files() -> Arc<TransportConfig> {
    let mut config = base(limits::PEER_IDLE_TIMEOUT * 2);
    config.keep_alive_interval(Some(limits::PEER_IDLE_TIMEOUT / 3));
    config.datagram_receive_buffer_size(None);
    Arc::new(config)
}

/// What the other side is asked for.
fn few_acknowledgements() -> AckFrequencyConfig {
    let mut config = AckFrequencyConfig::default();
    config.ack_eliciting_threshold(VarInt::from_u32(UNACKNOWLEDGED_MAX));
    config
}

/// Path MTU discovery and segmentation offload stay on: a fixed large MTU hangs, and offload halves the CPU time.
fn base(idle: Duration) -> TransportConfig {
    let mut config = TransportConfig::default();
    let idle_ms = u32::try_from(idle.as_millis()).unwrap_or(u32::MAX);
    config.max_idle_timeout(Some(IdleTimeout::from(VarInt::from_u32(idle_ms))));
    config.keep_alive_interval(None);
    config.max_concurrent_bidi_streams(VarInt::from_u32(limits::STREAMS_MAX));
    config.max_concurrent_uni_streams(VarInt::from_u32(UNI_STREAMS_MAX));
    config.datagram_receive_buffer_size(Some(DATAGRAM_BUFFER_BYTES));
    config.datagram_send_buffer_size(DATAGRAM_BUFFER_BYTES);
    config.receive_window(VarInt::from_u32(RECEIVE_WINDOW_BYTES));
    config.initial_rtt(INITIAL_RTT);
    config
}
