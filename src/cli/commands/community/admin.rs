//! `admin`: the roles that let users manage the site in the web UI.

use clap::{Args, Subcommand};
use serde_json::json;

use crate::context::Context;
use crate::failure::Failure;
use crate::runner::{CliCommand, as_operator};
use crate::session::Session;
use gaggle_client::v2::admin_model::{AccountFilter, AccountView};
use gaggle_client::v2::{Role, TimeRange, reads};

/// Grant, revoke and list the admin and moderator roles (operators only)
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gaggle admin grant ann\n  gaggle admin list")]
pub(crate) struct Admin {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Let a user manage the site in the web UI, under /admin
    #[command(after_help = "Examples:\n  gaggle admin grant ann\n  gaggle admin grant bob --moderator")]
    Grant {
        /// A user name
        name: String,
        /// Allow only moderation: no settings, announcements or roles
        #[arg(long)]
        moderator: bool,
    },
    /// Remove a user's role
    #[command(after_help = "Example:\n  gaggle admin revoke bob")]
    Revoke {
        /// A user name
        name: String,
    },
    /// List the admins and moderators
    #[command(after_help = "Example:\n  gaggle admin list")]
    List,
}

impl CliCommand for Admin {
    fn run(self, context: &Context) -> Result<(), Failure> {
        as_operator(context, async |session| match self.action {
            Action::Grant { name, moderator } => {
                set(session, name, Some(if moderator { Role::Moderator } else { Role::Admin })).await
            }
            Action::Revoke { name } => set(session, name, None).await,
            Action::List => list(session).await,
        })
    }
}

async fn set(session: &Session, name: String, role: Option<Role>) -> Result<(), Failure> {
    let AccountView { profile, .. } =
        session.client().read(reads::admin::account(session.local_name(&name).await)).await?;
    // An unreachable host may hold a grant that this one lacks, so a revocation is always sent.
    if role.is_none() || profile.role != role {
        let (event, op) = Role::change(profile.user, role);
        session.client().moderate(vec![event], vec![op]).await?;
    }
    let text = match role {
        Some(role) => format!("{} has the {} role", profile.name, role.name()),
        None => format!("{} has no role", profile.name),
    };
    session.output().print(json!({"name": profile.name, "role": role}), &text)
}

async fn list(session: &Session) -> Result<(), Failure> {
    let filter = AccountFilter { roles: Some(vec![Role::Moderator, Role::Admin]), ..AccountFilter::default() };
    let output = session.output();
    let mut range = TimeRange { limit: u32::MAX, ..TimeRange::default() };
    loop {
        let query = reads::admin::accounts(filter.clone(), range);
        let page = session.client().read(query).await?;
        if page.found.is_empty() && range.before.is_none() {
            output.aside("nobody has a role yet; grant one with: gaggle admin grant NAME");
        }
        for (at, AccountView { profile, .. }) in &page.found {
            let role = profile.role.map_or("", Role::name);
            output.print(json!({"name": profile.name, "role": role}), &format!("{} ({role})", profile.name))?;
            range.before = Some(*at);
        }
        if !page.is_full {
            return Ok(());
        }
    }
}
