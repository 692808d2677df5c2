//! `admin`: new accounts, and the roles that let users manage the site in the web UI.

use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::json;

use crate::commands::account::device::{login_link, new_code};
use crate::context::{Context, TopologyFileExt as _};
use crate::failure::Failure;
use crate::output::rfc3339;
use crate::runner::{CliCommand, as_operator};
use crate::session::Session;
use gaggle_base::id::UserName;
use gaggle_client::v2::admin_model::{AccountFilter, AccountView};
use gaggle_client::v2::{NewAccount, Role, TimeRange, reads};
use gaggle_web::oauth::mail;

/// How long the first login code of a new account is valid.
const LOGIN_LIFETIME: Duration = Duration::from_hours(7 * 24);

/// Create accounts, and grant, revoke and list the admin and moderator roles (operators only)
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gaggle admin grant ann\n  gaggle admin list")]
pub(crate) struct Admin {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Create an account, and print the link and the code for its first login
    #[command(
        after_help = "Examples:\n  gaggle admin create maria --email maria@example.org\n  gaggle admin create weather --bot"
    )]
    Create {
        /// A user name
        name: UserName,
        /// Its e-mail address, which counts as confirmed and is told of the account
        #[arg(long, value_name = "ADDRESS")]
        email: Option<String>,
        /// Mark it as a bot, which may have a password even with sso.only
        #[arg(long)]
        bot: bool,
    },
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
            Action::Create { name, email, bot } => {
                let email = email.map(|typed| mail::read_address(&typed)).transpose();
                let email = email.map_err(|_| Failure::usage("--email needs an address such as maria@example.org"))?;
                let until = session.client().time_in(LOGIN_LIFETIME);
                create(context, session, &NewAccount { name, email, is_bot: bot, by: None, code: new_code(4)?, until })
                    .await
            }
            Action::Grant { name, moderator } => {
                set(session, name, Some(if moderator { Role::Moderator } else { Role::Admin })).await
            }
            Action::Revoke { name } => set(session, name, None).await,
            Action::List => list(session).await,
        })
    }
}

async fn create(context: &Context, session: &Session, account: &NewAccount) -> Result<(), Failure> {
    let NewAccount { name, code, until, .. } = account;
    let file = context.topology()?;
    let client = session.client();
    let user = client.create_account(account).await?;

    let page = file.page_url(|_| true);
    let mut lines = vec![format!("created {name}, who can log in on one device within 7 days:")];
    let url = page.as_ref().map(|page| login_link(page, name.as_str(), code));
    lines.extend(url.iter().map(|url| format!("  {url}")));
    lines.push(format!("  gaggle login {name} --code {code}"));
    let mail_base = page.filter(|_| account.gets_welcome(&file.settings));
    if let Some(base) = &mail_base {
        client.enqueue(mail::welcome(user, name.as_str(), base, client.time())).await?;
        lines.push("an e-mail says how to choose a password".to_owned());
    }
    let value =
        json!({"name": name, "code": code, "url": url, "until": rfc3339(*until), "mailed": mail_base.is_some()});
    session.output().print(value, &lines.join("\n"))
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
