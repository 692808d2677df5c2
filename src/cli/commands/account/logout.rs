//! `logout`.

use clap::Args;
use serde_json::json;

use crate::context::Context;
use crate::failure::Failure;
use crate::runner::CliCommand;
use gaggle_base::id::UserName;

/// Log out of the current profile; its key stays on this machine
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  gaggle logout")]
pub(crate) struct Logout {}

impl CliCommand for Logout {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let current = context.profiles.current()?.map(|name| name.folded());
        if let Some(name) = context.options.profile.as_ref().filter(|name| Some(name.folded()) != current) {
            let hint = "only the current profile can be logged out: see `gaggle profiles`";
            return Err(Failure::usage(format!("{name} is not the current profile")).hint(hint));
        }
        let left = context.profiles.clear_current()?;
        // A login takes the person's name, not the profile's.
        let profile = left.as_ref().and_then(|name| Some(context.profiles.find(name).ok()??.file));
        let text = match &left {
            Some(name) => {
                let person = profile.as_ref().map_or(name, |profile| &profile.name);
                // Without the file, a login could go to another cluster.
                let file = profile.as_ref().and_then(|profile| profile.topology.as_ref());
                let cluster = file.map(|file| format!(" --topology {}", file.display())).unwrap_or_default();
                format!("{name} is logged out; the key stays on this machine (gaggle login {person}{cluster})")
            }
            None => "you were not logged in".to_owned(),
        };
        context.tell_if_overruled(None);
        context.output.print(json!({"name": left.as_ref().map(UserName::as_str)}), &text)
    }
}
