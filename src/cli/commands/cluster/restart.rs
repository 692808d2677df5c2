//! `restart`.

use clap::Args;
use serde_json::json;
use tokio::time::timeout;

use crate::context::{Context, TopologyFileExt as _};
use crate::failure::Failure;
use crate::output::read_or_not;
use crate::runner::{CliCommand, interruptible, on_one_thread};
use gaggle_node::runtime::LocalNode;

/// Restart this machine's processes, one at a time
#[derive(Debug, Args)]
#[command(
    after_help = "Use it after installing a new binary.\n\nExample:\n  gaggle restart --topology topology/spread.toml"
)]
pub(crate) struct Restart {}

impl CliCommand for Restart {
    fn run(self, context: &Context) -> Result<(), Failure> {
        on_one_thread(interruptible(restart(context)))
    }
}

async fn restart(context: &Context) -> Result<(), Failure> {
    let file = context.topology()?;
    let nodes = LocalNode::all(&file.topology, &file.base())
        .map_err(|error| Failure::failed(format!("cannot list the processes of {}: {error}", file.cluster())))?;
    if nodes.is_empty() {
        return Err(Failure::failed(format!("no process of {} is running on this machine", file.cluster()))
            .hint(format!("start them: {}", file.start_command(&file.hosts_here()))));
    }
    file.retention_warnings().iter().for_each(|removal| context.output.notice("retention", removal));
    for node in &nodes {
        let restarted = timeout(context.options.timeout, node.restart()).await;
        let why = match restarted {
            Ok(Ok(())) => None,
            Ok(Err(error)) => Some(error.to_string()),
            Err(_) => Some("it did not restart before the timeout".to_owned()),
        };
        if let Some(why) = why {
            let hint = "see its log; the remaining processes were not restarted";
            return Err(Failure::failed(format!("{} was not restarted: {why}", node.id)).hint(hint));
        }
        read_or_not(
            context.output.print(json!({"restarted": node.id.to_string()}), &format!("{} restarted", node.id)),
        )?;
    }
    // Each starts the file that it came from: it does not follow a link that leads elsewhere by now.
    let own = std::env::current_exe().ok();
    if let Some(other) = nodes.iter().filter_map(LocalNode::program).find(|program| Some(program) != own.as_ref()) {
        let message = format!(
            "the processes run {}, not this binary: to upgrade, install the new binary at that path",
            other.display()
        );
        context.output.notice("other-program", &message);
    }
    Ok(())
}
