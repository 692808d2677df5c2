//! The event loop of the prompt and CHAT. It passes terminal and session events to [`Chat`], and performs the effects
//! that it returns.

use std::collections::BTreeMap;
use std::future::pending;
use std::io::{IsTerminal, stdin, stdout};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use crossterm::event::{Event, KeyEventKind};
use tokio::sync::Mutex;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::chat::live_area::LiveArea;
use crate::chat::{Bell, Chat, CommandHelp, Effect, History, Left, Me, Place};
use crate::commands::interactive::in_session;
use crate::commands::reading::notifications::{READ_AFTER, mark_shown};
use crate::commands::reading::timeline::about_empty;
use crate::context::Context;
use crate::display::escape::{escape, escape_lines};
use crate::display::when;
use crate::display::wrap::size;
use crate::failure::{Failure, Kind};
use crate::input;
use crate::output::{Paint, captured, notices};
use crate::runner::{as_person, as_person_quietly};
use crate::session::Session;
use gaggle_base::convert::to_usize;
use gaggle_base::error::ErrorCode;
use gaggle_base::id::RequestId;
use gaggle_base::limits;
use gaggle_client::v2::{Operation, PostView, Stream, StreamEvent, StreamKind, Timeline, TimelinePage};
use gaggle_client::{ClientError, ListPart, Notices, ReadOnes, Timestamp};

/// How long incoming posts are batched before a redraw. Key presses are drawn at once.
const DRAW_EVERY: Duration = Duration::from_millis(16);
/// The pause before a retry when no process responds.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// How long to wait for pending requests at exit before printing that they are still pending.
const SILENT_WAIT: Duration = Duration::from_secs(1);

/// `gaggle` without a command.
pub(crate) fn run_without_command(context: &Context) -> Result<(), Failure> {
    if context.output.is_interactive() {
        return run(context, Place::Prompt, Bell::Off);
    }
    if stdin().is_terminal() && stdout().is_terminal() && !context.output.is_json() {
        return as_person(context, async |session| run_lines(session).await);
    }
    if !context.output.is_json() {
        eprint_help(context);
    }
    Err(Failure::usage("the prompt needs a terminal")
        .hint("`gaggle --help` lists the commands, and `gaggle chat` also works in a pipe"))
}

/// The prompt on a terminal that cannot move its cursor (`TERM=dumb`). It has no line editor and no live view.
async fn run_lines(session: &Session) -> Result<(), Failure> {
    let output = session.output();
    let mut lines = input::lines();
    loop {
        output.raw("gaggle> ")?;
        let Some(line) = lines.recv().await else { return output.line("") };
        let line = line.text.inspect_err(|failure| output.failure(failure)).unwrap_or_default();
        let line = line.trim().trim_start_matches('/');
        let mut words = line.split_whitespace().map(str::to_ascii_lowercase);
        match words.next().as_deref() {
            None => {}
            Some("quit" | "exit") => return Ok(()),
            Some("chat") => output.notice("no-chat", "on this terminal, quit and run `gaggle chat`"),
            Some("help" | "?") => {
                let all: Vec<_> = in_session::help().into_iter().chain([CommandHelp::plain("quit", "Exit")]).collect();
                match words.next().and_then(|name| all.iter().find(|help| help.name == name)) {
                    Some(help) => {
                        output.line(&[vec![help.line("", output)], help.options.clone()].concat().join("\n  "))?
                    }
                    None => all.iter().try_for_each(|help| output.line(&help.line("", output)))?,
                }
            }
            Some(_) => {
                let run = async { in_session::parse("", line, &session.new_id())?.run(session).await };
                let (result, printed) = captured("", run).await;
                printed.lines().try_for_each(|line| output.text_line(line))?;
                result.unwrap_or_else(|failure| output.failure(&failure));
            }
        }
    }
}

fn eprint_help(context: &Context) {
    use std::io::Write;
    let _ = write!(std::io::stderr().lock(), "{}", (context.command_line)().render_help());
}

/// Runs the prompt or CHAT until the user quits.
pub(crate) fn run(context: &Context, place: Place, bell: Bell) -> Result<(), Failure> {
    as_person_quietly(context, async |session| {
        // Subscribe before the first query, so that no failover is missed.
        let notices = session.client().notices();
        let account = session.who_am_i().await?;
        let history_path = context.profile()?.history_path();
        let me = Me { name: account.name, user: account.user };
        let history = History::read(&history_path);
        let client = session.client().clone();
        let new_id = Box::new(move || client.new_request_id());
        let mut chat = Chat::new(me, session.served_by(), context.output, place, history, new_id);
        chat.set_limit(session.client().post_limit().await?);
        chat.set_bell(bell);
        chat.set_commands(in_session::help());
        let mut prompt = Prompt {
            session,
            area: LiveArea::open().map_err(|error| {
                terminal_failure(&error).hint("run single commands instead; `gaggle --help` lists them")
            })?,
            chat,
            history_path,
            notices,
            feed: None,
            opening: None,
            reads: JoinSet::new(),
            answers: JoinSet::new(),
            turn: Arc::default(),
            printed: Vec::new(),
            shown: Vec::new(),
            notified: Vec::new(),
            is_unseen: false,
            read_at: None,
            marking: JoinSet::new(),
        };
        let left = prompt.run(place).await;
        let Prompt { area, answers, chat, .. } = prompt;
        drop(area);
        let left = left.inspect_err(|_| {
            for typed in chat.unanswered().values().map(String::as_str).chain(chat.typed()) {
                context.output.notice("unanswered", &format!("possibly not stored: {typed}"));
            }
        })?;
        last_answers(session, answers, chat.unanswered()).await;
        match left {
            Left::ByCommand => Ok(()),
            Left::ByInterrupt => Err(Failure::status(Kind::Interrupted)),
        }
    })
}

fn terminal_failure(error: &std::io::Error) -> Failure {
    Failure::failed(format!("terminal error: {error}"))
}

/// Waits at exit for the pending requests, and reports those that fail. `left` has the typed line of each.
async fn last_answers(session: &Session, mut answers: JoinSet<Answer>, mut left: BTreeMap<RequestId, String>) {
    let output = session.output();
    // Returns whether every request succeeded.
    let mut wait = async |left: &mut BTreeMap<RequestId, String>| {
        let mut is_stored = true;
        while let Some(answer) = answers.join_next().await {
            let Ok((id, answer)) = answer else { continue };
            let typed = left.remove(&id).unwrap_or_default();
            match answer {
                // An output error can be ignored, since there is nowhere to report it.
                Ok(printed) => drop(output.raw(&notices(&printed))),
                Err(failure) => {
                    output.failure(&failure);
                    let perhaps = if failure.kind == Kind::OutcomeUnknown { "possibly " } else { "" };
                    output.notice("refused", &format!("{perhaps}not stored: {typed}"));
                    is_stored = false;
                }
            }
        }
        is_stored
    };
    if timeout(SILENT_WAIT, wait(&mut left)).await.is_err() {
        left.values().for_each(|typed| output.notice("waiting", &format!("no response yet: {typed}")));
        output.notice("waiting", "still waiting; press Ctrl-C to give up");
        if wait(&mut left).await {
            output.notice("stored", "stored successfully");
        }
    }
}

/// The result of a post or a command, with its captured output.
type Answer = (RequestId, Result<String, Failure>);

/// The result of a background read.
enum Read {
    People(Vec<String>),
    Timeline(Box<Opened>),
}

/// The data that is loaded when CHAT starts.
struct Opened {
    page: TimelinePage,
    /// The stream of the home timeline and notifications.
    feed: Stream,
    /// Hints about an empty timeline, unread posts and new notifications.
    advice: Vec<String>,
}

struct Prompt<'a> {
    session: &'a Session,
    area: LiveArea,
    chat: Chat,
    history_path: PathBuf,
    notices: Notices,
    /// The stream of the home timeline and notifications, while in CHAT.
    feed: Option<Stream>,
    /// Aborts the initial read of the timeline if the user leaves CHAT first.
    opening: Option<AbortHandle>,
    reads: JoinSet<Result<Read, Failure>>,
    answers: JoinSet<Answer>,
    /// Serialises posts and commands, so that `last` means the preceding post and requests keep their order during an
    /// outage.
    turn: Arc<Mutex<()>>,
    /// The text to print at the next redraw. `shown` has the posts in it.
    printed: Vec<String>,
    shown: Vec<PostView>,
    /// The notifications that CHAT has shown. `is_unseen` is set until the next key press, which schedules marking them
    /// as read for `read_at`.
    notified: Vec<Timestamp>,
    is_unseen: bool,
    read_at: Option<Instant>,
    marking: JoinSet<Result<(), Failure>>,
}

impl Prompt<'_> {
    async fn run(&mut self, place: Place) -> Result<Left, Failure> {
        let session = self.session.clone();
        self.reads.spawn(async move {
            until_answered(|| async { Ok(session.client().list(ListPart::Users).await?) }).await.map(Read::People)
        });
        self.printed.push(format!("You are {}.", escape(self.chat.name())));
        if place == Place::Chat {
            self.perform(Effect::Follow)?;
        }
        let mut draw_at = Some(Instant::now());
        loop {
            if draw_at.is_some_and(|at| at <= Instant::now()) {
                self.draw()?;
                draw_at = None;
            }
            let change = self.chat.poll_timeout(when::now());
            let mut latest_draw = Instant::now() + DRAW_EVERY;
            let effects = tokio::select! {
                events = self.area.events() => {
                    latest_draw = Instant::now();
                    self.handle_events(events.map_err(|error| terminal_failure(&error))?)
                }
                Some(Ok((id, answer))) = self.answers.join_next() => {
                    if answer.as_ref().is_ok_and(|printed| !printed.is_empty()) {
                        self.chat.add_posts(&self.session.shown_posts());
                    }
                    self.chat.handle_answer(&id, answer)
                }
                Some(Ok(read)) = self.reads.join_next() => self.handle_read(read?),
                item = next_item(&mut self.feed) => match item {
                    Some(item) => self.handle_item(item.map_err(|error| self.feed_failure(error))?),
                    None => return Ok(Left::ByCommand),
                },
                Some(notice) = self.notices.next() => self.chat.handle_notice(&notice),
                () = wait_until(self.read_at) => self.mark_notified(),
                () = wait_until(draw_at) => Vec::new(),
                () = wait_until(change.map(|wait| Instant::now() + wait)) => Vec::new(),
            };
            for effect in effects {
                if let Some(left) = self.perform(effect)? {
                    self.draw()?;
                    return Ok(left);
                }
            }
            draw_at = Some(draw_at.map_or(latest_draw, |at| at.min(latest_draw)).max(self.area.settled_at()));
        }
    }

    fn draw(&mut self) -> Result<(), Failure> {
        self.session.keep_ids(&std::mem::take(&mut self.shown));
        self.chat.set_columns(size().1);
        let drawn = self.area.draw(&std::mem::take(&mut self.printed), self.chat.view(when::now()));
        drawn.map_err(|error| terminal_failure(&error))
    }

    fn handle_events(&mut self, events: Vec<Event>) -> Vec<Effect> {
        // Notifications count as read only after a key press, because the user may have been away.
        if events.iter().any(|event| matches!(event, Event::Key(_) | Event::Paste(_)))
            && std::mem::take(&mut self.is_unseen)
        {
            self.read_at = Some(Instant::now() + READ_AFTER);
        }
        let mut effects = Vec::new();
        for event in events {
            effects.extend(match event {
                Event::Key(key) if key.kind != KeyEventKind::Release => self.chat.handle_key(key, when::now()),
                Event::Paste(text) => {
                    self.chat.handle_paste(&text);
                    continue;
                }
                Event::Key(_) | Event::Mouse(_) | Event::Resize(..) | Event::FocusGained | Event::FocusLost => continue,
            });
        }
        effects
    }

    fn handle_read(&mut self, read: Read) -> Vec<Effect> {
        match read {
            Read::People(people) => {
                self.chat.set_people(people);
                Vec::new()
            }
            // The user has already left CHAT.
            Read::Timeline(..) if self.chat.place() == Place::Prompt => Vec::new(),
            Read::Timeline(opened) => {
                let Opened { page, feed, advice } = *opened;
                self.feed = Some(feed);
                let advice = advice.iter().map(|advice| Effect::Print(escape(advice)));
                let posts = page.posts.into_iter().flat_map(|post| self.handle_item(StreamEvent::Post(post)));
                posts.chain(advice).collect()
            }
        }
    }

    /// Why CHAT ends. The login worked earlier, so `NotRegistered` means that it has ended.
    fn feed_failure(&self, error: ClientError) -> Failure {
        let failure = Failure::from(error);
        if failure.kind != Kind::Refused(ErrorCode::NotRegistered) {
            return failure;
        }
        let message = "this device is no longer logged in: it was revoked, or the cluster was reset".into();
        Failure { message, ..failure }.hint(format!(
            "log in again: gaggle login {0}; if the account still exists, add --password, or --code CODE from another device",
            self.chat.name()
        ))
    }

    fn handle_item(&mut self, item: StreamEvent) -> Vec<Effect> {
        let effects = self.chat.handle_item(&item);
        match item {
            StreamEvent::Post(post) | StreamEvent::Edited(post) => self.shown.push(post),
            StreamEvent::Notification { notification, .. } => {
                self.notified.push(notification.timestamp);
                self.is_unseen = true;
                self.shown.extend(notification.post);
            }
            StreamEvent::Deleted { .. } | StreamEvent::Gone { .. } => {}
        }
        effects
    }

    /// Marks the shown notifications as read, so that the web UI and other devices do not show them as new.
    fn mark_notified(&mut self) -> Vec<Effect> {
        let excess = self.notified.len().saturating_sub(to_usize(limits::ANSWER_NOTIFICATIONS_MAX));
        self.notified.drain(..excess);
        let session = self.session.clone();
        let shown = self.notified.clone();
        self.read_at = None;
        // Replacing the set aborts any earlier attempt. If this attempt fails, the next one covers these too.
        self.marking = JoinSet::new();
        self.marking.spawn(async move { mark_shown(&session, &shown).await });
        Vec::new()
    }

    /// Performs an effect. Returns `Some` if the user quit.
    fn perform(&mut self, effect: Effect) -> Result<Option<Left>, Failure> {
        let session = self.session.clone();
        match effect {
            Effect::Print(text) => self.printed.push(text),
            Effect::Remember(text) => History::append(&self.history_path, &text),
            Effect::Ring => self.area.ring().map_err(|error| terminal_failure(&error))?,
            Effect::Suspend => {
                let left = self.chat.unanswered().into_values();
                self.printed.extend(left.map(|typed| format!("paused until you resume: {}", escape_lines(&typed))));
                self.draw()?;
                self.area.suspend().map_err(|error| terminal_failure(&error))?;
            }
            Effect::Post(id, text) => {
                let prefix = self.chat.prefix();
                let turn = Arc::clone(&self.turn);
                self.answers.spawn(async move {
                    let _turn = turn.lock().await;
                    let write = || session.write(id.clone(), Operation::post(text.clone()), None);
                    let post =
                        async { until_answered(write).await.map(|answer| answer.warn_of_copies(session.output())) };
                    let (answer, printed) = captured(prefix, post).await;
                    (id, answer.map(|()| printed))
                });
            }
            Effect::Run(id, line) => self.run_command(id, &line),
            Effect::Follow => {
                self.opening = Some(self.reads.spawn(async move { until_answered(|| open_chat(&session)).await }))
            }
            Effect::Unfollow => {
                self.feed = None;
                if let Some(opening) = self.opening.take() {
                    opening.abort();
                }
            }
            Effect::Leave(left) => return Ok(Some(left)),
        }
        Ok(None)
    }

    fn run_command(&mut self, id: RequestId, line: &str) {
        let session = self.session.clone();
        let turn = Arc::clone(&self.turn);
        let prefix = self.chat.prefix();
        let parsed = in_session::parse(prefix, line, &id);
        let place = self.chat.place();
        let typed = session.output().paint(Paint::Dim, &escape_lines(&format!("{prefix}{line}")));
        self.answers.spawn(async move {
            let command = match parsed {
                Ok(command) => command,
                Err(failure) => return (id, Err(failure)),
            };
            let _turn = turn.lock().await;
            let (answer, printed) = captured(prefix, until_answered(|| command.run(&session))).await;
            let to_print = |()| match (place, command.name()) {
                // Echo the command, to set its results apart from the live posts around them.
                (Place::Chat, _) if command.is_question() => format!("{typed}\n{printed}"),
                // The stream shows the post.
                (Place::Chat, "post" | "reply" | "quote" | "edit" | "dm") => notices(&printed),
                (Place::Chat | Place::Prompt, _) => printed,
            };
            (id, answer.map(to_print))
        });
    }
}

/// Retries a request until a process responds. A write must keep its request id, so that it takes effect once.
async fn until_answered<T, F: Future<Output = Result<T, Failure>>>(ask: impl Fn() -> F) -> Result<T, Failure> {
    let mut may_be_stored = false;
    loop {
        match ask().await {
            Err(Failure { kind: Kind::OutcomeUnknown, .. }) => may_be_stored = true,
            Err(Failure { kind: Kind::Unreachable, .. }) => {}
            // These rejections come before the check for duplicates, so an earlier attempt may still be stored.
            Err(Failure {
                kind: Kind::Refused(ErrorCode::DiskFull | ErrorCode::OverBudget | ErrorCode::Busy),
                message,
                ..
            }) if may_be_stored => {
                return Err(Failure::new(
                    Kind::OutcomeUnknown,
                    format!("the first attempt may have been stored; the retry failed: {message}"),
                ));
            }
            result => return result,
        }
        sleep(RETRY_PAUSE).await;
    }
}

async fn open_chat(session: &Session) -> Result<Read, Failure> {
    let page = session.timeline(Timeline::Home, limits::TIMELINE_POSTS, None).await?;
    let mut advice = Vec::new();
    if page.posts.is_empty() {
        advice.push(about_empty(session, "/").await?);
    }
    let seen = session.shown_posts();
    let is_seen = |post: &PostView| seen.iter().any(|seen| seen.id == post.post_id());
    if !seen.is_empty() && page.posts.len() >= to_usize(limits::TIMELINE_POSTS) && !page.posts.iter().any(is_seen) {
        advice.push("there may be more unread posts: /timeline -n 100".to_owned());
    }
    match session.client().notifications(ReadOnes::LeftOut, None).await?.0.len() {
        0 => {}
        1 => advice.push("1 new notification: /notifications".to_owned()),
        count => {
            let more = if count >= to_usize(limits::ANSWER_NOTIFICATIONS_MAX) { " or more" } else { "" };
            advice.push(format!("{count}{more} new notifications: /notifications"));
        }
    }
    let feed = session.client().subscribe(StreamKind::Home, page.cursor.clone()).await;
    Ok(Read::Timeline(Box::new(Opened { page, feed, advice })))
}

async fn next_item(feed: &mut Option<Stream>) -> Option<Result<StreamEvent, ClientError>> {
    match feed {
        Some(feed) => feed.next().await,
        None => pending().await,
    }
}

async fn wait_until(time: Option<Instant>) {
    match time {
        Some(time) => sleep_until(time).await,
        None => pending().await,
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;

    /// The result of a request whose attempts fail in these ways before one succeeds.
    async fn after(failures: &[Kind]) -> Result<(), Kind> {
        let failures = RefCell::new(failures.iter());
        let ask = || async { failures.borrow_mut().next().map_or(Ok(()), |kind| Err(Failure::status(*kind))) };
        until_answered(ask).await.map_err(|failure| failure.kind)
    }

    #[tokio::test(start_paused = true)]
    async fn a_capacity_error_leaves_an_earlier_attempts_outcome_unknown() {
        assert_eq!(after(&[Kind::OutcomeUnknown, Kind::Unreachable]).await, Ok(()));
        for refused in [ErrorCode::DiskFull, ErrorCode::OverBudget, ErrorCode::Busy].map(Kind::Refused) {
            assert_eq!(after(&[Kind::Unreachable, refused]).await, Err(refused));
            assert_eq!(after(&[Kind::OutcomeUnknown, Kind::Unreachable, refused]).await, Err(Kind::OutcomeUnknown));
        }
    }
}
