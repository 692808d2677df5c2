//! Runs a process inside another program, as `tests/turmoil` and `tests/api` do. It has the usual driver and tasks, but
//! uses the program's socket and store, and the clock of its tokio runtime, which may be paused.
//!
//! Such a process is alone on its host, because only the kernel can report the death of a sibling. It has no pid file,
//! no signals and no supervisor. Writes to the store take no simulated time.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use tokio::sync::mpsc;

use super::monitoring;
use super::outcome::Outcome;
use super::process::{LocalProcess, NodeOptions, RunError, node_config, start_error};
use super::system::clock::Clock;
use super::tasks::{self, Tasks};
use super::writer::RunIn;
use crate::files::{FileServer, Files};
use crate::store::Store;
use gaggle_base::time::Wall;
use gaggle_client::MemoryConnection;
use gaggle_net::{CloseCode, Keyring, NodeEndpoint};

/// What the program provides.
pub struct Resources {
    /// Where the process listens, with its key.
    pub endpoint: NodeEndpoint,
    /// The store of its host.
    pub store: Arc<dyn Store>,
    /// The public keys of all processes.
    pub keyring: Keyring,
}

/// What a process needs to serve a gateway in the same program.
pub struct GatewayResources {
    /// The connections to its [`MemoryBackend`](gaggle_client::MemoryBackend).
    pub connections: mpsc::Receiver<MemoryConnection>,
    /// The media of its host.
    pub files: Files,
    /// How far its wall clock is ahead of the machine's, in microseconds.
    pub skipped_us: &'static AtomicU64,
    /// On a paused runtime, the date at which it starts. It then uses no thread, and serves no media.
    pub virtual_start: Option<Wall>,
}

/// Runs a process that is alone on its host, until it shuts down or fails. Dropping the future is a crash.
pub async fn run_embedded(options: &NodeOptions, resources: Resources) -> Result<(), RunError> {
    run_embedded_with(options, resources, None).await
}

/// Like [`run_embedded`], and may serve a gateway.
pub async fn run_embedded_with(
    options: &NodeOptions,
    resources: Resources,
    gateway: Option<GatewayResources>,
) -> Result<(), RunError> {
    let process = LocalProcess::find(options)?;
    let Resources { endpoint, store, keyring } = resources;
    let mut setup = tasks::Setup {
        config: node_config(options, &*store)?,
        endpoint: endpoint.clone(),
        store,
        keyring,
        clock: Clock::start(),
        writer: RunIn::Task,
        files: None,
        memory: None,
    };
    let has_gateway = gateway.is_some();
    if let Some(GatewayResources { connections, files, skipped_us, virtual_start }) = gateway {
        if virtual_start.is_none() {
            setup.files = Some(FileServer::new(files, &setup.store));
            // In real time, a large batch must not delay the responses to probes.
            setup.writer = RunIn::Thread;
        }
        setup.memory = Some(connections);
        setup.clock.skipped_us = Some(skipped_us);
        setup.clock.virtual_start = virtual_start;
    }
    let tasks = tasks::start(setup, &process.host, &process.data, std::iter::empty()).map_err(start_error)?;
    let Tasks { driver, first, cancel, tracker, events } = tasks;
    if has_gateway {
        tracker.spawn(cancel.clone().run_until_cancelled_owned(monitoring::run(None, options.id, events)));
    }
    let _stop_tasks = cancel.drop_guard();
    let outcome = driver.run(first).await;
    endpoint.close(CloseCode::Goodbye, "");
    match outcome {
        Outcome::ShutDown | Outcome::Aborted => Ok(()),
        Outcome::Failed(reason) | Outcome::Damaged(reason) => Err(RunError::Failed(reason)),
    }
}
