//! `host`.

use std::net::IpAddr;
use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::{Value, json};

use crate::context::{Context, TopologyFile};
use crate::failure::Failure;
use crate::folder_owner::FolderOwner;
use crate::output::{Output, rfc3339};
use crate::runner::{CliCommand, as_operator, interruptible, on_one_thread};
use crate::table::table_within;
use gaggle_base::id::HostId;
use gaggle_base::time::{DAY, Wall};
use gaggle_engine::hosts::Member;
use gaggle_ops::hosts::address::{NewAddress, Saved, normalized};
use gaggle_ops::hosts::admin::{Caution, Hosts, check_managed, short_id};

/// The longest life of a token.
const LIFETIME_DAYS_MAX: u32 = 7;

/// Add, list, move and remove the hosts of a cluster that `gaggle init` created
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gaggle host add\n  gaggle host list")]
pub(crate) struct Host {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Print the command for a new machine, with a single-use token
    #[command(after_help = "Examples:\n  gaggle host add --count 2\n  gaggle host add --replace b")]
    Add(Add),
    /// List the hosts and the open tokens
    #[command(after_help = "Example:\n  gaggle host list")]
    List,
    /// Remove a host permanently, and revoke its keys and tokens
    #[command(after_help = "Example:\n  gaggle host remove c")]
    Remove {
        /// The host's name, or a machine's id from `gaggle host list`
        host: HostId,
        #[command(flatten)]
        force: ForceOption,
    },
    /// Move a host to another address, with its keys and data
    #[command(
        after_help = "Give the machine its new address first. Its host may be running or stopped.\n\nExample:\n  gaggle host set-address b 10.9.0.12"
    )]
    SetAddress {
        /// The host's name
        host: HostId,
        /// The IP address or DNS name at which the other machines reach it
        address: String,
        /// The IP address to bind, behind NAT or in a container
        #[arg(long, value_name = "IP")]
        listen: Option<IpAddr>,
        /// The IP address at which apps reach it
        #[arg(long, value_name = "IP")]
        public_address: Option<IpAddr>,
    },
}

#[derive(Debug, Args)]
struct Add {
    /// The new host's name; by default the next free letter
    #[arg(conflicts_with_all = ["replace", "count"])]
    host: Option<HostId>,
    /// Remove this host first, and give its name to the new machine
    #[arg(long, value_name = "NAME", conflicts_with = "count")]
    replace: Option<HostId>,
    /// How many machines to add
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..16))]
    count: u8,
    /// How long a token is valid, at most 7d
    #[arg(long, value_name = "TIME", default_value = "1h", value_parser = lifetime)]
    expires: Duration,
    #[command(flatten)]
    force: ForceOption,
}

#[derive(Debug, Args)]
struct ForceOption {
    /// Remove the host although others are down or lack its data
    #[arg(long)]
    force: bool,
}

/// Parses `90s`, `15m`, `1h` or `2d`.
fn lifetime(text: &str) -> Result<Duration, &'static str> {
    let lifetime = gaggle_base::convert::duration(text);
    lifetime
        .filter(|lifetime| lifetime.as_secs() > 0 && *lifetime <= DAY * LIFETIME_DAYS_MAX)
        .ok_or("must be a time from 1s to 7d, such as 15m or 1h")
}

impl CliCommand for Host {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let file = context.topology()?;
        let output = context.output;
        check_managed(&file)?;
        match self.action {
            Action::Add(add) => with_hosts(context, &file, async |hosts| add.run(hosts, output).await),
            Action::List => with_hosts(context, &file, async |hosts| list(hosts, output)),
            Action::Remove { host, force } => with_hosts(context, &file, async |hosts| {
                hosts.remove(host, force.caution()).await?;
                output.print(json!({"removed": host.to_string()}), &format!("removed {host}"))
            }),
            Action::SetAddress { host, address, listen, public_address: public } => {
                on_one_thread(interruptible(set_address(context, &file, NewAddress { host, address, listen, public })))
            }
        }
    }
}

/// Runs a command that needs the running cluster.
fn with_hosts(
    context: &Context,
    file: &TopologyFile,
    command: impl AsyncFnOnce(&mut Hosts<'_>) -> Result<(), Failure>,
) -> Result<(), Failure> {
    as_operator(context, async move |session| command(&mut Hosts::read(session.client(), file).await?).await)
}

async fn set_address(context: &Context, file: &TopologyFile, new: NewAddress) -> Result<(), Failure> {
    let _owner = FolderOwner::assume(&file.path)?;
    let is_shared = new.save(file, context.options.timeout).await? == Saved::InCluster;
    if !is_shared {
        let message = "no host responds, so only this machine knows the address: start it, and run the same command on \
                       each machine that it cannot reach";
        context.output.notice("offline", message);
    }
    let host = new.host.to_string();
    let address = normalized(&new.address);
    context.output.print(
        json!({"host": host, "address": address, "replicated": is_shared}),
        &format!("{host} is now at {address}"),
    )
}

impl Add {
    async fn run(&self, hosts: &mut Hosts<'_>, output: Output) -> Result<(), Failure> {
        if let Some(old) = self.replace {
            hosts.remove(old, self.force.caution()).await?;
            output.notice("removed", &format!("removed the old {old}"));
        }
        for _ in 0..self.count {
            let token = hosts.add(self.host.or(self.replace), self.expires).await?;
            let name = token.grant.name;
            let expires = rfc3339(Wall(token.grant.expires));
            let token = token.text();
            let command = format!("gaggle init --token {token} --address ADDRESS");
            let text = format!("on the machine for {name}, with its own address, before {expires}:\n  {command}");
            output.print(
                json!({"host": name.to_string(), "token": token, "command": command, "expires": expires}),
                &text,
            )?;
        }
        Ok(())
    }
}

impl ForceOption {
    fn caution(&self) -> Caution {
        if self.force { Caution::Force } else { Caution::Check }
    }
}

fn list(hosts: &Hosts<'_>, output: Output) -> Result<(), Failure> {
    let row = |member: &Member, state: &str| {
        let address = &member.machine.address;
        let port = member.machine.port;
        json!({"host": member.name.to_string(), "state": state, "address": address, "port": port, "id": short_id(member), "expires": null})
    };
    let membership = hosts.membership();
    let mut rows: Vec<Value> = membership.members.iter().map(|member| row(member, "member")).collect();
    rows.extend(membership.conflicts.iter().map(|conflict| row(&conflict.excluded, "conflict")));
    rows.extend(hosts.open_grants().into_iter().map(|grant| {
        let expires = rfc3339(Wall(grant.expires));
        json!({"host": grant.name.to_string(), "state": "invited", "address": null, "port": null, "id": null, "expires": expires})
    }));
    if output.is_json() {
        rows.into_iter().try_for_each(|row| output.print(row, ""))
    } else {
        output.line(&table_within(rows, None, &[]))
    }
}
