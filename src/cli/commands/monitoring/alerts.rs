//! `alerts`.

use clap::{Args, Subcommand};
use serde_json::json;

use crate::context::Context;
use crate::display::escape::escape;
use crate::failure::Failure;
use crate::runner::{CliCommand, as_operator};
use gaggle_node::files::EventFolder;
use gaggle_web::{ChannelTest, Channels};

/// Check that alerts reach you
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  gaggle alerts test")]
pub(crate) struct Alerts {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Send a test from this machine to the webhook, the monitor and each admin's e-mail address
    #[command(after_help = "It fails if a channel does, or if there is none.\n\nExample:\n  gaggle alerts test")]
    Test,
}

impl CliCommand for Alerts {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let Action::Test = self.action;
        let file = context.topology()?;
        as_operator(context, async |session| {
            let host = file.hosts_here().pop().ok_or_else(|| Failure::usage("run this on a machine of the cluster"))?;
            let client = session.client().clone();
            let events = EventFolder::new(&file.place(host).folder(), host);
            let results =
                Channels { client, topology: &file.topology, settings: &file.settings, events }.test().await?;
            if results.is_empty() {
                return Err(Failure::failed("no channel for alerts is in effect")
                    .hint("set alerts.webhook, alerts.ping or email.smtp with `gaggle config set`"));
            }
            for ChannelTest { channel, error } in &results {
                let outcome = error.as_ref().map_or("sent".to_owned(), |error| format!("failed: {}", escape(error)));
                let value = json!({"channel": channel, "ok": error.is_none(), "error": error});
                context.output.print(value, &format!("{channel}: {outcome}"))?;
            }
            match results.iter().filter(|result| result.error.is_some()).count() {
                0 => Ok(()),
                failed => Err(Failure::failed(format!("{failed} of {} channels failed", results.len()))
                    .hint("correct them with `gaggle config set`, and test again")),
            }
        })
    }
}
