//! Runs a process inside another program: the same driver and tasks, with the program's socket and store, and by the
//! clock of its tokio runtime, which may be paused. `tests/turmoil` does this.
//!
//! Such a process is alone on its host, because only the kernel can report deaths of others. It has no pid file, no
//! signals and no supervisor. Writes to the store take no time.

use std::sync::Arc;

use super::clock::Clock;
use super::outcome::Outcome;
use super::process::{LocalProcess, NodeOptions, RunError, node_config, start_error};
use super::tasks::{self, Tasks};
use super::writer::RunIn;
use crate::store::Store;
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

/// Runs a process that is alone on its host, until it shuts down or fails. Dropping the future is a crash.
pub async fn run_embedded(options: &NodeOptions, resources: Resources) -> Result<(), RunError> {
    let process = LocalProcess::find(options)?;
    let Resources { endpoint, store, keyring } = resources;
    let setup = tasks::Setup {
        config: node_config(options, &*store)?,
        endpoint: endpoint.clone(),
        store,
        keyring,
        clock: Clock::start(),
        writer: RunIn::Task,
        files: None,
    };
    let tasks = tasks::start(setup, &process.host, &process.data, std::iter::empty()).map_err(start_error)?;
    let Tasks { driver, first, cancel, .. } = tasks;
    let _stop_tasks = cancel.drop_guard();
    let outcome = driver.run(first).await;
    endpoint.close(CloseCode::Goodbye, "");
    match outcome {
        Outcome::ShutDown | Outcome::Aborted => Ok(()),
        Outcome::Failed(reason) | Outcome::Damaged(reason) => Err(RunError::Failed(reason)),
    }
}
