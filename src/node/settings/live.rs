//! The settings that a running process applies without a restart.
//!
//! Their readers, such as the gateway, run under [`follow`], which starts their work again with the new values. The
//! other settings configure the node or its sockets, and still restart the process.

use std::convert::Infallible;
use std::sync::LazyLock;

use tokio::sync::watch;

use gaggle_base::topology::{Settings, Topology};

/// What this process runs with, if that has changed since its start.
static CURRENT: LazyLock<watch::Sender<Option<(Topology, Settings)>>> = LazyLock::new(watch::Sender::default);

/// Replaces the values that need no restart with those of `new`.
pub(crate) fn update((topology, settings): (&mut Topology, &mut Settings), new: (&Topology, &Settings)) {
    let contact = new.0.web.contact.clone();
    let new = new.1.clone();
    topology.web.contact = contact;
    settings.engine = new.engine;
    settings.email = new.email;
    settings.sso = new.sso;
    settings.translation = new.translation;
    settings.alerts = new.alerts;
    settings.federation = new.federation;
    settings.backup = new.backup;
    settings.is_drill = new.is_drill;
    settings.backup_credentials_hash = new.backup_credentials_hash;
    settings.allows_private_outbound = new.allows_private_outbound;
    settings.holds_waves = new.holds_waves;
    settings.has_link_previews = new.has_link_previews;
}

/// Passes changed settings to everything that follows them.
pub(crate) fn publish(topology: &Topology, settings: &Settings) {
    CURRENT.send_replace(Some((topology.clone(), settings.clone())));
}

/// Runs `work` with the current settings. At each change it is dropped, unless it has finished, and runs again. `start`
/// is what the process started with.
pub async fn follow<F: Future>(
    start: (Topology, Settings),
    mut work: impl FnMut(Topology, Settings) -> F,
) -> Infallible {
    let mut changes = CURRENT.subscribe();
    loop {
        let (topology, settings) = changes.borrow_and_update().as_ref().unwrap_or(&start).clone();
        let running = work(topology, settings);
        let idle_afterwards = async {
            running.await;
            std::future::pending::<Infallible>().await
        };
        // The sender is static, so `changed` cannot fail.
        tokio::select! {
            never = idle_afterwards => return never,
            _ = changes.changed() => {}
        }
    }
}
