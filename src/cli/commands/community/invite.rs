//! `invite`: creates and revokes invites, and the login codes that recover an account.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use futures_util::future::try_join_all;
use serde_json::json;

use crate::commands::account::device::{login_link, new_code};
use crate::context::{Context, TopologyFileExt as _};
use crate::failure::{Failure, Kind, Retry};
use crate::output::rfc3339;
use crate::runner::{CliCommand, as_operator};
use crate::session::Session;
use gaggle_base::convert::text;
use gaggle_base::error::ErrorCode;
use gaggle_base::id::{InvalidName, UserId};
use gaggle_base::time::Wall;
use gaggle_base::topology::Registration;
use gaggle_client::read_code;
use gaggle_client::v2::Operation;
use gaggle_client::v2::access::{InviteTerms, Mail};
use gaggle_client::v2::admin_model::Event;
use gaggle_protocol::model::job::Task;
use gaggle_web::oauth::address_list;

/// The invites of a list that are queued at a time, so that they share their syncs.
const QUEUED_AT_ONCE: usize = 32;

/// Create an invite, or recover a user's account (operators only)
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  gaggle invite\n  gaggle invite --days 30 --uses 20\n  gaggle invite --email-from staff.txt\n  gaggle invite --back bob\n  gaggle invite --undo k3v7-x2mq-6hda-b4ce"
)]
pub(crate) struct Invite {
    /// Recover a lost or stolen account: revoke its password, devices and apps, and print a new login code
    #[arg(long, value_name = "NAME")]
    back: Option<String>,
    /// Days until the invite or code expires
    #[arg(long, value_name = "N", default_value_t = 7, value_parser = clap::value_parser!(u64).range(1..=gaggle_base::limits::INVITE_DAYS_MAX))]
    days: u64,
    /// How many users may register with the invite
    #[arg(long, value_name = "N", default_value_t = 1, conflicts_with_all = ["back", "undo"], value_parser = clap::value_parser!(u32).range(1..=i64::from(gaggle_base::limits::INVITE_USES_MAX)))]
    uses: u32,
    /// E-mail an invite to each address in this file, which has one a line
    #[arg(long, value_name = "FILE", conflicts_with_all = ["back", "undo", "uses"])]
    email_from: Option<PathBuf>,
    /// Revoke this invite; with --back, revoke this login code
    #[arg(long, value_name = "TEXT", conflicts_with = "days")]
    undo: Option<String>,
}

impl CliCommand for Invite {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let span = if self.days == 1 { "a day".to_owned() } else { format!("{} days", self.days) };
        as_operator(context, async |session| {
            let until = session.client().time_in(Duration::from_hours(24 * self.days));
            match (&self.undo, &self.back) {
                (None, None) if let Some(list) = &self.email_from => {
                    invite_by_mail(context, session, list, self.days).await
                }
                (Some(text), back) => end(session, back.as_ref(), text).await,
                (None, Some(name)) => invite_back(context, session, name, until, &span).await,
                (None, None) => invite(context, session, self.uses, until, &span).await,
            }
        })
    }
}

fn invalid(error: InvalidName) -> Failure {
    Failure::failed(error.to_string())
}

async fn end(session: &Session, back: Option<&String>, text: &str) -> Result<(), Failure> {
    let code = read_code(text)?;
    let (person, used) = match back {
        Some(name) => (Some(find(session, name).await?), Operation::add_device(name, code.clone()).fixed_id()),
        None => (None, None),
    };
    let id = used.unwrap_or_else(|| session.new_id());
    let op = Operation::end_invite(person, code.as_str());
    let ended = session.moderate(Retry::Anew, id, Event::new("revoke_invite"), vec![op]).await;
    let ended = ended.map_err(|failure| {
        if failure.kind != Kind::Refused(ErrorCode::NotJoined) {
            return failure;
        }
        let hint = "check it against the output of `gaggle invite`; a recovery code also needs --back NAME";
        Failure::new(failure.kind, format!("nothing was revoked: {text} is not an open invite; {hint}")).hint(hint)
    })?;
    let except = if ended.lacks_copies() { ", except on hosts that are currently unreachable" } else { "" };
    ended.print(session.output(), json!({"ended": text}), &format!("revoked {text}{except}"))
}

/// Resolves a name to an account's id. It reads the relationship, because a suspended account has no profile.
async fn find(session: &Session, name: &str) -> Result<UserId, Failure> {
    let found = session.client().relationships(vec![name.to_owned()]).await?;
    let unknown = || Failure::new(Kind::Refused(ErrorCode::UnknownUser), format!("unknown user {name}"));
    found.first().map(|relation| relation.user).ok_or_else(unknown)
}

async fn invite_back(context: &Context, session: &Session, name: &str, until: Wall, span: &str) -> Result<(), Failure> {
    let name = &session.local_name(name).await;
    let person = find(session, name).await?;
    let code = new_code(4)?;
    let profile = session.client().profile(Some(name.to_owned())).await;
    let name = profile.as_ref().map_or(name.trim_start_matches('@'), |profile| &profile.name);
    // Revoke all credentials first, because an attacker may be logged in and know the password.
    let ops = vec![
        Operation::lockout(person).map_err(invalid)?,
        Operation::invite_back(person, &code, until).map_err(invalid)?,
    ];
    let event = Event::new("create_reset_link").account(person);
    let invited = session.moderate(Retry::Anew, session.new_id(), event, ops).await?;
    let before = if invited.lacks_copies() {
        format!(
            "An unreachable host still accepts the old credentials of {name}, and devices added there stay valid. Run \
             this again once all hosts are up, and use the new code."
        )
    } else {
        format!("The previous password, devices and apps of {name} are revoked.")
    };
    let url = context.topology()?.page_url(|_| true).map(|page| login_link(&page, name, &code));
    let link = url.as_ref().map(|url| format!("  {url}\n")).unwrap_or_default();
    let suspended = match profile {
        Ok(_) => String::new(),
        Err(_) => format!("\n{name} is suspended and cannot log in until you run: gaggle suspend {name} --undo"),
    };
    let words = format!(
        "{name} can log in on one device within {span}:\n{link}  gaggle login {name} --code {code}\n{before}{suspended}"
    );
    invited.print(context.output, json!({"code": code, "url": url, "until": rfc3339(until)}), &words)
}

fn check_not_closed(context: &Context) -> Result<(), Failure> {
    let file = context.topology()?;
    if file.settings.engine.is_sso_only {
        return Err(Failure::usage("members join with single sign-on, so an invite would not work")
            .hint("run `gaggle admin create NAME` for anybody else"));
    }
    if file.topology.registration == Registration::Closed {
        return Err(Failure::usage("registration is closed on this cluster, even with an invite")
            .hint("run `gaggle config set people.registration invite`"));
    }
    Ok(())
}

/// Queues an e-mail to each address of a list. Its job creates the invite.
async fn invite_by_mail(context: &Context, session: &Session, list: &Path, days: u64) -> Result<(), Failure> {
    check_not_closed(context)?;
    let file = context.topology()?;
    let base = file.page_url(|_| true).filter(|_| file.settings.email.is_some()).ok_or_else(|| {
        Failure::usage("this site cannot send e-mail")
            .hint("it needs a gateway, and the settings email.from and email.smtp")
    })?;
    let text = text::read_file(list, address_list::BYTES_MAX).map_err(|error| error.to_string());
    let addresses = text.and_then(|text| address_list::parse(&text));
    let addresses =
        addresses.map_err(|error| Failure::usage(format!("nobody was invited from {}: {error}", list.display())))?;

    let client = session.client();
    for batch in addresses.chunks(QUEUED_AT_ONCE) {
        let task = |address: &String| Task::Mail(base.clone(), Mail::Invite(address.clone(), days, client.time()));
        try_join_all(batch.iter().map(|address| client.enqueue(task(address)))).await?;
    }
    let count = addresses.len();
    let invites = if count == 1 { "one invite".to_owned() } else { format!("{count} invites") };
    context
        .output
        .print(json!({"queued": count}), &format!("queued {invites}; `gaggle status` shows an alarm if e-mail fails"))
}

async fn invite(context: &Context, session: &Session, uses: u32, until: Wall, span: &str) -> Result<(), Failure> {
    check_not_closed(context)?;
    let text = new_code(4)?;
    let op = Operation::invite(&text, until).map_err(invalid)?;
    let terms = Operation::invite_terms(&text, &InviteTerms { max_uses: uses, note: String::new() });
    let event = Event::new("create_invite").detail(format!("uses: {uses}"));
    session.moderate(Retry::Anew, session.new_id(), event, vec![terms, op]).await?.warn_of_copies(context.output);
    let url = context.topology()?.page_url(|_| true).map(|page| format!("{page}/signup?invite={text}"));
    let link = url.as_ref().map(|url| format!("  {url}\n")).unwrap_or_default();
    let users = if uses == 1 { "one user".to_owned() } else { format!("{uses} users") };
    let words = format!("{users} can register within {span}:\n{link}  gaggle login NAME --invite {text}");
    context.output.print(json!({"invite": text, "url": url, "until": rfc3339(until)}), &words)
}
