//! `invite`.

use std::time::Duration;

use clap::Args;
use serde_json::json;

use crate::cli::context::Context;
use crate::cli::failure::{Failure, Kind, Retry};
use crate::cli::output::rfc3339;
use crate::cli::runner::{Verb, as_operator};
use crate::cli::session::Session;
use crate::cli::verbs::device::{login_link, new_code};
use crate::client::{AckLevel, WriteOp, read_code};
use crate::error::ErrorCode;
use crate::id::{InvalidName, UserId};
use crate::time::Wall;
use crate::topology::Registration;

/// For operators: print an invite, with which one person may register, or log in again
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  gaggle invite\n  gaggle invite --days 30\n  gaggle invite --back bob\n  gaggle invite --undo k3v7-x2mq-6hda-b4ce"
)]
pub(crate) struct Invite {
    /// Let this person log in again, who has lost every device and the password, or from whom somebody has stolen them: they let nobody
    /// in any more
    #[arg(long, value_name = "NAME")]
    back: Option<String>,
    /// How long it is valid
    #[arg(long, value_name = "N", default_value_t = 7, value_parser = clap::value_parser!(u64).range(1..=crate::limits::INVITE_DAYS_MAX))]
    days: u64,
    /// End this invite, which went to the wrong person; with --back, a code of that person
    #[arg(long, value_name = "TEXT", conflicts_with = "days")]
    undo: Option<String>,
}

impl Verb for Invite {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let span = if self.days == 1 { "a day".to_owned() } else { format!("{} days", self.days) };
        as_operator(context, async |session| {
            let until = session.client().time_in(Duration::from_hours(24 * self.days));
            match (&self.undo, &self.back) {
                (Some(text), back) => end(session, back.as_ref(), text).await,
                (None, Some(name)) => invite_back(context, session, name, (until, &span)).await,
                (None, None) => invite(context, session, (until, &span)).await,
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
        Some(name) => (Some(find(session, name).await?), WriteOp::add_device(name, code.clone()).fixed_id()),
        None => (None, None),
    };
    let (id, op) = (used.unwrap_or_else(|| session.new_id()), WriteOp::end_invite(person, code.as_str()));
    let ended = session.write_with(Retry::Anew, id, op, Some(AckLevel::All)).await;
    let ended = ended.map_err(|failure| {
        if failure.kind != Kind::Refused(ErrorCode::NotJoined) {
            return failure;
        }
        let hint =
            "compare it with what `gaggle invite` printed; a code of `invite --back NAME` needs the same --back NAME";
        Failure::new(failure.kind, format!("nothing was ended: no open invite is {text}; {hint}")).hint(hint)
    })?;
    let except = if ended.lacks_copies() { ", except at hosts that cannot be reached now" } else { "" };
    ended.print(session.output(), json!({"ended": text}), &format!("{text} lets nobody in any more{except}"))
}

/// Who has this name. People who are suspended have no profile.
async fn find(session: &Session, name: &str) -> Result<UserId, Failure> {
    let found = session.client().relations(vec![name.to_owned()]).await?;
    let unknown = || Failure::new(Kind::Refused(ErrorCode::UnknownUser), format!("nobody is called {name}"));
    found.first().map(|relation| relation.user).ok_or_else(unknown)
}

async fn invite_back(
    context: &Context,
    session: &Session,
    name: &str,
    (until, span): (Wall, &str),
) -> Result<(), Failure> {
    let (person, code) = (find(session, name).await?, new_code(4)?);
    let profile = session.client().profile(Some(name.to_owned())).await;
    let name = profile.as_ref().map_or(name.trim_start_matches('@'), |profile| &profile.name);
    let write =
        async |op: Result<WriteOp, InvalidName>| session.write_anew(op.map_err(invalid)?, Some(AckLevel::All)).await;
    // Somebody else may be logged in, and know the password.
    let shut_out = write(WriteOp::shut_out(person)).await?;
    let mut invited = write(WriteOp::invite_back(person, &code, until)).await?;
    invited.written.copies = invited.written.copies.min(shut_out.written.copies);
    let before = if invited.lacks_copies() {
        format!(
            "A host cannot be reached, and still lets in whoever was logged in as {name}. Devices that they add there stay: run \
             this again once all hosts are up, and use the new code"
        )
    } else {
        format!("No password, device or app from before lets anybody in as {name} any more")
    };
    let url = context.topology()?.page_url(|_| true).map(|page| login_link(&page, name, &code));
    let link = url.as_ref().map(|url| format!("  {url}\n")).unwrap_or_default();
    let suspended = match profile {
        Ok(_) => String::new(),
        Err(_) => format!("\n{name} is suspended, and gets in after: gaggle suspend {name} --undo"),
    };
    let words = format!(
        "{name} may log in on one device, within {span}:\n{link}  gaggle login {name} --code {code}\n{before}{suspended}"
    );
    invited.print(context.output, json!({"code": code, "url": url, "until": rfc3339(until)}), &words)
}

async fn invite(context: &Context, session: &Session, (until, span): (Wall, &str)) -> Result<(), Failure> {
    if context.topology()?.topology.registration == Registration::Closed {
        return Err(Failure::usage("this cluster takes nobody new, with an invite or without")
            .hint("set registration = \"invite\" in [people] of the topology file, and run `gaggle restart`"));
    }
    let text = new_code(4)?;
    let op = WriteOp::invite(&text, until).map_err(invalid)?;
    // Whoever is invited may ask any host.
    session.write_anew(op, Some(AckLevel::All)).await?.warn_of_copies(context.output);
    let url = context.topology()?.page_url(|_| true).map(|page| format!("{page}/signup?invite={text}"));
    let link = url.as_ref().map(|url| format!("  {url}\n")).unwrap_or_default();
    let words = format!("one person may register, within {span}:\n{link}  gaggle login NAME --invite {text}");
    context.output.print(json!({"invite": text, "url": url, "until": rfc3339(until)}), &words)
}
