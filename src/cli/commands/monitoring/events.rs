//! `events`: prints the cluster's history.

use std::io::{IsTerminal, stdout};
use std::time::Duration;

use clap::Args;
use serde_json::json;

use crate::context::Context;
use crate::display::escape::escape;
use crate::failure::Failure;
use crate::output::Output;
use crate::runner::{CliCommand, interruptible, on_one_thread};
use gaggle_node::files::Recorded;
use gaggle_ops::clock::rfc3339;
use gaggle_ops::events::{EventReader, NewEvents};

/// The pause between two reads of `--follow`.
const POLL: Duration = Duration::from_secs(1);

/// Show the history of elections, outages, repairs and backups
#[derive(Debug, Args)]
#[command(
    after_help = "Run it on a machine of the cluster, as the user that runs the processes. It also works while the cluster is down.\n\nExample:\n  gaggle events --follow"
)]
#[expect(clippy::struct_excessive_bools, reason = "they are flags")]
pub(crate) struct Events {
    /// Keep printing new events until interrupted
    #[arg(long, short)]
    follow: bool,
    /// Include elections, which are otherwise left out on a terminal
    #[arg(long)]
    all: bool,
}

impl CliCommand for Events {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let mut reader = EventReader::new(&context.topology()?).ok_or_else(|| {
            Failure::identity("this command needs the private key of a cluster process")
                .hint("run it on a cluster machine, as the user that runs Gaggle, with --topology FILE")
        })?;
        let shows_all = self.all || context.output.is_json() || !stdout().is_terminal();
        let is_shown = |event: &&Recorded| shows_all || event.kind != "election";
        on_one_thread(interruptible(async {
            let mut responded = None;
            loop {
                let NewEvents { events, hosts } = reader.read().await;
                if responded.replace(hosts) != Some(0) && hosts == 0 {
                    context
                        .output
                        .notice("local-events", "no host responds: showing the events stored on this machine");
                }
                events.iter().filter(is_shown).try_for_each(|event| print(context.output, event))?;
                if !self.follow {
                    return Ok(());
                }
                tokio::time::sleep(POLL).await;
            }
        }))
    }
}

fn print(output: Output, event: &Recorded) -> Result<(), Failure> {
    let Recorded { host, kind, found, done, .. } = event;
    let time = rfc3339(event.time);
    let process = event.process.map(|process| process.to_string());
    let text = format!("{time}  {kind:8}  {host}  {}: {}", escape(found), escape(done));
    let value =
        json!({"time": time, "host": host.to_string(), "process": process, "kind": kind, "found": found, "done": done});
    output.print(value, &text)
}
