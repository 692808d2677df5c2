//! `drain`.

use clap::Args;
use serde_json::json;

use crate::context::{Context, TopologyFileExt as _};
use crate::failure::{Failure, Kind};
use crate::runner::{CliCommand, as_operator};
use gaggle_base::id::ProcessId;
use gaggle_client::Life;

/// Move a process's duties and clients to other processes
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  gaggle drain W5")]
pub(crate) struct Drain {
    /// The id of the process in the topology file
    id: ProcessId,
}

impl CliCommand for Drain {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let id = self.id;
        if let Some(file) = &context.target()?.file {
            file.check_process(id)?;
        }
        as_operator(context, async |session| {
            // To wait for its answer would take seconds. If its whole host seems down, only the way to there may be.
            let status = session.client().status().await?;
            let mut processes = status.hosts.iter().filter(|host| host.up).flat_map(|host| &host.processes);
            if processes.any(|process| process.id == id && matches!(process.life, Life::Dead | Life::Left)) {
                return Err(Failure::new(
                    Kind::Unreachable,
                    format!("{id} is not running, so there is nothing to drain"),
                ));
            }
            session.client().drain(id).await?;
            context
                .output
                .print(json!({"draining": id.to_string()}), &format!("{id} is handing over its duties and clients"))
        })
    }
}
