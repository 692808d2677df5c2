//! Measures this machine's limits, which no system can exceed without weakening its guarantees.

use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Result;
use rustix::time::{ClockId, clock_gettime};

use crate::{Workload, load, quic};

const SYNCS: usize = 300;
const ECHO_TIME: Duration = Duration::from_secs(1);

/// The median time of one sync of 4 KiB more.
pub fn sync(folder: &Path) -> Result<Duration> {
    let mut file = File::create(folder.join("synced"))?;
    let mut times = Vec::new();
    for _ in 0..SYNCS {
        let started = Instant::now();
        file.write_all(&[1; 4096])?;
        file.sync_data()?;
        times.push(started.elapsed());
    }
    times.sort();
    Ok(times[SYNCS / 2])
}

/// The median time of 70 bytes over QUIC and back, and the processor time of both ends for that, in microseconds.
pub async fn echo() -> Result<(f64, f64)> {
    let used = || Duration::try_from(clock_gettime(ClockId::ProcessCPUTime));
    let (_server, connections) = quic::start(1).await?;
    let before = used()?;
    let figures = load::measure(connections, Workload::Post, 1, ECHO_TIME).await?;
    let echoes = figures.ops_per_s * ECHO_TIME.as_secs_f64();
    Ok((figures.p50_us, (used()? - before).as_secs_f64() * 1e6 / echoes))
}
