//! `config`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use serde_json::json;

use crate::context::{Context, TopologyFile};
use crate::failure::Failure;
use crate::runner::Verb;

/// Validate a topology file
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  gaggle config check topology/lenss.toml")]
pub(crate) struct Config {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Validate a topology file and print its hash, which must match on all hosts
    #[command(after_help = "Example:\n  gaggle config check topology/lenss.toml")]
    Check {
        /// The topology file; by default, the one that other commands use
        file: Option<PathBuf>,
    },
}

impl Verb for Config {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let Action::Check { file } = self.action;
        let file = file.map_or_else(|| context.topology(), |path| Ok(TopologyFile::read(&path)?))?;
        let topology = &file.topology;
        let (cluster, ack, hash) =
            (&topology.cluster, topology.ack, format!("{:08x}", file.settings.unresolved(topology).hash()));
        let (hosts, processes) = (topology.hosts.len(), topology.processes().count());
        let value =
            json!({"cluster": cluster, "hosts": hosts, "processes": processes, "ack": ack.to_string(), "hash": hash});
        let (removals, file) = (file.retention_warnings(), file.shown());
        let text =
            format!("{file}: valid: cluster {cluster}, {hosts} hosts, {processes} processes, ack {ack}, hash {hash}");
        context.output.print(value, &[vec![text], removals].concat().join("\n"))
    }
}
