//! `wave`: unsolicited posts that new accounts send to many members.

use clap::{Args, Subcommand};
use serde_json::json;

use crate::context::Context;
use crate::display::escape::escape;
use crate::failure::Failure;
use crate::output::minutes_text;
use crate::runner::{CliCommand, as_operator};
use crate::session::Session;
use gaggle_base::time::Hlc;
use gaggle_client::v2::wave::{Case, Selection, Sender, State};
use gaggle_client::v2::{Value, reads};

/// List spam waves, suspend their senders or dismiss them (operators only)
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gaggle wave list\n  gaggle wave suspend 117883640217600001")]
pub(crate) struct Wave {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the waves that await a decision
    #[command(after_help = "Example:\n  gaggle wave list")]
    List {
        /// Include suspended and dismissed waves
        #[arg(long)]
        all: bool,
    },
    /// List every sender of a wave with one of its posts
    #[command(after_help = "Example:\n  gaggle wave senders 117883640217600001")]
    Senders {
        /// An id from `gaggle wave list`
        id: u64,
    },
    /// Deliver one sender's posts, and spare it when the wave is suspended
    #[command(after_help = "Example:\n  gaggle wave leave-out 117883640217600001 bob@far.example")]
    LeaveOut {
        /// An id from `gaggle wave list`
        id: u64,
        /// A name from `gaggle wave senders`
        name: String,
        /// Include the sender again
        #[arg(long)]
        undo: bool,
    },
    /// Suspend a wave's senders; the cluster finishes this even if the command is interrupted
    #[command(
        after_help = "Examples:\n  gaggle wave suspend 117883640217600001\n  gaggle wave suspend 117883640217600001 --undo"
    )]
    Suspend {
        /// An id from `gaggle wave list`
        id: u64,
        /// Restore the senders, and open the wave again
        #[arg(long)]
        undo: bool,
    },
    /// Decide that a wave is not spam, and deliver its held posts
    #[command(after_help = "Example:\n  gaggle wave dismiss 117883640217600001")]
    Dismiss {
        /// An id from `gaggle wave list`
        id: u64,
    },
}

impl CliCommand for Wave {
    fn run(self, context: &Context) -> Result<(), Failure> {
        as_operator(context, async |session| match self.action {
            Action::List { all } => list(session, if all { Selection::All } else { Selection::Open }).await,
            Action::Senders { id } => senders(session, find(session, id).await?.id).await,
            Action::LeaveOut { id, name, undo } => {
                let client = session.client();
                let value = if undo { Value::Off } else { Value::On };
                let sender = client.read(reads::admin::account(session.local_name(&name).await)).await?.profile.user;
                client.leave_out(&find(session, id).await?, sender, value, None).await?;
                print(session, &find(session, id).await?)
            }
            Action::Suspend { id, undo } => {
                let client = session.client();
                let case = find(session, id).await?;
                if undo && case.suspensions.is_empty() {
                    session.output().aside("this wave has no suspension to undo");
                }
                let actions = if undo {
                    client.restore_wave(&case, None).await?
                } else {
                    client.suspend_wave(&case, None).await?
                };
                for action in actions {
                    client.run_bulk(action).await?;
                }
                print(session, &find(session, id).await?)
            }
            Action::Dismiss { id } => {
                session.client().dismiss_wave(&find(session, id).await?, None).await?;
                print(session, &find(session, id).await?)
            }
        })
    }
}

async fn find(session: &Session, id: u64) -> Result<Case, Failure> {
    let found = session.client().read(reads::waves::cases(Selection::One(Hlc(id)))).await?.pop();
    found.ok_or_else(|| Failure::usage(format!("there is no wave {id}")).hint("`gaggle wave list --all` shows the ids"))
}

async fn list(session: &Session, selection: Selection) -> Result<(), Failure> {
    let cases = session.client().read(reads::waves::cases(selection)).await?;
    if cases.is_empty() {
        session.output().aside("no wave awaits a decision");
    }
    cases.iter().try_for_each(|case| print(session, case))
}

async fn senders(session: &Session, wave: Hlc) -> Result<(), Failure> {
    let mut before = None;
    loop {
        let page = session.client().read(reads::waves::sender_page(wave, before)).await?;
        for (first, Sender { name, posts, text, is_left_out, is_suspended, .. }) in page.found {
            let line =
                json!({"name": name, "posts": posts, "text": text, "left_out": is_left_out, "suspended": is_suspended});
            let note = if is_left_out { " (left out)" } else { "" };
            let text = text.as_deref().unwrap_or("(private or deleted)");
            session.output().print(line, &format!("{}{note}: {}", escape(&name), escape(text)))?;
            before = Some(first);
        }
        if !page.is_full {
            return Ok(());
        }
    }
}

fn print(session: &Session, case: &Case) -> Result<(), Failure> {
    let Case { id: Hlc(id), accounts, posts, names, text, .. } = case;
    let state = match case.state {
        State::Open if case.is_held => "open, posts held",
        State::Open => "open",
        State::Suspended => "suspended",
        State::Dismissed => "dismissed",
    };
    let more = if *accounts > names.len() as u64 { ", ..." } else { "" };
    let shown = format!(
        "{id} ({state}): {posts} posts from {accounts} accounts, found {}\n  {}\n  {}{more}",
        minutes_text(case.found),
        escape(text.as_deref().unwrap_or("(its posts are private or deleted)")),
        escape(&names.join(", ")),
    );
    let line = json!({
        "id": id.to_string(), "accounts": accounts, "posts": posts, "state": case.state, "held": case.is_held,
        "remaining": case.remaining, "text": text, "senders": names,
    });
    session.output().print(line, &shown)
}
