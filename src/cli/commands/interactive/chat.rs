//! `chat`. On an interactive terminal it opens CHAT ([`prompt`]). Otherwise it posts each line of its input, prints the
//! timeline live, and exits when the input ends.
//!
//! If the input is typed, a line that starts with a slash is still a command. This plain mode serves users of screen
//! readers and of shells inside editors.

use std::collections::BTreeSet;
use std::io::{IsTerminal, stdin};
use std::time::Duration;

use clap::Args;
use serde_json::json;
use tokio::task::{JoinError, JoinSet};

use crate::chat::mistakes::{needs_confirmation, not_a_post, recipient};
use crate::chat::{Bell, CommandHelp, Place, Said};
use crate::commands::interactive::{in_session, prompt};
use crate::commands::posting::post::WAITING_MAX;
use crate::context::Context;
use crate::failure::{Failure, Kind};
use crate::input::{self, Line, post_text};
use crate::output::{Output, captured, read_or_not};
use crate::runner::{CliCommand, as_person};
use crate::session::Session;
use crate::tasks::print_aside;
use gaggle_base::id::RequestId;
use gaggle_base::limits;
use gaggle_client::v2::{Operation, StreamEvent, StreamKind, Timeline};

/// How long to wait, after the input ends, for the feed to show the user's last posts.
const LAST_POSTS_WAIT: Duration = Duration::from_secs(3);

/// Show your timeline live and post each line that you type
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  gaggle chat --bell")]
pub(crate) struct Chat {
    /// Ring the terminal's bell on mentions and replies (ignored in a pipe or with TERM=dumb)
    #[arg(long)]
    bell: bool,
}

impl CliCommand for Chat {
    fn run(self, context: &Context) -> Result<(), Failure> {
        if context.output.is_interactive() {
            return prompt::run(context, Place::Chat, if self.bell { Bell::On } else { Bell::Off });
        }
        as_person(context, async |session| Lines::new(context.output).run(session).await)
    }
}

/// The state of the plain, line-based chat.
struct Lines {
    output: Output,
    writes: JoinSet<Result<(), (RequestId, Failure)>>,
    /// The user's posts that the feed has not shown yet.
    unseen: BTreeSet<RequestId>,
    first_failure: Option<Kind>,
    has_reported_output_error: bool,
    /// The previous line, if it awaits confirmation.
    unconfirmed: Option<String>,
}

impl Lines {
    fn new(output: Output) -> Self {
        Self {
            output,
            writes: JoinSet::new(),
            unseen: BTreeSet::new(),
            first_failure: None,
            has_reported_output_error: false,
            unconfirmed: None,
        }
    }

    async fn run(mut self, session: &Session) -> Result<(), Failure> {
        let page = session.timeline(Timeline::Home, limits::TIMELINE_POSTS, None).await?;
        self.unless_input_waits(session.show(&page.posts))?;
        if !stdin().is_terminal() && !self.output.is_json() {
            let message = "input is not a terminal, so every line is posted, even /quit (with ssh, use -t)";
            self.output.notice("no-terminal", message);
        }
        let mut feed = session.client().subscribe(StreamKind::Home, page.cursor).await;
        let mut lines = input::lines();
        let mut is_input_open = true;
        let mut last_wait = None;
        while is_input_open || !self.writes.is_empty() || !self.unseen.is_empty() {
            if !is_input_open && self.writes.is_empty() {
                last_wait.get_or_insert_with(|| Box::pin(tokio::time::sleep(LAST_POSTS_WAIT)));
            }
            tokio::select! {
                Some(joined) = self.writes.join_next() => self.on_answer(joined),
                item = feed.next() => match item {
                    Some(item) => self.show(session, &item?).await?,
                    None => break,
                },
                line = lines.recv(), if is_input_open && self.writes.len() < WAITING_MAX => match line {
                    Some(Line { text: Ok(text), .. }) if text.trim().is_empty() => {}
                    Some(line) => is_input_open = self.take(session, line).await?,
                    None => is_input_open = false,
                },
                () = async { if let Some(wait) = &mut last_wait { wait.await } }, if last_wait.is_some() => break,
            }
        }
        self.first_failure.map_or(Ok(()), |kind| Err(Failure::status(kind)))
    }

    /// Posts a line or runs it as a command. Returns `false` if the user quit.
    async fn take(&mut self, session: &Session, mut line: Line) -> Result<bool, Failure> {
        let unconfirmed = self.unconfirmed.take();
        if stdin().is_terminal()
            && let Ok(text) = &mut line.text
        {
            match Said::of(text) {
                Said::Command(command) => return self.command(session, command).await,
                Said::Post(post) if recipient(post).is_some() => {
                    self.output.failure(&not_a_post());
                    return Ok(true);
                }
                Said::Post(post) if needs_confirmation(post) && unconfirmed.as_deref() != Some(post) => {
                    self.output.notice(
                        "not-posted",
                        "not posted: commands start with /; enter the same line again to post it",
                    );
                    self.unconfirmed = Some(post.to_owned());
                    return Ok(true);
                }
                Said::Post(post) => *text = post.to_owned(),
            }
        }
        self.post(session, line);
        Ok(true)
    }

    async fn command(&mut self, session: &Session, line: &str) -> Result<bool, Failure> {
        let verb = line.split_whitespace().next().unwrap_or_default().to_ascii_lowercase();
        match verb.as_str() {
            "quit" | "exit" => return Ok(false),
            "help" | "?" => {
                let mut all = in_session::help().into_iter().chain([CommandHelp::plain("quit", "Exit")]);
                all.try_for_each(|help| {
                    self.output.print(json!({"command": help.name}), &help.line("/", self.output))
                })?;
            }
            _ => {
                // Finish the pending posts first, so that `last` means the latest of them.
                while let Some(joined) = self.writes.join_next().await {
                    self.on_answer(joined);
                }
                let run = async { in_session::parse("/", line, &session.new_id())?.run(session).await };
                let (answer, printed) =
                    if self.output.is_json() { (run.await, String::new()) } else { captured("/", run).await };
                printed.lines().try_for_each(|line| self.output.text_line(line))?;
                answer.unwrap_or_else(|failure| self.output.failure(&failure));
            }
        }
        Ok(true)
    }

    fn on_answer(&mut self, joined: Result<Result<(), (RequestId, Failure)>, JoinError>) {
        if let Ok(Err((id, failure))) = joined {
            self.unseen.remove(&id);
            self.fail(&failure);
        }
    }

    fn post(&mut self, session: &Session, line: Line) {
        let number = line.number;
        match line.text.and_then(|text| post_text(&text)) {
            Err(failure) => self.fail(&failure.at_line(number)),
            Ok(text) => {
                let id = session.new_id();
                self.unseen.insert(id.clone());
                let write = session.begin_write(id.clone(), Operation::post(text), None);
                let output = self.output;
                self.writes.spawn(async move {
                    match write.await {
                        Ok(Ok(answer)) => {
                            answer.warn_of_copies(output);
                            Ok(())
                        }
                        Ok(Err(failure)) => Err((id, failure.at_line(number))),
                        Err(error) => Err((id, Failure::failed(format!("the posting task failed: {error}")))),
                    }
                });
            }
        }
    }

    async fn show(&mut self, session: &Session, item: &StreamEvent) -> Result<(), Failure> {
        if let StreamEvent::Post(post) = item {
            self.unseen.remove(&post.id);
        }
        let (Some(line), output) = (session.line_of(item), self.output) else { return Ok(()) };
        self.unless_input_waits(print_aside(move || output.text_line(&line)).await)
    }

    /// Ignores output errors if the input is piped, so that all its lines are posted even after the output has closed.
    fn unless_input_waits(&mut self, printed: Result<(), Failure>) -> Result<(), Failure> {
        if stdin().is_terminal() {
            return printed;
        }
        if let Err(failure) = read_or_not(printed)
            && !std::mem::replace(&mut self.has_reported_output_error, true)
        {
            self.output.notice("not-printed", &failure.message);
        }
        Ok(())
    }

    fn fail(&mut self, failure: &Failure) {
        self.output.failure(failure);
        self.first_failure.get_or_insert(failure.kind);
    }
}
