//! The number of cores that reader threads and gateways are sized for.

use std::num::NonZeroU8;
use std::sync::LazyLock;

/// The environment variable that overrides it.
const CORES: &str = "GAGGLE_CORES";

/// The cores that this process may use, within its CPU affinity and its cgroup's quota.
pub fn count() -> usize {
    static COUNT: LazyLock<usize> = LazyLock::new(|| {
        let given = std::env::var(CORES).ok().and_then(|text| {
            let invalid = |_: &_| tracing::warn!("ignoring {CORES}={text}: it must be a number from 1 to 255");
            text.parse::<NonZeroU8>().inspect_err(invalid).ok()
        });
        given.map(Into::into).or_else(|| std::thread::available_parallelism().ok()).map_or(1, usize::from)
    });
    *COUNT
}

/// Whether further threads can run in parallel. A host's gateway and its primary keep two cores busy with one thread each,
/// so there a handover between threads only adds its own cost.
pub fn has_spare() -> bool {
    count() > 2
}
