//! `keepalived`.

use std::net::IpAddr;
use std::path::PathBuf;

use clap::{Args, Subcommand};
use serde_json::json;

use crate::context::Context;
use crate::failure::Failure;
use crate::runner::CliCommand;
use gaggle_base::id::HostId;
use gaggle_ops::keepalived::{configuration, guard};

/// Print keepalived's configuration for this machine
#[derive(Debug, Args)]
#[command(
    disable_help_subcommand = true,
    after_help = "`gaggle init` writes it too.\n\nExample:\n  gaggle keepalived > /etc/gaggle/keepalived.conf"
)]
pub(crate) struct Keepalived {
    #[command(subcommand)]
    internal: Option<Internal>,
}

/// Installed configurations contain these command lines, so they must keep working.
#[derive(Debug, Subcommand)]
enum Internal {
    /// Keep keepalived from taking an address that another machine holds
    #[command(hide = true, after_help = "Example:\n  gaggle keepalived guard a eth0 192.0.2.100 /run/gaggle.fifo")]
    Guard {
        /// This machine's host
        host: HostId,
        /// The network interface
        interface: String,
        /// The floating address
        floating: IpAddr,
        /// The FIFO to which keepalived writes its state
        fifo: PathBuf,
    },
}

impl CliCommand for Keepalived {
    fn run(self, context: &Context) -> Result<(), Failure> {
        if let Some(Internal::Guard { host, interface, floating, fifo }) = self.internal {
            return guard(host, &interface, floating, &fifo)
                .map_err(|error| Failure::failed(format!("cannot guard {floating}: {error}")));
        }
        let file = context.topology()?;
        let [host] = file.hosts_here()[..] else {
            return Err(Failure::usage("run this on a machine with exactly one host of the cluster"));
        };
        let text =
            configuration(&file.topology, &file.settings, host).map_err(|error| Failure::usage(error.to_string()))?;
        context.output.print(json!({"configuration": text}), text.trim_end())
    }
}
