//! Resolves the DNS names of a topology with the system's resolver.
//!
//! Only a process's first lookup of a name blocks. Later ones return the last result and refresh it on another thread,
//! because gateways and clients read the topology again during a failover, when the name server may be down too.

use std::collections::BTreeMap;
use std::net::{IpAddr, ToSocketAddrs};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use gaggle_base::topology::shared::{Layers, Resolved};
use gaggle_base::topology::{Settings, Topology, TopologyError};

/// The age at which a result is refreshed.
const REFRESH_AGE: Duration = Duration::from_secs(1);

/// The last known addresses of each name.
struct Cache(Mutex<BTreeMap<String, Cached>>);

#[derive(Default)]
struct Cached {
    ips: Vec<IpAddr>,
    /// When the last lookup ended; `None` while one is running.
    checked: Option<Instant>,
}

/// Parses the text of a topology file and resolves its DNS names. `file_name` appears in the error only.
pub fn parse_topology(text: &str, file_name: &str) -> Result<(Topology, Settings), TopologyError> {
    let (topology, settings) = Topology::parse_with_settings(text, file_name)?;
    Ok((settings.resolved(&topology, lookup), settings))
}

/// Like [`parse_topology`], with the cluster's settings applied and paths expanded.
pub fn effective_topology(layers: &Layers, file_name: &str) -> Result<(Topology, Settings), TopologyError> {
    let Resolved { topology, settings, .. } = layers.resolve(file_name)?;
    Ok((settings.resolved(&topology, lookup), settings))
}

/// The last known addresses of a DNS name; none if it has never resolved.
pub fn lookup(name: &str) -> Vec<IpAddr> {
    static CACHE: Cache = Cache(Mutex::new(BTreeMap::new()));
    CACHE.get(name, REFRESH_AGE, |name| {
        (name, 0).to_socket_addrs().into_iter().flatten().map(|addr| addr.ip()).collect()
    })
}

impl Cache {
    fn entries(&self) -> MutexGuard<'_, BTreeMap<String, Cached>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn get(
        &'static self,
        name: &str,
        age: Duration,
        resolve: impl FnOnce(&str) -> Vec<IpAddr> + Send + 'static,
    ) -> Vec<IpAddr> {
        let mut entries = self.entries();
        let Some(cached) = entries.get_mut(name) else {
            drop(entries);
            return self.store(name, resolve(name));
        };
        if let Some(checked) = cached.checked.take_if(|checked| checked.elapsed() >= age) {
            let name = name.to_owned();
            let thread = std::thread::Builder::new().name("resolver".to_owned());
            if thread.spawn(move || self.store(&name, resolve(&name))).is_err() {
                cached.checked = Some(checked);
            }
        }
        cached.ips.clone()
    }

    /// Records the end of a lookup. A failed one keeps the earlier addresses.
    fn store(&self, name: &str, ips: Vec<IpAddr>) -> Vec<IpAddr> {
        let mut entries = self.entries();
        let cached = entries.entry(name.to_owned()).or_default();
        if !ips.is_empty() {
            cached.ips = ips;
        }
        cached.checked = Some(Instant::now());
        cached.ips.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_resolver_that_hangs_or_fails_leaves_the_last_address() {
        static CACHE: Cache = Cache(Mutex::new(BTreeMap::new()));
        let old = IpAddr::from([192, 0, 2, 1]);
        let new = IpAddr::from([192, 0, 2, 2]);
        assert_eq!(CACHE.get("a", Duration::ZERO, move |_| vec![old]), [old]);
        let (release, hangs) = std::sync::mpsc::channel::<()>();
        assert_eq!(CACHE.get("a", Duration::ZERO, move |_| hangs.recv().map_or(Vec::new(), |()| vec![old])), [old]);
        assert_eq!(CACHE.get("a", Duration::ZERO, move |_| vec![new]), [old], "one lookup at a time");
        drop(release);
        let deadline = Instant::now() + Duration::from_secs(60);
        while CACHE.get("a", Duration::ZERO, move |_| vec![new]) == [old] {
            assert!(Instant::now() < deadline);
            std::thread::sleep(Duration::from_millis(1));
        }
        assert_eq!(CACHE.get("a", Duration::MAX, |_| Vec::new()), [new]);
    }
}
