//! Late packets: while a delay lasts, the switch redirects what comes in to one more port, a TAP device that this program
//! holds. It keeps each packet for a time of its own, so that packets overtake each other, and gives it back there.
//! (Few kernels of virtual machines have netem, the kernel's own means.)

use std::collections::BTreeMap;
use std::time::Duration;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{RngCore, SeedableRng};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep_until};
use tokio_tun::Tun;
use tokio_util::sync::CancellationToken;

/// The name of the device.
pub(crate) const DEVICE: &str = "delay0";
/// Packets that the kernel and we keep at most, each: thrice what two cores send in the longest delay.
const PACKETS_MAX: usize = 16_384;
/// More than any frame of a link has.
const PACKET_BYTES_MAX: usize = 2_048;

/// How late packets are, in milliseconds.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Delay {
    pub(crate) from: u32,
    pub(crate) to: u32,
}

/// Carries packets from the device and back, on a thread of its own with a high priority: among other tasks it would be
/// late by as much as the delays themselves.
#[derive(Debug)]
pub(crate) struct DelayDevice {
    stop: CancellationToken,
    ended: oneshot::Receiver<()>,
}

impl DelayDevice {
    /// Makes the device in the namespace of this program: it is to be moved to the switch's.
    pub(crate) async fn start(delay: Delay) -> Self {
        let stop = CancellationToken::new();
        let (opened, is_open) = oneshot::channel();
        let (end, ended) = oneshot::channel();
        let stopped = stop.clone();
        let carry = move || {
            // Only root may; without it, delays are less exact.
            let _ = rustix::process::nice(-20);
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
            runtime.block_on(async {
                let tap = Tun::builder().name(DEVICE).tap().build().unwrap().pop().unwrap();
                opened.send(()).unwrap();
                carry(&tap, delay, stopped).await;
            });
            let _ = end.send(());
        };
        std::thread::Builder::new().name(DEVICE.to_owned()).spawn(carry).unwrap();
        is_open.await.expect("a TAP device");
        Self { stop, ended }
    }

    /// Ends with the last packet; the device goes with it.
    pub(crate) async fn end(self) {
        self.stop.cancel();
        self.ended.await.expect("packets that were carried to the end");
    }
}

async fn carry(tap: &Tun, delay: Delay, stop: CancellationToken) {
    let mut random = ChaCha8Rng::seed_from_u64(0);
    let mut buffer = vec![0; PACKET_BYTES_MAX];
    let mut number = 0_u64;
    // By the time of going back; those of the same time in their order.
    let mut waiting = BTreeMap::<(Instant, u64), Vec<u8>>::new();
    loop {
        while let Some(first) = waiting.first_entry().filter(|first| first.key().0 <= Instant::now()) {
            tap.send(&first.remove()).await.unwrap();
        }
        let next = waiting.first_key_value().map(|((due, _), _)| *due);
        tokio::select! {
            // What has come already goes before the end.
            biased;
            read = tap.recv(&mut buffer) => {
                let bytes = read.unwrap();
                if waiting.len() < PACKETS_MAX {
                    let micros = 1_000 * delay.from + random.next_u32() % (1_000 * (delay.to - delay.from) + 1);
                    let due = Instant::now() + Duration::from_micros(u64::from(micros));
                    number += 1;
                    waiting.insert((due, number), buffer[..bytes].to_vec());
                }
            }
            () = sleep_until(next.unwrap_or_else(Instant::now)), if next.is_some() => {}
            () = stop.cancelled(), if next.is_none() => return,
        }
    }
}

/// Commands of `ip` that make the device a port of the switch. It learns no addresses and floods nothing, so that only
/// redirected packets come there.
pub(crate) fn setup() -> String {
    format!(
        "link set {DEVICE} master switch\n\
         link set {DEVICE} type bridge_slave learning off flood off mcast_flood off bcast_flood off\n\
         link set {DEVICE} txqueuelen {PACKETS_MAX}\nlink set {DEVICE} up\n"
    )
}

/// Commands of `nft` that redirect what comes in at these ports.
pub(crate) fn redirect(ports: &[String]) -> String {
    let ports = ports.join(", ");
    format!(
        "table netdev chaos {{ chain delays {{ type filter hook ingress devices = {{ {ports} }} priority 0; \
         ip protocol udp fwd to {DEVICE}; }}; }}\n"
    )
}

/// Commands of `nft` that end that.
pub(crate) const END_REDIRECT: &str = "delete table netdev chaos\n";
