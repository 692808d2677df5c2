//! `post`: one post, or each line of standard input.
//!
//! Lines are pipelined in order on one connection, with up to [`WAITING_MAX`] in flight, and their results are printed
//! in the same order. An invalid or rejected line does not stop the batch. Any other failure does, because later lines
//! would otherwise be posted before that line's retry.

use std::collections::VecDeque;
use std::io::{IsTerminal, stdin};
use std::path::PathBuf;

use clap::Args;
use clap::builder::ArgPredicate;
use futures_util::future::{join_all, try_join_all};
use serde_json::json;
use tokio::task::JoinHandle;

use crate::context::Context;
use crate::display::short_id::short_id;
use crate::failure::{Failure, Kind};
use crate::input::{self, Line, post_text, post_texts};
use crate::options::{RequestOptions, ack_level, visibility};
use crate::output::{Output, read_or_not, rfc3339};
use crate::runner::{CliCommand, UserCommand, as_person};
use crate::session::gateway::Uploader;
use crate::session::{Acknowledged, Session};
use crate::tasks::print_aside;
use gaggle_base::convert::text::BYTE_ORDER_MARK;
use gaggle_base::id::{Language, RequestId};
use gaggle_base::topology::AckLevel;
use gaggle_base::{convert, limits};
use gaggle_client::text::{Syntax, remote_mentions};
use gaggle_client::v2::{Attachment, NewPost, Operation, ReplyPolicy, Timeline, Visibility};
use gaggle_client::{ErrorCode, PostId, Presentation};

/// The most posts in flight. It is high enough that they share syncs, and below a connection's limit of requests.
pub(crate) const WAITING_MAX: usize = 256;
const _: () = assert!(WAITING_MAX < limits::CLIENT_REQUESTS_MAX);

/// Publish a post, or one post per line of standard input
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  gaggle post 'hello, world'\n  gaggle post --visibility followers 'only for my followers'\n  gaggle post --attach geese.jpg --alt 'Two geese on a pond'\n  seq 10 | gaggle post - --id batch-1"
)]
pub(crate) struct Post {
    /// The text; '-' posts each non-blank line of standard input. To post a whole file, use "$(cat FILE)"
    #[arg(default_value = "-", default_value_if("attach", ArgPredicate::IsPresent, ""), allow_hyphen_values = true)]
    text: String,
    /// Attach a picture (up to four times, unless the site allows more), or one video or audio file; the text is then optional
    #[arg(long, value_name = "FILE")]
    attach: Vec<PathBuf>,
    /// Alt text; the first --alt describes the first --attach, and so on
    #[arg(long, value_name = "TEXT", requires = "attach")]
    alt: Vec<String>,
    /// Request id; retrying with the same id takes effect only once. Line n of standard input gets ID/n
    #[arg(long, value_name = "ID")]
    id: Option<RequestId>,
    #[command(flatten)]
    labels: Labels,
    #[command(flatten)]
    audience: Audience,
    /// Wait until the post is stored on one host, two hosts or all hosts; default: the topology's `ack` setting
    #[arg(long, value_name = "LEVEL", value_parser = ack_level())]
    ack: Option<AckLevel>,
}

/// `--visibility`.
#[derive(Debug, Args)]
pub(crate) struct Audience {
    /// Who can read the post, besides the users it mentions; default: your profile's setting
    #[arg(long, value_name = "WHO", value_parser = visibility())]
    pub(crate) visibility: Option<Visibility>,
}

// `--warning`, `--language` and the flags of `Flags`.
#[derive(Debug, Args)]
pub(crate) struct Labels {
    /// Content warning; readers see it instead of the text until they open the post
    #[arg(long, value_name = "TEXT")]
    warning: Option<String>,
    /// The language of the post, such as de or pt-BR
    #[arg(long, value_name = "CODE")]
    language: Option<Language>,
    #[command(flatten)]
    flags: Flags,
}

// `--members-only`, `--markdown` and `--replies`.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "they are flags")]
struct Flags {
    /// Show the post only to accounts of this site, and not to visitors or other servers
    #[arg(long, visible_alias = "local-only", overrides_with = "members_only")]
    members_only: bool,
    /// Read the text as Markdown
    #[arg(long)]
    markdown: bool,
    /// Who may reply, besides the users it mentions: public, followers, following, mentioned or author; join several with commas
    #[arg(long, value_name = "WHO", value_parser = reply_policy)]
    replies: Option<ReplyPolicy>,
}

fn reply_policy(typed: &str) -> Result<ReplyPolicy, String> {
    ReplyPolicy::named(typed.split(','))
}

impl Flags {
    /// A post with this text.
    fn post(&self, text: gaggle_base::id::PostText) -> NewPost {
        NewPost {
            local_only: self.members_only.then_some(true),
            members_only: self.members_only.then_some(true),
            is_markdown: self.markdown.then_some(true),
            reply_policy: self.replies,
            ..NewPost::new(text)
        }
    }
}

impl Labels {
    /// A post with this text and these labels.
    pub(crate) fn before(&self, text: &str) -> Result<NewPost, Failure> {
        self.around(text, 0)
    }

    fn around(&self, text: &str, attachments: usize) -> Result<NewPost, Failure> {
        let (text, warning) = post_texts(text, self.warning.as_deref().unwrap_or_default(), attachments)?;
        let presentation = Presentation { warning, language: self.language.clone(), ..Presentation::default() };
        let presentation = Some(presentation).filter(|presentation| *presentation != Presentation::default());
        Ok(NewPost { presentation: presentation.map(Box::new), ..self.flags.post(text) })
    }
}

/// Publish a post
#[derive(Debug, Args)]
pub(crate) struct PostText {
    /// The text
    #[arg(allow_hyphen_values = true)]
    text: String,
    #[command(flatten)]
    audience: Audience,
    #[command(flatten)]
    flags: Flags,
    #[command(flatten)]
    request: RequestOptions,
}

impl UserCommand for PostText {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        let post = NewPost { visibility: self.audience.visibility, ..self.flags.post(post_text(&self.text)?) };
        post_one(session, self.request.id(session.client()), Operation::Post(post), None).await
    }
}

async fn post_one(session: &Session, id: RequestId, op: Operation, ack: Option<AckLevel>) -> Result<(), Failure> {
    let direct = if let Operation::Post(post) = &op
        && post.visibility == Some(Visibility::Direct)
    {
        Some(post.text.clone())
    } else {
        None
    };
    let answer = session.write(id.clone(), op, ack).await?;
    print(session.output(), "posted", &id, &answer)?;
    if let Some(text) = direct
        && has_recipient(session, &session.local_text(text.as_str()).await).await == Some(false)
    {
        session.output().notice("no-recipient", "only you can read this direct post: it mentions no other account");
    }
    Ok(())
}

/// The names and handles that the text mentions and that are not among `to`.
pub(crate) fn other_mentions<'a>(text: &'a str, to: &[String]) -> Vec<&'a str> {
    let handles = remote_mentions(text).into_iter().map(|handle| &text[handle.start + 1..handle.end]);
    let all = Syntax::SecondWithHyphens.mentions(text).chain(handles);
    all.filter(|name| !to.iter().any(|recipient| recipient.eq_ignore_ascii_case(name))).collect()
}

/// Whether a text mentions another account that exists; `None` if the lookup fails, which must not fail a stored post.
async fn has_recipient(session: &Session, text: &str) -> Option<bool> {
    let me = session.client().who_am_i().await.ok()?.name;
    let names = join_all(other_mentions(text, &[me]).into_iter().map(|name| session.local_name(name))).await;
    Some(!names.is_empty() && !session.client().relationships(names).await.ok()?.is_empty())
}

impl CliCommand for Post {
    fn run(self, context: &Context) -> Result<(), Failure> {
        if !self.attach.is_empty() {
            let post = self.check_attachments()?;
            as_person(context, async |session| self.post_with_attachments(session, post).await)?;
            // A script may run this in a loop that reads standard input itself, so that is not taken for the text.
            if self.text.is_empty() && input::is_piped() {
                let message = "standard input was ignored; to post it with a file, pass \"$(cat)\" as the text";
                context.output.notice("input-ignored", message);
            }
            return Ok(());
        }
        if self.text == "-" {
            return as_person(context, async |session| self.post_lines(context.output, session).await)
                .map_err(with_batch_hint);
        }
        as_person(context, async |session| {
            let op = self.operation(&self.text)?;
            post_one(session, self.id.unwrap_or_else(|| session.new_id()), op, self.ack).await
        })
    }
}

/// Writes one post, and prints its acknowledgement.
pub(crate) async fn publish(session: &Session, id: RequestId, post: NewPost) -> Result<(), Failure> {
    let response = session.write(id.clone(), Operation::Post(post), None).await?;
    print(session.output(), "posted", &id, &response)
}

/// Prints the acknowledgement of a post; `done` is its first word.
pub(crate) fn print(output: Output, done: &str, id: &RequestId, answer: &Acknowledged) -> Result<(), Failure> {
    let written = &answer.written;
    let accepted = &answer.written.accepted;
    let value = json!({
        "id": id.as_str(),
        "at": rfc3339(answer.date),
        "host": written.host.to_string(),
        "origin": accepted.entry.origin.to_string(),
        "seq": accepted.entry.seq.0,
        "ack": written.ack.to_string(),
    });
    let copies = if written.copies == 1 { "copy" } else { "copies" };
    answer.print(
        output,
        value,
        &format!("{done} {} at {}: {} {copies}", short_id(id.as_str()), written.host, written.copies),
    )
}

/// A line of standard input whose write is in flight.
struct Sent {
    number: u64,
    id: RequestId,
    write: JoinHandle<Result<Acknowledged, Failure>>,
    /// The line as an earlier release may have posted it, with its final spaces or a byte order mark. A rerun tries these if the
    /// id is taken.
    spellings: Vec<String>,
}

impl Post {
    fn operation(&self, text: &str) -> Result<Operation, Failure> {
        Ok(Operation::Post(NewPost { visibility: self.audience.visibility, ..self.labels.before(text)? }))
    }

    /// Validates the arguments before anything is uploaded. Returns the post without its attachments.
    fn check_attachments(&self) -> Result<NewPost, Failure> {
        let files_max = limits::WIDE_ATTACHMENTS_MAX;
        let chars_max = limits::WIDE_DESCRIPTION_CHARS_MAX;
        let problem = if self.text == "-" {
            "--attach cannot be combined with posting the lines of standard input".to_owned()
        } else if self.attach.len() > files_max {
            format!("a post can have at most {files_max} attachments")
        } else if self.alt.len() > self.attach.len() {
            "there are more --alt than --attach".to_owned()
        } else if self.alt.iter().any(|alt| alt.chars().count() > chars_max) {
            format!("an alt text can have at most {chars_max} characters")
        } else {
            return Ok(NewPost {
                visibility: self.audience.visibility,
                ..self.labels.around(&self.text, self.attach.len())?
            });
        };
        Err(Failure::usage(problem))
    }

    async fn post_with_attachments(&self, session: &Session, post: NewPost) -> Result<(), Failure> {
        let id = self.id.clone().unwrap_or_else(|| session.new_id());
        let mut attachments = match self.earlier_attachments(session, &id).await? {
            Some(earlier) => earlier,
            None => {
                let uploader = Uploader::open(session, &self.attach).await?;
                let uploads = try_join_all(self.attach.iter().map(|path| uploader.attachment(path))).await;
                uploader.close(uploads).await?
            }
        };
        for (attachment, alt) in attachments.iter_mut().zip(&self.alt) {
            attachment.description = Some(convert::plain(alt.trim())).filter(|alt| !alt.is_empty());
        }
        let uploads: Vec<_> = attachments.iter().map(|attachment| attachment.files.id).collect();
        let op = Operation::Post(NewPost { attachments: Some(attachments), ..post });
        let posted = post_one(session, id, op, self.ack).await;
        if posted.as_ref().is_err_and(|failure| matches!(failure.kind, Kind::Refused(_) | Kind::Usage)) {
            // An upload that cannot be ended now expires within a day.
            join_all(uploads.into_iter().map(|upload| session.client().end_upload(upload))).await;
        }
        posted
    }

    /// The attachments of the post that has this `--id` already. New uploads would make a retry a different request.
    async fn earlier_attachments(&self, session: &Session, id: &RequestId) -> Result<Option<Vec<Attachment>>, Failure> {
        if self.id.is_none() {
            return Ok(None);
        }
        let post = PostId { author: session.who_am_i().await?.user, request: id.clone() };
        match session.timeline(Timeline::Versions(post), limits::ANSWER_POSTS_MAX, None).await {
            Ok(page) => Ok(page.posts.into_iter().next().and_then(|first| first.details.attachments)),
            Err(failure) if failure.kind == Kind::Refused(ErrorCode::UnknownPost) => Ok(None),
            Err(failure) => Err(failure),
        }
    }

    async fn post_lines(&self, output: Output, session: &Session) -> Result<(), Failure> {
        let is_typed = stdin().is_terminal();
        if is_typed {
            output.aside("each line is posted; press Ctrl-D to finish");
        }
        let mut lines = input::lines();
        let mut waiting: VecDeque<Result<Sent, Failure>> = VecDeque::new();
        let mut is_input_open = true;
        let mut first_failure = None;
        let mut last = 0;
        while is_input_open || !waiting.is_empty() {
            tokio::select! {
                biased;
                result = self.first_answer(session, &mut waiting), if !waiting.is_empty() => {
                    waiting.pop_front();
                    match result {
                        // If the output is closed, the remaining lines are still posted.
                        Ok((id, answer)) => read_or_not(print_aside(move || print(output, "posted", &id, &answer)).await)?,
                        Err(failure) => {
                            let failure = with_batch_hint(failure);
                            output.failure(&failure);
                            first_failure.get_or_insert(failure.kind);
                            if is_input_open && !matches!(failure.kind, Kind::Refused(_) | Kind::Usage) {
                                is_input_open = false;
                                output.notice("stopped", &format!("nothing after line {last} is posted"));
                            }
                        }
                    }
                }
                line = lines.recv(), if is_input_open && waiting.len() < WAITING_MAX => match line {
                    Some(Line { text: Ok(text), .. }) if text.trim().is_empty() => {}
                    Some(line) => {
                        last = line.number;
                        waiting.push_back(self.send(session, line));
                    }
                    None => is_input_open = false,
                },
            }
        }
        first_failure.map_or(Ok(()), |kind| Err(Failure::status(kind)))
    }

    fn send(&self, session: &Session, line: Line) -> Result<Sent, Failure> {
        let number = line.number;
        let send = |text: String| {
            let op = self.operation(text.trim_end())?;
            let id = self.id.as_ref().map_or_else(|| Ok(session.new_id()), |base| line_id(base, number))?;
            let write = session.begin_write(id.clone(), op, self.ack);
            let mut spellings = vec![format!("{BYTE_ORDER_MARK}{text}")];
            spellings.extend(text.ends_with(char::is_whitespace).then_some(text));
            Ok(Sent { number, id, write, spellings })
        };
        line.text.and_then(send).map_err(|failure| failure.at_line(number))
    }

    /// Waits for the response to the first line. Cancel-safe: the line stays where it is.
    async fn first_answer(
        &self,
        session: &Session,
        waiting: &mut VecDeque<Result<Sent, Failure>>,
    ) -> Result<(RequestId, Acknowledged), Failure> {
        let Some(first) = waiting.front_mut() else { return std::future::pending().await };
        let Sent { number, id, write, spellings } = first.as_mut().map_err(|failure| failure.clone())?;
        loop {
            let result = match (&mut *write).await {
                Ok(result) => result,
                Err(error) => Err(Failure::failed(format!("the posting task failed: {error}"))),
            };
            let is_taken = result.as_ref().is_err_and(|failure| failure.kind == Kind::Refused(ErrorCode::IdReused));
            match spellings.pop_if(|_| is_taken).and_then(|text| self.operation(&text).ok()) {
                Some(op) => *write = session.begin_write(id.clone(), op, self.ack),
                None => return result.map(|answer| (id.clone(), answer)).map_err(|failure| failure.at_line(*number)),
            }
        }
    }
}

/// Replaces a line's retry hint with one for the batch. A retry with the line's id would post the whole input again.
fn with_batch_hint(mut failure: Failure) -> Failure {
    let Some(id) = failure.id.as_ref().filter(|_| matches!(failure.kind, Kind::OutcomeUnknown | Kind::Interrupted))
    else {
        return failure;
    };
    failure.hint = Some(match id.rsplit_once('/') {
        Some((base, _)) => format!("rerun the command with --id {base}: lines that were already posted are not posted again"),
        None => "check what was posted (`gaggle timeline --user NAME`) before you post the rest; with --id, a batch is safe to rerun"
            .to_owned(),
    });
    failure
}

/// The id of line `number`.
fn line_id(base: &RequestId, number: u64) -> Result<RequestId, Failure> {
    format!("{base}/{number}").parse().map_err(|error| {
        Failure::usage(format!("{error}")).hint("choose a shorter --id: line n of standard input gets ID/n")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_n_has_id_n() {
        let base: RequestId = "batch".parse().unwrap();
        assert_eq!(line_id(&base, 12).unwrap().as_str(), "batch/12");
        let long: RequestId = "x".repeat(64).parse().unwrap();
        assert_eq!(line_id(&long, 1).unwrap_err().kind, Kind::Usage);
    }

    #[test]
    fn the_retry_hint_of_a_batch_never_suggests_the_id_of_one_line() {
        for (id, expected) in [("b/500", "--id b:"), ("01a29a80", "gaggle timeline")] {
            let failure = Failure { id: Some(id.to_owned()), ..Failure::interrupted() };
            assert!(with_batch_hint(failure).hint.unwrap().contains(expected), "{id}");
        }
    }
}
