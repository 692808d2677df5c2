//! `import`: brings the lines of `export` into a cluster.
//!
//! Many are under way at once. A failover may change their order, so a line that was refused is asked for once more when all
//! before it are done. And a line waits for earlier ones that change the same thing.

use std::collections::{BTreeSet, VecDeque};
use std::fs::File;
use std::path::PathBuf;

use clap::Args;
use serde_json::json;
use tokio::task::JoinHandle;

use crate::cli::context::Context;
use crate::cli::copies::{Line, Request};
use crate::cli::failure::{Failure, Kind};
use crate::cli::input;
use crate::cli::output::read_or_not;
use crate::cli::runner::{Verb, as_operator};
use crate::cli::session::{Import as Outcome, Session};
use crate::cli::verbs::post::WAITING_MAX;
use crate::client::WriteOp;
use crate::error::ErrorCode;
use crate::id::UserId;

/// For operators: bring the lines of an export into this cluster; those that are there stay as they are
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gaggle import all.jsonl\n  gaggle export --topology old.toml | gaggle import -")]
pub(crate) struct Import {
    /// The file; '-' reads standard input
    file: PathBuf,
}

/// A line on its way.
struct Sent {
    number: u64,
    request: Request,
    answer: JoinHandle<Result<Outcome, Failure>>,
}

impl Verb for Import {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let lines = if self.file.as_os_str() == "-" {
            input::lines()
        } else {
            let unread = |error| Failure::usage(format!("{}: {error}", self.file.display()));
            input::lines_of(File::open(&self.file).map_err(unread)?)
        };
        as_operator(context, async |session| import(session, lines).await)
    }
}

async fn import(session: &Session, mut lines: tokio::sync::mpsc::Receiver<input::Line>) -> Result<(), Failure> {
    let (mut waiting, mut done, mut idle, mut few) = (VecDeque::new(), 0_u64, 0_u64, 0_u64);
    let (mut is_input_open, mut broken, mut end, mut names) = (true, Ok(()), Ok(()), BTreeSet::new());
    let mut next: Option<(u64, Request)> = None;
    while is_input_open || !waiting.is_empty() || next.is_some() {
        let is_free = |request: &Request| !waiting.iter().any(|sent: &Sent| sent.request.competes_with(request));
        if let Some((number, request)) = next.take_if(|(_, request)| is_free(request)) {
            waiting.push_back(send(session, number, request));
        }
        tokio::select! {
            biased;
            answer = first_answer(&mut waiting), if !waiting.is_empty() => {
                let Some(sent) = waiting.pop_front() else { break };
                let number = sent.number;
                match finish(session, sent, answer).await {
                    Ok(Outcome::Done) => done += 1,
                    Ok(Outcome::FewCopies) => (done, few) = (done + 1, few + 1),
                    Ok(Outcome::Idle) => idle += 1,
                    // A member can make such lines, with ids that count as one here. They must not keep all others out.
                    Err(failure) if matches!(failure.kind, Kind::Refused(ErrorCode::IdReused | ErrorCode::BadRequest)) => {
                        let message = format!("line {number} is left out: {}", failure.message);
                        session.output().notice("left-out", &message);
                        end = Err(Failure::status(failure.kind));
                    }
                    Err(failure) => return Err(failure),
                }
            }
            line = lines.recv(), if is_input_open && next.is_none() && waiting.len() < WAITING_MAX => match line {
                Some(input::Line { text: Ok(text), .. }) if text.trim().is_empty() => {}
                Some(line) => {
                    let number = line.number;
                    match check(session, line, &mut names).await {
                        Ok(request) => next = Some((number, request)),
                        // The lines before it are still imported.
                        Err(failure) => (is_input_open, broken) = (false, Err(failure.at_line(number))),
                    }
                }
                None => is_input_open = false,
            },
        }
    }
    let others = if idle > 0 { format!("; {idle} more had nothing to change") } else { String::new() };
    let text = format!("{done} lines are in the cluster{others}");
    read_or_not(session.output().print(json!({"imported": done, "idle": idle}), &text))?;
    if few > 0 {
        let message = format!(
            "{few} of them had too few copies: keep the file, and import it again once `gaggle status` says healthy"
        );
        session.output().notice("few-copies", &message);
    }
    broken.and(end)
}

/// What a line asks for, if it makes sense here.
async fn check(session: &Session, line: input::Line, names: &mut BTreeSet<String>) -> Result<Request, Failure> {
    let hint = match line.number {
        1 => "is this a file of `gaggle export`? docs/copies.md says what can be brought along from Mastodon",
        _ => "correct the line, and import the file again",
    };
    let request =
        Line::parse(&line.text?).and_then(Line::request).map_err(|reason| Failure::usage(reason).hint(hint))?;
    check_name(session, &request, names).await.map(|()| request)
}

/// Refuses a name that somebody else has in this cluster. If the file has it twice, the second gets a suffix here, as there.
async fn check_name(session: &Session, request: &Request, names: &mut BTreeSet<String>) -> Result<(), Failure> {
    let WriteOp::Register(login) = &request.op else { return Ok(()) };
    if !names.insert(login.name.folded()) {
        return Ok(());
    }
    let owners = session.client().relations(vec![login.name.to_string()]).await?;
    if owners.iter().all(|owner| request.key.is_some_and(|key| UserId::of(&key) == owner.user)) {
        return Ok(());
    }
    let message =
        format!("somebody else has the name {} here: change it in that line, and import the file again", login.name);
    Err(Failure::new(Kind::Refused(ErrorCode::NameTaken), message))
}

fn send(session: &Session, number: u64, request: Request) -> Sent {
    let answer = session.begin_import(request.key, request.id.clone(), request.op.clone());
    Sent { number, request, answer }
}

/// Waits for the answer to the first line under way. Cancel-safe: the line stays where it is.
async fn first_answer(waiting: &mut VecDeque<Sent>) -> Result<Outcome, Failure> {
    match waiting.front_mut() {
        Some(sent) => answer(&mut sent.answer).await,
        None => std::future::pending().await,
    }
}

async fn answer(of: &mut JoinHandle<Result<Outcome, Failure>>) -> Result<Outcome, Failure> {
    of.await.map_err(|error| Failure::failed(format!("a line was not followed: {error}")))?
}

/// All lines before this one are done: if it was refused, that may have been for want of them.
async fn finish(session: &Session, sent: Sent, first: Result<Outcome, Failure>) -> Result<Outcome, Failure> {
    if let Ok(Outcome::Done | Outcome::FewCopies) = first {
        return first;
    }
    let mut again = send(session, sent.number, sent.request);
    answer(&mut again.answer).await.map_err(|failure| failure.at_line(again.number))
}
