//! `store accept`: declares a suspect store to be the site's.

use clap::{Args, Subcommand};
use serde_json::json;

use crate::context::Context;
use crate::failure::Failure;
use crate::folder_owner::FolderOwner;
use crate::input;
use crate::runner::{CliCommand, on_one_thread};
use gaggle_node::runtime::hosts_here;

const ACCEPT_HELP: &str = "Run it on the machine that the alarm in `gaggle status` names, once you are sure that no better data exists and that no copy of the site uses the same buckets. It lists what will be deleted, and asks.\n\nExample:\n  gaggle store accept";

/// Decide about a store that may be empty, rolled back or a copy
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  gaggle store accept")]
pub(crate) struct Store {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Continue with this data, and give up what it lacks
    #[command(after_help = ACCEPT_HELP)]
    Accept {
        /// Do not ask
        #[arg(long)]
        yes: bool,
    },
}

impl CliCommand for Store {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let Action::Accept { yes } = self.action;
        let file = context.topology()?;
        let places = Vec::from_iter(hosts_here(&file.topology, &file.base()).into_iter().map(|host| file.place(host)));
        if places.is_empty() {
            let hint = "start the host, and run this on its machine as root or as the user that runs its processes";
            return Err(Failure::usage("no store was found on this machine").hint(hint));
        }
        let found = Vec::from_iter(places.iter().map(|place| place.suspicion().all_open()));
        let lines = found.iter().flatten().map(|(sign, finding)| format!("{}: {}", finding.text, sign.consequence()));
        let lines = Vec::from_iter(std::collections::BTreeSet::from_iter(lines));
        if lines.is_empty() {
            return context.output.print(json!({"accepted": lines}), "nothing on this machine needs to be accepted");
        }
        if !yes {
            on_one_thread(input::confirm(context.output, lines.join("; ")))?;
        }
        for (place, findings) in places.iter().zip(found) {
            let _owner = FolderOwner::assume(&place.folder().join("store"))?;
            let suspicion = place.suspicion();
            for (sign, finding) in findings {
                suspicion.accept(sign, &finding.text);
                if suspicion.open(sign).is_some() {
                    let hint = "check the clock and the free space, and stop any copy of the site";
                    return Err(Failure::failed(format!("cannot accept that {}", finding.text)).hint(hint));
                }
            }
        }
        context.output.print(json!({"accepted": lines}), &format!("accepted this store\n{}", lines.join("\n")))
    }
}
