//! `config`.

mod change;
mod show;

use std::path::PathBuf;

use clap::{Args, Subcommand};
use serde_json::json;

use crate::context::{Context, TopologyFile};
use crate::failure::Failure;
use crate::runner::{CliCommand, interruptible, on_one_thread};
use change::ChangeOptions;

/// Show and change the cluster's settings, or validate a topology file
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  gaggle config set people.registration open\n  gaggle config check topology/lenss.toml"
)]
pub(crate) struct Config {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Show settings and where they come from, but no secrets
    #[command(after_help = "Examples:\n  gaggle config get\n  gaggle config get people.registration")]
    Get {
        /// A key, or a table such as `email`; by default all
        key: Option<String>,
    },
    /// Change settings on every host, and wait until they are in effect
    #[command(
        after_help = "Examples:\n  gaggle config set people.registration open\n  gaggle config set email.username social email.password -"
    )]
    Set {
        /// Keys of the topology file, each followed by its value; `-` reads a value from standard input
        #[arg(required = true, num_args = 2.., value_names = ["KEY", "VALUE"], allow_negative_numbers = true)]
        pairs: Vec<String>,
        #[command(flatten)]
        options: ChangeOptions,
    },
    /// Remove settings from every host
    #[command(after_help = "Example:\n  gaggle config unset alerts.webhook")]
    Unset {
        /// Keys, or tables such as `email`
        #[arg(required = true, value_name = "KEY")]
        keys: Vec<String>,
        #[command(flatten)]
        options: ChangeOptions,
    },
    /// Validate a topology file and print its hash, which must match on all hosts
    #[command(after_help = "Example:\n  gaggle config check topology/lenss.toml")]
    Check {
        /// The topology file; by default, the one that other commands use
        file: Option<PathBuf>,
    },
}

impl CliCommand for Config {
    fn run(self, context: &Context) -> Result<(), Failure> {
        match self.action {
            Action::Get { key } => on_one_thread(interruptible(show::get(context, key.as_deref()))),
            Action::Set { pairs, options } => options.apply(context, &change::to_set(&pairs)?),
            Action::Unset { keys, options } => options.apply(context, &change::to_unset(&keys)?),
            Action::Check { file } => check(context, file),
        }
    }
}

fn check(context: &Context, file: Option<PathBuf>) -> Result<(), Failure> {
    let file = file.map_or_else(|| context.topology(), |path| Ok(TopologyFile::read(&path)?))?;
    show::report_overridden(context, &file);
    let topology = &file.topology;
    let cluster = &topology.cluster;
    let ack = topology.ack;
    let hash = format!("{:08x}", file.settings.unresolved(topology).hash());
    let hosts = topology.hosts.len();
    let processes = topology.processes().count();
    let value =
        json!({"cluster": cluster, "hosts": hosts, "processes": processes, "ack": ack.to_string(), "hash": hash});
    let removals = file.retention_warnings();
    let file = file.shown();
    let text =
        format!("{file}: valid: cluster {cluster}, {hosts} hosts, {processes} processes, ack {ack}, hash {hash}");
    context.output.print(value, &[vec![text], removals].concat().join("\n"))
}
