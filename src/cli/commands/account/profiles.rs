//! `profiles`.

use clap::Args;
use serde_json::json;

use crate::context::Context;
use crate::display::escape::escape;
use crate::failure::Failure;
use crate::runner::CliCommand;
use gaggle_base::id::UserId;

/// List the login profiles on this machine
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  gaggle profiles --json")]
pub(crate) struct ListProfiles {}

impl CliCommand for ListProfiles {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let current = context.profiles.current()?.map(|name| name.folded());
        let all = context.profiles.all()?;
        let columns = all.iter().map(|found| found.name.as_str().len()).max().unwrap_or_default();
        for found in &all {
            let profile = found.profile.as_ref().ok();
            // A second cluster's profile is called otherwise than its person.
            let own = profile.map(|profile| &profile.file.name).filter(|own| own.folded() == found.name.folded());
            let name = own.unwrap_or(&found.name);
            let is_current = current.as_deref() == Some(found.name.folded().as_str());
            // A profile that cannot be read is shown with the reason: people look here for what is wrong.
            let user = found.profile.as_ref().map_err(Clone::clone).and_then(|profile| {
                Context::identity(profile).map(|identity| UserId::of(&identity.public_key()).to_string())
            });
            let cluster = profile.map(|profile| profile.file.cluster.as_str());
            let value = json!({"name": name.as_str(), "user": user.as_ref().ok(),
                               "cluster": cluster, "current": is_current});
            let mark = if is_current { "*" } else { " " };
            let shown = user.unwrap_or_else(|failure| failure.message);
            context.output.print(
                value,
                &format!("{mark} {:columns$}  {}  {}", name.as_str(), cluster.unwrap_or("?"), escape(&shown)),
            )?;
        }
        if all.is_empty() && !context.output.is_json() {
            context.output.notice("no-profiles", "no profiles on this machine; create one: gaggle login NAME");
        }
        Ok(())
    }
}
